//! What the leader and the workers say to each other about tasks, and what goes into the log.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::batch::{BatchAction, BatchedSubmission, Storage};
use super::job::{Confinement, FailureClass, JobFailure};
use super::spec::{TaskSpec, is_name};
use super::{ItemId, LeaseId, TaskId};
use crate::codec;
use crate::id::{Cid, Incarnation, NodeId};
use crate::limits;

mod encoding;

use encoding::EncodedCapacity;

/// One life of a worker's runner. A later one compares greater, and begins only when all jobs of earlier ones are over.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug)]
pub struct RunnerId {
    /// The worker.
    pub node: NodeId,
    /// Its run.
    pub incarnation: Incarnation,
    /// Rises within the run.
    pub seq: u64,
}

/// Resources that a worker has or a job needs.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, JsonSchema, Debug,
)]
pub struct Resources {
    /// GPUs. They are encoded among the labels of a [`Capacity`].
    #[serde(skip)]
    pub gpus: u32,
    /// Thousandths of a CPU.
    pub cpu_millis: u32,
    /// Memory in bytes.
    pub memory_bytes: u64,
    /// Disk space in bytes.
    pub disk_bytes: u64,
}

impl Resources {
    /// What is too little here for that, if anything.
    pub fn lacks(self, wanted: Self) -> Option<&'static str> {
        let short = [
            (self.gpus < wanted.gpus, "GPU capacity"),
            (self.cpu_millis < wanted.cpu_millis, "cpu"),
            (self.memory_bytes < wanted.memory_bytes, "memory"),
            (self.disk_bytes < wanted.disk_bytes, "disk space"),
        ];
        short.into_iter().find_map(|(is_short, what)| is_short.then_some(what))
    }

    /// What is left beside that.
    #[must_use]
    pub fn minus(self, taken: Self) -> Self {
        Self {
            gpus: self.gpus.saturating_sub(taken.gpus),
            cpu_millis: self.cpu_millis.saturating_sub(taken.cpu_millis),
            memory_bytes: self.memory_bytes.saturating_sub(taken.memory_bytes),
            disk_bytes: self.disk_bytes.saturating_sub(taken.disk_bytes),
        }
    }
}

/// The label of workers that can run WebAssembly.
pub const WASM_LABEL: &str = "wasm";

/// What a worker offers to tasks.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize, Debug)]
#[serde(from = "EncodedCapacity", into = "EncodedCapacity")]
pub struct Capacity {
    /// For all its jobs together.
    pub resources: Resources,
    /// Those of its configuration, and [`WASM_LABEL`] if it has the executor.
    pub labels: BTreeSet<String>,
    /// The programs that its operator has allowed.
    pub programs: BTreeSet<String>,
}

impl Capacity {
    /// Whether the worker takes jobs that run in a child process, all of which need memory.
    pub fn runs_children(&self) -> bool {
        self.resources.memory_bytes > 0
    }
}

/// How a job ended.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize, Debug)]
pub struct Ending {
    /// `None`: it succeeded.
    pub failure: Option<JobFailure>,
    /// What it made, if anything; durable and claimed.
    pub result: Option<Cid>,
    /// What it printed, if anything.
    pub log: Option<Cid>,
    /// What confined it, if it was a child process that succeeded.
    pub confinement: Option<Confinement>,
}

impl Ending {
    /// The reason that the leader records when a lease lapses. Stored endings have it, so it must not change.
    pub const LAPSED: &'static str = "the worker was restarted or fell silent";
    /// How the reason begins if the worker could not store the log.
    pub const LOG_NOT_STORED: &'static str = "the log was not stored";

    /// Why the job's output is not available, if it had any or may have had.
    pub fn lost_log(&self) -> Option<&str> {
        let reason = self.failure.as_ref().filter(|_| self.log.is_none())?.reason.as_str();
        (reason == Self::LAPSED || reason.starts_with(Self::LOG_NOT_STORED)).then_some(reason)
    }

    /// That of a job whose lease is over.
    pub fn lost(reason: &str) -> Self {
        Self { failure: Some(JobFailure::new(FailureClass::NodeLost, reason)), ..Self::default() }
    }
}

/// How far a worker is with a lease.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum Progress {
    /// It takes the offer, and starts when it is given the [`Work`].
    Accepted,
    /// It has started.
    Running,
    /// It stores the result.
    Publishing,
    /// Nothing of the job runs any more.
    Ended(Box<Ending>),
    /// The same for a job of a batch that has a result or a log.
    Stored(Box<Ending>, Box<Storage>),
    /// Its batch took too long, so it was not started. That counts as no attempt.
    Returned,
}

impl Progress {
    /// Whether the worker has given up the lease.
    pub fn is_final(&self) -> bool {
        matches!(self, Self::Ended(_) | Self::Stored(..) | Self::Returned)
    }

    /// Cuts the reason of a failure to what a report may have.
    pub(super) fn bounded(mut self) -> Self {
        if let Self::Ended(ending) | Self::Stored(ending, _) = &mut self
            && let Some(JobFailure { reason, .. }) = &mut ending.failure
        {
            reason.truncate(reason.floor_char_boundary(limits::REASON_LEN_BYTES_MAX));
        }
        self
    }
}

/// What a runner says of its leases.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Reports {
    /// Who says it.
    pub runner: RunnerId,
    /// In the order of the leases.
    pub leases: Vec<(LeaseId, Progress)>,
}

