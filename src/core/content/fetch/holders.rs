//! Which holder of a pin fetches it from outside the cluster.
//!
//! The others wait and copy from it. Nothing is agreed: each holder watches the others, and fetches by itself if none
//! makes progress. So a wrong guess costs a second download, and never a replica.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::{Cid, NodeId};
use crate::ops::{FetchSource, HolderFetch};

#[cfg(test)]
mod tests;

/// How long a holder that ranks earlier may take to begin.
const START_MS: u64 = 2_000;
/// How long a fetch may receive nothing. A first block may need a lookup in the DHT.
const STALL_MS: u64 = 15_000;

/// What to do about a block that no member has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Decision {
    /// Ask the holders again in a moment.
    Wait,
    /// Another holder has the pin now.
    Copy,
    /// Fetch from outside.
    Fetch,
}

#[derive(Clone, Copy, Debug)]
struct Seen {
    bytes: u64,
    was_outside: bool,
    progress_ms: u64,
}

/// One holder's view of the others, during one attempt.
#[derive(Debug)]
pub struct Holders {
    me: NodeId,
    /// Varies the ranking between pins, to spread the downloads.
    salt: u8,
    seen: BTreeMap<NodeId, Seen>,
    /// Each is tried once, because its replica may be damaged.
    copied: BTreeSet<NodeId>,
}

impl Holders {
    /// Nobody was asked yet.
    pub fn new(me: NodeId, root: &Cid) -> Self {
        let salt = root.as_bytes().last().copied().unwrap_or_default();
        Self { me, salt, seen: BTreeMap::new(), copied: BTreeSet::new() }
    }

    /// Decides from the answers of the holders that responded.
    pub fn decide(&mut self, now_ms: u64, answers: &[(NodeId, HolderFetch)]) -> Decision {
        let mut decision = Decision::Fetch;
        for (node, answer) in answers {
            if answer.is_held && self.copied.insert(*node) {
                return Decision::Copy;
            }
            if !answer.is_held && answer.has_outside && self.is_ahead(now_ms, *node, answer) {
                decision = Decision::Wait;
            }
        }
        decision
    }

    fn is_ahead(&mut self, now_ms: u64, node: NodeId, answer: &HolderFetch) -> bool {
        let rank = |node: NodeId| node.0 ^ u64::from(self.salt);
        let is_earlier = rank(node) < rank(self.me);
        let is_outside = answer.source == Some(FetchSource::Outside);
        let first = Seen { bytes: answer.bytes, was_outside: is_outside, progress_ms: now_ms };
        let seen = self.seen.entry(node).or_insert(first);
        if answer.bytes > seen.bytes || (is_outside && !seen.was_outside) {
            *seen = Seen { was_outside: seen.was_outside || is_outside, ..first };
        }
        let patience_ms = match answer.source {
            Some(FetchSource::Outside) => STALL_MS,
            Some(FetchSource::Members) if is_earlier || seen.was_outside => STALL_MS,
            None if is_earlier || seen.was_outside => START_MS,
            _ => 0,
        };
        now_ms.saturating_sub(seen.progress_ms) < patience_ms
    }
}
