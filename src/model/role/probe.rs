//! What a node measures of itself, and when it tells the leader.
//!
//! The shell looks at the machine and at the node's own traffic; here stands what becomes of the figures. They travel
//! beside a heartbeat, and only when they say something new or a minute has passed: an idle member stays quiet.

use std::collections::VecDeque;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::level::{Feature, Level};
use crate::limits;

#[cfg(test)]
mod tests;

/// Samples of one kind that are kept.
const SAMPLES_MAX: usize = 32;
/// How long an unchanged probe is good for, in milliseconds.
const TOLD_EVERY_MS: u64 = 60_000;
/// Latencies below this are all good, and differ by noise.
const QUICK_US: u32 = 5_000;
/// How long a start that followed no orderly end is held against a node.
const RESTARTS_WITHIN_MS: u64 = 24 * 3600 * 1000;
/// Starts that are remembered; more make nothing worse.
const RESTARTS_MAX: usize = 64;

/// A node's measurements. Values that can't be measured are omitted, never estimated.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
pub struct Probe {
    /// Number of CPUs that the node may use.
    pub processors: Option<u32>,
    /// CPU load of the machine over the last minute; 100 is one fully used CPU.
    pub load_percent: Option<u32>,
    /// Memory that the node may use, in bytes.
    pub memory_total_bytes: Option<u64>,
    /// Free or immediately reclaimable memory, in bytes.
    pub memory_free_bytes: Option<u64>,
    /// Size of the file system that holds the data directory, in bytes.
    pub disk_total_bytes: Option<u64>,
    /// Free space on that file system, in bytes.
    pub disk_free_bytes: Option<u64>,
    /// Median latency of recent small durable writes, in microseconds.
    pub sync_us: Option<u32>,
    /// Median of recent round-trip times to a master, in microseconds.
    pub round_trip_us: Option<u32>,
    /// Best throughput of recent block transfers from another member, in bytes per second.
    pub bandwidth_bytes_s: Option<u64>,
    /// Milliseconds since the node's process started.
    pub uptime_ms: u64,
    /// Restarts after an unclean shutdown within the last day.
    pub restarts: u32,
    /// Labels from its configuration, such as `gpu`.
    pub labels: Vec<String>,
    /// Whether the data directory is lost at a reboot, and the operator has not accepted that.
    // The encoding is positional and must not change, so the variant of the request carries this.
    #[serde(skip)]
    pub volatile: bool,
}

impl Probe {
    /// Without what some members of a cluster at this version could not decode.
    #[must_use]
    pub fn at(self, level: Level) -> Self {
        Self { volatile: self.volatile && level.has(Feature::VolatileStorage), ..self }
    }

    /// Whether it is within the bounds that a configuration has too. Whoever sends another one has changed its program.
    #[must_use]
    pub fn is_bounded(&self) -> bool {
        let is_short = |label: &String| label.len() <= limits::LABEL_LEN_BYTES_MAX;
        self.labels.len() <= limits::LABELS_MAX && self.labels.iter().all(is_short)
    }

    /// Whether a reader of the other one should hear of this one now.
    fn is_news_after(&self, before: &Self) -> bool {
        let slower = |now: Option<u32>, then: Option<u32>| {
            let level = |us: Option<u32>| us.map(|us| u64::from(us.max(QUICK_US)));
            has_moved(level(now), level(then))
        };
        // Repeated in every heartbeat: a leader that has no probe of a worker may promote it.
        self.volatile
            || before.volatile
            || self.labels != before.labels
            || self.restarts != before.restarts
            || self.processors != before.processors
            || self.memory_total_bytes != before.memory_total_bytes
            || has_moved(self.disk_free_bytes, before.disk_free_bytes)
            || slower(self.sync_us, before.sync_us)
            || slower(self.round_trip_us, before.round_trip_us)
    }
}

/// Whether a figure became known or unknown, or has doubled or halved.
fn has_moved(now: Option<u64>, then: Option<u64>) -> bool {
    match (now, then) {
        (Some(now), Some(then)) => now / 2 >= then.max(1) || then / 2 >= now.max(1),
        (now, then) => now != then,
    }
}

/// The last measurements of one kind.
#[derive(Clone, Debug, Default)]
pub struct Samples {
    last: VecDeque<u64>,
}

impl Samples {
    /// Takes one more; the oldest makes room.
    pub fn add(&mut self, sample: u64) {
        if self.last.len() == SAMPLES_MAX {
            self.last.pop_front();
        }
        self.last.push_back(sample);
    }

    /// The one in the middle: a single hiccup changes nothing.
    #[must_use]
    pub fn median(&self) -> Option<u64> {
        let mut sorted: Vec<u64> = self.last.iter().copied().collect();
        sorted.sort_unstable();
        sorted.get(sorted.len() / 2).copied()
    }

    /// The highest one.
    #[must_use]
    pub fn most(&self) -> Option<u64> {
        self.last.iter().max().copied()
    }
}

/// Decides when a node tells the leader what it has measured. Leaders keep it in memory only, so each one is told.
#[derive(Clone, Debug, Default)]
pub struct Herald {
    /// When it was told, in which term, and what.
    told: Option<(u64, u64, Probe)>,
}

impl Herald {
    /// The probe to tell now, if it should be. Counts as told until [`Herald::not_heard`].
    pub fn tell(&mut self, now_ms: u64, term: u64, probe: &Probe) -> Option<Probe> {
        let is_fresh = self.told.as_ref().is_some_and(|(at_ms, in_term, told)| {
            now_ms.saturating_sub(*at_ms) < TOLD_EVERY_MS
                && *in_term == term
                && !probe.is_news_after(told)
        });
        if is_fresh {
            return None;
        }
        self.told = Some((now_ms, term, probe.clone()));
        Some(probe.clone())
    }

    /// The last heartbeat was not answered: what it carried may be lost.
    pub fn not_heard(&mut self) {
        self.told = None;
    }
}

/// What a node's folder remembers of its runs.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default)]
pub struct Runs {
    /// A run has begun and not ended in order.
    is_running: bool,
    /// When runs began that followed such a one, in milliseconds since 1970.
    restarts_ms: Vec<u64>,
}

impl Runs {
    /// A run begins.
    pub fn begin(&mut self, now_ms: u64) {
        if std::mem::replace(&mut self.is_running, true) {
            self.restarts_ms.push(now_ms);
        }
        self.restarts_ms.retain(|at_ms| is_recent(now_ms, *at_ms));
        let surplus = self.restarts_ms.len().saturating_sub(RESTARTS_MAX);
        self.restarts_ms.drain(..surplus);
    }

    /// It ends in order.
    pub fn end(&mut self) {
        self.is_running = false;
    }

    /// How many starts after an unclean shutdown lie within a period that ends now.
    #[must_use]
    pub fn restarts_within(&self, now_ms: u64, period_ms: u64) -> u64 {
        let period = now_ms.saturating_sub(period_ms)..=now_ms;
        self.restarts_ms.iter().filter(|at_ms| period.contains(*at_ms)).count() as u64
    }

    /// How many starts of the last day followed no orderly end.
    #[must_use]
    pub fn restarts(&self, now_ms: u64) -> u32 {
        self.restarts_ms.iter().filter(|at_ms| is_recent(now_ms, **at_ms)).count() as u32
    }
}

fn is_recent(now_ms: u64, at_ms: u64) -> bool {
    // A clock that was set back makes all of them recent; that ends within a day.
    now_ms.saturating_sub(at_ms) < RESTARTS_WITHIN_MS
}
