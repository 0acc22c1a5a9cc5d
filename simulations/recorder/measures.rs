//! The worst values of a run.

use std::collections::BTreeMap;

use ipfs_kit_core::alert::AlertKind;
use ipfs_kit_core::id::Cid;

/// What expectations are compared with.
#[derive(Debug, Default)]
pub struct Measures {
    /// For a working leader.
    pub leader: Wait,
    /// For as many masters as at time 0.
    pub masters: Wait,
    /// Of one pin for its replicas.
    pub repair: Wait,
    /// The most pins that were unavailable at once, and when.
    pub most_unavailable: (u64, u64),
    /// When each kind of alert was first seen.
    pub alerts: BTreeMap<AlertKind, u64>,
}

impl Measures {
    /// `short` is the pin that has lacked replicas for longest, and since when.
    pub(super) fn note_pins(&mut self, unavailable: u64, short: Option<&(u64, Cid)>, now_ms: u64) {
        if unavailable > self.most_unavailable.0 {
            self.most_unavailable = (unavailable, now_ms);
        }
        self.repair.since_ms = short.map(|(since_ms, _)| *since_ms);
        if let Some((_, cid)) = short {
            self.repair.note(true, now_ms, || format!("{cid} lacked replicas"));
        }
    }
}

/// The longest time for which something was missing.
#[derive(Debug, Default)]
pub struct Wait {
    /// Its length.
    pub longest_ms: u64,
    /// Its beginning.
    pub from_ms: u64,
    /// What was missing, as a clause.
    pub what: String,
    since_ms: Option<u64>,
}

impl Wait {
    /// Counts the time until the next look too, so that no wait seems shorter than it was seen to be.
    pub(super) fn note(&mut self, is_missing: bool, now_ms: u64, what: impl FnOnce() -> String) {
        self.since_ms = is_missing.then(|| self.since_ms.unwrap_or(now_ms));
        let Some(since_ms) = self.since_ms else { return };
        let length_ms = now_ms - since_ms + super::LOOK_MS;
        if length_ms > self.longest_ms {
            (self.longest_ms, self.from_ms, self.what) = (length_ms, since_ms, what());
        }
    }

    /// Whether something is missing now.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.since_ms.is_some()
    }

    /// Whether the longest wait still goes on.
    #[must_use]
    pub fn is_longest_open(&self) -> bool {
        self.since_ms == Some(self.from_ms)
    }
}
