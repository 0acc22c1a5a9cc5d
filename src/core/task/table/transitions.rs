//! What may happen to tasks. All of it is applied from the log, and so is total and the same on every master.

use std::collections::{BTreeMap, BTreeSet};

use super::entry::weight;
use super::{Entry, Moment, Tasks};
use crate::codec;
use crate::id::{Cid, NodeId};
use crate::limits;
use crate::task::batch::Storage;
use crate::task::job::{FailureClass, JobFailure};
use crate::task::messages::{Ending, Grant, Progress, Round, RunnerId};
use crate::task::row::{Attempt, End, Item, Lease, Needs, Stage, Task, TaskState};
use crate::task::spec::{Schedule, TaskSpec, require};
use crate::task::{ItemId, LeaseId, TaskId, TaskRefusal};

/// Tasks that expire, and tasks that are forgotten, in one command.
const SWEPT_MAX: usize = 4096;
/// How many task numbers a new epoch skips at least.
const UNSEEN_TASKS_MAX: u64 = 1_000_000_000;

/// What users ask for.
impl Tasks {
    /// Whether these may be added.
    pub(crate) fn judge_submit(&self, by: NodeId, specs: &[TaskSpec]) -> Result<(), TaskRefusal> {
        let is_batch = (1..=limits::TASKS_AT_ONCE_MAX).contains(&specs.len());
        require(is_batch, "1 to 1024 tasks are submitted at once")?;
        for spec in specs {
            spec.check()?;
            let mut results = if spec.reduce.is_some() { spec.map_count() } else { 0 };
            for earlier in spec.references() {
                let earlier = &self.get(earlier)?.task.spec;
                results += earlier.last_item().map_or(earlier.map_count(), |_| 1);
            }
            require(results <= limits::TASK_ITEMS_MAX, "a job takes at most 100000 results")?;
        }
        let known = self.unfinished.get(&by);
        let needs = specs
            .iter()
            .flat_map(|spec| [0, spec.item_count() - 1].map(|item| Needs::of(spec, item)));
        let new: BTreeSet<Needs> =
            needs.filter(|needs| known.is_none_or(|known| !known.contains_key(needs))).collect();
        if !new.is_empty() && new.len() + known.map_or(0, BTreeMap::len) > limits::TASK_QUEUES_MAX {
            return Err(TaskRefusal::Full);
        }
        self.judge_room(specs.iter().map(weight).sum())
    }

    fn judge_room(&self, bytes: u64) -> Result<(), TaskRefusal> {
        // Ended tasks that others refer to can't make room, so the whole has a bound too.
        let has_room = self.unfinished_bytes + bytes <= limits::TASKS_BYTES_MAX / 4 * 3
            && self.bytes <= limits::TASKS_BYTES_MAX;
        if has_room { Ok(()) } else { Err(TaskRefusal::Full) }
    }

    /// The number that the next task gets.
    pub(crate) fn next_id(&self) -> TaskId {
        TaskId(self.last.0 + 1)
    }

    /// Adds a task. One that has reused a result may succeed at once.
    pub(crate) fn submit(&mut self, now: Moment, task: Task) {
        let id = self.next_id();
        self.last = id;
        self.insert(id, task);
        self.settle(now, vec![id]);
    }

    pub(crate) fn judge_cancel(&self, task: TaskId) -> Result<(), TaskRefusal> {
        match &self.get(task)?.task.end {
            None => Ok(()),
            Some(end) => Err(untimely(task, &format!("has ended already: {}", end.state))),
        }
    }

    /// Ends a task. Its leases stay until their jobs have stopped.
    pub(crate) fn cancel(&mut self, now: Moment, task: TaskId) {
        let referring = self.end(now, task, TaskState::Cancelled, None);
        self.settle(now, referring);
    }

