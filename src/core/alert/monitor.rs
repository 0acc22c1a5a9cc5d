//! When to raise and clear alerts. The monitor compares the findings with the committed table and remembers only
//! timers, so a new leader neither repeats an alert nor forgets one.

use std::collections::{BTreeMap, VecDeque};

use super::rules::{self, Facts, Finding, Growth};
use super::table::{AlertTable, Batch};
use super::{Alert, AlertKey, AlertKind};
use crate::id::NodeId;
use crate::records::Write;
use crate::setting::config::Key;

/// How long a condition must be absent before its alert is cleared, in milliseconds.
pub const CLEAR_AFTER_MS: u64 = 10_000;
/// Between two updates of the causes, in milliseconds; each costs a commit.
const UPDATE_EVERY_MS: u64 = 60_000;
/// Between two samples of a member's free space, in milliseconds.
const SAMPLE_EVERY_MS: u64 = 60_000;
/// Samples that a forecast needs.
const SAMPLES_MIN: usize = 6;
/// Samples that a forecast uses.
const SAMPLES_MAX: usize = 31;

/// The time of one step.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    /// Milliseconds since this node began to lead, on a monotonic clock.
    pub leading_ms: u64,
    /// Cluster time, in milliseconds since the Unix epoch.
    pub cluster_ms: u64,
}

/// The timers of one leadership.
#[derive(Debug, Default)]
pub struct Monitor {
    /// A new leader does not know yet who is down, so it clears nothing for this long.
    warm_up_ms: u64,
    /// Since when a condition without an alert has held.
    holding: BTreeMap<AlertKey, u64>,
    /// Since when the condition of an alert has been absent.
    absent: BTreeMap<AlertKey, u64>,
    updated_ms: u64,
    /// Times and free bytes.
    samples: BTreeMap<NodeId, VecDeque<(u64, u64)>>,
}

impl Monitor {
    /// For a node that has just become the leader, and needs `warm_up_ms` to learn the members' health.
    pub fn new(warm_up_ms: u64) -> Self {
        Self { warm_up_ms, ..Self::default() }
    }

    /// The writes to commit now. If they are not committed, the next step returns them again. `outage` is a lost quorum
    /// that ended with this node's election, for the history.
    pub fn step(
        &mut self,
        now: Now,
        facts: &Facts<'_>,
        table: &AlertTable,
        outage: Option<&Alert>,
    ) -> Vec<Write> {
        let findings = rules::findings(facts, &self.growth(now.leading_ms, facts));
        self.holding.retain(|key, _| matches!(findings.get(key), Some(Finding::Holds { .. })));
        self.absent.retain(|key, _| !findings.contains_key(key) && table.active.contains_key(key));
        let mut batch = Batch::on(table);
        let is_new = |new: &&Alert| {
            !table.cleared.values().any(|it| (it.key(), it.raised_ms) == (new.key(), new.raised_ms))
        };
        if let Some(outage) = outage.filter(is_new) {
            batch.record(outage.clone());
        }
        for (key, alert) in table.active.iter().filter(|(key, _)| !findings.contains_key(*key)) {
            let absent_ms = now.leading_ms - *self.absent.entry(*key).or_insert(now.leading_ms);
            // Liveness is committed, so even a new leader knows it.
            let is_over = key.kind == AlertKind::MemberLost
                || (absent_ms >= CLEAR_AFTER_MS && now.leading_ms >= self.warm_up_ms);
            if is_over {
                let cleared = Alert { cleared_ms: Some(now.cluster_ms), ..alert.clone() };
                batch.clear(&table.marked(cleared, now.cluster_ms));
            }
        }
        let is_update_due = now.leading_ms - self.updated_ms >= UPDATE_EVERY_MS;
        if is_update_due {
            self.updated_ms = now.leading_ms;
        }
        for (key, finding) in findings {
            let Finding::Holds { cause, hint } = finding else { continue };
            let held_ms = now.leading_ms - *self.holding.entry(key).or_insert(now.leading_ms);
            match table.active.get(&key) {
                Some(old) if is_update_due && (&old.cause, &old.hint) != (&cause, &hint) => {
                    batch.update(&Alert { cause, hint, ..old.clone() });
                }
                None if held_ms >= delay_ms(key.kind, facts) => {
                    let alert = Alert::new(key, cause, hint, now.cluster_ms);
                    batch.raise(table.marked(alert, now.cluster_ms));
                }
                _ => {}
            }
        }
        batch.finish()
    }

    /// Samples the members' free space when that is due, and says how fast it shrinks.
    fn growth(&mut self, now_ms: u64, facts: &Facts<'_>) -> Growth {
        self.samples.retain(|node, _| facts.measured.contains_key(node));
        let mut growth = Growth::new();
        for (node, measured) in facts.measured {
            let samples = self.samples.entry(*node).or_default();
            if samples.back().is_none_or(|(at_ms, _)| now_ms - at_ms >= SAMPLE_EVERY_MS) {
                samples.push_back((now_ms, measured.free_bytes));
                samples.drain(..samples.len().saturating_sub(SAMPLES_MAX));
            }
            if let Some((at_ms, free_bytes)) =
                samples.front().filter(|_| samples.len() >= SAMPLES_MIN)
            {
                let taken = u128::from(free_bytes.saturating_sub(measured.free_bytes));
                let per_hour = taken * 3_600_000 / u128::from(now_ms - at_ms);
                growth.insert(*node, u64::try_from(per_hour).unwrap_or(u64::MAX));
            }
        }
        growth
    }
}

/// How long a condition must hold before its alert is raised.
fn delay_ms(kind: AlertKind, facts: &Facts<'_>) -> u64 {
    match kind {
        // The first two have lasted by definition, and corruption matters even if it is repaired soon.
        AlertKind::MemberLost | AlertKind::RestartLoop | AlertKind::CorruptBlocks => 0,
        // The record might expire during the delay.
        AlertKind::NameExpiring => 0,
        _ => facts.config.number(Key::AlertAfter),
    }
}
