//! Tasks as users see them.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::{Cid, NodeId};
use crate::task::TaskId;
use crate::task::job::{Confinement, JobFailure};
use crate::task::row::{Item, Task, TaskState};
use crate::task::spec::{Kind, TaskSpec};
use crate::task::table::Entry;

/// Tasks to submit, all or none.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TasksSubmitRequest {
    /// At most 1024, without `each`.
    pub tasks: Vec<TaskSpec>,
}

/// Tasks that are committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TaskSubmitted {
    /// The number of the first one; the others follow it.
    pub id: TaskId,
    /// The log index.
    pub index: u64,
}

/// One task.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TaskRequest {
    /// Its number.
    pub id: TaskId,
}

/// A task to wait for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TaskWaitRequest {
    /// Its number.
    pub id: TaskId,
    /// The answer comes as soon as its revision is above this; without it, when it has ended.
    #[serde(default)]
    pub after: Option<u64>,
    /// And after so many milliseconds in any case; at most 10000.
    pub within_ms: u64,
}

/// Which tasks to list.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TaskLsRequest {
    /// Only those in this state.
    pub state: Option<TaskState>,
    /// Only those of this namespace.
    pub namespace: Option<String>,
    /// Only those with higher numbers.
    pub after: Option<TaskId>,
    /// At most this many, at most 1000.
    pub limit: Option<usize>,
}

/// A page of tasks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TaskPage {
    /// By number.
    pub items: Vec<TaskInfo>,
    /// Where the next page begins; `None` at the end.
    pub next: Option<TaskId>,
}

/// From where on to hear of changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TaskEventsRequest {
    /// The revision of the last task that was heard of.
    pub revision: u64,
    /// Its number.
    pub id: TaskId,
    /// How long to wait for a change, in milliseconds; at most 10000.
    pub within_ms: u64,
}

/// Tasks that have changed, each as it is now.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TaskEvents {
    /// By revision and number; at most 1000.
    pub items: Vec<TaskInfo>,
    /// The request that goes on from here.
    pub next: TaskEventsRequest,
}

/// Where a task stands.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TaskInfo {
    /// Its number.
    pub id: TaskId,
    /// Its name.
    pub name: String,
    /// What it runs.
    pub kind: Kind,
    /// Whose share it counts for.
    pub namespace: String,
    /// The member whose user submitted it.
    pub by: NodeId,
    /// Where it stands.
    pub state: TaskState,
    /// Why it failed.
    pub failure: Option<JobFailure>,
    /// The folder that it made; a fan-out without a reduce step has one for each item instead.
    pub result: Option<Cid>,
    /// The equal task whose result it took.
    pub reused: Option<TaskId>,
    /// Its items, a reduce step included.
    pub items: u32,
    /// Those that a worker has.
    pub running: u32,
    /// Those that have succeeded.
    pub succeeded: u32,
    /// Those that were given up.
    pub failed: u32,
    /// Committed time of its submission or last retry, in milliseconds.
    pub queued_ms: u64,
    /// Committed time of its first start since then.
    pub started_ms: Option<u64>,
    /// Committed time of its end.
    pub ended_ms: Option<u64>,
    /// The log index of its last change.
    pub revision: u64,
}

impl TaskInfo {
    /// What the table says.
    pub fn of(id: TaskId, entry: &Entry) -> Self {
        let task = &entry.task;
        Self {
            id,
            name: task.spec.name.clone(),
            kind: task.spec.run.kind,
            namespace: task.spec.schedule.namespace.clone(),
            by: task.by,
            state: entry.state(),
            failure: task.end.as_ref().and_then(|end| end.failure.clone()),
            result: task.result().filter(|_| task.has_succeeded()).cloned(),
            reused: task.reused,
            items: task.spec.item_count(),
            running: entry.leased,
            succeeded: entry.succeeded,
            failed: entry.failed,
            queued_ms: task.queued_ms,
            started_ms: task.started_ms,
            ended_ms: task.end.as_ref().map(|end| end.at_ms),
            revision: task.revision,
        }
    }
}

/// Which items to list.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TaskItemsRequest {
    /// The task.
    pub id: TaskId,
    /// The first one's number.
    #[serde(default)]
    pub from: u32,
}

/// A page of a task's items.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ItemPage {
    /// By number; at most 1000.
    pub items: Vec<ItemInfo>,
    /// The file that lists a fan-out's inputs, as JSON, in the order of its items.
    pub list: Option<Cid>,
    /// Where the next page begins; `None` at the end.
    pub next: Option<u32>,
}

/// Where an item stands.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ItemInfo {
    /// Its number, from 0.
    pub item: u32,
    /// Where it stands.
    pub state: TaskState,
    /// Its worker now, or its last one.
    pub node: Option<NodeId>,
    /// How often a worker has accepted it.
    pub attempts: u32,
    /// The folder that it made, if it made any file.
    pub result: Option<Cid>,
    /// Why its last attempt failed.
    pub failure: Option<JobFailure>,
    /// What confined the process that made its result.
    pub confinement: Option<Confinement>,
}

impl ItemInfo {
    /// What the table says.
    pub fn of(task: &Task, number: u32, item: &Item) -> Self {
        let is_dropped = task.end.is_some() && item.state() == TaskState::Queued;
        Self {
            item: number,
            state: if is_dropped { TaskState::Cancelled } else { item.state() },
            node: item.last_lease().map(|lease| lease.node),
            attempts: item.attempts,
            result: item.result().cloned(),
            failure: item.failure().cloned(),
            confinement: item.last.as_ref().and_then(|last| last.ending.confinement),
        }
    }
}

/// Which part of which log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TaskLogsRequest {
    /// The task.
    pub id: TaskId,
    /// Which of its items.
    #[serde(default)]
    pub item: u32,
    /// The attempt that `offset` is about; the log of a later one is given from its beginning.
    #[serde(default)]
    pub attempt: u32,
    /// From which byte on.
    #[serde(default)]
    pub offset: u64,
}

/// A part of the log of an item's latest attempt. It is empty if nothing new came within a moment.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LogPart {
    /// Standard output and standard error; bytes that are no UTF-8 are replaced.
    pub text: String,
    /// Whether more is there already.
    pub has_more: bool,
    /// The request that goes on from here; `None`: nothing more will come.
    pub next: Option<TaskLogsRequest>,
}

/// Why a task waits, or where it went.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Explanation {
    /// Its items, a reduce step included.
    pub items: u32,
    /// A sentence each.
    pub reasons: Vec<String>,
    /// How each worker suits it now.
    pub workers: Vec<WorkerFit>,
}

/// How a worker suits a task.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WorkerFit {
    /// Its number.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Bytes of the pins with the task's inputs that it holds.
    pub input_bytes: u64,
    /// Why it can't take an item now.
    pub obstacle: Option<String>,
}

/// The kinds of tasks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KindList {
    /// All of them.
    pub items: Vec<KindInfo>,
}

/// A kind of task, and who can run it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KindInfo {
    /// Which.
    pub kind: Kind,
    /// What it does.
    pub summary: String,
    /// Workers that can run it now; 0: it is not available.
    pub workers: u32,
    /// For `exec`, the programs that any of them allows.
    pub programs: BTreeSet<String>,
}
