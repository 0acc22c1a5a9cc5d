//! What masters keep of a task.

use std::collections::BTreeSet;

pub use ipfs_kit_model::task::row::*;
use serde::{Deserialize, Serialize};

use super::batch::{Batching, Storage};
use super::job::{FailureClass, JobFailure};
use super::messages::{Choice, Ending, Resources, RunnerId, TaskResult, WASM_LABEL};
use super::spec::{Kind, Schedule, TaskSpec};
use super::{ItemId, LeaseId, TaskId};
use crate::id::{Cid, NodeId};

mod batching;

pub(crate) use batching::SavedBatching;

/// The longest first back-off; it doubles with each failure.
const BACK_OFF_MS: u64 = 1_000;
/// The longest back-off.
const BACK_OFF_MS_MAX: u64 = 300_000;
/// Workers that an item may lose: it may be what brings them down.
const LOSSES_MAX: u8 = 16;

/// A task.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Task {
    /// What was asked for.
    pub spec: TaskSpec,
    /// The member whose user asked.
    pub by: NodeId,
    /// Committed time of its submission, or of its last retry, in milliseconds.
    pub queued_ms: u64,
    /// Committed time at which its first item started since then.
    pub started_ms: Option<u64>,
    /// The log index of its last change.
    pub revision: u64,
    /// Whether it waits for the results of other tasks.
    pub is_blocked: bool,
    /// How it ended.
    pub end: Option<End>,
    /// The task whose result it took instead of running.
    pub reused: Option<TaskId>,
    /// Its items, and then its merge.
    pub items: Vec<Item>,
    /// `None` unless it runs in batches. It is saved beside the row.
    #[serde(skip)]
    pub batching: Option<Box<Batching>>,
}

/// How a task ended.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct End {
    /// One of the final states.
    pub state: TaskState,
    /// Committed time, in milliseconds.
    pub at_ms: u64,
    /// Why it failed.
    pub failure: Option<JobFailure>,
}

/// One item.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize, Debug)]
pub struct Item {
    /// Where it stands.
    pub stage: Stage,
    /// How often a worker has accepted it.
    pub attempts: u32,
    /// Transient failures since it was queued.
    pub failures: u8,
    /// Workers lost since it was queued.
    pub losses: u8,
    /// The last attempt that is over.
    pub last: Option<Box<Attempt>>,
}

/// Where an item stands.
#[derive(Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, Debug)]
pub enum Stage {
    /// It may be granted.
    #[default]
    Queued,
    /// It waits after a failure. The leader measures the time, so that no wall clock matters.
    BackingOff {
        /// For how long, in milliseconds.
        for_ms: u64,
    },
    /// A worker has it.
    Leased(Lease),
    /// Done.
    Succeeded,
    /// Given up.
    Failed,
}

/// A worker's right to an item.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Lease {
    /// The worker.
    pub node: NodeId,
    /// The log index of the grant.
    pub token: u64,
    /// Why that worker.
    pub choice: Choice,
    /// Who has accepted it; until then nothing runs.
    pub runner: Option<RunnerId>,
    /// Whether the run is over and its result is being stored.
    pub is_publishing: bool,
}

impl Lease {
    /// The first lease of its batch, which is itself outside of one.
    pub fn batch(self, item: ItemId) -> LeaseId {
        let number = if let Choice::InBatch(first) = self.choice { first } else { item.number };
        LeaseId { item: ItemId { number, ..item }, token: self.token }
    }
}

/// An attempt that is over.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Attempt {
    /// Under which lease.
    pub lease: Lease,
    /// How it ended.
    pub ending: Ending,
    /// Where its outputs are, if it ran in a batch. It is saved beside the row.
    #[serde(skip)]
    pub storage: Option<Box<Storage>>,
}

/// What decides which workers can take an item, and whose share it counts for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Needs {
    /// The task's namespace.
    pub namespace: String,
    /// What is set aside for it.
    pub resources: Resources,
    /// Labels that the worker must have.
    pub labels: BTreeSet<String>,
    /// The program that the worker must allow.
    pub program: Option<String>,
}

