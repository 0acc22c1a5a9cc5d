//! Which members have the inputs of tasks that read from spread or erasure-coded pins. The state knows only who has each part.

use std::collections::BTreeMap;

use crate::id::{Cid, NodeId};
use crate::layout::is_split;
use crate::state::ClusterState;
use crate::task::TaskId;
use crate::task::spec::{Source, TaskSpec};

/// How long a task waits for its inputs to be located.
const WAIT_MS: u64 = 2_000;
/// Tasks that wait at the same time. Further ones are placed without.
const WAITING_MAX: usize = 256;

/// Ranges of a task's items, by their first, with the holders of their inputs. Each ends where the next begins.
pub type ItemHolders = BTreeMap<u32, Vec<NodeId>>;

/// See the module.
#[derive(Default)]
pub struct Locality {
    known: BTreeMap<TaskId, ItemHolders>,
    asked_ms: BTreeMap<TaskId, u64>,
    wanted: Vec<TaskId>,
    now_ms: u64,
}

/// Whether a root's replicas have only its root block.
pub fn is_in_parts(state: &ClusterState, root: &Cid) -> bool {
    state.pins().get(root).is_some_and(|pin| is_split(&pin.read().spec.metadata))
}

impl Locality {
    /// Takes what has been located, and returns the tasks to locate next.
    pub fn exchange(&mut self, located: Vec<(TaskId, ItemHolders)>) -> Vec<TaskId> {
        for (task, holders) in located {
            self.asked_ms.remove(&task);
            self.known.insert(task, holders);
        }
        std::mem::take(&mut self.wanted)
    }

    /// Before each round.
    pub(super) fn advance(&mut self, state: &ClusterState, now_ms: u64) {
        let is_open =
            |task: &TaskId| state.tasks().get(*task).is_ok_and(|it| it.task.end.is_none());
        self.known.retain(|task, _| is_open(task));
        self.asked_ms.retain(|task, _| is_open(task));
        self.now_ms = now_ms;
    }

    /// Whether a task should not be placed yet.
    pub(super) fn waits(&mut self, state: &ClusterState, task: TaskId, spec: &TaskSpec) -> bool {
        if state.layouts().is_empty() || self.known.contains_key(&task) {
            return false;
        }
        let has_parts = || match &spec.fan_out {
            Some(fan_out) => fan_out.roots.iter().any(|root| is_in_parts(state, root)),
            None => spec.parsed_inputs().any(
                |it| matches!(&it.source, Source::Content { root, .. } if is_in_parts(state, root)),
            ),
        };
        if !self.asked_ms.contains_key(&task) && self.asked_ms.len() < WAITING_MAX && has_parts() {
            self.asked_ms.insert(task, self.now_ms);
            self.wanted.push(task);
        }
        self.asked_ms.get(&task).is_some_and(|at_ms| self.now_ms < at_ms + WAIT_MS)
    }

    /// The range that an item is in: its first item, the first one after it, and its holders if they are known.
    pub(super) fn range_of(&self, task: TaskId, item: u32) -> (u32, u32, &[NodeId]) {
        let Some(ranges) = self.known.get(&task) else { return (0, u32::MAX, &[]) };
        let end = ranges.range(item.saturating_add(1)..).next().map_or(u32::MAX, |it| *it.0);
        ranges
            .range(..=item)
            .next_back()
            .map_or((0, end, &[]), |(first, holders)| (*first, end, holders))
    }
}
