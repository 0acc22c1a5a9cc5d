//! All tasks of a cluster. Only masters keep them: a worker hears of nothing but its own leases.
//!
//! This file keeps the rows and what is derived from them in step; `transitions` says what may happen to them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use super::row::{Item, Lease, Needs, Stage, Task};
use super::spec::{ReuseKey, TaskSpec};
use super::{ItemId, LeaseId, TaskId, TaskRefusal};
use crate::id::{Cid, NodeId};

mod entry;
mod transitions;

pub use entry::Entry;

/// A place in the log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Moment {
    pub index: u64,
    pub clock_ms: u64,
}

impl Task {
    pub(crate) fn queued(now: Moment, by: NodeId, spec: &TaskSpec) -> Self {
        Self {
            spec: spec.clone(),
            by,
            queued_ms: now.clock_ms,
            started_ms: None,
            revision: now.index,
            is_blocked: spec.references().next().is_some(),
            end: None,
            reused: None,
            items: vec![Item::default(); spec.item_count() as usize],
            batching: None,
        }
    }
}

/// Tasks with items to grant, the most urgent first.
pub type Queue = BTreeSet<(u64, TaskId)>;

/// The table. All but its first two fields are derived.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct Tasks {
    pub(crate) last: TaskId,
    /// Shared, so that the copy for a checkpoint is cheap.
    entries: BTreeMap<TaskId, Arc<Entry>>,
    queues: BTreeMap<Arc<Needs>, Queue>,
    leases: BTreeSet<(NodeId, ItemId)>,
    backing_off: BTreeSet<ItemId>,
    /// A task, and an unfinished one that takes its results.
    referred: BTreeSet<(TaskId, TaskId)>,
    /// When tasks that have not started expire.
    deadlines: BTreeSet<(u64, TaskId)>,
    /// Ended tasks without leases, by the time of their end.
    ended: BTreeSet<(u64, TaskId)>,
    reusable: BTreeSet<(ReuseKey, TaskId)>,
    revisions: BTreeSet<(u64, TaskId)>,
    /// Items of unfinished tasks, by who submitted them and what they need.
    unfinished: BTreeMap<NodeId, BTreeMap<Arc<Needs>, u64>>,
    bytes: u64,
    unfinished_bytes: u64,
}

/// Looking.
impl Tasks {
    /// One task.
    ///
    /// # Errors
    /// It is not known.
    pub fn get(&self, task: TaskId) -> Result<&Entry, TaskRefusal> {
        self.entries.get(&task).map(|entry| &**entry).ok_or(TaskRefusal::Unknown { task })
    }

    /// The tasks with higher numbers than this one.
    pub fn after(&self, task: TaskId) -> impl DoubleEndedIterator<Item = (TaskId, &Entry)> {
        let later = self.entries.range((Bound::Excluded(task), Bound::Unbounded));
        later.map(|(task, entry)| (*task, &**entry))
    }

    /// Tasks in the order of their last changes, after the one with this revision and number.
    pub fn changed_after(&self, change: (u64, TaskId)) -> impl Iterator<Item = (TaskId, &Entry)> {
        let later = self.revisions.range((Bound::Excluded(change), Bound::Unbounded));
        later.filter_map(|(_, task)| Some((*task, self.get(*task).ok()?)))
    }

    /// One item with its task.
    pub fn item(&self, id: ItemId) -> Option<(&Entry, &Item)> {
        let entry = self.entries.get(&id.task)?;
        Some((entry, entry.task.items.get(id.number as usize)?))
    }

    /// A lease, unless its token is stale.
    pub fn lease(&self, id: LeaseId) -> Option<(&Entry, Lease)> {
        let (entry, item) = self.item(id.item)?;
        Some((entry, item.lease().filter(|lease| lease.token == id.token)?))
    }

    /// All leases, by worker.
    pub fn leases(&self) -> impl Iterator<Item = (LeaseId, &Entry, Lease)> {
        self.leases_from(NodeId(0))
    }

