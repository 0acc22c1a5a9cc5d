//! The other members, as whoever lacks blocks asks them: the shell around [`ipfs_kit_core::content::fetch`].

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, verify};
use ipfs_kit_core::access::Secret;
use ipfs_kit_core::content::fetch::{
    Asked, Config, Facts, Fetch, Given, Kind, Next, Question, TOLD_MS,
};
use ipfs_kit_core::content::silence::Silences;
use ipfs_kit_core::id::{Audience, NodeId};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits::BLOCKS_PER_REQUEST_MAX;
use ipfs_kit_core::proto::{Request, Response};
use ipfs_kit_core::rights;
use ipfs_kit_core::role::probe::Samples;
use tokio::time::Instant;

use crate::cluster::outlook::Outlook;
use crate::cluster::rpc::{Rpc, RpcError, unexpected};
use crate::shared::{Shared, SharedView};

/// The smallest answer that says how fast blocks come.
const RATED_BYTES_MIN: usize = 1 << 20;

/// A root, and names below it.
pub type DagPath = (ipfs_kit_core::id::Cid, Vec<Vec<u8>>);

/// On a leecher, the last token with which each audience has read.
pub type Grants = Shared<BTreeMap<Audience, Secret>>;

/// See the module; clones share what they know of who answers.
#[derive(Clone)]
pub struct Members {
    pub(super) node: NodeId,
    pub(super) rpc: Rpc,
    pub(super) view: SharedView,
    pub(super) outlook: Outlook,
    silences: Shared<Silences>,
    /// How fast blocks came, in bytes a second.
    rates: Shared<Samples>,
    since: Instant,
    pub grants: Grants,
}

/// A member's answer.
pub enum Reply {
    /// What it has of the blocks asked for, in their order, not checked yet. There is at least one, but it may leave the
    /// last ones out.
    Blocks(Vec<Option<Bytes>>),
    /// Whether it has each of the blocks asked after, in their order.
    Has(Vec<bool>),
}

impl Members {
    /// Those whom `node` knows from its view. What they give tells the way's bandwidth.
    pub fn new(node: NodeId, rpc: Rpc, outlook: Outlook, rates: Shared<Samples>) -> Self {
        let silences = Shared::new(Silences::new());
        Self {
            node,
            rpc,
            view: outlook.view.clone(),
            outlook,
            silences,
            rates,
            since: Instant::now(),
            grants: Grants::default(),
        }
    }

    /// A fetch from holders of a root, best first.
    pub fn fetch(&self, config: Config, holders: &[NodeId]) -> Fetch {
        Fetch::new(config, Some(self.node), holders)
    }

    /// Whether this node has caught up with the cluster. It waits for that only just after the start.
    pub async fn caught_up(&self) -> bool {
        self.outlook.caught_up(self.since + Duration::from_millis(TOLD_MS)).await
    }

    /// What a fetch wants next.
    pub fn next(&self, fetch: &mut Fetch, has_gateways: bool) -> Next {
        let now_ms = self.now_ms();
        let connected = LazyCell::new(|| self.rpc.peers().connected());
        let is_connected = |node| connected.contains(&node);
        self.view.read(|view| {
            self.silences.read(|silences| {
                let (members, is_connected) = (view.members(), &is_connected);
                fetch.next(&Facts { now_ms, members, is_connected, silences, has_gateways })
            })
        })
    }

