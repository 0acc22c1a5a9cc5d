//! Tasks as users see them.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::later;
use crate::id::{Cid, NodeId};
use crate::task::TaskId;
use crate::task::job::{Confinement, JobFailure};
use crate::task::row::TaskState;
use crate::task::spec::{Kind, TaskSpec};

/// Tasks to submit, all or none.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TasksSubmitRequest {
    /// At most 1024, without `each`.
    pub tasks: Vec<TaskSpec>,
    /// For a single fan-out that is to run in batches, the file with its items' CIDs; `task.run` fills it in.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Option<Cid>")]
    pub manifest: Option<Cid>,
}

/// Tasks that are committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TaskSubmitted {
    /// The id of the first task; the others are numbered consecutively.
    pub id: TaskId,
    /// The Raft log index of the commit.
    pub index: u64,
    /// Number of symbolic links that `each` matched; they get no item.
    #[serde(default, with = "later")]
    #[schemars(with = "u64")]
    pub skipped_symlinks: u64,
}

/// One task.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TaskRequest {
    /// The task id, unique within the cluster.
    pub id: TaskId,
}

/// A task to wait for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TaskWaitRequest {
    /// The task id, unique within the cluster.
    pub id: TaskId,
    /// Return as soon as the task's revision exceeds this. Default: when the task has finished.
    #[serde(default)]
    pub after: Option<u64>,
    /// Maximum wait in milliseconds; at most 10000.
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
    /// Page size; at most 1000.
    pub limit: Option<usize>,
}

/// A page of tasks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TaskPage {
    /// The tasks, sorted by id.
    pub items: Vec<TaskInfo>,
    /// The cursor of the next page; `None` at the end.
    pub next: Option<TaskId>,
}

/// The position from which to watch task changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TaskEventsRequest {
    /// The revision of the last task received.
    pub revision: u64,
    /// The id of that task.
    pub id: TaskId,
    /// How long to wait for a change, in milliseconds; at most 10000.
    pub within_ms: u64,
}

/// Tasks that have changed, each as it is now.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TaskEvents {
    /// By revision and number; at most 1000.
    pub items: Vec<TaskInfo>,
    /// The request for the next batch of changes.
    pub next: TaskEventsRequest,
}

/// A task's status.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TaskInfo {
    /// The task id, unique within the cluster.
    pub id: TaskId,
    /// The task's name; may be empty.
    pub name: String,
    /// What it runs.
    pub kind: Kind,
    /// The namespace whose share of the workers it uses.
    pub namespace: String,
    /// The member whose user submitted it.
    pub by: NodeId,
    /// The current lifecycle state.
    pub state: TaskState,
    /// Why it failed.
    pub failure: Option<JobFailure>,
    /// The output directory; for a fan-out without a reduce step, the outputs of its items by input path.
    pub result: Option<Cid>,
    /// The identical task whose result was reused.
    pub reused: Option<TaskId>,
    /// Number of items, including a reduce step.
    pub items: u32,
    /// Number of items assigned to a worker.
    pub running: u32,
    /// Number of items that have succeeded.
    pub succeeded: u32,
    /// Number of items that have failed permanently.
    pub failed: u32,
    /// Committed time of its submission or last retry, in milliseconds.
    pub queued_ms: u64,
    /// Committed time of its first start since then.
    pub started_ms: Option<u64>,
    /// Committed time at which it finished.
    pub ended_ms: Option<u64>,
    /// The log index of its last change.
    pub revision: u64,
    /// Whether it is a fan-out without a reduce step, so that its results are those of its items.
    #[serde(default, with = "later")]
    #[schemars(with = "bool")]
    pub has_item_results: bool,
    /// Whether its result, or a part of it, has expired or was unpinned.
    #[serde(default, with = "later")]
    #[schemars(with = "bool")]
    pub is_result_expired: bool,
}

/// Which items to list.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TaskItemsRequest {
    /// The task id, unique within the cluster.
    pub id: TaskId,
    /// The number of the first item to return.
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
    /// The cursor of the next page; `None` at the end.
    pub next: Option<u32>,
}

/// An item's status.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ItemInfo {
    /// Its number, from 0.
    pub item: u32,
    /// The current lifecycle state.
    pub state: TaskState,
    /// Its worker now, or its last one.
    pub node: Option<NodeId>,
    /// How often a worker has accepted it.
    pub attempts: u32,
    /// The output directory, if the item produced any file.
    pub result: Option<Cid>,
    /// Why its last attempt failed.
    pub failure: Option<JobFailure>,
    /// The sandbox of the process that produced its result.
    pub confinement: Option<Confinement>,
    /// Whether its result has expired or was unpinned.
    #[serde(default, with = "later")]
    #[schemars(with = "bool")]
    pub is_result_expired: bool,
}

/// A range of an item's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TaskLogsRequest {
    /// The task id, unique within the cluster.
    pub id: TaskId,
    /// The item number, from 0.
    #[serde(default)]
    pub item: u32,
    /// The attempt that `offset` refers to; the log of a later attempt is returned from its start.
    #[serde(default)]
    pub attempt: u32,
    /// The byte offset to read from.
    #[serde(default)]
    pub offset: u64,
}

/// A chunk of the log of an item's latest attempt. It is empty if no new output arrived after a short wait.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LogPart {
    /// Standard output and standard error; invalid UTF-8 is replaced.
    pub text: String,
    /// Whether more output is already available.
    pub has_more: bool,
    /// The request for the next chunk; `None` when the log is complete.
    pub next: Option<TaskLogsRequest>,
    /// Why the attempt's log is not available; `None` if it is, even if it is empty.
    #[serde(default, with = "later")]
    #[schemars(with = "Option<String>")]
    pub lost: Option<String>,
}

/// Why a task is waiting, or where it was scheduled.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Explanation {
    /// Number of items, including a reduce step.
    pub items: u32,
    /// The reasons, one sentence each.
    pub reasons: Vec<String>,
    /// How each worker suits it now.
    pub workers: Vec<WorkerFit>,
    /// Whether its items are run and stored in batches.
    #[serde(default, with = "later")]
    #[schemars(with = "bool")]
    pub batched: bool,
}

impl Explanation {
    /// The reason of a task that waiting alone will not start.
    pub const NO_WORKER: &str = "no worker can run it";
}

/// How a worker suits a task.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WorkerFit {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// The member's node name.
    pub name: String,
    /// Bytes of the pins with the task's inputs that it holds.
    pub input_bytes: u64,
    /// Why it can't take an item now.
    pub obstacle: Option<String>,
}

/// The kinds of tasks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KindList {
    /// All task kinds.
    pub items: Vec<KindInfo>,
}

/// A kind of task, and who can run it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KindInfo {
    /// The kind's name, as used in a task specification.
    pub kind: Kind,
    /// What it does.
    pub summary: String,
    /// Workers that can run it now; 0: it is not available.
    pub workers: u32,
    /// For `exec`, the programs that any of them allows.
    pub programs: BTreeSet<String>,
}
