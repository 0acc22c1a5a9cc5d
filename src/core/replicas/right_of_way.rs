//! While somebody waits for a single pin, bulks make way.
//!
//! A place at the head of each queue is not enough. An add takes a dozen steps on four nodes, and each step still waits for a
//! processor that the bulk keeps busy, or for what is in the log already. So a node that hears of a waiter
//!
//! - **pauses**: it begins no bulk work for a moment, as a ZFS scrub makes way for other reads. Pauses come out of a budget,
//!   so that waiters can't stop a bulk however many they are;
//! - lets bulks go in **single file** for a while, so that the next waiter finds little in front of it.

use crate::throttle::Throttle;

#[cfg(test)]
mod tests;

/// How long bulks pause after word of a waiter, in milliseconds: about as long as the rest of an add takes.
pub const PAUSE_MS: u64 = 120;
/// For how many milliseconds of a second they do at most.
const PAUSED_MS_A_SECOND: u64 = 600;
/// How long they go in single file after it, in milliseconds.
pub const SINGLE_FILE_MS: u64 = 2_000;
/// How long a batch waits for those in front of it, in milliseconds. Then it goes beside them, well before its caller gives up.
pub const QUEUED_MS_MAX: u64 = 2_000;
/// Bytes that wait for their commit before more are proposed: so long is the way of a command behind others.
const UNCOMMITTED_BYTES: usize = 512 * 1024;
/// The same while bulks go in single file.
const UNCOMMITTED_IN_FILE_BYTES: usize = 32 * 1024;
/// Work on more pins than these at once is part of a bulk. Fewer may be the waiters' own.
pub const FEW: usize = 64;

/// The right of way on one node; see the module.
#[derive(Clone, Debug)]
pub struct RightOfWay {
    paused_until_ms: u64,
    single_file_until_ms: u64,
    budget: Throttle,
}

impl Default for RightOfWay {
    fn default() -> Self {
        let budget = Throttle::new(PAUSED_MS_A_SECOND);
        Self { paused_until_ms: 0, single_file_until_ms: 0, budget }
    }
}

impl RightOfWay {
    /// Somebody waits for something that this node has a part in.
    pub fn note_waiter(&mut self, now_ms: u64) {
        self.single_file_until_ms = now_ms + SINGLE_FILE_MS;
        if self.budget.wait_ms(now_ms) == 0 {
            let until_ms = self.paused_until_ms.max(now_ms + PAUSE_MS);
            self.budget.take(now_ms, until_ms - self.paused_until_ms.max(now_ms));
            self.paused_until_ms = until_ms;
        }
    }

    /// Milliseconds until work on so many pins may begin; 0: now.
    #[must_use]
    pub fn wait_ms(&self, now_ms: u64, pins: usize) -> u64 {
        if pins > FEW { self.paused_until_ms.saturating_sub(now_ms) } else { 0 }
    }

    /// Whether little is to be under way at a time.
    #[must_use]
    pub fn is_single_file(&self, now_ms: u64) -> bool {
        now_ms < self.single_file_until_ms
    }

    /// Bytes that a leader may have proposed and not committed.
    #[must_use]
    pub fn uncommitted_bytes_max(&self, now_ms: u64) -> usize {
        if self.is_single_file(now_ms) { UNCOMMITTED_IN_FILE_BYTES } else { UNCOMMITTED_BYTES }
    }

    /// Whether a batch of so many pins keeps its member's next one waiting until it is committed.
    #[must_use]
    pub fn goes_alone(&self, now_ms: u64, pins: usize) -> bool {
        pins > FEW && self.is_single_file(now_ms)
    }
}
