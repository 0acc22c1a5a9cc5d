//! The replicated state of rebalancing, and the commands that change it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::{Cid, NodeId};

/// Most moves in progress. Every member has their rows in its view.
pub const MOVES_MAX: usize = 32;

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

/// A command. A move changes its row and its pin together, so a new leader never finds one without the other.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum RebalanceStep {
    /// Starts a run, unless one is running.
    Start {
        /// See [`RebalanceRun::automatic`].
        automatic: bool,
    },
    /// Stops the run, if one is running.
    Stop,
    /// Ends a run that has no moves in progress.
    Finish {
        /// Its number.
        run: u64,
        /// `false` ends it as [`RebalanceState::Incomplete`].
        is_complete: bool,
    },
    /// Assigns the additional replica; refused if the pin has changed since the move was planned.
    Begin(ReplicaMove),
    /// Releases the old replica; refused unless the move is [`MoveState::Ready`].
    Complete(ReplicaMove),
    /// Ends a move without releasing anything. Whatever is surplus then is trimmed like any other replica.
    Cancel(ReplicaMove),
}

impl RebalanceStep {
    /// What it does, for the listing of the Raft log.
    pub fn in_words(&self) -> String {
        let (verb, ReplicaMove { cid, from, to, .. }) = match self {
            Self::Start { .. } => return "start rebalancing".to_owned(),
            Self::Stop => return "stop rebalancing".to_owned(),
            Self::Finish { .. } => return "finish rebalancing".to_owned(),
            Self::Begin(moving) => ("begin", moving),
            Self::Complete(moving) => ("complete", moving),
            Self::Cancel(moving) => ("cancel", moving),
        };
        format!("{verb} the move of {cid} from {from} to {to}")
    }
}

/// How far a move is, according to its pin and the members.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MoveState {
    /// The new holder is fetching.
    Copying,
    /// The new replica is complete, and the pin has all the replicas it wants without the old one.
    Ready,
    /// The new holder has given up.
    Failed,
    /// The pin or one of its holders has changed, and repair is responsible for the pin again.
    Obsolete,
}
