//! Cluster time: what the leader stamps into entries, and what it does when the masters' clocks jump.
//!
//! Cluster time expires pins and tokens. It follows the masters' wall clocks while they agree with the time that has
//! passed since the last commit. A larger difference is a *jump*: a wrong clock, or a long outage, which look the same.
//! The leader records a jump in the state and keeps cluster time running at its former offset, until the clocks return
//! or an operator confirms them.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::command::Op;
use crate::id::Cid;
use crate::level::Feature;
use crate::quantity::format_duration;
use crate::state::ClusterState;

#[cfg(test)]
mod tests;

/// The largest step that cluster time follows without confirmation.
pub const STEP_MS_MAX: u64 = 15 * 60_000;
/// The same for a forward step while no pin has an expiry, so that a master may be off for a weekend without a warning.
pub const HARMLESS_STEP_MS_MAX: u64 = 7 * 24 * 3_600_000;
/// How often an idle leader commits the time. Otherwise the next restart could not tell idleness from a jump.
pub const IDLE_COMMIT_MS: u64 = 5 * 60_000;
/// How far committed time moves before the anchor does. Each move loses the latency of a commit.
const ANCHOR_MS: u64 = 1_000;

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
        let by = format_duration(Duration::from_secs(self.ahead_ms.unsigned_abs() / 60_000 * 60));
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

/// What a master's clocks show, in milliseconds.
#[derive(Clone, Copy, Debug)]
pub struct Clocks {
    /// Its monotonic clock.
    pub monotonic_ms: u64,
    /// Its wall clock.
    pub own_ms: u64,
    /// The median of the masters' wall clocks; `None` until it has heard from most of them.
    pub median_ms: Option<u64>,
}

/// Cluster time as one master reads it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Reading {
    /// What to stamp into an entry; 0 stamps nothing.
    pub stamp_ms: u64,
    /// What to add a TTL to. Where the masters' clocks are unknown it errs late, so that nothing expires early.
    pub now_ms: u64,
    /// Committed time plus the monotonic time since, for timeouts: no step of a wall clock moves it.
    pub steady_ms: u64,
    /// The jump that the state should record; 0 for none.
    pub ahead_ms: i64,
    /// Whether this master's own clock has jumped and the others' are not known yet.
    pub is_doubtful: bool,
}

impl Reading {
    /// What a leader has to commit before anything else.
    pub fn due(&self, state: &ClusterState) -> Option<Op> {
        let from_ms = state.time().ahead_ms();
        if !state.level().has(Feature::GuardedTime) {
            None
        } else if self.ahead_ms != from_ms {
            Some(Op::NoteJump { from_ms, to_ms: self.ahead_ms })
        } else {
            (self.stamp_ms >= state.clock_ms().saturating_add(IDLE_COMMIT_MS)).then_some(Op::Expire)
        }
    }
}

/// Relates committed time to one master's monotonic clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct Timekeeper {
    committed_ms: u64,
    seen_ms: u64,
}

impl Timekeeper {
    /// Notes committed time. Every master does so all along, since any may lead next.
    pub fn observe(&mut self, committed_ms: u64, monotonic_ms: u64) {
        if committed_ms.checked_sub(self.committed_ms).is_none_or(|moved| moved >= ANCHOR_MS) {
            *self = Self { committed_ms, seen_ms: monotonic_ms };
        }
    }

    /// Reads cluster time.
    pub fn read(&mut self, state: &ClusterState, clocks: Clocks) -> Reading {
        self.observe(state.clock_ms(), clocks.monotonic_ms);
        let passed_ms = clocks.monotonic_ms.saturating_sub(self.seen_ms);
        let steady_ms = self.committed_ms.saturating_add(passed_ms).max(state.clock_ms());
        let recorded_ms = state.time().ahead_ms();
        let reading = |stamp_ms: u64, now_ms: u64, ahead_ms| Reading {
            stamp_ms,
            now_ms: now_ms.max(state.clock_ms()),
            steady_ms,
            ahead_ms,
            is_doubtful: false,
        };
        if !state.level().has(Feature::GuardedTime) {
            return reading(clocks.median_ms.unwrap_or(0), clocks.own_ms, recorded_ms);
        }
        // Behind a clock that was set back a little, time runs a tenth slower until the clock has caught up.
        let floor_ms = self.committed_ms.saturating_add(passed_ms - passed_ms / 10);
        let is_harmless = recorded_ms == 0 && state.next_expiry_ms().is_none();
        let forward_ms = if is_harmless { HARMLESS_STEP_MS_MAX } else { STEP_MS_MAX };
        let near = steady_ms.saturating_sub(STEP_MS_MAX)..=steady_ms.saturating_add(forward_ms);
        let less = |wall_ms: u64, ahead_ms: i64| wall_ms.saturating_add_signed(-ahead_ms);
        let fitting = |wall_ms| {
            [0, recorded_ms].into_iter().find(|ahead_ms| near.contains(&less(wall_ms, *ahead_ms)))
        };
        let Some(median_ms) = clocks.median_ms else {
            let own = fitting(clocks.own_ms);
            let own_ms = less(clocks.own_ms, own.unwrap_or(recorded_ms));
            let unknown = reading(floor_ms, own_ms.max(steady_ms), recorded_ms);
            return Reading { is_doubtful: own.is_none(), ..unknown };
        };
        let ahead_ms = fitting(median_ms).unwrap_or_else(|| {
            let limit_ms = i128::from(i64::MAX / 2);
            (i128::from(median_ms) - i128::from(steady_ms)).clamp(-limit_ms, limit_ms) as i64
        });
        let stamp_ms = less(median_ms, ahead_ms).max(floor_ms);
        reading(stamp_ms, stamp_ms, ahead_ms)
    }
}