impl Reports {
    /// Whether they are as this program makes them.
    pub fn is_bounded(&self) -> bool {
        let is_short = |failure: &JobFailure| failure.reason.len() <= limits::REASON_LEN_BYTES_MAX;
        self.leases.len() <= limits::LEASE_REPORTS_MAX
            && self.leases.is_sorted_by(|one, next| one.0 < next.0)
            && self.leases.iter().all(|(_, progress)| match progress {
                Progress::Ended(ending) | Progress::Stored(ending, _) => {
                    ending.failure.as_ref().is_none_or(is_short)
                }
                _ => true,
            })
    }
}

/// A runner's heartbeat, with all its leases. It is sent only while there are some, or when the leader asks for it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct CheckIn {
    /// What it offers.
    pub capacity: Capacity,
    /// What it has.
    pub reports: Reports,
}

impl CheckIn {
    /// Whether it and its answer are as small as a heartbeat has to be: it asks for no work.
    pub fn is_small(&self) -> bool {
        self.reports.leases.iter().all(|(_, progress)| *progress != Progress::Accepted)
            && codec::encoded_len(self) < limits::PULSE_BYTES_MAX / 2
    }

    /// Whether it is as this program makes it.
    pub fn is_bounded(&self) -> bool {
        let Capacity { labels, programs, .. } = &self.capacity;
        labels.len() <= limits::LABELS_MAX + 1
            && programs.len() <= limits::TASK_PROGRAMS_MAX
            && labels.iter().chain(programs).all(|name| is_name(name))
            && self.reports.is_bounded()
    }
}

/// What has changed for one worker. It may be late or come twice: nothing starts on it.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize, Debug)]
pub struct Notice {
    /// Leases that it may accept.
    pub offers: Vec<LeaseId>,
    /// Leases whose jobs are to stop.
    pub cancels: Vec<LeaseId>,
}

/// The answer to a check-in: what it reported is committed, and its leases are renewed but for the cancelled ones.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize, Debug)]
pub struct Orders {
    /// What to start, of what was accepted.
    pub work: Vec<Work>,
    /// What else has changed.
    pub notice: Notice,
    /// What to start in batches; see [`crate::proto::Response::BatchOrders`].
    #[serde(skip)]
    pub batches: Vec<Batch>,
}

/// All that a worker needs for a job.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Work {
    /// Under which lease.
    pub lease: LeaseId,
    /// Which attempt at the item it is, from 1.
    pub attempt: u32,
    /// The task.
    pub spec: TaskSpec,
    /// The results that it takes: those of other tasks, and for a reduce step those of its own.
    pub results: Vec<(TaskId, TaskResult)>,
}

/// Leases of one task that a worker starts together.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Batch {
    /// The work of the first lease; the others differ only in their input.
    pub work: Work,
    /// All of its leases, in order.
    pub leases: Vec<LeaseId>,
    /// What to do.
    pub action: BatchAction,
}

/// What a task has made.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum TaskResult {
    /// One result, or none.
    Whole(Option<Cid>),
    /// Those of a fan-out, by item.
    Items(Vec<(u32, Cid)>),
}

/// An item goes to a worker.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Grant {
    /// The item.
    pub item: ItemId,
    /// The worker.
    pub node: NodeId,
    /// Why that one.
    pub choice: Choice,
}

/// Why an item was assigned to its worker.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Debug)]
#[serde(rename_all = "snake_case")]
pub enum Choice {
    /// Of the workers with free capacity, it holds most of the inputs.
    HoldsInputs,
    /// It was least loaded, and no holder of the inputs could take the item.
    HoldersBusy,
    /// It was least loaded.
    LeastLoaded,
    /// The item is in the batch that begins with the item of this number.
    InBatch(u32),
}

/// The transitions of one scheduling round, applied in this order. Each is ignored if it is stale by then.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize, Debug)]
pub struct Round {
    /// What runners have said that is new.
    pub reports: Vec<Reports>,
    /// Offers that were not accepted.
    pub withdrawn: Vec<LeaseId>,
    /// Leases whose jobs can't be running any more.
    pub lapsed: Vec<LeaseId>,
    /// Items whose back-off is over.
    pub woken: Vec<ItemId>,
    /// New leases.
    pub grants: Vec<Grant>,
}

/// A command about tasks.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum TaskOp {
    /// Adds all of these, with consecutive numbers, or none.
    Submit {
        /// The member whose user asks.
        by: NodeId,
        /// At most [`limits::TASKS_AT_ONCE_MAX`].
        specs: Vec<TaskSpec>,
    },
    /// Ends a task.
    Cancel(TaskId),
    /// Queues again what has not succeeded of a task that has ended.
    Retry(TaskId),
    /// What the scheduler has decided.
    Round(Box<Round>),
    /// Adds a fan-out that runs in batches.
    SubmitBatched(Box<BatchedSubmission>),
}

impl TaskOp {
    /// What it does, in a few words.
    pub fn in_words(&self) -> String {
        match self {
            Self::Submit { by, specs } => format!("{by} submits {} tasks", specs.len()),
            Self::SubmitBatched(asked) => format!("{} submits a fan-out", asked.by),
            Self::Cancel(task) => format!("cancel task {task}"),
            Self::Retry(task) => format!("retry task {task}"),
            Self::Round(round) => format!(
                "tasks: {} reported, {} taken back, {} granted",
                round.reports.iter().map(|reports| reports.leases.len()).sum::<usize>(),
                round.withdrawn.len() + round.lapsed.len(),
                round.grants.len()
            ),
        }
    }
}
