//! The room that workers have in one round, and which of them gets an item.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::workers::{Workers, takers};
use crate::id::{Cid, NodeId};
use crate::limits::BATCHED_LEASES_MAX;
use crate::state::ClusterState;
use crate::task::job::FailureClass;
use crate::task::messages::{Capacity, Choice, Progress, Reports, Resources};
use crate::task::row::Needs;
use crate::task::spec::{Source, TaskSpec};
use crate::task::table::Entry;
use crate::task::{ItemId, LeaseId, TaskId};

/// Why a worker can't take an item.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum Misfit<'a> {
    #[error("runs no child processes; its status or log says why")]
    NoChildren,
    #[error("lacks the label {0}")]
    Label(&'a str),
    #[error("does not allow the program {0}")]
    Program(&'a str),
    #[error("has too little {0} for it")]
    TooSmall(&'static str),
    #[error("has too little {0} free now")]
    Busy(&'static str),
    #[error("is at its job limit")]
    Full,
}

/// One worker's room.
pub(super) struct Room<'a> {
    capacity: &'a Capacity,
    free: Resources,
    /// A batch counts as one.
    leases: usize,
    /// The other leases of its batches.
    batched: usize,
    window: usize,
    turn: u64,
}

/// Leases per processor, then whose turn it is.
type Load = (u64, u64);

impl Room<'_> {
    pub fn misfit<'n>(&self, needs: &'n Needs) -> Option<Misfit<'n>> {
        if needs.resources.memory_bytes > 0 && !self.capacity.runs_children() {
            return Some(Misfit::NoChildren);
        }
        let Capacity { resources, labels, programs } = self.capacity;
        let label = needs.labels.iter().find(|label| !labels.contains(*label));
        let program = needs.program.as_ref().filter(|name| !programs.contains(*name));
        (label.map(|label| Misfit::Label(label)))
            .or_else(|| program.map(|name| Misfit::Program(name)))
            .or_else(|| resources.lacks(needs.resources).map(Misfit::TooSmall))
            .or_else(|| self.free.lacks(needs.resources).map(Misfit::Busy))
            .or_else(|| (self.leases >= self.window).then_some(Misfit::Full))
    }

    /// Whether it can take such an item, now or after its jobs have ended.
    pub fn is_eligible(&self, needs: &Needs) -> bool {
        matches!(self.misfit(needs), None | Some(Misfit::Busy(_) | Misfit::Full))
    }

    fn load(&self) -> Load {
        let cpu_millis = self.capacity.resources.cpu_millis.max(1);
        (self.leases as u64 * 1_000_000 / u64::from(cpu_millis), self.turn)
    }
}

pub(super) struct Fleet<'a> {
    pub state: &'a ClusterState,
    pub rooms: BTreeMap<NodeId, Room<'a>>,
    by_load: BTreeSet<(Load, NodeId)>,
    /// What each namespace has: thousandths of processors, and one for each lease.
    shares: BTreeMap<&'a str, u64>,
    /// Leases of tasks that may have only so many on one worker.
    counted: BTreeMap<(TaskId, NodeId), u32>,
    /// Grants so far.
    pub turns: u64,
}

impl<'a> Fleet<'a> {
    /// The workers as they are once these reports are applied.
    pub fn of(
        state: &'a ClusterState,
        away: &BTreeSet<NodeId>,
        workers: &'a Workers,
        reports: &[Reports],
    ) -> Self {
        let room = |node| {
            let (capacity, turn) = (workers.capacity(node)?, workers.turn(node));
            Some((
                node,
                Room {
                    capacity,
                    free: capacity.resources,
                    leases: 0,
                    batched: 0,
                    window: workers.window(node),
                    turn,
                },
            ))
        };
        let rooms = takers(state, away).filter_map(room).collect();
        let (by_load, shares, counted) = Default::default();
        let mut fleet = Self { state, rooms, by_load, shares, counted, turns: workers.turns };
        let reported = reports.iter().flat_map(|reports| &reports.leases);
        let reported: BTreeMap<LeaseId, &Progress> = reported.map(|(id, is)| (*id, is)).collect();
        let mut batches = BTreeMap::<LeaseId, (&Entry, NodeId, bool)>::new();
        for (id, entry, lease) in state.tasks().leases() {
            let is_running = match reported.get(&id) {
                Some(progress) if progress.is_final() => continue,
                Some(Progress::Publishing) => false,
                _ => !lease.is_publishing,
            };
            if entry.task.batching.is_none() {
                fleet.count(id.item.task, entry, lease.node, is_running);
            } else if let Some((.., any_runs)) = batches.get_mut(&lease.batch(id.item)) {
                *any_runs |= is_running;
                fleet.count_batched(lease.node);
            } else {
                batches.insert(lease.batch(id.item), (entry, lease.node, is_running));
            }
        }
        for (id, (entry, node, is_running)) in batches {
            fleet.count(id.item.task, entry, node, is_running);
        }
        fleet.by_load = fleet.rooms.iter().map(|(node, room)| (room.load(), *node)).collect();
        fleet
    }

    fn count(&mut self, task: TaskId, entry: &'a Entry, node: NodeId, is_running: bool) {
        let mut taken = entry.needs.resources;
        if !is_running {
            // Its process is gone, and its files are still there.
            taken = Resources { disk_bytes: taken.disk_bytes, ..Resources::default() };
        }
        *self.shares.entry(&entry.needs.namespace).or_default() += 1 + u64::from(taken.cpu_millis);
        if entry.task.spec.schedule.per_worker.is_some() {
            *self.counted.entry((task, node)).or_default() += 1;
        }
        if let Some(room) = self.rooms.get_mut(&node) {
            room.free = room.free.minus(taken);
            room.leases += 1;
        }
    }