    /// Those of one worker.
    pub fn leases_of(&self, node: NodeId) -> impl Iterator<Item = (LeaseId, &Entry, Lease)> {
        self.leases_from(node).take_while(move |(.., lease)| lease.node == node)
    }

    fn leases_from(&self, node: NodeId) -> impl Iterator<Item = (LeaseId, &Entry, Lease)> {
        self.leases.range((node, ItemId::default())..).filter_map(|(_, id)| {
            let (entry, item) = self.item(*id)?;
            item.lease().map(|lease| (LeaseId { item: *id, token: lease.token }, entry, lease))
        })
    }

    /// What waits for a worker. No queue is empty.
    pub fn queues(&self) -> &BTreeMap<Arc<Needs>, Queue> {
        &self.queues
    }

    /// Items that wait after a failure.
    pub fn backing_off(&self) -> &BTreeSet<ItemId> {
        &self.backing_off
    }

    /// Whether every task has ended and every job has stopped.
    pub fn is_idle(&self) -> bool {
        self.unfinished.is_empty() && self.leases.is_empty()
    }

    /// Items of the unfinished tasks of one member's users.
    pub fn unfinished_of(&self, node: NodeId) -> u64 {
        self.unfinished.get(&node).map_or(0, |by_needs| by_needs.values().sum())
    }

    /// Items of the unfinished tasks in a namespace.
    pub fn unfinished_in(&self, namespace: &str) -> u64 {
        let all = self.unfinished.values().flatten();
        all.filter(|(needs, _)| needs.namespace == namespace).map(|(_, items)| items).sum()
    }

    /// The newest task with this key that has succeeded.
    pub(crate) fn reusable(&self, key: ReuseKey) -> Option<TaskId> {
        let mut equal = self.reusable.range((key, TaskId(0))..=(key, TaskId(u64::MAX)));
        equal.next_back().map(|(_, task)| *task)
    }

    /// The unfinished tasks that take this one's results.
    fn referring_to(&self, task: TaskId) -> impl Iterator<Item = TaskId> {
        self.referred.range((task, TaskId(0))..=(task, TaskId(u64::MAX))).map(|(_, by)| *by)
    }

    /// Whether what is derived says what the rows say.
    pub(crate) fn is_consistent(&self) -> bool {
        let mut anew = Self { last: self.last, ..Self::default() };
        self.entries.iter().for_each(|(id, entry)| anew.insert(*id, entry.task.clone()));
        anew == *self
    }
}

/// Changing.
impl Tasks {
    /// Adds a row.
    pub(crate) fn insert(&mut self, task: TaskId, row: Task) {
        let entry = Entry::of(row);
        self.index_whole(task, &entry, true);
        self.entries.insert(task, Arc::new(entry));
    }

    fn remove(&mut self, task: TaskId) -> Option<Task> {
        let entry = self.entries.remove(&task)?;
        self.index_whole(task, &entry, false);
        Some(Arc::unwrap_or_clone(entry).task)
    }

    /// Changes a task, but none of its items.
    fn edit(&mut self, task: TaskId, now: Moment, change: impl FnOnce(&mut Entry)) {
        let Some(mut entry) = self.entries.remove(&task) else { return };
        self.index(task, &entry, false);
        let open = Arc::make_mut(&mut entry);
        change(open);
        open.task.revision = now.index;
        self.index(task, &entry, true);
        self.entries.insert(task, entry);
    }

