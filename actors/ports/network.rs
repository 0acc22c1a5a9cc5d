//! The other members, as the shells reach them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
pub use ipfs_kit_core::cluster::connections::Keep;
use ipfs_kit_core::id::{NodeId, PeerKey};
use ipfs_kit_core::member::{RaftStanding, Role};
use ipfs_kit_core::proto::Topic;
use tokio::sync::{mpsc, oneshot};

#[cfg(feature = "testkit")]
pub mod contract;

/// The other members.
///
/// Addresses are known from the registry, so the shells speak of node ids only. Every queue behind this
/// port is bounded: a full one is an error for the sender, never a wait without end.
pub trait Peers: Send + Sync {
    /// Asks a member and waits for its answer, at most `deadline`. Dropping the future gives up.
    fn call(
        &self,
        to: NodeId,
        request: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CallError>>;

    /// As [`Peers::call`], for a large answer: it may take a way on which it delays nothing else.
    fn call_bulk(
        &self,
        to: NodeId,
        request: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CallError>>;

    /// As [`Peers::call`], for what tells that this node lives, or asks whether another one does: it has places of its
    /// own, which nothing else takes, and is small.
    fn call_pulse(
        &self,
        to: NodeId,
        request: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CallError>>;

    /// Says who takes the frames that come in, in order for each member. Before, they are lost.
    fn hand_frames_to(&self, sink: FrameSink);

    /// Sends a frame, which is a message of Raft, to another master that is connected. Frames arrive in order;
    /// those under way are lost with the connection.
    fn send(&self, to: NodeId, frame: Bytes) -> Result<(), SendError>;

    /// Publishes a message to everybody on a topic, as far as gossip gets.
    fn publish(&self, topic: Topic, message: Bytes) -> Result<(), PublishError>;

    /// Says who belongs to the cluster: whom to admit, where to reach them, whom to stay connected to.
    fn set_registry(&self, registry: Registry);

    /// Tries to reach a peer at one address; the error says what failed.
    fn probe(&self, key: PeerKey, addr: String) -> BoxFuture<'static, Result<(), String>>;

    /// For each address to which a seed resolves, the node that answers there, which may be this one. Never empty.
    fn identify(&self, seed: String) -> BoxFuture<'static, Vec<Result<(PeerKey, String), String>>>;

    /// Asks, as a peer that is no member yet, a master at `addr` to be admitted. The master must prove to
    /// be `expected`.
    fn join(
        &self,
        addr: String,
        expected: PeerKey,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, JoinError>>;

    /// Where this node listens now, as others on the same network would write it.
    fn listening(&self) -> Vec<String>;

    /// Configured addresses at which nobody is heard now, each with the reason.
    fn unheard(&self) -> Vec<(String, String)>;

    /// Members with a connection now, in order.
    fn connected(&self) -> Vec<NodeId>;
}

/// Takes a frame and who sent it, on any thread, without waiting.
pub type FrameSink = Arc<dyn Fn(NodeId, Bytes) + Send + Sync>;

/// Starts the network: the driver runs until it fails or is dropped, the receiver gets what comes in.
/// Called again after a crash; [`Peers`] handed out before work with the new driver, which knows nobody until
/// [`Peers::set_registry`] is called.
pub trait Network: Send + Sync {
    /// One run of the network.
    fn start(&self) -> BoxFuture<'static, Result<NetworkRun, NetworkError>>;
}

/// One run of the network.
pub struct NetworkRun {
    /// Must be polled all the time.
    pub driver: BoxFuture<'static, Result<(), NetworkError>>,
    /// What comes in; when it is full, peers are made to wait.
    pub inbound: mpsc::Receiver<Inbound>,
}

/// The network could not start or went down. The state on disk is intact; a restart may help.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the network is down: {reason}")]
pub struct NetworkError {
    /// What happened.
    pub reason: String,
}

/// Everybody whom this node may talk to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Registry {
    /// This node's own number.
    pub me: Option<NodeId>,
    /// The members, in order.
    pub peers: Vec<PeerEntry>,
    /// Identities that were removed for good, as far as this node knows; only masters do. Who of them dials
    /// is told so, unless it is among the members.
    pub removed: BTreeSet<PeerKey>,
}

/// One member as the network needs to know it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerEntry {
    /// Its number.
    pub node: NodeId,
    /// Its identity.
    pub key: PeerKey,
    /// Its role: what it may publish.
    pub role: Role,
    /// Its place in Raft.
    pub raft: RaftStanding,
    /// Where to reach it.
    pub addrs: Vec<String>,
    /// Whether a connection is kept all the time or made when needed.
    pub keep: Keep,
}

/// What comes in.
#[derive(Debug)]
pub enum Inbound {
    /// A member asks. Dropping the reply tells it that the node is busy; the reply is closed once the member has
    /// given up, or its deadline has passed.
    Call {
        /// Who.
        from: NodeId,
        /// A sealed request.
        request: Bytes,
        /// Where the answer goes.
        reply: oneshot::Sender<Bytes>,
    },
    /// A gossip message whose author is a member and whose signature is right.
    Gossip {
        /// Who signed it.
        author: NodeId,
        /// On which topic.
        topic: Topic,
        /// What.
        message: Bytes,
        /// Whether to pass it on.
        verdict: oneshot::Sender<Verdict>,
    },
    /// A peer that is no member asks to become one.
    Join {
        /// Its proven identity.
        from: PeerKey,
        /// A sealed join request.
        request: Bytes,
        /// Where the answer goes.
        reply: oneshot::Sender<Bytes>,
    },
    /// A member is connected.
    Connected {
        /// Who.
        node: NodeId,
    },
    /// A member's last connection is gone. One that left the registry is no member any more, and not told of.
    Disconnected {
        /// Who.
        node: NodeId,
        /// Why, for people.
        reason: String,
    },
    /// A member refuses this run because another one has its identity there.
    IdentityTaken {
        /// Which member.
        by: String,
        /// Its words.
        reason: String,
    },
    /// A member refuses this node because the cluster has removed it. Whether it is to be believed is not
    /// judged yet.
    Removed {
        /// Which member says so; its identity is proven.
        by: NodeId,
    },
    /// A member belongs to a newer history of the cluster. Whether it is to be believed is not judged yet.
    NewerHistory {
        /// Which member; its identity is proven.
        by: NodeId,
        /// The number of its history.
        epoch: u64,
    },
    /// A peer was refused, or refused us: another cluster, version or identity. For operators.
    Mismatch {
        /// Whom.
        peer: String,
        /// Why.
        reason: String,
    },
}

/// What becomes of a gossip message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Pass it on.
    Accept,
    /// It breaks the rules: hold it against the sender.
    Reject,
    /// Of no use here; nobody's fault.
    Ignore,
}

/// Why a call got no answer. Whether the member acted on it is unknown, except where stated.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// It can't be reached now; it did not act.
    #[error("node {node} can't be reached: {reason}")]
    Unreachable {
        /// Whom.
        node: NodeId,
        /// Why.
        reason: String,
    },
    /// No answer in time.
    #[error("node {node} did not answer within {deadline_ms} ms")]
    Timeout {
        /// Whom.
        node: NodeId,
        /// The deadline.
        deadline_ms: u64,
    },
    /// It has no room for another call; it did not act.
    #[error("node {node} is busy")]
    Busy {
        /// Whom.
        node: NodeId,
    },
    /// The connection broke while waiting, or the answer broke the rules.
    #[error("the call to node {node} failed: {reason}")]
    Broken {
        /// Whom.
        node: NodeId,
        /// How.
        reason: String,
    },
}

/// Why a join request got no answer. Nothing is known of whether it was acted on; asking again with the
/// same token is harmless.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// Nobody there, or somebody else.
    #[error("{addr} can't be reached: {reason}")]
    Unreachable {
        /// The address.
        addr: String,
        /// Why.
        reason: String,
    },
    /// Another cluster, another version, or not this program.
    #[error("{addr} refused: {reason}")]
    Mismatch {
        /// The address.
        addr: String,
        /// Why.
        reason: String,
    },
}

/// Why a frame was not queued; it was not sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// Too much waits to be sent to the member, or the frame is too large.
    #[error("the send queue is full")]
    Full,
    /// There is no connection.
    #[error("not connected")]
    NotConnected,
}

/// Why nothing was published; the repair path has to carry it. What was published lately is not published again, and
/// that is no error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PublishError {
    /// Gossip is switched off.
    #[error("gossip is disabled")]
    Off,
    /// Nobody to publish to.
    #[error("no peers on the topic")]
    NoPeers,
    /// It is too large.
    #[error("not published: {reason}")]
    Refused {
        /// Why.
        reason: String,
    },
}
