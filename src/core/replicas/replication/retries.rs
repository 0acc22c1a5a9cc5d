//! When pins that failed on every member are tried again.

use std::collections::BTreeMap;

use super::Config;
use crate::id::{Cid, NodeId};
use crate::pin::Pin;
use crate::proto::Usage;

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
    /// Limited only by the pins in the state: without an entry, a retry looks like a first failure.
    by_pin: BTreeMap<Cid, Retry>,
    /// The least free space that each member has had since it last gained some.
    least_free_bytes: BTreeMap<NodeId, u64>,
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

    pub(super) fn is_due(&self, now_ms: u64, cid: &Cid) -> bool {
        self.by_pin.get(cid).is_some_and(|retry| retry.due_ms <= now_ms)
    }

    /// Begins the next wait unless one is running, and returns its end.
    pub(super) fn back_off(&mut self, now_ms: u64, pin: &Pin, config: &Config) -> u64 {
        let needs_space = pin.replicas.values().any(|it| it.state.is_store_failure());
        let attempts = match self.by_pin.get_mut(&pin.spec.cid) {
            Some(retry) if retry.due_ms > now_ms => {
                retry.needs_space |= needs_space;
                return retry.due_ms;
            }
            Some(retry) => retry.attempts.saturating_add(1),
            None => 0,
        };
        let wait_ms = config.retry_ms.saturating_mul(1 << attempts.min(20));
        let due_ms = now_ms.saturating_add(wait_ms.min(config.retry_ms_max));
        self.by_pin.insert(pin.spec.cid.clone(), Retry { attempts, due_ms, needs_space });
        due_ms
    }
}
