//! What a cluster that was restored from a backup remembers of the former members.
//!
//! A former member that joins with its old key gets its old number, and with it its replicas, placement constraints and
//! claims. The planner leaves a pin alone for a while if one of its former workers has not returned yet, since repairing
//! it would copy what is about to come back.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::id::{NodeId, PeerKey};
use crate::pin::Pin;

/// How long the first former worker is awaited. Until it returns there is nothing to copy from.
pub const FIRST_WAIT_MS: u64 = 24 * 3_600_000;
/// How long the others are awaited after each one that returns.
pub const NEXT_WAIT_MS: u64 = 5 * 60_000;

/// See the module.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Restored {
    /// The log index of the restore, which is the revision of every pin that has not been changed since.
    pub index: u64,
    /// Former members that have not returned, with their names.
    pub former: BTreeMap<PeerKey, (NodeId, String)>,
    /// The workers among them that are still awaited.
    pub awaited: BTreeSet<NodeId>,
    /// Committed time at which the wait ends.
    pub until_ms: u64,
}

impl Restored {
    /// Whether a pin waits for a former holder.
    pub fn holds_back(&self, pin: &Pin) -> bool {
        pin.revision == self.index && pin.replicas.keys().any(|node| self.awaited.contains(node))
    }

    /// When the wait ends; `None` if it is over.
    pub fn due_ms(&self) -> Option<u64> {
        (!self.awaited.is_empty()).then_some(self.until_ms)
    }

    /// The names of the workers that are awaited.
    pub fn awaited_names(&self) -> impl Iterator<Item = &str> {
        let awaited = self.former.values().filter(|(node, _)| self.awaited.contains(node));
        awaited.map(|(_, name)| name.as_str())
    }
}