impl Needs {
    /// Those of one item.
    pub fn of(spec: &TaskSpec, item: u32) -> Self {
        let namespace = spec.schedule.namespace.clone();
        if item == spec.item_count() {
            // The merge only links what is stored, which any worker can do.
            let (resources, labels, program) = Default::default();
            return Self { namespace, resources, labels, program };
        }
        let step = spec.step(item);
        let of_child = |bytes| if step.kind.is_child() { bytes } else { 0 };
        let resources = Resources {
            gpus: spec.gpus(step),
            cpu_millis: spec.schedule.cpu_millis.unwrap_or(step.kind.cpu_millis()),
            memory_bytes: of_child(spec.limits.memory_bytes),
            disk_bytes: of_child(spec.limits.disk_bytes.saturating_mul(2)),
        };
        let mut labels = spec.schedule.labels.clone();
        labels.extend((step.kind == Kind::Wasm).then(|| WASM_LABEL.to_owned()));
        let program = (step.kind == Kind::Exec).then(|| step.program.clone());
        Self { namespace, resources, labels, program }
    }
}

impl Item {
    /// Its lease now.
    pub fn lease(&self) -> Option<Lease> {
        if let Stage::Leased(lease) = self.stage { Some(lease) } else { None }
    }

    /// Its lease now, or else its last one.
    pub fn last_lease(&self) -> Option<Lease> {
        self.lease().or(self.last.as_ref().map(|last| last.lease))
    }

    /// What it has made.
    pub fn result(&self) -> Option<&Cid> {
        self.last.as_ref().filter(|_| self.stage == Stage::Succeeded)?.ending.result.as_ref()
    }

    /// Why its last attempt failed.
    pub fn failure(&self) -> Option<&JobFailure> {
        self.last.as_ref()?.ending.failure.as_ref()
    }

    /// Where it stands, for users.
    pub fn state(&self) -> TaskState {
        match self.stage {
            Stage::Queued | Stage::BackingOff { .. } => TaskState::Queued,
            Stage::Leased(Lease { runner: None, .. }) => TaskState::Leased,
            Stage::Leased(Lease { is_publishing: false, .. }) => TaskState::Running,
            Stage::Leased(_) => TaskState::Publishing,
            Stage::Succeeded => TaskState::Succeeded,
            Stage::Failed => TaskState::Failed,
        }
    }

    /// An item of another task with this one's result. Only that gets a new claim, so it has no log.
    pub(crate) fn reused(&self) -> Self {
        let mut last = self.last.clone();
        last.iter_mut().for_each(|last| last.ending.log = None);
        Self { stage: Stage::Succeeded, last, ..Self::default() }
    }

    /// Whether it has succeeded without running.
    pub fn is_reused(&self) -> bool {
        self.stage == Stage::Succeeded && self.attempts == 0
    }

    /// An attempt is over. The back-off has full jitter (Brooker, "Exponential Backoff and Jitter", 2015).
    pub(super) fn end(
        &mut self,
        attempt: Attempt,
        schedule: &Schedule,
        draw: impl FnOnce() -> u64,
    ) {
        self.stage = match attempt.ending.failure.as_ref().map(|failure| failure.class) {
            None => Stage::Succeeded,
            Some(_) if schedule.at_most_once => Stage::Failed,
            Some(FailureClass::NodeLost) if self.losses < LOSSES_MAX => {
                self.losses += 1;
                Stage::Queued
            }
            Some(FailureClass::Transient) if self.failures < schedule.retries => {
                let max_ms = (BACK_OFF_MS << self.failures.min(16)).min(BACK_OFF_MS_MAX);
                self.failures += 1;
                Stage::BackingOff { for_ms: draw() % max_ms }
            }
            Some(_) => Stage::Failed,
        };
        self.last = Some(Box::new(attempt));
    }
}

impl Task {
    /// Whether it has ended well.
    pub fn has_succeeded(&self) -> bool {
        self.end.as_ref().is_some_and(|end| end.state == TaskState::Succeeded)
    }

    /// Its one result, if it has one.
    pub fn result(&self) -> Option<&Cid> {
        self.items.get(self.spec.last_item()? as usize)?.result()
    }

    /// What a task gets that refers to this one.
    pub fn results(&self) -> TaskResult {
        match self.spec.last_item() {
            Some(_) => TaskResult::Whole(self.result().cloned()),
            None => self.item_results(),
        }
    }

    /// What its reduce step gets.
    pub fn item_results(&self) -> TaskResult {
        let items = (0..self.spec.map_count()).zip(&self.items);
        TaskResult::Items(
            items.filter_map(|(at, item)| Some((at, item.result()?.clone()))).collect(),
        )
    }
}