    pub(crate) fn judge_retry(&self, task: TaskId) -> Result<(), TaskRefusal> {
        let entry = self.get(task)?;
        match entry.state() {
            TaskState::Succeeded => return Err(untimely(task, "has succeeded")),
            state if !state.is_final() => return Err(untimely(task, "has not ended")),
            _ if entry.leased > 0 => return Err(untimely(task, "is still being stopped")),
            _ => {}
        }
        entry.references.iter().try_for_each(|earlier| self.get(*earlier).map(drop))?;
        self.judge_room(entry.bytes)
    }

    /// Queues what has not succeeded, and what has but whose result is not `kept` any more.
    pub(crate) fn retry(&mut self, now: Moment, id: TaskId, kept: impl Fn(&Cid) -> bool) {
        let Some(mut task) = self.remove(id) else { return };
        task.items.truncate(task.spec.item_count() as usize);
        let is_done =
            |item: &Item| item.stage == Stage::Succeeded && item.result_pin().is_none_or(&kept);
        for item in task.items.iter_mut().filter(|item| !is_done(item)) {
            (item.stage, item.failures, item.losses) = (Stage::Queued, 0, 0);
        }
        // A task that was cancelled during its merge has a finished reduce step, which must follow its inputs.
        if let (Some(_), Some(_), [inputs @ .., reduce]) =
            (&task.batching, &task.spec.reduce, &mut task.items[..])
            && inputs.iter().any(|item| item.stage == Stage::Queued)
        {
            reduce.stage = Stage::Queued;
        }
        // The next merge must not link to logs that have expired.
        for last in task.items.iter_mut().filter_map(|item| item.last.as_mut()) {
            last.storage.take_if(|storage| !kept(&storage.pin));
        }
        task.batching.iter_mut().for_each(|batching| batching.pins.retain(&kept));
        (task.queued_ms, task.revision) = (now.clock_ms, now.index);
        self.insert(id, Task { started_ms: None, end: None, is_blocked: true, ..task });
        self.settle(now, vec![id]);
    }

    /// The end of the log may be lost, and with it the word that a job has started.
    pub(crate) fn begin_history(&mut self, now: Moment, epoch: u64) {
        // Numbers were given out that this state never saw. An epoch is a time in milliseconds, which is above all of
        // them, also those of another restore of the same backup; the margin is for a clock that is wrong.
        self.last = TaskId(epoch.max(self.last.0.saturating_add(UNSEEN_TASKS_MAX)));
        let all = self.entries.iter();
        let once = all.filter(|(_, entry)| entry.task.spec.schedule.at_most_once);
        for task in once.map(|(task, _)| *task).collect::<Vec<_>>() {
            let reason = "the cluster was recovered, and it is not known whether the task has run";
            let failure = JobFailure::new(FailureClass::NodeLost, reason);
            let referring = self.end(now, task, TaskState::Failed, Some(failure));
            self.settle(now, referring);
        }
    }
}

/// What the scheduler decides.
impl Tasks {
    pub(crate) fn apply_round(&mut self, now: Moment, round: &Round) {
        for reports in &round.reports {
            for (lease, progress) in &reports.leases {
                self.report(now, reports.runner, *lease, progress);
            }
        }
        for id in &round.withdrawn {
            if self.lease(*id).is_some_and(|(_, lease)| lease.runner.is_none()) {
                self.move_item(now, id.item, |item| item.stage = Stage::Queued);
            }
        }
        for id in &round.lapsed {
            self.end_attempt(now, *id, Ending::lost(Ending::LAPSED), None);
        }
        for id in &round.woken {
            if self.backing_off.contains(id) {
                self.move_item(now, *id, |item| item.stage = Stage::Queued);
            }
        }
        self.sweep(now);
        for &Grant { item: id, node, choice } in &round.grants {
            let next = self.entries.get(&id.task).and_then(|entry| entry.next_ready(id.number));
            if next == Some(id.number) {
                let token = now.index;
                let lease = Lease { node, token, choice, runner: None, is_publishing: false };
                self.move_item(now, id, |item| item.stage = Stage::Leased(lease));
            }
        }
    }

