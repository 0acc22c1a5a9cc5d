//! A node at a glance.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::pin_summary::PinSummary;
use crate::id::{ClusterId, NodeId};
use crate::member::Role;
use crate::proto::Usage;

/// A summary of a node's status.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeStatus {
    /// The version of the binary.
    pub version: String,
    /// The node's name.
    pub name: String,
    /// The node's libp2p peer id.
    pub peer: String,
    /// The node's current role.
    pub role: Role,
    /// Its member number; `None` on a standalone node.
    pub node: Option<NodeId>,
    /// Its cluster id; `None` on a standalone node.
    pub cluster: Option<ClusterId>,
    /// The addresses it advertises to other members.
    pub addrs: Vec<String>,
    /// Milliseconds since it started.
    pub uptime_ms: u64,
    /// Its storage usage.
    pub usage: Usage,
    /// Its view of the cluster; `None` on a standalone node.
    pub view: Option<ClusterStatus>,
    /// The pins and mutable files by state; `None` while no master answers.
    #[serde(default)]
    pub pins: Option<PinSummary>,
    /// Problems that need an operator's attention.
    pub warnings: Vec<String>,
    /// Advisory notes: members below the minimum requirements of their role.
    #[serde(default)]
    pub notes: Vec<String>,
    /// Its place on the IPFS network; `None` if that is off.
    #[serde(default)]
    pub ipfs: Option<super::SwarmInfo>,
}

/// The cluster as one node sees it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClusterStatus {
    /// The leader; `None` while there is no contact with one.
    pub leader: Option<NodeId>,
    /// The term of the last known leader.
    pub term: u64,
    /// The last log index that this node has.
    pub index: u64,
    /// Abbreviated hash of the state at that index.
    pub hash: String,
    /// Number of members that are up.
    pub alive: usize,
    /// Number of members that are unresponsive but not yet considered lost.
    pub away: usize,
    /// Members that are lost.
    pub lost: usize,
    /// Pins this node knows: all on a master, its own elsewhere.
    pub pins: usize,
    /// Deltas that arrived first by gossip.
    pub deltas_by_gossip: u64,
    /// Deltas that had to be fetched.
    pub deltas_by_feed: u64,
    /// Outcomes that arrived first by gossip; counted where this node led.
    pub outcomes_by_gossip: u64,
    /// Outcomes that came with a heartbeat.
    pub outcomes_by_heartbeat: u64,
}
