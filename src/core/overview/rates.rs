//! Transfer rates and the time left, from the growth of the members' stores and their completed replicas.

use std::collections::{BTreeMap, VecDeque};

use super::{Facts, clamped};
use crate::id::NodeId;
use crate::ops::{MemberState, TransferOverview};
use crate::state::Volume;

/// Rates are averages over this time.
const WINDOW_MS: u64 = 30_000;
/// Most samples in the window, however often they are taken.
const SAMPLES_MAX: usize = 64;

/// A member at the last sample.
#[derive(Clone, Copy, Debug)]
struct Seen {
    used_bytes: Option<u64>,
    completed: Volume,
    /// An estimate of the bytes that it has of its incomplete replicas. Holders report only complete ones.
    fetched_bytes: u128,
}

/// Sums over all samples up to a time.
#[derive(Clone, Copy, Debug, Default)]
struct Totals {
    at_ms: u64,
    bytes: u128,
    replicas: u64,
}

#[derive(Debug, Default)]
pub(super) struct Rates {
    members: BTreeMap<Option<NodeId>, Seen>,
    window: VecDeque<Totals>,
}

impl Rates {
    pub(super) fn observe(&mut self, now_ms: u64, facts: &Facts) {
        if facts.is_stale() {
            // What arrives when contact is back has not happened in that moment.
            *self = Self::default();
            return;
        }
        let mut totals =
            Totals { at_ms: now_ms, ..self.window.back().copied().unwrap_or_default() };
        let before = std::mem::take(&mut self.members);
        for member in facts.members.iter().filter(|it| it.is_storage) {
            let (used_bytes, load) = (member.row.space.map(|it| it.used_bytes), member.load);
            let mut seen = Seen { used_bytes, completed: load.completed, fetched_bytes: 0 };
            if let Some(old) = before.get(&member.row.node) {
                // Garbage collection on one member must not hide the transfers of another.
                let grown =
                    used_bytes.zip(old.used_bytes).map(|(new, old)| new.saturating_sub(old));
                let grown = u128::from(grown.unwrap_or(0));
                totals.bytes += grown;
                totals.replicas += load.completed.replicas.saturating_sub(old.completed.replicas);
                let done = load.completed.bytes.saturating_sub(old.completed.bytes);
                seen.fetched_bytes =
                    (old.fetched_bytes + grown).saturating_sub(done).min(load.pending.bytes);
            }
            self.members.insert(member.row.node, seen);
        }
        self.window.push_back(totals);
        let is_old = |it: &Totals| now_ms.saturating_sub(it.at_ms) >= WINDOW_MS;
        while self.window.len() > SAMPLES_MAX || self.window.get(1).is_some_and(is_old) {
            self.window.pop_front();
        }
    }

    pub(super) fn transfers(&self, facts: &Facts) -> TransferOverview {
        let (mut left, mut draining) = (Volume::default(), 0);
        for member in facts.members.iter().filter(|it| it.row.state.is_up()) {
            let fetched = self.members.get(&member.row.node).map_or(0, |seen| seen.fetched_bytes);
            left.replicas += member.load.pending.replicas;
            left.without_size += member.load.pending.without_size;
            left.bytes += member.load.pending.bytes.saturating_sub(fetched);
            if member.row.state == MemberState::Draining {
                draining += member.load.placed.replicas;
            }
        }
        let first = self.window.front().copied().unwrap_or_default();
        let last = self.window.back().copied().unwrap_or_default();
        let span_ms = u128::from(last.at_ms.saturating_sub(first.at_ms));
        let (bytes, replicas) =
            (last.bytes - first.bytes, u128::from(last.replicas - first.replicas));
        let scaled = |amount: u128, by: u128, per: u128| {
            amount.saturating_mul(by).checked_div(per).map(clamped)
        };
        let replicas_left = left.replicas.saturating_add(facts.repairs_queued);
        let by_bytes = scaled(left.bytes, span_ms, bytes);
        let time_left_ms = match replicas_left {
            0 => None,
            // Their replicas have no source.
            _ if facts.pins.is_some_and(|pins| pins.all_unavailable() > 0) => None,
            _ if left.without_size == 0 && facts.repairs_queued == 0 => by_bytes,
            // Some sizes are unknown, so the bytes give only a lower limit.
            _ => scaled(replicas_left.into(), span_ms, replicas)
                .map(|ms| ms.max(by_bytes.unwrap_or(0))),
        };
        TransferOverview {
            replicas: left.replicas,
            bytes_left: clamped(left.bytes),
            repairing: facts.repairing,
            repairs_queued: facts.repairs_queued,
            draining,
            bytes_per_s: scaled(bytes, 1000, span_ms).unwrap_or(0),
            replicas_per_min: scaled(replicas, 60_000, span_ms).unwrap_or(0),
            time_left_ms,
            rebalance: facts.rebalance,
        }
    }
}
