//! A run of rebalancing, and its moves.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::{Cid, NodeId};

/// One run of rebalancing. Only the latest is kept.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct RebalanceRun {
    /// Counts up from 1.
    pub number: u64,
    /// Whether it is running, or how it ended.
    pub state: RebalanceState,
    /// Whether the leader started it because of the setting `rebalance.auto`.
    pub automatic: bool,
    /// Cluster time of its start, in milliseconds.
    pub started_ms: u64,
    /// Cluster time of its end, in milliseconds; absent while it is running.
    pub ended_ms: Option<u64>,
    /// Number of completed moves.
    pub moved_replicas: u64,
    /// Total size of the completed moves, in bytes.
    pub moved_bytes: u64,
    /// Number of moves that failed or became obsolete. Their replicas stayed where they were.
    pub cancelled_moves: u64,
}

impl RebalanceRun {
    /// Whether it may begin moves.
    pub fn is_running(&self) -> bool {
        self.state == RebalanceState::Running
    }
}

/// The state of a run.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RebalanceState {
    /// The leader is planning or moving replicas.
    Running,
    /// No further move would improve the placement.
    Finished,
    /// Moves failed, or the pins changed faster than they could be balanced.
    Incomplete,
    /// An operator stopped it, or restored the cluster from a backup.
    Stopped,
}

/// The move of one replica.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct ReplicaMove {
    /// The root of the pin.
    pub cid: Cid,
    /// The member that keeps its replica until the new one is complete.
    pub from: NodeId,
    /// The member that gets the new replica.
    pub to: NodeId,
    /// The size that rebalancing counts for the pin, in bytes.
    pub size_bytes: u64,
    /// What the move improves.
    pub reason: MoveReason,
    /// The revision of the pin for which the move is valid.
    pub revision: u64,
}

/// Why a replica moves.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum MoveReason {
    /// It is on a master, and a worker can take it.
    Master,
    /// It shares a zone with another replica, and a zone without one can take it.
    Zone,
    /// Its holder has more bytes for its weight than the new one.
    Balance,
}
