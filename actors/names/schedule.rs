//! When a name is republished next.

#[cfg(test)]
mod tests;

/// Kubo's default.
pub(crate) const LIFETIME_MS: u64 = 48 * 3_600_000;

/// Each renewal is a Raft entry, hence the minimum.
pub(crate) const LIFETIMES_MS: std::ops::RangeInclusive<u64> = 10_000..=3650 * 24 * 3_600_000;

use bytes::Bytes;
use ipfs_kit_actors::naming::keystore::Published;

/// As in Kubo. DHT peers drop a record after 48 hours, and the closest peers change much sooner.
const INTERVAL_MS: u64 = 4 * 3_600_000;

/// Time for the request that signed a record to send it, or for a node that has started to find peers.
const FIRST_MS: u64 = 5_000;

/// The pause after a failure doubles up to the maximum.
const RETRY_MS_MIN: u64 = 1_000;

const RETRY_MS_MAX: u64 = 600_000;

/// The next attempt for one record. It is not stored, so every record is republished after a start.
pub(crate) struct Schedule {
    record: Bytes,
    /// In milliseconds since 1970.
    pub due_ms: u64,
    /// Consecutive attempts that failed.
    pub failures: u32,
}

impl Schedule {
    /// For a record that the republisher has not seen before.
    pub(crate) fn first(published: &Published, now_ms: u64) -> Self {
        let due_ms = (now_ms + FIRST_MS).min(published.renew_at_ms());
        Self { record: published.encoded.clone(), due_ms, failures: 0 }
    }

    /// After an attempt that ended at `now_ms`.
    pub(crate) fn after(published: &Published, failures: u32, now_ms: u64) -> Self {
        let pause_ms = match failures {
            0 => INTERVAL_MS,
            _ => (RETRY_MS_MIN << failures.min(16)).min(RETRY_MS_MAX),
        };
        let mut due_ms = now_ms + pause_ms;
        // A renewal that is overdue because it failed has to back off too.
        if failures == 0 || published.renew_at_ms() > now_ms {
            due_ms = due_ms.min(published.renew_at_ms());
        }
        Self { record: published.encoded.clone(), due_ms, failures }
    }

    /// False once the name has been published again.
    pub(crate) fn is_for(&self, record: &Bytes) -> bool {
        self.record == *record
    }
}