    /// Whether a report changes anything. This is the fence: none does but under the item's present token, from the
    /// runner that has accepted it.
    pub fn is_news(&self, runner: RunnerId, id: LeaseId, progress: &Progress) -> bool {
        let Some((entry, lease)) = self.lease(id) else { return false };
        match progress {
            Progress::Accepted => {
                lease.node == runner.node && lease.runner.is_none() && entry.task.end.is_none()
            }
            Progress::Running => false,
            Progress::Publishing => lease.runner == Some(runner) && !lease.is_publishing,
            Progress::Ended(_) | Progress::Stored(..) | Progress::Returned => {
                lease.runner == Some(runner)
            }
        }
    }

    fn report(&mut self, now: Moment, runner: RunnerId, id: LeaseId, progress: &Progress) {
        if !self.is_news(runner, id, progress) {
            return;
        }
        match progress.clone() {
            Progress::Ended(ending) => self.end_attempt(now, id, *ending, None),
            Progress::Stored(ending, storage) => self.end_attempt(now, id, *ending, Some(storage)),
            Progress::Returned => self.move_item(now, id.item, |item| {
                (item.stage, item.attempts) = (Stage::Queued, item.attempts.saturating_sub(1));
            }),
            Progress::Accepted | Progress::Running | Progress::Publishing => {
                self.move_item(now, id.item, |item| {
                    item.attempts += u32::from(*progress == Progress::Accepted);
                    if let Stage::Leased(lease) = &mut item.stage {
                        lease.runner = Some(runner);
                        lease.is_publishing = *progress == Progress::Publishing;
                    }
                })
            }
        }
    }

    fn end_attempt(
        &mut self,
        now: Moment,
        id: LeaseId,
        ending: Ending,
        storage: Option<Box<Storage>>,
    ) {
        let (Some((entry, lease)), Some((_, item))) = (self.lease(id), self.item(id.item)) else {
            return;
        };
        let draw = || {
            let hash = blake3::hash(&codec::seal(codec::Kind::Item, &id));
            hash.as_bytes().first_chunk().copied().map_or(0, u64::from_le_bytes)
        };
        let mut item = item.clone();
        // A merge has no side effects, so it is retried whatever the task says.
        let own = entry.task.merge().map(|_| Schedule::default());
        let schedule = own.as_ref().unwrap_or(&entry.task.spec.schedule);
        item.end(Attempt { lease, ending, storage }, schedule, draw);
        if let Some(Storage { pin, .. }) = item.storage() {
            self.add_batch(now, id.item.task, pin);
        }
        self.put_item(id.item, now, item);
        self.settle(now, vec![id.item.task]);
    }

    fn move_item(&mut self, now: Moment, id: ItemId, change: impl FnOnce(&mut Item)) {
        if let Some(mut item) = self.item(id).map(|(_, item)| item.clone()) {
            change(&mut item);
            self.put_item(id, now, item);
        }
    }
}

/// What follows by itself.
impl Tasks {
    /// Ends or unblocks these tasks if their time has come, and then those that refer to them.
    fn settle(&mut self, now: Moment, mut open: Vec<TaskId>) {
        while let Some(id) = open.pop() {
            let Some(entry) = self.entries.get(&id) else { continue };
            let (task, spec) = (&entry.task, &entry.task.spec);
            if task.is_blocked {
                match self.has_references(&entry.references) {
                    Ok(false) => {}
                    Ok(true) => {
                        self.edit(id, now, |entry| entry.task.is_blocked = false);
                        open.push(id);
                    }
                    Err(why) => open.extend(self.end(now, id, TaskState::Failed, Some(why))),
                }
            } else if entry.succeeded == spec.item_count()
                || (entry.failed > 0 && entry.failed + entry.succeeded >= spec.map_count())
            {
                open.extend(self.finish(now, id));
            }
        }
    }

