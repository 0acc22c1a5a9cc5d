//! The provider schedule: when to announce which keys to the DHT.
//!
//! Provider records expire, so every key is announced once per interval. The schedule sweeps the key space in
//! [`SLICES`] equal slices, evenly spread over the interval. The keys of a slice are stored by the same few peers, so
//! the number of lookups depends on the size of the network and not on the number of keys ([`keyspace`]). New keys are
//! announced at once, concurrently with the sweep. Overdue slices are announced together, because each lookup
//! waits for silent peers.
//!
//! The caller owns the set of keys, and lists those of a slice when it is due. Queued keys are not saved, so the caller
//! asks for a full sweep if it stopped before the schedule had settled.

use serde::{Deserialize, Serialize};

use self::keyspace::Region;

pub mod keys;
pub mod keyspace;
#[cfg(test)]
mod tests;

/// Slices per sweep.
pub const SLICES: u64 = 1 << u8::BITS;
/// Kubo's interval. Records expire after 48 hours, so they survive one missed sweep.
pub const DEFAULT_INTERVAL_MS: u64 = 22 * 3_600_000;
/// New keys that may be queued. Beyond this, a full sweep is cheaper than a lookup for each.
pub const MAX_QUEUED_KEYS: usize = 4096;
/// About how many keys of overdue slices are listed at once.
const BATCH_KEYS: u64 = 65_536;
const FIRST_RETRY_MS: u64 = 1_000;
const MAX_RETRY_MS: u64 = 300_000;

/// The position of the sweep, which is saved across restarts. The default has every slice overdue.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Cursor {
    /// The next slice: the first byte of its keys' positions.
    pub slice: u8,
    /// When that slice is due, in milliseconds since 1970.
    pub due_ms: u64,
}

/// An event for the schedule. `K` is the caller's key type.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input<K> {
    /// The node started, or the time of [`Effect::WakeAt`] has come.
    Wake,
    /// These keys are new.
    Added(Vec<K>),
    /// Every key needs announcing now, for example because the node's addresses changed.
    SweepAll,
    /// [`Effect::Sweep`] succeeded.
    Swept {
        /// How many keys the slices had.
        keys: usize,
    },
    /// [`Effect::Sweep`] reached no peer.
    SweepFailed,
    /// [`Effect::Announce`] succeeded.
    Announced,
    /// [`Effect::Announce`] reached no peer.
    AnnounceFailed,
}

/// Work for the caller. At most one sweep and one announcement are in progress at a time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect<K> {
    /// Announce all keys whose position is in these slices.
    Sweep(Vec<Region>),
    /// Announce these new keys.
    Announce(Vec<K>),
    /// Persist the cursor.
    Save(Cursor),
    /// Send [`Input::Wake`] at this time. It replaces any earlier request.
    WakeAt(u64),
}

/// Exponential backoff.
#[derive(Clone, Copy, Debug, Default)]
struct Retry {
    delay_ms: u64,
    at_ms: u64,
}

impl Retry {
    fn failed(&mut self, now_ms: u64) {
        self.delay_ms = (self.delay_ms * 2).clamp(FIRST_RETRY_MS, MAX_RETRY_MS);
        self.at_ms = now_ms + self.delay_ms;
    }

    /// When the next attempt may start, even if the clock was set back.
    fn ready_ms(&mut self, now_ms: u64) -> u64 {
        self.at_ms = self.at_ms.min(now_ms + self.delay_ms);
        self.at_ms
    }
}

/// The schedule. Times are milliseconds since 1970.
#[derive(Clone, Debug)]
pub struct Providing<K> {
    slice_ms: u64,
    cursor: Cursor,
    is_sweeping: bool,
    /// The slices in progress, or else the most that the next batch may have. After a change or a failure it is 1.
    batch_slices: u64,
    /// A full sweep starts after the slice in progress, whose keys may have been listed too early.
    is_full_sweep_wanted: bool,
    sweep_retry: Retry,
    queued: Vec<K>,
    announcing: Vec<K>,
    announce_retry: Retry,
}

impl<K: Clone> Providing<K> {
    /// Resumes at `cursor`.
    #[must_use]
    pub fn new(interval_ms: u64, cursor: Cursor) -> Self {
        Self {
            slice_ms: (interval_ms / SLICES).max(1),
            cursor,
            is_sweeping: false,
            batch_slices: 1,
            is_full_sweep_wanted: false,
            sweep_retry: Retry::default(),
            queued: Vec::new(),
            announcing: Vec::new(),
            announce_retry: Retry::default(),
        }
    }

