//! Logs: from the worker while a job runs, and from content afterwards.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::{ByteRange, Failure};
use ipfs_kit_actors::tasks::runner::ServeLog;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::limits::TASK_LOG_PART_BYTES_MAX;
use ipfs_kit_core::ops::{self, Handles, LogPart, TaskLogsRequest};
use ipfs_kit_core::proto::{Request, Response};
use ipfs_kit_core::task::row::Item;
use ipfs_kit_core::task::table::Entry;
use ipfs_kit_core::task::{ItemId, LeaseId};

use crate::content::open_file;
use crate::refusals::busy;
use crate::small_files::bytes_of;
use crate::tasks::{check_own_task, find_task, until_tasks};
use crate::{Caller, Context, failure};

/// How long a worker may take to answer.
const WITHIN: Duration = Duration::from_secs(5);

/// How long a request waits for its item to start or to end, in milliseconds.
const CHANGE_MS: u64 = 1_000;

impl Handles<ops::TaskLogs, Caller> for Context {
    async fn handle(&self, request: TaskLogsRequest, caller: Caller) -> Result<LogPart, Failure> {
        check_own_task(self, request.id, caller).await?;
        let id = ItemId { task: request.id, number: request.item };
        let (item, has_ended) = logged_item(self, id, caller).await?;
        let offset = if request.attempt == item.attempts { request.offset } else { 0 };
        let running = item.lease().filter(|lease| lease.runner.is_some());
        let stored = item.last.as_ref().and_then(|last| last.ending.log.as_ref());
        let bytes = match (running, stored) {
            (Some(lease), _) => {
                live_log(self, lease.node, LeaseId { item: id, token: lease.token }, offset).await?
            }
            (None, Some(log)) => {
                let range = ByteRange { offset, length: Some(TASK_LOG_PART_BYTES_MAX as u64) };
                let explain = |error: Failure| match error.code == Code::NotFound {
                    true => {
                        error.hint("logs expire with their results; `task.items` shows which have")
                    }
                    false => error,
                };
                let bytes = bytes_of(
                    open_file(self, &log.to_string(), range, self.local_caller())
                        .await
                        .map_err(explain)?,
                )
                .await?;
                Some(bytes).filter(|bytes| !bytes.is_empty())
            }
            (None, None) => None,
        };
        let is_over = running.is_none() && (has_ended || item.state().is_final());
        if bytes.is_none() && !is_over {
            let is_same = |(_, now): (&Entry, &Item)| now.stage == item.stage;
            until_tasks(self, CHANGE_MS, |tasks| !tasks.item(id).is_some_and(is_same)).await;
        }
        // A job that has just ended has its log elsewhere now.
        let has_moved = running.is_some() && bytes.is_none();
        let bytes = bytes.unwrap_or_default();
        let is_full = bytes.len() == TASK_LOG_PART_BYTES_MAX;
        let text = if is_full || running.is_some() { without_cut_end(&bytes) } else { &bytes };
        let offset = offset.saturating_add(text.len() as u64);
        let next = TaskLogsRequest { attempt: item.attempts, offset, ..request };
        // An attempt that no worker accepted has printed nothing.
        let last =
            item.last.as_ref().filter(|last| running.is_none() && last.lease.runner.is_some());
        Ok(LogPart {
            lost: last.and_then(|last| last.ending.lost_log()).map(str::to_owned),
            text: String::from_utf8_lossy(text).into_owned(),
            has_more: is_full || has_moved,
            next: (is_full || !is_over).then_some(next),
        })
    }
}

/// Without the first bytes of a character whose others are still to come.
fn without_cut_end(bytes: &[u8]) -> &[u8] {
    let end = bytes.utf8_chunks().last().map_or(&[][..], |chunk| chunk.invalid());
    let is_cut = std::str::from_utf8(end).is_err_and(|error| error.error_len().is_none());
    &bytes[..bytes.len() - if is_cut { end.len() } else { 0 }]
}

/// An item, and whether its task has ended.
async fn logged_item(
    ctx: &Context,
    ItemId { task, number }: ItemId,
    caller: Caller,
) -> Result<(Item, bool), Failure> {
    let look = |entry: &Entry| {
        Some((entry.task.visible_items().get(number as usize)?.clone(), entry.task.end.is_some()))
    };
    find_task(ctx, task, caller, look).await?.ok_or_else(|| {
        failure(Code::NotFound, format!("task {task} has no item {number}"))
            .hint("`task.items` shows them")
    })
}

/// `None` if the job does not run there now.
async fn live_log(
    ctx: &Context,
    node: NodeId,
    lease: LeaseId,
    offset: u64,
) -> Result<Option<Bytes>, Failure> {
    let cluster = &ctx.cluster;
    let answer = if node == cluster.node {
        cluster.runner.ask(ServeLog { lease, offset }).await.map_err(|error| busy(&error))?
    } else {
        let called = cluster.rpc.call(node, &Request::JobLog { lease, offset }, WITHIN).await;
        called.map_err(|error| {
            failure(Code::Unavailable, format!("the log is on {node}: {error}")).hint("try again")
        })?
    };
    match answer {
        Response::JobLog(part) => Ok(part),
        _ => Err(failure(Code::Protocol, format!("{node} returned no log"))),
    }
}
