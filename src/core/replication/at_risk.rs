//! Counts of the pins that are unavailable or under-replicated. They are updated whenever the planner looks at a pin,
//! so that reading them needs no scan.

use std::collections::BTreeSet;

use crate::id::{Cid, NodeId};
use crate::ops::PinSummary;
use crate::pin::Pin;
use crate::query::count_pin;
use crate::state::ClusterState;

/// The pins at risk, by a short hash of their root, because all pins may be at risk at once.
#[derive(Default, Debug)]
pub(super) struct AtRisk {
    pub(super) unavailable: BTreeSet<[u8; 8]>,
    pub(super) under_replicated: BTreeSet<[u8; 8]>,
}

impl AtRisk {
    /// Counts a root as it is now; `pin` is `None` if it has been removed.
    pub(super) fn note(
        &mut self,
        state: &ClusterState,
        away: &BTreeSet<NodeId>,
        cid: &Cid,
        pin: Option<&Pin>,
    ) {
        let mut summary = PinSummary::default();
        if let Some(pin) = pin {
            count_pin(state, away, pin, &mut summary);
        }
        let is_at_risk =
            summary.unavailable + summary.under_replicated > 0 && !state.is_internal(cid);
        if !is_at_risk && self.unavailable.is_empty() && self.under_replicated.is_empty() {
            return;
        }
        let mut key = [0; 8];
        key.copy_from_slice(&blake3::hash(cid.as_bytes()).as_bytes()[..8]);
        let sets = [
            (&mut self.unavailable, summary.unavailable),
            (&mut self.under_replicated, summary.under_replicated),
        ];
        for (set, count) in sets {
            if is_at_risk && count > 0 {
                set.insert(key);
            } else {
                set.remove(&key);
            }
        }
    }
}
