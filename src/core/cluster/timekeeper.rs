//! How a master reads cluster time from its clocks and the state. See [`crate::cluster::time`].

use crate::command::Op;
use crate::level::Feature;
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
    /// Whether the other masters' clocks are not known yet, so that `now_ms` may be as wrong as this master's.
    pub is_guess: bool,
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
            is_guess: false,
            is_doubtful: false,
        };
        // A standalone node is often off for long. It follows its clock in both directions while nothing expires.
        if state.is_standalone && state.next_expiry_ms().is_none() {
            return Reading { now_ms: clocks.own_ms, ..reading(clocks.own_ms, 0, 0) };
        }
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
            return Reading { is_guess: true, is_doubtful: own.is_none(), ..unknown };
        };
        let ahead_ms = fitting(median_ms).unwrap_or_else(|| {
            let limit_ms = i128::from(i64::MAX / 2);
            (i128::from(median_ms) - i128::from(steady_ms)).clamp(-limit_ms, limit_ms) as i64
        });
        let stamp_ms = less(median_ms, ahead_ms).max(floor_ms);
        reading(stamp_ms, stamp_ms, ahead_ms)
    }
}
