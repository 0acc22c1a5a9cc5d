//! Members that left a question without an answer, and how long that counts.
//!
//! A member that is silent for this node may be frozen, or only the way to it broken. So nobody gives it up for that: others
//! are asked before it for a while, and it gets more time, since it may only be slow.

use std::collections::BTreeMap;

use crate::id::NodeId;

/// How long a silent member is asked after the others, in milliseconds.
pub const SILENT_MS: u64 = 10_000;

/// See the module.
#[derive(Clone, Debug, Default)]
pub struct Silences(BTreeMap<NodeId, Silence>);

#[derive(Clone, Copy, Debug)]
struct Silence {
    /// Until when it counts.
    until_ms: u64,
    /// How often in a row.
    times: u32,
}

impl Silences {
    /// None so far.
    #[must_use]
    pub const fn new() -> Self {
        Self(BTreeMap::new())
    }

    /// A member answered.
    pub fn answered(&mut self, node: NodeId) {
        self.0.remove(&node);
    }

    /// A member can't be reached, or gives no answer. It was asked when [`Silences::times`] said `times`: many that wait
    /// for it at once make one silence.
    pub fn fell_silent(&mut self, now_ms: u64, node: NodeId, times: u32) {
        self.0.retain(|_, silence| silence.until_ms > now_ms);
        let times = self.times(now_ms, node).max(times + 1);
        self.0.insert(node, Silence { until_ms: now_ms.saturating_add(SILENT_MS), times });
    }

    /// How often in a row a member gave no answer: one that is only slow needs more time.
    #[must_use]
    pub fn times(&self, now_ms: u64, node: NodeId) -> u32 {
        let silence = self.0.get(&node).filter(|silence| silence.until_ms > now_ms);
        silence.map_or(0, |silence| silence.times)
    }

    /// Whether a member gave no answer lately.
    #[must_use]
    pub fn is_silent(&self, now_ms: u64, node: NodeId) -> bool {
        self.times(now_ms, node) > 0
    }
}
