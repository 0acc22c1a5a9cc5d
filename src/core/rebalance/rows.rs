//! The replicated state of rebalancing, and the commands that change it.

pub use ipfs_kit_model::rebalance::rows::*;
use serde::{Deserialize, Serialize};

/// Most moves in progress. Every member has their rows in its view.
pub const MOVES_MAX: usize = 32;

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
