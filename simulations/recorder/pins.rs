//! The users' pins, and how many of their replicas are on running members.

use std::collections::BTreeMap;

use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::state::ClusterState;

use crate::ledger::Ledger;

#[derive(Debug, Default)]
struct Pin {
    /// Members with a complete replica.
    holders: Vec<NodeId>,
    target: usize,
    /// Before that, it is being added and not unavailable.
    has_had_replica: bool,
    /// With a verified copy on a remote it is available without any replica.
    is_on_remote: bool,
    short_since_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    pub all: u64,
    pub unavailable: u64,
    pub missing_replicas: u64,
}

#[derive(Debug, Default)]
pub(super) struct Pins {
    pins: BTreeMap<Cid, Pin>,
    /// The last result and the running members that it was for; `None` once a pin may have changed.
    counted: Option<(Vec<NodeId>, Counts)>,
    longest_short: Option<(u64, Cid)>,
}

impl Pins {
    pub fn read(&mut self, state: &ClusterState, ledger: &Ledger) {
        self.counted = None;
        self.pins.retain(|cid, _| state.pins().contains_key(cid));
        for cid in ledger.items().keys() {
            let Some(pin) = state.pins().get(cid).map(|pin| pin.read()) else { continue };
            let known = self.pins.entry(cid.clone()).or_default();
            (known.holders, known.target) =
                (pin.pinned_on().collect(), pin.spec.replicas_max.into());
            // Wrong responses can make the cluster mark a copy as damaged. REMOTE-1 checks that it is intact.
            known.is_on_remote = state.remotes().all().any(|it| it.copies().contains_key(cid));
            known.has_had_replica |= !known.holders.is_empty();
        }
    }

    /// Lets what is missing now count from now.
    pub fn restart(&mut self, now_ms: u64) {
        self.counted = None;
        for pin in self.pins.values_mut() {
            pin.short_since_ms = pin.short_since_ms.map(|_| now_ms);
        }
    }

    /// `up` is sorted.
    pub fn count(&mut self, up: Vec<NodeId>, now_ms: u64) -> Counts {
        if let Some((_, counts)) = self.counted.as_ref().filter(|(before, _)| *before == up) {
            return *counts;
        }
        let mut counts = Counts { all: self.pins.len() as u64, ..Counts::default() };
        for pin in self.pins.values_mut() {
            let live = pin.holders.iter().filter(|node| up.binary_search(node).is_ok()).count();
            counts.unavailable += u64::from(live == 0 && pin.has_had_replica && !pin.is_on_remote);
            counts.missing_replicas += pin.target.saturating_sub(live) as u64;
            pin.short_since_ms = (live < pin.target).then(|| pin.short_since_ms.unwrap_or(now_ms));
        }
        let short = self.pins.iter().filter_map(|(cid, pin)| Some((pin.short_since_ms?, cid)));
        self.longest_short = short.min().map(|(since_ms, cid)| (since_ms, cid.clone()));
        self.counted = Some((up, counts));
        counts
    }

    /// At the last count, the pin that had lacked replicas for longest, and since when.
    pub fn longest_short(&self) -> Option<&(u64, Cid)> {
        self.longest_short.as_ref()
    }
}
