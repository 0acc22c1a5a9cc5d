//! Which cached blocks are served without asking their source.
//!
//! Once there is private content, a cache must not outlive the cluster's public copy of a block: by now, only private
//! pins may keep it. So such a block is fresh for a limited time, and is then [revalidated](super::revalidation).

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use dashmap::DashMap;
use ipfs_kit_core::id::Cid;

/// How long a block from outside may take to reach a tier after it was found.
const PLACED_WITHIN_MS: u64 = 60_000;

#[derive(Clone, Copy, Debug)]
struct Seen {
    at_ms: u64,
    /// It came from a gateway or the IPFS network, so it is public whatever the cluster does.
    is_external: bool,
}

/// See the module.
#[derive(Debug)]
pub(super) struct Freshness {
    max_age_ms: u64,
    is_required: AtomicBool,
    /// For look-ups only: its order differs from run to run.
    seen: DashMap<Cid, Seen>,
}

impl Freshness {
    pub fn new(max_age_ms: u64) -> Self {
        Self { max_age_ms, is_required: AtomicBool::new(false), seen: DashMap::new() }
    }

    /// Until this is called, every block is fresh.
    pub fn require(&self) {
        self.is_required.store(true, Relaxed);
    }

    pub fn is_required(&self) -> bool {
        self.is_required.load(Relaxed)
    }

    pub fn is_fresh(&self, now_ms: u64, cid: &Cid) -> bool {
        let is_valid = |seen: Seen| seen.is_external || now_ms < seen.at_ms + self.max_age_ms;
        !self.is_required()
            || cid.is_private()
            || self.seen.get(cid).is_some_and(|it| is_valid(*it))
    }

    pub fn is_external(&self, cid: &Cid) -> bool {
        self.seen.get(cid).is_some_and(|it| it.is_external)
    }

    /// A source had this block a moment ago.
    pub fn confirm(&self, now_ms: u64, cid: Cid, is_external: bool) {
        if is_external || self.is_required() && !cid.is_private() {
            self.seen.insert(cid, Seen { at_ms: now_ms, is_external });
        }
    }

    pub fn count(&self) -> u64 {
        self.seen.len() as u64
    }

    /// Forgets the blocks that have left the cache.
    pub fn prune(&self, now_ms: u64, is_held: impl Fn(&Cid) -> bool) {
        self.seen.retain(|cid, seen| {
            seen.is_external && now_ms < seen.at_ms + PLACED_WITHIN_MS || is_held(cid)
        });
    }
}
