//! A task with what is derived from it alone.

use std::sync::Arc;

use roaring::RoaringBitmap;

use crate::codec;
use crate::task::TaskId;
use crate::task::row::{Item, Needs, Stage, Task, TaskState};
use crate::task::spec::TaskSpec;

/// How long a wait one point of priority is worth. Since all tasks age alike, their order never changes.
const PRIORITY_MS: u64 = 60_000;
/// Memory of a task beside its texts and items, with its places in the indexes.
const TASK_BYTES: u64 = 1024;
/// Memory of an item that has ended.
const ITEM_BYTES: u64 = 320;
/// What an item of a batch needs in addition.
const STORAGE_BYTES: u64 = 64;

/// A task in the table.
#[derive(Clone, PartialEq, Debug)]
pub struct Entry {
    /// The row.
    pub task: Task,
    /// What the items need whose turn it is: first those of the fan-out, then the reduce step, then the merge.
    pub needs: Arc<Needs>,
    /// The tasks whose results it takes.
    pub references: Vec<TaskId>,
    /// Items that a worker has.
    pub leased: u32,
    /// Items that have succeeded.
    pub succeeded: u32,
    /// Items that were given up.
    pub failed: u32,
    queued: RoaringBitmap,
    pub(super) bytes: u64,
}

/// What a task weighs against the table's bound.
pub(super) fn weight(spec: &TaskSpec) -> u64 {
    let texts = spec.inputs.len() + spec.steps().map(|step| step.args.len()).sum::<usize>();
    let spec_bytes = codec::encoded_len(spec) + 32 * texts;
    TASK_BYTES + spec_bytes as u64 + ITEM_BYTES * u64::from(spec.item_count())
}

impl Entry {
    pub(super) fn of(task: Task) -> Self {
        let stored = task.batching.as_ref().map_or(0, |_| task.spec.map_count());
        let mut entry = Self {
            needs: Arc::new(Needs::of(&task.spec, 0)),
            references: task.spec.references().collect(),
            leased: 0,
            succeeded: 0,
            failed: 0,
            queued: RoaringBitmap::new(),
            bytes: weight(&task.spec) + STORAGE_BYTES * u64::from(stored),
            task,
        };
        (0..entry.task.items.len() as u32).for_each(|number| entry.count(number, 1));
        entry
    }

    pub(super) fn put(&mut self, number: u32, item: Item, clock_ms: u64) {
        if item.state() == TaskState::Running {
            self.task.started_ms.get_or_insert(clock_ms);
        }
        self.count(number, -1);
        self.task.items[number as usize] = item;
        self.count(number, 1);
    }

    pub(super) fn queue_merge(&mut self) {
        // Without doubling the memory of a large fan-out.
        self.task.items.reserve_exact(1);
        self.task.items.push(Item::default());
        self.count(self.task.spec.item_count(), 1);
    }

    fn count(&mut self, number: u32, by: i32) {
        let is_merge = number == self.task.spec.item_count();
        if is_merge {
            self.needs = Arc::new(Needs::of(&self.task.spec, number));
        }
        let add = |sum: &mut u32| *sum = sum.saturating_add_signed(by);
        match self.task.items[number as usize].stage {
            Stage::Queued if by > 0 => _ = self.queued.insert(number),
            Stage::Queued => _ = self.queued.remove(number),
            Stage::BackingOff { .. } => {}
            Stage::Leased(_) => add(&mut self.leased),
            Stage::Failed | Stage::Succeeded if is_merge => {}
            Stage::Failed => add(&mut self.failed),
            Stage::Succeeded => {
                add(&mut self.succeeded);
                if self.is_reducing() {
                    self.needs = Arc::new(Needs::of(&self.task.spec, self.task.spec.map_count()));
                }
            }
        }
    }

    /// Whether it has come to its reduce step.
    pub fn is_reducing(&self) -> bool {
        self.task.spec.reduce.is_some() && self.succeeded >= self.task.spec.map_count()
    }

    /// The first item from this number on that may be granted now.
    pub fn next_ready(&self, from: u32) -> Option<u32> {
        if self.task.end.is_some() || self.task.is_blocked {
            return None;
        }
        if self.task.merge().is_some() {
            return self.queued.range(from.max(self.task.spec.item_count())..).next();
        }
        let next = self.queued.range(from..).next()?;
        (next < self.task.spec.map_count() || self.is_reducing()).then_some(next)
    }

    /// Its place in its queue; lower is sooner.
    pub fn rank(&self) -> u64 {
        let behind_ms = u64::from(u8::MAX - self.task.spec.schedule.priority) * PRIORITY_MS;
        self.task.queued_ms.saturating_add(behind_ms)
    }

    /// Where it stands, for users. A fan-out runs from its first start to its end.
    pub fn state(&self) -> TaskState {
        match (&self.task.end, &self.task.items[..]) {
            (Some(end), _) => end.state,
            (None, [only]) => only.state(),
            _ if self.task.started_ms.is_some() => TaskState::Running,
            _ if self.leased > 0 => TaskState::Leased,
            _ => TaskState::Queued,
        }
    }
}
