//! Cluster time, and what the state records when the masters' clocks jump. [`crate::cluster::timekeeper`] detects that.
//!
//! Cluster time expires pins and tokens. It follows the masters' wall clocks while they agree with the time that has
//! passed since the last commit. A larger difference is a *jump*: a wrong clock, or a long outage, which look the same.
//! The leader records a jump in the state and keeps cluster time running at its former offset, until the clocks return
//! or an operator confirms them.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::Cid;
use crate::quantity::format_duration;

/// The replicated part of cluster time.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default)]
pub struct Time {
    /// A jump that is not confirmed.
    pub jump: Option<Jump>,
    /// A confirmed jump that has not been applied to all claims yet. No claim expires meanwhile.
    pub shift: Option<Shift>,
    /// How many jumps were confirmed. Committed time goes back only when this changes.
    pub confirmations: u32,
}

/// A difference between the masters' clocks and cluster time.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Jump {
    /// Cluster time when the clocks first disagreed.
    pub since_ms: u64,
    /// How far the clocks are ahead of cluster time; negative if they are behind.
    pub ahead_ms: i64,
}

/// Moves the times that were recorded while cluster time was wrong, so that what they belong to keeps its remaining TTL.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Shift {
    /// The confirmed jump.
    pub jump: Jump,
    /// Cluster time just before the confirmation.
    pub until_ms: u64,
    /// The last root that is done.
    pub after: Option<Cid>,
    /// Pages that are done.
    pub pages: u64,
}

impl Time {
    /// That of a cluster whose clocks have never jumped.
    pub const UNTOUCHED: Self = Self { jump: None, shift: None, confirmations: 0 };

    /// The unconfirmed jump; 0 if there is none.
    pub fn ahead_ms(&self) -> i64 {
        self.jump.map_or(0, |jump| jump.ahead_ms)
    }
}

impl Jump {
    /// For `status`.
    pub fn warning(&self) -> String {
        let by_s = self.ahead_ms.unsigned_abs() / 1000;
        let unit_s = [86_400, 3_600].into_iter().find(|unit_s| by_s >= 2 * unit_s).unwrap_or(60);
        let by = format_duration(Duration::from_secs((by_s + unit_s / 2) / unit_s * unit_s));
        let (side, effect) = match self.ahead_ms > 0 {
            true => ("ahead of", "pins expire that much later"),
            false => ("behind", "new timestamps are that far ahead of them"),
        };
        format!(
            "the masters' clocks are {by} {side} cluster time, so {effect}; correct the clocks, or if they are \
             right, run `cluster.time.confirm`"
        )
    }
}

impl Shift {
    /// Cluster time just after the confirmation.
    pub fn landed_ms(&self) -> u64 {
        self.moved(self.until_ms)
    }

    /// Whether a time was recorded while cluster time was wrong. For a step back, what lies in the future was.
    pub fn covers(&self, at_ms: u64, clock_ms: u64) -> bool {
        let from_ms = if self.jump.ahead_ms > 0 { self.jump.since_ms } else { clock_ms + 1 };
        (from_ms..=self.until_ms).contains(&at_ms)
    }

    /// A time, moved by the jump.
    pub fn moved(&self, at_ms: u64) -> u64 {
        at_ms.saturating_add_signed(self.jump.ahead_ms)
    }
}