    /// Ends a task whose items have ended, after its merge; returns those that have to be settled for it.
    fn finish(&mut self, now: Moment, id: TaskId) -> Vec<TaskId> {
        let task = self.entries.get(&id).map(|entry| &entry.task);
        let Some(task) = task.filter(|task| task.end.is_none()) else { return Vec::new() };
        let decisive = match task.merge() {
            None if task.wants_merge() => {
                self.edit(id, now, Entry::queue_merge);
                return Vec::new();
            }
            Some(merge) if !merge.state().is_final() => return Vec::new(),
            Some(_) if task.wants_directory() => &task.items[..],
            // A merge that only saves pins does not decide the outcome.
            _ => task.visible_items(),
        };
        match decisive.iter().find(|item| item.stage == Stage::Failed) {
            Some(first) => self.end(now, id, TaskState::Failed, first.failure().cloned()),
            None => self.end(now, id, TaskState::Succeeded, None),
        }
    }

    /// Whether all of these have succeeded; an error if one never will.
    fn has_references(&self, references: &[TaskId]) -> Result<bool, JobFailure> {
        references.iter().try_fold(true, |all, task| {
            match self.get(*task).map_or(TaskState::Expired, |entry| entry.state()) {
                TaskState::Succeeded => Ok(all),
                state if !state.is_final() => Ok(false),
                state => {
                    let reason = format!("it needs task {task}, which has ended: {state}");
                    Err(JobFailure::new(FailureClass::User, reason))
                }
            }
        })
    }

    /// Ends a task unless it has ended; returns those that have to be settled for it.
    fn end(
        &mut self,
        now: Moment,
        id: TaskId,
        state: TaskState,
        failure: Option<JobFailure>,
    ) -> Vec<TaskId> {
        if self.entries.get(&id).is_none_or(|entry| entry.task.end.is_some()) {
            return Vec::new();
        }
        let end = End { state, at_ms: now.clock_ms, failure };
        self.edit(id, now, |entry| entry.task.end = Some(end));
        self.referring_to(id).collect()
    }

    /// Whether a command at this committed time would let a task expire, or forget one.
    pub fn is_sweep_due(&self, clock_ms: u64) -> bool {
        self.expired(clock_ms).is_some() || self.forgettable(clock_ms).next().is_some()
    }

    fn expired(&self, clock_ms: u64) -> Option<TaskId> {
        self.deadlines.first().filter(|(at_ms, _)| *at_ms <= clock_ms).map(|(_, task)| *task)
    }

    /// The oldest ended tasks that nobody needs, as far as they are beyond a bound.
    fn forgettable(&self, clock_ms: u64) -> impl Iterator<Item = TaskId> {
        let (mut count, mut bytes) = (self.ended.len(), self.bytes);
        let beyond = self.ended.iter().map_while(move |&(at_ms, task)| {
            let is_old = at_ms.saturating_add(limits::TASK_RETENTION_MS) <= clock_ms;
            if !is_old && count <= limits::TASKS_ENDED_MAX && bytes <= limits::TASKS_BYTES_MAX {
                return None;
            }
            count -= 1;
            let is_needed = self.referring_to(task).next().is_some();
            bytes -= if is_needed { 0 } else { self.entries.get(&task)?.bytes };
            Some((!is_needed).then_some(task))
        });
        beyond.flatten()
    }

    pub(crate) fn sweep(&mut self, now: Moment) {
        for _ in 0..SWEPT_MAX {
            let Some(task) = self.expired(now.clock_ms) else { break };
            let referring = self.end(now, task, TaskState::Expired, None);
            self.settle(now, referring);
        }
        for task in self.forgettable(now.clock_ms).take(SWEPT_MAX).collect::<Vec<_>>() {
            self.remove(task);
        }
    }
}

fn untimely(task: TaskId, state: &str) -> TaskRefusal {
    TaskRefusal::Untimely { task, state: state.to_owned() }
}
