//! Why a task waits, or where it went and why.

use std::collections::{BTreeMap, BTreeSet};

use super::fleet::Fleet;
use super::workers::{excuse, runners, takers};
use super::{Scheduler, Sight};
use crate::id::NodeId;
use crate::level::Feature;
use crate::member::Member;
use crate::ops::{Explanation, KindInfo, WorkerFit};
use crate::task::messages::{Capacity, Choice, WASM_LABEL};
use crate::task::row::{Item, Needs, Stage};
use crate::task::spec::{Kind, TaskSpec};
use crate::task::table::{Entry, Tasks};
use crate::task::{TaskId, TaskRefusal};

impl Scheduler {
    /// What has become of a task so far, and what it waits for.
    ///
    /// # Errors
    /// It is not known.
    pub fn explain(&self, sight: Sight, task: TaskId) -> Result<Explanation, TaskRefusal> {
        let tasks = sight.state.tasks();
        let entry = tasks.get(task)?;
        let mut explanation = self.fits(sight, task, &entry.task.spec, &entry.needs);
        let mut reasons = history(tasks, entry);
        if entry.next_ready(0).is_some() {
            let queue = tasks.queues().get(&entry.needs);
            let ahead = queue.map_or(0, |queue| queue.range(..(entry.rank(), task)).count());
            let namespace = &entry.needs.namespace;
            reasons.push(format!(
                "it is queued behind {ahead} similar tasks in namespace {namespace}"
            ));
            reasons.append(&mut explanation.reasons);
        }
        Ok(Explanation { reasons, ..explanation })
    }

    /// Who could run a task that is not submitted.
    pub fn foresee(&self, sight: Sight, spec: &TaskSpec) -> Explanation {
        self.fits(sight, TaskId::default(), spec, &Needs::of(spec, 0))
    }

    fn fits(&self, sight: Sight, task: TaskId, spec: &TaskSpec, needs: &Needs) -> Explanation {
        let fleet = Fleet::of(sight.state, sight.away, &self.workers, &[]);
        let holders = fleet.holders(spec);
        let entry = sight.state.tasks().get(task).ok();
        let excluded = entry.and_then(|entry| fleet.excluded(entry, entry.next_ready(0)?));
        let fit = |member: &Member| {
            let node = member.id;
            let obstacle = match fleet.rooms.get(&node) {
                None => Some(excuse(member, sight.away).unwrap_or("has not checked in").to_owned()),
                Some(_) if fleet.has_enough(task, spec, node) => {
                    Some("has as many items as the task allows".to_owned())
                }
                Some(_) if excluded == Some(node) => {
                    Some("failed the previous attempt, and one attempt is left".to_owned())
                }
                Some(room) => room.misfit(needs).map(|misfit| misfit.to_string()),
            };
            let input_bytes = holders.get(&node).copied().unwrap_or_default();
            WorkerFit { node, name: member.spec.name.clone(), input_bytes, obstacle }
        };
        let workers: Vec<WorkerFit> = runners(sight.state).map(fit).collect();
        let reason = if workers.iter().any(|worker| worker.obstacle.is_none()) {
            "a worker has capacity for it"
        } else if fleet.rooms.values().any(|room| room.is_eligible(needs)) {
            "the workers that could run it are busy"
        } else {
            Explanation::NO_WORKER
        };
        let batched = match entry {
            Some(entry) => entry.task.batching.is_some(),
            None => spec.is_batchable() && sight.state.level().has(Feature::Batches),
        };
        Explanation { items: spec.item_count(), reasons: vec![reason.to_owned()], workers, batched }
    }

    /// Every kind, and who can run it.
    pub fn kinds(&self, sight: Sight) -> Vec<KindInfo> {
        let takers = takers(sight.state, sight.away);
        let all: Vec<&Capacity> = takers.filter_map(|node| self.workers.capacity(node)).collect();
        let info = |(kind, _, summary): (Kind, &str, &str)| {
            let able = all.iter().filter(|capacity| match kind {
                Kind::Wasm => capacity.labels.contains(WASM_LABEL),
                Kind::Exec => !capacity.programs.is_empty(),
                _ => !kind.is_child() || capacity.runs_children(),
            });
            let programs = match kind {
                Kind::Exec => all.iter().flat_map(|one| one.programs.iter().cloned()).collect(),
                _ => BTreeSet::new(),
            };
            KindInfo { kind, summary: summary.to_owned(), workers: able.count() as u32, programs }
        };
        Kind::ALL.map(info).into()
    }
}

fn history(tasks: &Tasks, entry: &Entry) -> Vec<String> {
    let task = &entry.task;
    if let Some(equal) = task.reused {
        return vec![format!("it reused the result of the identical task {equal}")];
    }
    let mut went = BTreeMap::<(NodeId, &str), u32>::new();
    let items = task.visible_items();
    for lease in items.iter().filter(|item| !item.is_reused()).filter_map(Item::last_lease) {
        let why = match lease.choice {
            Choice::HoldsInputs => "holds the inputs",
            Choice::HoldersBusy => {
                "was least loaded while all holders of the inputs were at capacity"
            }
            Choice::InBatch(_) => "had the first item of the batch",
            Choice::LeastLoaded => "was least loaded",
        };
        *went.entry((lease.node, why)).or_default() += 1;
    }
    let part = |count| match items.len() {
        1 => "it".to_owned(),
        all => format!("{count} of {all} items"),
    };
    let went = went.into_iter();
    let mut lines: Vec<String> = went
        .map(|((node, why), count)| {
            let verb = if count == 1 { "was" } else { "were" };
            format!("{} {verb} assigned to {node}, which {why}", part(count))
        })
        .collect();
    if let count @ 1.. = items.iter().filter(|item| item.is_reused()).count() {
        lines.push(format!("{} reused the results of earlier tasks", part(count as u32)));
    }
    if let Some(end) = &task.end {
        let why = end.failure.as_ref().map(|why| format!(", {why}")).unwrap_or_default();
        lines.push(format!("it has finished: {}{why}", end.state));
        return lines;
    }
    if let Some(merge) = task.merge() {
        let why = merge.failure().map(|why| format!("; the last attempt failed: {why}"));
        lines.push(format!("the outputs of its items are being merged{}", why.unwrap_or_default()));
    }
    let is_open = |task: &&TaskId| tasks.get(**task).is_ok_and(|entry| entry.task.end.is_none());
    lines.extend(
        entry.references.iter().filter(is_open).map(|id| format!("it is waiting for task {id}")),
    );
    let failed = items.iter().filter(|item| matches!(item.stage, Stage::BackingOff { .. }));
    if let Some(why) = failed.clone().find_map(Item::failure) {
        lines.push(format!("{} will be retried: {why}", part(failed.count() as u32)));
    }
    lines
}
