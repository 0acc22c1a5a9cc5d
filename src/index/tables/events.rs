//! The table `events`. There is no journal: it shows what the state remembers with a time, kind by kind.

use ipfs_kit_core::access::task_owner;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::ConfigHistory;
use ipfs_kit_core::query::tasks::task_info;
use ipfs_kit_core::role::decision::Decisions;
use ipfs_kit_core::task::TaskId;

use super::{Position, Slice, Source};

/// The kinds, in their order. Each task has a place of its own from the last one on.
const MEMBERS: u64 = 0;
const ROLES: u64 = 1;
const CONFIG: u64 = 2;
const TASKS: u64 = 3;

struct Event {
    at_ms: u64,
    kind: &'static str,
    node: NodeId,
    task: Option<TaskId>,
    detail: String,
}

pub(super) fn events(
    &Source { state, visibility, .. }: &Source<'_>,
    after: Option<&Position>,
) -> Slice {
    let event = |at_ms, kind, node, detail| Event { at_ms, kind, node, task: None, detail };
    let members = state.members().values().map(|it| {
        ((None, MEMBERS, it.id.0), event(it.since_ms, "liveness", it.id, it.liveness.to_string()))
    });
    let roles =
        state.decisions().into_iter().flat_map(Decisions::all).zip(0..).map(|(it, place)| {
            let detail = format!("{} to {}: {}", it.from, it.decision.role, it.decision.why);
            ((None, ROLES, place), event(it.at_ms, "role", it.decision.node, detail))
        });
    let revisions = state.config().into_iter().flat_map(|config| ConfigHistory::of(config).items);
    let config = revisions.rev().map(|it| {
        ((None, CONFIG, it.revision), event(it.at_ms, "config", it.by, it.changes.join("; ")))
    });
    let done = after.map_or(0, |(_, place, _)| place.saturating_sub(TASKS + 1));
    let later = state.tasks().after(TaskId(done));
    let visible = later.filter(|(_, entry)| visibility.shows(task_owner(&entry.needs.namespace)));
    let tasks = visible.flat_map(|(id, entry)| {
        let task = task_info(state, id, entry);
        let steps = [
            (Some(task.queued_ms), "queued".to_owned()),
            (task.started_ms, "started".to_owned()),
            (task.ended_ms, task.state.to_string()),
        ];
        steps.into_iter().zip(0..).filter_map(move |((at_ms, detail), step)| {
            let event = Event { task: Some(id), ..event(at_ms?, "task", task.by, detail) };
            Some(((None, TASKS + id.0, step), event))
        })
    });
    Slice::of(
        members.chain(roles).chain(config).chain(tasks),
        after,
        |event| event.detail.len(),
        |rows| {
            vec![
                ("time", rows.time(|event| Some(event.at_ms))),
                ("kind", rows.text(|event| Some(event.kind))),
                ("node", rows.shown(|event| Some(event.node))),
                ("task", rows.count(|event| Some(event.task?.0))),
                ("detail", rows.text(|event| Some(&event.detail))),
            ]
        },
    )
}