    pub fn count_batched(&mut self, node: NodeId) {
        self.rooms.entry(node).and_modify(|room| room.batched += 1);
    }

    /// How many items may follow the first of a batch. Each CPU has room for one that runs and one that is stored.
    pub fn batch_room(&self, node: NodeId, needs: &Needs) -> usize {
        let Some(room) = self.rooms.get(&node) else { return 0 };
        let slots = room.capacity.resources.cpu_millis / needs.resources.cpu_millis.max(1_000);
        let share = BATCHED_LEASES_MAX.div_ceil(2 * slots.max(1) as usize);
        share.min(BATCHED_LEASES_MAX.saturating_sub(room.batched))
    }

    pub fn share(&self, namespace: &str) -> u64 {
        self.shares.get(namespace).copied().unwrap_or_default()
    }

    /// Whether a worker has as many items of a task as the task allows.
    pub fn has_enough(&self, task: TaskId, spec: &TaskSpec, node: NodeId) -> bool {
        let has = |max| self.counted.get(&(task, node)).is_some_and(|count| *count >= max);
        spec.schedule.per_worker.is_some_and(has)
    }

    /// Bytes of a task's inputs by who holds them, as far as pins tell; an unknown size counts as one.
    pub fn holders(&self, spec: &TaskSpec) -> BTreeMap<NodeId, u64> {
        let inputs = spec.parsed_inputs().filter_map(|input| match input.source {
            Source::Content { root, .. } => Some(root),
            Source::Task(task) => {
                let task = &self.state.tasks().get(task).ok()?.task;
                task.result().or(task.directory()).cloned()
            }
        });
        let fanned = spec.fan_out.iter().flat_map(|fan_out| fan_out.roots.iter().cloned());
        let roots: BTreeSet<Cid> = inputs.chain(fanned).collect();
        let mut holders = BTreeMap::<NodeId, u64>::new();
        let kept = roots.iter().flat_map(|root| self.state.data_pins(root));
        for pin in kept.filter_map(|root| Some(self.state.pins().get(root)?.read())) {
            for node in pin.pinned_on() {
                let bytes = holders.entry(node).or_default();
                *bytes = bytes.saturating_add(pin.spec.size_bytes.unwrap_or(1));
            }
        }
        holders
    }

    /// The worker that must not get an item's last retry, because it has just failed it and another one is eligible. A
    /// faulty worker fails quickly, so in a busy cluster it would be the only one with capacity for every retry.
    pub fn excluded(&self, entry: &Entry, number: u32) -> Option<NodeId> {
        let item = entry.task.items.get(number as usize)?;
        let is_last = item.failure()?.class == FailureClass::Transient
            && item.failures >= entry.task.spec.schedule.retries;
        let failed_on = item.last_lease().filter(|_| is_last)?.node;
        let mut others = self.rooms.iter().filter(|(node, _)| **node != failed_on);
        others.any(|(_, room)| room.is_eligible(&entry.needs)).then_some(failed_on)
    }

    /// Whether a worker can take another item of a task.
    pub fn fits(&self, task: TaskId, entry: &Entry, node: NodeId) -> bool {
        self.rooms.get(&node).is_some_and(|room| room.misfit(&entry.needs).is_none())
            && !self.has_enough(task, &entry.task.spec, node)
    }

    /// Gives an item to the worker with room that holds most of its inputs, or else has least to do. The one on which
    /// it failed last gets it only if no other can.
    pub fn place(
        &mut self,
        item: ItemId,
        entry: &'a Entry,
        holders: &BTreeMap<NodeId, u64>,
    ) -> Option<(NodeId, Choice)> {
        let last = entry.task.items.get(item.number as usize)?.last_lease().map(|last| last.node);
        let fits = |node: &NodeId| self.fits(item.task, entry, *node);
        let suits = |node: &NodeId| Some(*node) != last && fits(node);
        let near = holders.keys().copied().filter(suits);
        let node = near
            .min_by_key(|node| (Reverse(holders[node]), self.rooms[node].load()))
            .or_else(|| self.by_load.iter().map(|(_, node)| *node).find(suits))
            .or_else(|| {
                last.filter(|last| fits(last) && self.excluded(entry, item.number).is_none())
            })?;

        self.by_load.remove(&(self.rooms[&node].load(), node));
        self.count(item.task, entry, node, true);
        self.turns += 1;
        let room = self.rooms.get_mut(&node)?;
        room.turn = self.turns;
        self.by_load.insert((room.load(), node));
        let choice = match holders.contains_key(&node) {
            true => Choice::HoldsInputs,
            false if holders.is_empty() => Choice::LeastLoaded,
            false => Choice::HoldersBusy,
        };
        Some((node, choice))
    }

    /// Whether any worker has room for this.
    pub fn has_room(&self, needs: &Needs) -> bool {
        self.rooms.values().any(|room| room.misfit(needs).is_none())
    }

    /// Sets room aside for an item whose turn it is, on the worker that is nearest to having it: otherwise smaller
    /// ones would take every gap, and it would never run.
    pub fn reserve(&mut self, needs: &Needs) {
        let rooms = self.rooms.values_mut();
        let busy = rooms.filter(|room| matches!(room.misfit(needs), Some(Misfit::Busy(_))));
        if let Some(room) = busy.max_by_key(|room| room.free) {
            room.free = room.free.minus(needs.resources);
        }
    }
}
