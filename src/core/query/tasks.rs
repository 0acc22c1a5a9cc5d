//! Tasks and their items, as users see them.

use crate::ops::{ItemInfo, TaskInfo};
use crate::state::ClusterState;
use crate::task::TaskId;
use crate::task::row::{Item, Task, TaskState};
use crate::task::table::Entry;

/// What the table says.
pub fn task_info(state: &ClusterState, id: TaskId, entry: &Entry) -> TaskInfo {
    let task = &entry.task;
    TaskInfo {
        id,
        name: task.spec.name.clone(),
        kind: task.spec.run.kind,
        namespace: task.spec.schedule.namespace.clone(),
        by: task.by,
        state: entry.state(),
        failure: task.end.as_ref().and_then(|end| end.failure.clone()),
        result: task.result().filter(|_| task.has_succeeded()).or(task.directory()).cloned(),
        reused: task.reused,
        items: task.spec.item_count(),
        running: entry.leased,
        succeeded: entry.succeeded,
        failed: entry.failed,
        queued_ms: task.queued_ms,
        started_ms: task.started_ms,
        ended_ms: task.end.as_ref().map(|end| end.at_ms),
        revision: task.revision,
        has_item_results: task.spec.last_item().is_none(),
        is_result_expired: task.is_result_expired(|pin| state.pins().contains_key(pin)),
    }
}

/// What the table says.
pub fn item_info(state: &ClusterState, task: &Task, number: u32, item: &Item) -> ItemInfo {
    let is_dropped = task.end.is_some() && item.state() == TaskState::Queued;
    ItemInfo {
        item: number,
        state: if is_dropped { TaskState::Cancelled } else { item.state() },
        node: item.last_lease().map(|lease| lease.node),
        attempts: item.attempts,
        result: item.result().cloned(),
        failure: item.failure().cloned(),
        confinement: item.last.as_ref().and_then(|last| last.ending.confinement),
        is_result_expired: task.is_item_expired(item, |pin| state.pins().contains_key(pin)),
    }
}