    /// Asks a member, and remembers whether it gave an answer that is of use.
    ///
    /// A question for one block on `path` comes back with the later blocks of the path that the member has sent too.
    pub async fn ask(
        &self,
        mut question: Question,
        path: Option<&DagPath>,
    ) -> (Question, Result<Reply, RpcError>) {
        let Question { node, kind, ref blocks, answer_ms, times_silent, .. } = question;
        let path = path.filter(|_| {
            blocks.len() == 1 && self.view.read(|it| it.level().has(Feature::PathRequests))
        });
        let cids = blocks.iter().map(ipfs_kit_core::id::Cid::from).collect();
        let request = match (kind, path.cloned()) {
            (Kind::Blocks, Some((root, names))) => {
                Request::Path { root, names, from: blocks[0].into() }
            }
            (Kind::Blocks, None) => Request::Blocks { cids },
            (Kind::Have, _) => Request::Have { cids },
        };
        let request = self.with_token(node, request);
        let within = Duration::from_millis(answer_ms);
        let begun = Instant::now();
        let answer = self.rpc.call_living(node, &request, within, times_silent).await;
        let reply = answer.and_then(|answer| match (answer, &request) {
            (Response::Path(came), Request::Path { .. })
                if came.len() <= BLOCKS_PER_REQUEST_MAX =>
            {
                question.blocks.extend(came.iter().skip(1).map(|(cid, _)| cid.to_cid()));
                let mut came = Vec::from_iter(came.into_iter().map(|(_, block)| Some(block)));
                came.resize(question.blocks.len(), None);
                Ok(Reply::Blocks(came))
            }
            (answer, _) => read(&question, answer),
        });
        if let Ok(Reply::Blocks(came)) = &reply {
            self.note_rate(came, begun.elapsed());
        }
        let now_ms = self.now_ms();
        self.silences.write(|silences| match &reply {
            Ok(_) => silences.answered(node),
            Err(_) => silences.fell_silent(now_ms, node, times_silent),
        });
        (question, reply)
    }

    /// On a leecher, adds the token for a request's private blocks, though never for another leecher.
    pub fn with_token(&self, to: NodeId, request: Request) -> Request {
        let is_trusted = |node| {
            self.view
                .read(|view| view.members().get(&node).map(|it| rights::is_trusted(it.spec.role)))
        };
        request.with_token(|audience| {
            let is_shown = is_trusted(to)? && !is_trusted(self.node)?;
            self.grants.read(|grants| grants.get(&audience).copied()).filter(|_| is_shown)
        })
    }

    /// Small answers say how far a member is, not how much the way carries.
    fn note_rate(&self, came: &[Option<Bytes>], took: Duration) {
        let bytes: usize = came.iter().flatten().map(Bytes::len).sum();
        if bytes >= RATED_BYTES_MIN {
            let us = took.as_micros().max(1);
            let rate = bytes as u128 * 1_000_000 / us;
            self.rates.write(|rates| rates.add(u64::try_from(rate).unwrap_or(u64::MAX)));
        }
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.since.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

/// The result of a search that found nothing. Members that this node has not heard of may have the block, so they count
/// as one that did not answer.
pub fn with_unknown(asked: Asked) -> Asked {
    Asked { silent: asked.silent.max(1), ..asked }
}

fn read(question: &Question, answer: Response) -> Result<Reply, RpcError> {
    let asked = question.blocks.len();
    match (question.kind, answer) {
        (Kind::Blocks, Response::Blocks(came)) if (1..=asked).contains(&came.len()) => {
            Ok(Reply::Blocks(came))
        }
        (Kind::Blocks, Response::Blocks(came)) => {
            let reason = format!("received {} blocks, but requested {asked}", came.len());
            Err(RpcError::Unexpected { node: question.node, reason })
        }
        (Kind::Have, Response::Have(has)) if has.len() == asked => Ok(Reply::Has(has)),
        (_, other) => Err(unexpected(question.node, &other)),
    }
}

/// Checks what came for `blocks` from a member: the good ones, and what the fetch has to know.
pub fn check(
    node: NodeId,
    mut blocks: Vec<Cid>,
    came: Vec<Option<Bytes>>,
) -> (Vec<(Cid, Bytes)>, Given) {
    let mut given = Given { left: blocks.split_off(came.len()), ..Given::default() };
    let mut good = Vec::with_capacity(came.len());
    let mut wrong = None;
    for (cid, block) in blocks.into_iter().zip(came) {
        match block.map(|bytes| verify(&cid, &bytes).map(|()| bytes)) {
            Some(Ok(bytes)) => good.push((cid, bytes)),
            Some(Err(reason)) => {
                wrong.get_or_insert(reason);
                given.lacking.push(cid);
            }
            None => given.lacking.push(cid),
        }
    }
    if let Some(reason) = wrong {
        tracing::error!(%node, %reason, "a member sent a wrong block");
        given.has_wrong = true;
    }
    given.came = good.len();
    (good, given)
}

#[cfg(test)]
mod tests;
