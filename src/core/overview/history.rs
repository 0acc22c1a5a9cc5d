//! The last hour, in a ring of fixed size.

use std::collections::VecDeque;

use super::Facts;
use crate::ops::OverviewPoint;

/// The time that one point of the history covers.
pub const POINT_MS: u64 = 30_000;
/// The time that the whole history covers.
pub const HISTORY_MS: u64 = 3_600_000;
const POINTS_MAX: usize = (HISTORY_MS / POINT_MS) as usize;

/// The points have monotonic times, so that a step of the wall clock does not reorder them.
#[derive(Debug, Default)]
pub(super) struct History(VecDeque<OverviewPoint>);

impl History {
    pub(super) fn record(&mut self, now_ms: u64, facts: &Facts, bytes_per_s: Option<u64>) {
        let mut point = OverviewPoint {
            at_ms: now_ms,
            members_up: facts.members.iter().filter(|it| it.row.state.is_up()).count() as u64,
            pins: facts.pins.map(|pins| pins.by_status.total()),
            pins_at_risk: facts.pins.map(|pins| pins.at_risk()),
            used_bytes: facts.space().map(|space| space.used_bytes),
            bytes_per_s,
        };
        if let Some(last) = self.0.pop_back_if(|last| last.at_ms / POINT_MS == now_ms / POINT_MS) {
            // A short outage stays visible.
            point.members_up = point.members_up.min(last.members_up);
            point.pins_at_risk = point.pins_at_risk.max(last.pins_at_risk);
        }
        if self.0.len() == POINTS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(point);
    }

    pub(super) fn points(&self, now_ms: u64, wall_ms: u64, with_pins: bool) -> Vec<OverviewPoint> {
        let shown = |point: &OverviewPoint| {
            let age_ms = now_ms.saturating_sub(point.at_ms);
            (age_ms < HISTORY_MS).then(|| OverviewPoint {
                at_ms: wall_ms.saturating_sub(age_ms),
                pins: point.pins.filter(|_| with_pins),
                pins_at_risk: point.pins_at_risk.filter(|_| with_pins),
                ..*point
            })
        };
        self.0.iter().filter_map(shown).collect()
    }
}