    /// Corrects the times of all tasks after a confirmed clock jump.
    pub(crate) fn move_times(&mut self, now: Moment, right: impl Fn(u64) -> u64) {
        let times = |task: &Task| {
            [Some(task.queued_ms), task.started_ms, task.end.as_ref().map(|end| end.at_ms)]
        };
        let is_wrong = |task| times(task).into_iter().flatten().any(|at_ms| right(at_ms) != at_ms);
        let wrong = self.entries.iter().filter(|(_, entry)| is_wrong(&entry.task));
        for id in wrong.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.edit(id, now, |entry| {
                let task = &mut entry.task;
                task.queued_ms = right(task.queued_ms);
                task.started_ms = task.started_ms.map(&right);
                if let Some(end) = &mut task.end {
                    end.at_ms = right(end.at_ms);
                }
            });
        }
    }

    /// Records the pin of a batch, unless the task has already released its batches.
    pub(crate) fn add_batch(&mut self, now: Moment, task: TaskId, pin: &Cid) {
        let is_new = |entry: &Entry| {
            (entry.task.end.is_none() || entry.leased > 0)
                && entry.task.batching.as_ref().is_some_and(|it| !it.pins.contains(pin))
        };
        if self.get(task).is_ok_and(is_new) {
            self.edit(task, now, |entry| {
                entry.task.batching.iter_mut().for_each(|it| _ = it.pins.insert(pin.clone()));
            });
        }
    }

    /// Records that one pin now keeps the results of all batches.
    pub(crate) fn move_outputs(&mut self, now: Moment, task: TaskId, merged: &Cid) {
        self.edit(task, now, |Entry { task, .. }| {
            task.batching.iter_mut().for_each(|it| it.pins.retain(|pin| pin == merged));
            let stored = task.items.iter_mut().filter_map(|it| it.last.as_mut()?.storage.as_mut());
            stored.for_each(|storage| storage.pin = merged.clone());
        });
    }

    /// Replaces one item.
    fn put_item(&mut self, id: ItemId, now: Moment, item: Item) {
        let Some((_, old)) = self.item(id) else { return };
        self.index_item(id, old.stage, false);
        self.index_item(id, item.stage, true);
        self.edit(id.task, now, |entry| entry.put(id.number, item, now.clock_ms));
    }

    fn index_whole(&mut self, task: TaskId, entry: &Entry, is_in: bool) {
        self.index(task, entry, is_in);
        for (number, item) in (0..).zip(&entry.task.items) {
            self.index_item(ItemId { task, number }, item.stage, is_in);
        }
    }

    fn index_item(&mut self, id: ItemId, stage: Stage, is_in: bool) {
        match stage {
            Stage::Leased(lease) => mark(&mut self.leases, (lease.node, id), is_in),
            Stage::BackingOff { .. } => mark(&mut self.backing_off, id, is_in),
            Stage::Queued | Stage::Succeeded | Stage::Failed => {}
        }
    }

    /// Enters a task in everything that is derived, or takes it out.
    fn index(&mut self, id: TaskId, entry: &Entry, is_in: bool) {
        let task = &entry.task;
        let count = |sum: &mut u64, part: u64| *sum = if is_in { *sum + part } else { *sum - part };
        count(&mut self.bytes, entry.bytes);
        mark(&mut self.revisions, (task.revision, id), is_in);
        if let Some(end) = &task.end {
            if entry.leased == 0 {
                mark(&mut self.ended, (end.at_ms, id), is_in);
            }
            if let Some(key) = task.spec.reuse_key().filter(|_| task.has_succeeded()) {
                mark(&mut self.reusable, (key, id), is_in);
            }
            return;
        }
        count(&mut self.unfinished_bytes, entry.bytes);
        let by_needs = self.unfinished.entry(task.by).or_default();
        let items = by_needs.entry(Arc::clone(&entry.needs)).or_default();
        count(items, task.items.len() as u64);
        if *items == 0 {
            by_needs.remove(&entry.needs);
        }
        if by_needs.is_empty() {
            self.unfinished.remove(&task.by);
        }
        for earlier in &entry.references {
            mark(&mut self.referred, (*earlier, id), is_in);
        }
        if let (Some(queue_ms), None) = (task.spec.timeouts.queue_ms, task.started_ms) {
            mark(&mut self.deadlines, (task.queued_ms.saturating_add(queue_ms), id), is_in);
        }
        if entry.next_ready(0).is_some() {
            let queue = self.queues.entry(Arc::clone(&entry.needs)).or_default();
            mark(queue, (entry.rank(), id), is_in);
            if queue.is_empty() {
                self.queues.remove(&entry.needs);
            }
        }
    }
}

fn mark<T: Ord>(set: &mut BTreeSet<T>, value: T, is_in: bool) {
    if is_in {
        set.insert(value);
    } else {
        set.remove(&value);
    }
}