    /// The current position of the sweep.
    #[must_use]
    pub fn cursor(&self) -> Cursor {
        self.cursor
    }

    /// New keys that are not announced yet.
    #[must_use]
    pub fn pending(&self) -> usize {
        self.queued.len() + self.announcing.len()
    }

    /// Whether a slice is being announced, or waits for another attempt.
    #[must_use]
    pub fn is_sweeping(&self) -> bool {
        self.is_sweeping || self.sweep_retry.delay_ms > 0
    }

    /// Whether every key that was added is announced, or covered by the cursor.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.pending() == 0 && !self.is_full_sweep_wanted
    }

    /// Applies an input and appends the resulting effects.
    pub fn step(&mut self, now_ms: u64, input: Input<K>, effects: &mut Vec<Effect<K>>) {
        match input {
            Input::Wake => {}
            Input::Added(keys) => self.enqueue(keys),
            Input::SweepAll => self.is_full_sweep_wanted = true,
            Input::Swept { .. } | Input::SweepFailed if !self.is_sweeping => {}
            Input::Swept { keys } => self.swept(keys, effects),
            Input::SweepFailed => {
                (self.is_sweeping, self.batch_slices) = (false, 1);
                self.sweep_retry.failed(now_ms);
            }
            Input::Announced | Input::AnnounceFailed if self.announcing.is_empty() => {}
            Input::Announced => {
                self.announcing.clear();
                self.announce_retry = Retry::default();
            }
            Input::AnnounceFailed => {
                let keys = std::mem::take(&mut self.announcing);
                self.enqueue(keys);
                self.announce_retry.failed(now_ms);
            }
        }
        let waits = [self.announce(now_ms, effects), self.sweep(now_ms, effects)];
        effects.extend(waits.into_iter().flatten().min().map(Effect::WakeAt));
    }

    fn enqueue(&mut self, keys: Vec<K>) {
        if self.queued.len() + keys.len() > MAX_QUEUED_KEYS {
            self.is_full_sweep_wanted = true;
        } else {
            self.queued.extend(keys);
        }
    }

    fn swept(&mut self, keys: usize, effects: &mut Vec<Effect<K>>) {
        self.is_sweeping = false;
        self.sweep_retry = Retry::default();
        self.cursor.slice = self.cursor.slice.wrapping_add(self.batch_slices as u8);
        self.cursor.due_ms += self.slice_ms * self.batch_slices;
        self.batch_slices = (BATCH_KEYS * self.batch_slices / keys.max(1) as u64).clamp(1, SLICES);
        // Repeating an empty slice after a restart costs less than a write.
        if keys > 0 {
            effects.push(Effect::Save(self.cursor));
        }
    }

    /// Starts an announcement if one is due, or returns when it will be.
    fn announce(&mut self, now_ms: u64, effects: &mut Vec<Effect<K>>) -> Option<u64> {
        if self.queued.is_empty() || !self.announcing.is_empty() {
            return None;
        }
        let ready_ms = self.announce_retry.ready_ms(now_ms);
        if ready_ms > now_ms {
            return Some(ready_ms);
        }
        self.announcing = std::mem::take(&mut self.queued);
        effects.push(Effect::Announce(self.announcing.clone()));
        None
    }

    /// Starts the next slice if it is due, or returns when it will be.
    fn sweep(&mut self, now_ms: u64, effects: &mut Vec<Effect<K>>) -> Option<u64> {
        if self.is_sweeping {
            return None;
        }
        // Downtime of any length leaves each slice overdue only once.
        let earliest_ms = now_ms.saturating_sub(self.slice_ms * (SLICES - 1));
        // The upper limit applies when the clock was set back.
        self.cursor.due_ms = self.cursor.due_ms.clamp(earliest_ms, now_ms + self.slice_ms);
        if std::mem::take(&mut self.is_full_sweep_wanted) {
            (self.cursor.due_ms, self.batch_slices) = (earliest_ms, 1);
            effects.push(Effect::Save(self.cursor));
        }
        let ready_ms = self.cursor.due_ms.max(self.sweep_retry.ready_ms(now_ms));
        if ready_ms > now_ms {
            return Some(ready_ms);
        }
        self.is_sweeping = true;
        self.batch_slices =
            self.batch_slices.min((now_ms - self.cursor.due_ms) / self.slice_ms + 1);
        let starts = (0..self.batch_slices)
            .map(|nth| (u64::from(self.cursor.slice) + nth) << (u64::BITS - u8::BITS));
        effects.push(Effect::Sweep(starts.map(|start| Region::around(start, u8::BITS)).collect()));
        None
    }
}
