//! The table `tasks`.

use ipfs_kit_core::access::task_owner;
use ipfs_kit_core::codec::sealed_len;
use ipfs_kit_core::query::tasks::task_info;
use ipfs_kit_core::task::TaskId;

use super::{Position, Slice, Source};

pub(super) fn tasks(
    &Source { state, specs_of, visibility, .. }: &Source<'_>,
    after: Option<&Position>,
) -> Slice {
    let later = state.tasks().after(TaskId(after.map_or(0, |(_, id, _)| *id)));
    let visible = later.filter(|(_, entry)| visibility.shows(task_owner(&entry.needs.namespace)));
    let rows = visible.map(|(id, entry)| {
        let is_shown = specs_of.is_none_or(|node| node == entry.task.by);
        ((None, id.0, 0), (task_info(state, id, entry), is_shown.then_some(&entry.task.spec)))
    });
    Slice::of(
        rows,
        after,
        |(_, spec)| sealed_len(spec),
        |rows| {
            vec![
                ("id", rows.count(|(task, _)| Some(task.id.0))),
                ("name", rows.text(|(task, _)| Some(&task.name))),
                ("kind", rows.word(|(task, _)| task.kind)),
                ("namespace", rows.text(|(task, _)| Some(&task.namespace))),
                ("by", rows.shown(|(task, _)| Some(task.by))),
                ("state", rows.word(|(task, _)| task.state)),
                ("failure", rows.word(|(task, _)| &task.failure)),
                ("result", rows.shown(|(task, _)| task.result.as_ref().map(|it| it.public()))),
                ("reused", rows.count(|(task, _)| Some(task.reused?.0))),
                ("items", rows.count(|(task, _)| Some(task.items.into()))),
                ("running", rows.count(|(task, _)| Some(task.running.into()))),
                ("succeeded", rows.count(|(task, _)| Some(task.succeeded.into()))),
                ("failed", rows.count(|(task, _)| Some(task.failed.into()))),
                ("queued_at", rows.time(|(task, _)| Some(task.queued_ms))),
                ("started_at", rows.time(|(task, _)| task.started_ms)),
                ("ended_at", rows.time(|(task, _)| task.ended_ms)),
                ("revision", rows.count(|(task, _)| Some(task.revision))),
                ("spec", rows.word(|(_, spec)| spec)),
            ]
        },
    )
}
