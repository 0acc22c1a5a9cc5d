//! Raft as operators see it: who leads, who is where in the log, what stands there.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::member::RaftStanding;

/// The current Raft leader.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeaderInfo {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// The member's node name.
    pub name: String,
    /// The leader's Raft term.
    pub term: u64,
}

/// A planned leadership transfer.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LeaderTransferRequest {
    /// The new leader: a master by number, name or peer id. Default: the one with the most complete log.
    #[serde(default)]
    pub node: String,
    /// The term to end, as shown by `cluster.leader.show`. If a later term has begun, nothing happens, which makes
    /// retries safe.
    #[serde(default)]
    pub term: Option<u64>,
}

/// Raft replication progress, as seen by the leader.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RaftPeers {
    /// The leader.
    pub leader: NodeId,
    /// The leader's Raft term.
    pub term: u64,
    /// Index of the last committed entry.
    pub committed: u64,
    /// Index of the first entry in the leader's log; a follower that needs an earlier one gets a checkpoint.
    pub first: u64,
    /// Index of the last entry in the leader's log.
    pub last: u64,
    /// The masters, by number.
    pub items: Vec<RaftPeer>,
}

/// A master in Raft.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RaftPeer {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// The member's node name.
    pub name: String,
    /// Its Raft membership status.
    pub raft: RaftStanding,
    /// Whether it is the Raft leader.
    pub leader: bool,
    /// The last entry that it is known to have.
    pub matched: u64,
    /// How many entries of the leader's log it lacks.
    pub behind: u64,
    /// Whether it is being sent a checkpoint.
    pub gets_checkpoint: bool,
    /// Milliseconds since the leader last saw it; `None` if not in this term.
    pub heard_ms_ago: Option<u64>,
}

/// The last entries of the log.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RaftLogRequest {
    /// Maximum number of entries. Default: 20.
    #[serde(default)]
    pub limit: Option<u32>,
}

/// The last entries of a master's log.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RaftLogPage {
    /// The master.
    pub node: NodeId,
    /// The entries, oldest first.
    pub items: Vec<RaftLogEntry>,
}

/// A human-readable log entry.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RaftLogEntry {
    /// The entry's position in the Raft log.
    pub index: u64,
    /// The term of the leader that wrote it.
    pub term: u64,
    /// Whether a majority is known to have it.
    pub committed: bool,
    /// Cluster time when it was proposed, in milliseconds; `None` if it has no timestamp.
    pub at_ms: Option<u64>,
    /// Descriptions of its first commands.
    pub commands: Vec<String>,
    /// How many commands it has.
    pub command_count: u64,
}

/// A checkpoint of the replicated state.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RaftSnapshot {
    /// The master that wrote it.
    pub node: NodeId,
    /// The last entry that is in it.
    pub index: u64,
    /// That entry's term.
    pub term: u64,
    /// Checkpoint size in bytes.
    pub size_bytes: u64,
}
