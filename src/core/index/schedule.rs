//! When the leader flushes a shard. Queries see the tail too, so a late flush only delays the facts about new content.

use super::{SHARDS, ShardId};
use crate::state::ClusterState;

/// So many changes of a shard are flushed as soon as they pause: not in the middle of the bulk that makes them.
pub(super) const LARGE_TAIL: u64 = 32_768;

/// What the leader remembers between two looks.
#[derive(Debug, Default)]
pub struct Schedule([Watch; SHARDS]);

#[derive(Debug, Default)]
struct Watch {
    /// Since when there has been something to do.
    since_ms: Option<u64>,
    /// The count of changes at the last look.
    seen: u64,
    /// The same at the last flush.
    flushed: u64,
}

impl Schedule {
    /// The shards to flush now, none of which waits longer than `every_ms`. One whose flush fails waits that long again.
    pub fn due(&mut self, state: &ClusterState, now_ms: u64, every_ms: u64) -> Vec<ShardId> {
        let is_due = |shard: &ShardId| {
            let (watch, edits) = (&mut self.0[shard.number()], state.shard_edits(*shard));
            let is_quiet = std::mem::replace(&mut watch.seen, edits) == edits;
            let is_large = edits.saturating_sub(watch.flushed) >= LARGE_TAIL;
            let is_wanted = state.wants_flush(*shard);
            let waited_ms = now_ms.saturating_sub(*watch.since_ms.get_or_insert(now_ms));
            let is_due = is_wanted && (waited_ms >= every_ms || is_large && is_quiet);
            if is_due || !is_wanted {
                (watch.since_ms, watch.flushed) = (None, edits);
            }
            is_due
        };
        ShardId::all().filter(is_due).collect()
    }
}
