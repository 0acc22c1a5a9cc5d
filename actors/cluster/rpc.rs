//! Typed calls between members: sealed, bounded, with a deadline.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::limits;
use ipfs_kit_core::proto::{Gossip, Request, Response, Topic};

use crate::ports::{CallError, Executor, Peers, PublishError, WorkLane, work};
use crate::shared::Shared;

mod operation;

/// How long an answer is waited for before a sign of life is asked for, and between two of them.
const PULSE: Duration = Duration::from_millis(250);
/// How long a sign of life may take at first; doubles each time that none came, since a slow cluster must be served too.
const PULSE_WITHIN: Duration = Duration::from_millis(750);
/// As many times it doubles.
const PULSE_DOUBLINGS_MAX: u32 = 3;
/// From this size on an answer with pins is decoded beside the actors' thread, which it would hold up for milliseconds.
const DECODED_APART_BYTES: usize = 64 * 1024;

/// Takes what this node publishes itself.
pub type OwnWord = Arc<dyn Fn(&Gossip) + Send + Sync>;

/// The typed side of [`Peers`].
#[derive(Clone)]
pub struct Rpc {
    peers: Arc<dyn Peers>,
    executor: Arc<dyn Executor>,
    own_word: Shared<Option<OwnWord>>,
}

/// Why a typed call failed.
#[derive(Debug, thiserror::Error)]
pub enum RpcError {
    /// The network gave no answer.
    #[error(transparent)]
    Call(#[from] CallError),
    /// It was reached before, and does not even say that it is there: frozen, or cut off.
    #[error("node {node} is not responding")]
    Silent {
        /// Whom.
        node: NodeId,
    },
    /// The answer can't be read, or answers something else; the members run different versions.
    #[error("node {node} gave an unexpected answer: {reason}")]
    Unexpected {
        /// Whom.
        node: NodeId,
        /// What was wrong.
        reason: String,
    },
    /// It can't be done there now; a retry after a moment may help.
    #[error("node {node} is temporarily unavailable: {reason}")]
    Unavailable {
        /// Whom.
        node: NodeId,
        /// The reason, for people.
        reason: String,
    },
    /// It will never be done.
    #[error("node {node} refused: {reason}")]
    Refused {
        /// Whom.
        node: NodeId,
        /// The reason, for people.
        reason: String,
    },
    /// Another member leads.
    #[error("node {node} is not the leader")]
    NotLeader {
        /// Whom.
        node: NodeId,
        /// Who leads, as far as it knows.
        leader: Option<NodeId>,
    },
}

impl Rpc {
    /// Wraps the port.
    pub fn new(peers: Arc<dyn Peers>, executor: Arc<dyn Executor>) -> Self {
        Self { peers, executor, own_word: Shared::new(None) }
    }

    /// Gossip brings nobody his own word: what this node publishes goes here too.
    pub fn hear_oneself(&self, own_word: OwnWord) {
        self.own_word.write(|taken| *taken = Some(own_word));
    }

    /// The port itself.
    pub fn peers(&self) -> &Arc<dyn Peers> {
        &self.peers
    }

    /// Asks and decodes the answer; the general refusals become errors.
    pub async fn call(
        &self,
        to: NodeId,
        request: &Request,
        deadline: Duration,
    ) -> Result<Response, RpcError> {
        let bytes = Bytes::from(codec::seal(Kind::Request, request));
        let answer = match request {
            Request::Blocks { .. } | Request::PrivateBlocks { .. } | Request::Path { .. } => {
                self.peers.call_bulk(to, bytes, deadline).await?
            }
            request if request.is_pulse() => self.peers.call_pulse(to, bytes, deadline).await?,
            _ => self.peers.call(to, bytes, deadline).await?,
        };
        let has_many_pins = matches!(
            request,
            Request::Feed { .. } | Request::ViewPart { .. } | Request::ViewRecords { .. }
        ) && answer.len() >= DECODED_APART_BYTES;
        let decode = move || codec::open(Kind::Response, &answer, limits::RESPONSE_BYTES_MAX);
        let decoded = match has_many_pins {
            true => work(&*self.executor, WorkLane::Bulk, decode).await,
            false => Ok(decode()),
        };
        let response = decoded
            .map_err(|error| RpcError::Unavailable { node: to, reason: error.to_string() })?
            .map_err(|error| RpcError::Unexpected { node: to, reason: error.to_string() })?;
        match response {
            Response::NotLeader { leader } => Err(RpcError::NotLeader { node: to, leader }),
            Response::Unavailable { reason } => Err(RpcError::Unavailable { node: to, reason }),
            Response::Refused { reason } => Err(RpcError::Refused { node: to, reason }),
            other => Ok(other),
        }
    }

    /// As [`Rpc::call`], but waits only as long as the member gives signs of life: one that works on something
    /// long does, one that is frozen or cut off does not.
    pub async fn call_living(
        &self,
        to: NodeId,
        request: &Request,
        deadline: Duration,
        times_silent: u32,
    ) -> Result<Response, RpcError> {
        tokio::select! {
            biased;
            answer = self.call(to, request, deadline) => answer,
            () = self.silence(to, times_silent) => Err(RpcError::Silent { node: to }),
        }
    }

    /// Ends when a member gives no sign of life.
    async fn silence(&self, node: NodeId, times_silent: u32) {
        let within = PULSE_WITHIN * 2_u32.pow(times_silent.min(PULSE_DOUBLINGS_MAX));
        loop {
            tokio::time::sleep(PULSE).await;
            match self.call(node, &Request::Alive, within).await {
                // So much is under way between the two that there was no room to ask.
                Err(RpcError::Call(CallError::Busy { .. })) => {}
                Err(RpcError::Call(_)) => return,
                Ok(_) | Err(_) => {}
            }
        }
    }

    /// Publishes a gossip message if it fits. This node hears it in any case, and at once.
    pub fn publish(&self, topic: Topic, message: &Gossip) -> Result<(), PublishError> {
        if let Some(own_word) = self.own_word.read(Clone::clone) {
            own_word(message);
        }
        let bytes = codec::seal(Kind::Gossip, message);
        if bytes.len() > limits::GOSSIP_BYTES_MAX {
            let reason = format!("{} bytes are too large for gossip", bytes.len());
            return Err(PublishError::Refused { reason });
        }
        self.peers.publish(topic, bytes.into())
    }
}

/// The error for an answer of another kind than the question.
pub fn unexpected(node: NodeId, response: &Response) -> RpcError {
    let debug = format!("{response:?}");
    RpcError::Unexpected { node, reason: debug.chars().take(120).collect() }
}

/// Seals an answer.
pub fn answer(response: &Response) -> Bytes {
    // A length, a mark, and the envelope.
    const FRAMING_BYTES: usize = 16;
    let len_bytes = match response {
        Response::Blocks(blocks) => {
            let sizes = blocks.iter().map(|block| block.as_ref().map_or(0, Bytes::len));
            sizes.map(|size| size + FRAMING_BYTES).sum::<usize>() + FRAMING_BYTES
        }
        Response::ViewRecords { rows, .. } => codec::encoded_len(rows) + FRAMING_BYTES,
        _ => 0,
    };
    Bytes::from(codec::seal_sized(Kind::Response, response, len_bytes))
}
