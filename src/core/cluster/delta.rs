//! Changes as followers receive them, with the hash by which they check that they have missed nothing.

use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::member::Member;
use crate::pin::SharedPin;
use crate::setting::Setting;
use crate::table::Edit;
pub use crate::table::SetHash;

/// One row's change, by table. Further tables are added at the end.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum Change {
    /// A member came, changed or went.
    Member(Box<Edit<Member>>),
    /// A pin came, changed or went.
    Pin(Edit<SharedPin>),
    /// What holds for the whole cluster changed.
    Setting(Box<Edit<Setting>>),
}

impl Change {
    /// No less than its encoded size, without encoding a pin.
    pub fn size_bytes_max(&self) -> usize {
        match self {
            Self::Member(edit) => edit.size_bytes_max(),
            Self::Pin(edit) => edit.size_bytes_max(),
            Self::Setting(edit) => edit.size_bytes_max(),
        }
    }

    /// The set's hash after this change.
    pub fn fold(&self, hash: SetHash) -> SetHash {
        match self {
            Self::Member(edit) => edit.fold(hash),
            Self::Pin(edit) => edit.fold(hash),
            Self::Setting(edit) => edit.fold(hash),
        }
    }
}

/// What happened in the log range `[from, to]`. A follower at `from - 1` becomes one at `to`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Delta {
    /// The cluster's history epoch.
    pub epoch: u64,
    /// First log index covered.
    pub from: u64,
    /// Last log index covered.
    pub to: u64,
    /// Committed time at `to`, in milliseconds.
    pub clock_ms: u64,
    /// The items that changed, in order.
    pub changes: Vec<Change>,
    /// The whole set's hash at `to`.
    pub hash: SetHash,
}

/// The leader's regular word: where the log is. Gossiped, and in every heartbeat's answer.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Beacon {
    /// The cluster's history epoch.
    pub epoch: u64,
    /// Raft term of the leader.
    pub term: u64,
    /// The leader.
    pub leader: NodeId,
    /// Last applied index.
    pub index: u64,
    /// The set's hash there.
    pub hash: SetHash,
    /// Committed time, in milliseconds.
    pub clock_ms: u64,
}

#[cfg(test)]
mod tests;
