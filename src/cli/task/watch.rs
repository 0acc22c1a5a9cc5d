//! Waiting for a task, through changes of the leader.

use std::io::Write;
use std::time::Duration;

use ipfs_kit_client::Client;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{Operation, TaskInfo, TaskWait, TaskWaitRequest};
use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::row::TaskState;
use tokio::time::Instant;

use crate::error::CliError;
use crate::progress::Progress;
use crate::session::Session;

/// Between two looks at the progress, and after a request that may be repeated. The end is heard of at once.
const LOOK: Duration = Duration::from_millis(500);
/// How long a cluster may give no answer.
const PATIENCE: Duration = Duration::from_secs(60);
/// How long a task may be queued before its user is told how to find out why.
const EXPLAIN_AFTER: Duration = Duration::from_secs(5);

/// Runs an operation that changes nothing until it is answered.
pub async fn patiently<O: Operation>(
    client: &Client,
    request: &O::Request,
) -> Result<O::Response, CliError> {
    let until = Instant::now() + PATIENCE;
    loop {
        match client.run::<O>(request).await.map_err(CliError::from) {
            Err(error) if error.is_retryable() && Instant::now() < until => {
                tokio::time::sleep(LOOK).await
            }
            answer => return answer,
        }
    }
}

/// The task once it has ended.
pub(super) async fn to_its_end<W: Write>(
    session: &Session<W>,
    id: TaskId,
) -> Result<TaskInfo, CliError> {
    let request = TaskWaitRequest { id, after: None, within_ms: LOOK.as_millis() as u64 };
    // The first one fails at once where there is no node.
    let mut task = session.client.run::<TaskWait>(&request).await?;
    let mut progress = Progress::items(task.items.into(), session.verbosity());
    let (mut told, mut explain_at) = (None, Some(Instant::now() + EXPLAIN_AFTER));
    while !task.state.is_final() {
        let done = task.succeeded + task.failed;
        if told.replace((task.state, done)) != Some((task.state, done)) {
            progress.set(done.into());
            progress.stage(format!("task {id} is {}, {done} of {} done", task.state, task.items));
        }
        if task.running == 0 && explain_at.take_if(|at| *at <= Instant::now()).is_some() {
            session.say(&format!("task {id} is waiting; `ipfs-kit task explain {id}` shows why"));
        }
        task = patiently::<TaskWait>(&session.client, &request).await?;
    }
    Ok(task)
}

/// The error of a task that has ended without success.
pub fn failure(task: &TaskInfo) -> Option<CliError> {
    let what = match (task.state, &task.failure) {
        (TaskState::Failed, Some(why)) if task.items > 1 && task.failed > 0 => {
            format!("failed in {} of {} items, the first: {why}", task.failed, task.items)
        }
        (TaskState::Failed, Some(why)) => format!("failed: {why}"),
        (TaskState::Failed, None) => "failed".to_owned(),
        (TaskState::Cancelled, _) => "was cancelled".to_owned(),
        (TaskState::Expired, _) => "did not start in time".to_owned(),
        _ => return None,
    };
    let (id, more) = (task.id, if task.items > 1 { "items" } else { "logs" });
    let hint = format!("see `ipfs-kit task {more} {id}`; `ipfs-kit task retry {id}` requeues it");
    Some(CliError::new(Code::Task, format!("task {id} {what}")).hint(hint))
}
