//! When pins that failed on every member are tried again.

use std::collections::BTreeMap;

use super::Config;
use crate::id::{Cid, NodeId};
use crate::pin::{Pin, Replica, ReplicaState};
use crate::proto::Usage;

/// Pins with a back-off that is remembered.
pub(super) const RETRIES_MAX: usize = 65_536;
/// Free space that grows by a quarter, and by this much, may fit replicas that did not fit before.
const GAIN_BYTES_MIN: u64 = 1 << 20;

struct Retry {
    attempts: u32,
    due_ms: u64,
    /// A holder could not store it.
    needs_space: bool,
}

#[derive(Default)]
pub(super) struct Retries {
    by_pin: BTreeMap<Cid, Retry>,
    /// The least free space that each member has had since it last gained some.
    least_free_bytes: BTreeMap<NodeId, u64>,
    /// The log index at the last regular scan. Pins beyond [`RETRIES_MAX`] are tried once in each.
    pub(super) rescan_index: u64,
}

impl Retries {
    pub(super) fn contains(&self, cid: &Cid) -> bool {
        self.by_pin.contains_key(cid)
    }

    pub(super) fn remove(&mut self, cid: &Cid) {
        self.by_pin.remove(cid);
    }

    pub(super) fn clear(&mut self) {
        self.by_pin.clear();
    }

    pub(super) fn forget_member(&mut self, node: NodeId) {
        self.least_free_bytes.remove(&node);
    }

    /// Returns whether the member has gained space.
    pub(super) fn tell_usage(&mut self, node: NodeId, usage: &Usage) -> bool {
        let free = usage.max_bytes.saturating_sub(usage.used_bytes);
        let least = self.least_free_bytes.entry(node).or_insert(free);
        let has_gained = free.saturating_sub(*least) >= GAIN_BYTES_MIN.max(*least / 4);
        if has_gained || free < *least {
            *least = free;
        }
        has_gained
    }

    /// Ends the waits of the pins that need space by `due_ms`, and yields those that were longer.
    pub(super) fn shorten(&mut self, due_ms: u64) -> impl Iterator<Item = &Cid> {
        let longer =
            self.by_pin.iter_mut().filter(move |(_, it)| it.needs_space && it.due_ms > due_ms);
        longer.map(move |(cid, retry)| {
            retry.due_ms = due_ms;
            cid
        })
    }

    /// Whether it waits for a retry. Beyond [`RETRIES_MAX`], every pin with a failed replica does.
    pub(super) fn is_waiting(&self, pin: &Pin) -> bool {
        let has_failed = |it: &Replica| matches!(it.state, ReplicaState::Failed { .. });
        self.contains(&pin.spec.cid)
            || self.by_pin.len() >= RETRIES_MAX && pin.replicas.values().any(has_failed)
    }

    /// `is_exhausted` tells a pin without a remembered wait from one that has just failed for the first time.
    pub(super) fn is_due(&self, now_ms: u64, pin: &Pin, is_exhausted: impl Fn() -> bool) -> bool {
        match self.by_pin.get(&pin.spec.cid) {
            Some(retry) => retry.due_ms <= now_ms,
            None => self.is_waiting(pin) && pin.revision <= self.rescan_index && is_exhausted(),
        }
    }

    /// Begins the next wait unless one is running, and returns its end.
    pub(super) fn back_off(&mut self, now_ms: u64, pin: &Pin, config: &Config) -> u64 {
        let needs_space = pin.replicas.values().any(|it| it.state.is_store_failure());
        let is_full = self.by_pin.len() >= RETRIES_MAX;
        let attempts = match self.by_pin.get_mut(&pin.spec.cid) {
            Some(retry) if retry.due_ms > now_ms => {
                retry.needs_space |= needs_space;
                return retry.due_ms;
            }
            Some(retry) => retry.attempts.saturating_add(1),
            None if is_full => return now_ms.saturating_add(config.retry_ms_max),
            None => 0,
        };
        let wait_ms = config.retry_ms.saturating_mul(1 << attempts.min(20));
        let due_ms = now_ms.saturating_add(wait_ms.min(config.retry_ms_max));
        self.by_pin.insert(pin.spec.cid.clone(), Retry { attempts, due_ms, needs_space });
        due_ms
    }
}
