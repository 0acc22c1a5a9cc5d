//! A write whose holders have stored it before it is committed.

use serde::{Deserialize, Serialize};

use super::attributed::Author;
use super::{FilesSwap, Placed, PlacedClaim, Upsert};
use crate::claim::Owner;
use crate::id::NodeId;

/// Pins a new root together with its complete replicas. The outcome is [`super::Outcome::Each`] if it took effect, and
/// [`super::Outcome::Done`] if not. It is always logged, so that a repetition gets the same one.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Pushed {
    /// A log index at which the root was not pinned. The receipts name it.
    pub after: u64,
    /// The holders that have a durable replica.
    pub receipts: Vec<NodeId>,
    pub author: Option<Author>,
    pub write: PushedWrite,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum PushedWrite {
    Pin(Owner, Upsert),
    /// The staged claim, and the swap that replaces it.
    Files(PlacedClaim, FilesSwap),
}

impl PushedWrite {
    pub fn placed(&self) -> &Placed {
        match self {
            Self::Pin(_, Upsert { claim, .. }) | Self::Files(claim, _) => &claim.placed,
        }
    }
}
