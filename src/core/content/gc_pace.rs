//! When automatic garbage collection is worth its cost.
//!
//! Marking costs as much for one freed byte as for many. So a collection is followed by a pause in proportion to its work,
//! which ends early if the next one would free a good part of the store.

#[cfg(test)]
mod tests;

/// Lookups for each millisecond of pause. One takes under a microsecond, so this spends under 1 % of a core.
const LOOKUPS_PER_MS: u64 = 10;
/// How much shorter the pause is when space is needed or can be freed.
const EARLY_DIVISOR: u64 = 10;
/// The fraction of the store that is worth an early collection.
const WORTH_DIVISOR: u64 = 100;

/// What is known before a collection.
#[derive(Clone, Copy, Debug)]
pub struct Prospect {
    /// The size of the store.
    pub used_bytes: u64,
    /// An estimate, which is too high if a new root has the blocks of a removed one.
    pub freeable_bytes: u64,
    /// The store is nearly full, or a replica was released for lack of space.
    pub needs_space: bool,
}

/// The default lets a collection begin at once.
#[derive(Clone, Copy, Debug, Default)]
pub struct GcPace {
    ended_ms: u64,
    pause_ms: u64,
    /// What the running collection has to free to justify its early start.
    promised_bytes: u64,
    /// The last one did not, so the next one waits for the whole pause.
    was_in_vain: bool,
}

impl GcPace {
    /// Whether a collection begins now.
    pub fn begins(&mut self, now_ms: u64, prospect: Prospect) -> bool {
        let waited_ms = now_ms.saturating_sub(self.ended_ms);
        let worth_bytes = prospect.used_bytes / WORTH_DIVISOR;
        let is_regular = waited_ms >= self.pause_ms;
        let is_worth = prospect.freeable_bytes > worth_bytes && !self.was_in_vain;
        let is_early = !is_regular
            && waited_ms >= self.pause_ms / EARLY_DIVISOR
            && (is_worth || prospect.needs_space);
        self.promised_bytes = if is_early { worth_bytes / 2 } else { 0 };
        is_regular || is_early
    }

    /// A collection has ended, with its work in index lookups; `None` if nothing had changed.
    pub fn ended(&mut self, now_ms: u64, lookups: Option<u64>, removed_bytes: u64) {
        *self = Self {
            // Without marking, nothing delays an early one.
            ended_ms: now_ms.saturating_sub(lookups.map_or(self.pause_ms / EARLY_DIVISOR, |_| 0)),
            pause_ms: lookups.map_or(self.pause_ms, |lookups| lookups / LOOKUPS_PER_MS),
            promised_bytes: 0,
            was_in_vain: removed_bytes < self.promised_bytes,
        };
    }
}
