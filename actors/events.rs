//! What the shells tell each other about the cluster; each names who may want to hear it.

use std::sync::Arc;

use actix::Message;
use ipfs_kit_core::cluster::delta::{Beacon, Change};
use ipfs_kit_core::id::NodeId;

/// Who leads, as this master knows it.
#[derive(Message, Clone, Copy, Debug, PartialEq, Eq)]
#[rtype(result = "()")]
pub struct LeadershipChanged {
    /// The term.
    pub term: u64,
    /// The leader, if one is known.
    pub leader: Option<NodeId>,
    /// Whether it is this node, and it has applied everything of the terms before.
    pub leading: bool,
}

/// This node's view moved; on a master the whole state did.
#[derive(Message, Clone, Debug)]
#[rtype(result = "()")]
pub struct ViewMoved {
    /// Where it is now.
    pub index: u64,
    /// What changed on the way; `None`: everything may have.
    pub changes: Option<Arc<Vec<Change>>>,
}

/// The leader's beacon was heard, by gossip or in answer to a heartbeat.
#[derive(Message, Clone, Debug)]
#[rtype(result = "()")]
pub struct BeaconHeard(pub Beacon);

/// A member's connection came or went.
#[derive(Message, Clone, Debug)]
#[rtype(result = "()")]
pub struct ConnectionChanged {
    /// The member.
    pub node: NodeId,
    /// Whether it is there now.
    pub connected: bool,
}
