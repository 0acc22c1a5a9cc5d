//! When pins that failed on every member are tried again.

use std::collections::BTreeMap;

use super::Config;
use crate::id::{Cid, NodeId};
use crate::pin::Pin;
use crate::proto::Usage;

/// Pins with a back-off that is remembered.
const RETRIES_MAX: usize = 65_536;
/// Free space that grows by a quarter, and by this much, may fit replicas that did not fit before.
const GAIN_BYTES_MIN: u64 = 1 << 20;

struct Retry {
    attempts: u32,
    since_ms: u64,
    due_ms: u64,
}

/// When a member last gained free space, and the least that it has had since.
struct Space {
    gained_ms: u64,
    least_bytes: u64,
}

#[derive(Default)]
pub(super) struct Retries {
    by_pin: BTreeMap<Cid, Retry>,
    spaces: BTreeMap<NodeId, Space>,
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
        self.spaces.remove(&node);
    }

    /// Returns whether the member has gained space.
    pub(super) fn tell_usage(&mut self, now_ms: u64, node: NodeId, usage: &Usage) -> bool {
        let free = usage.max_bytes.saturating_sub(usage.used_bytes);
        let space = self.spaces.entry(node).or_insert(Space { gained_ms: 0, least_bytes: free });
        space.least_bytes = space.least_bytes.min(free);
        let has_gained = free - space.least_bytes >= GAIN_BYTES_MIN.max(space.least_bytes / 4);
        if has_gained {
            *space = Space { gained_ms: now_ms, least_bytes: free };
        }
        has_gained
    }

    /// Whether the pin's wait is over. If a holder that could not store it has gained space, the wait is shortened to that
    /// after a first failure. It is not skipped, because the space may be that of the failed attempt.
    pub(super) fn check_due(&mut self, now_ms: u64, pin: &Pin, config: &Config) -> bool {
        let Some(retry) = self.by_pin.get_mut(&pin.spec.cid) else { return false };
        let full = pin.replicas.iter().filter(|(_, replica)| replica.state.is_store_failure());
        let gains = full.filter_map(|(node, _)| Some(self.spaces.get(node)?.gained_ms));
        if let Some(gained_ms) = gains.filter(|it| *it >= retry.since_ms).min() {
            retry.due_ms = retry.due_ms.min(gained_ms.saturating_add(config.retry_ms));
        }
        retry.due_ms <= now_ms
    }

    /// Begins the next wait unless one is running, and returns its end.
    pub(super) fn back_off(&mut self, now_ms: u64, cid: &Cid, config: &Config) -> u64 {
        let attempts = match self.by_pin.get(cid) {
            Some(retry) if retry.due_ms > now_ms => return retry.due_ms,
            retry => retry.map_or(0, |retry| retry.attempts.saturating_add(1)),
        };
        let wait_ms = config.retry_ms.saturating_mul(1 << attempts.min(20));
        let due_ms = now_ms.saturating_add(wait_ms.min(config.retry_ms_max));
        if self.by_pin.len() >= RETRIES_MAX {
            self.by_pin.pop_last();
        }
        self.by_pin.insert(cid.clone(), Retry { attempts, since_ms: now_ms, due_ms });
        due_ms
    }
}
