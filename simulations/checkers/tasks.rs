//! Tasks: what the table says, beside what users were told and what jobs did.

use std::collections::BTreeSet;

use ipfs_kit_core::id::Cid;
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_core::member::{Liveness, Role};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_core::task::row::{Stage, Task};
use ipfs_kit_core::task::spec::Kind;
use ipfs_kit_core::task::{ItemId, LeaseId, TaskId};

use crate::ledger::Ledger;
use crate::world::jobs::{JobRecord, result_of};

/// Looks at the newest state.
pub(super) fn check(state: &ClusterState, ledger: &Ledger, jobs: &JobRecord) -> Vec<Violation> {
    let mut found = Vec::new();
    // TASK-3: an acknowledged task is there, and no task is there twice.
    for (id, (index, name)) in &ledger.tasks {
        let is_there = state.tasks().get(*id).is_ok_and(|entry| entry.task.spec.name == *name);
        if *index <= state.index() && !is_there && !ledger.old_tasks.contains(id) {
            found.push(Violation { id: "TASK-3", detail: format!("task {id} is lost") });
        }
    }
    let mut names = BTreeSet::new();
    for (id, entry) in state.tasks().after(TaskId::default()) {
        let name = &entry.task.spec.name;
        if !name.is_empty() && !names.insert(name) {
            found.push(Violation { id: "TASK-3", detail: format!("{name} is there twice") });
        }
        if entry.task.spec.run.kind == Kind::Exec {
            check_items(state, (id, &entry.task), ledger, jobs, &mut found);
        }
    }
    found
}

fn check_items(
    state: &ClusterState,
    (id, task): (TaskId, &Task),
    ledger: &Ledger,
    jobs: &JobRecord,
    found: &mut Vec<Violation>,
) {
    let is_private = task.spec.names_private_content();
    // Another task's result may be private too.
    let reads_result = task.spec.inputs.iter().any(|input| input.starts_with("task:"));
    for (number, item) in (0..).zip(task.visible_items()) {
        let id = ItemId { task: id, number };
        let starts = jobs.starts.get(&id).map_or(&[][..], Vec::as_slice);
        // TASK-4: a result is that of the last job that was started, it is as private as the inputs, and it is pinned.
        let last = || starts.last().map(|token| result_of(LeaseId { item: id, token: *token }));
        let is_kept = |cid| state.pins().contains_key(cid) || ledger.old_roots.contains(cid);
        let is_right = |cid: &Cid| {
            Some(cid.public()) == last()
                && (cid.is_private() == is_private || cid.is_private() && reads_result)
                && item.result_pin().is_some_and(is_kept)
        };
        if item.stage == Stage::Succeeded && !item.result().is_some_and(is_right) {
            let detail = format!("{id:?} was started under {starts:?}, and has {:?}", item.last);
            found.push(Violation { id: "TASK-4", detail });
        }
        // TASK-5: at most once means that.
        if task.spec.schedule.at_most_once && starts.len() > 1 {
            let detail = format!("{id:?} was started under {starts:?}");
            found.push(Violation { id: "TASK-5", detail });
        }
    }
}

/// What is still to be done, unless the operator has left nobody to do it.
pub(super) fn unfinished(state: &ClusterState) -> Option<String> {
    if let Some((lease, ..)) = state.tasks().leases().next() {
        return Some(format!("{lease:?} is not over"));
    }
    let of = |role| state.members().values().filter(move |member| member.spec.role == role);
    let role = if of(Role::Worker).next().is_some() { Role::Worker } else { Role::Master };
    of(role).find(|member| member.liveness == Liveness::Alive && member.cordon().is_none())?;
    let (id, entry) = state.tasks().after(TaskId::default()).find(|(_, e)| e.task.end.is_none())?;
    Some(format!("task {id} is {}: {:?}", entry.state(), entry.task.items))
}
