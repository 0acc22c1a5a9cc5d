//! Fan-outs whose items run in batches.
//!
//! Every item keeps its own lease. A batch is a run of leases that share one reservation: the worker runs them one after
//! the other and stores their results and logs under one pin. When all items have ended, a last item that users do not
//! see, the merge, links the outputs into one directory, whose pin replaces those of the batches.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::messages::Work;
use super::row::{Item, Stage, Task};
use super::spec::TaskSpec;
use super::{LeaseId, TaskId};
use crate::id::{Cid, NodeId};

/// How long a batch should run, in milliseconds. After that its worker returns the items that it has not started.
pub const BATCH_MS: u64 = 600;

/// What masters keep of a batched fan-out, beside its items.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Batching {
    /// A file with a JSON list of `CID NAME` for each item: its input, and that input's path in the job.
    pub manifest: Cid,
    /// The roots that have the claim [`TaskId::batch_claim_name`].
    pub pins: BTreeSet<Cid>,
}

/// Where an attempt's result and log are stored.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Storage {
    /// The pinned root that links to them.
    pub pin: Cid,
    /// The DAG size of the result.
    pub result_bytes: u64,
    /// The DAG size of the log.
    pub log_bytes: u64,
}

/// A root with its DAG size in bytes.
pub type Link = (Cid, u64);

/// What an item has stored.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct ItemOutput {
    /// The item's number.
    pub number: u32,
    /// Its result.
    pub result: Option<Link>,
    /// Its log.
    pub log: Option<Link>,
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

/// What a worker does with a batch.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum BatchAction {
    /// Run the items, whose inputs are in this manifest.
    Run(Cid),
    /// Build the result directory. The ending has it as its result; if it also has a [`Storage`], only the directory's
    /// own blocks are pinned, and the pins of the batches stay.
    BuildDirectory(Vec<ItemOutput>),
    /// Put all outputs under one pin, and report that as the [`Storage`] of an ending without a result.
    Compact(Vec<ItemOutput>),
}

/// Consecutive items that take the results of consecutive items of an earlier task.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct ReusedRange {
    /// The first item of the new task.
    pub start: u32,
    /// Number of items.
    pub count: u32,
    /// The earlier task.
    pub task: TaskId,
    /// The first item of the earlier task.
    pub earlier_start: u32,
}

/// A fan-out to be run in batches.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct BatchedSubmission {
    /// The member whose user asks.
    pub by: NodeId,
    /// The task.
    pub spec: TaskSpec,
    /// See [`Batching::manifest`].
    pub manifest: Cid,
    /// Items whose inputs earlier tasks have processed. Those whose results are no longer durable run anyway.
    pub reused: Vec<ReusedRange>,
}

/// The fields that a task's row has no place for, as a checkpoint has them.
#[derive(Serialize, Deserialize)]
pub(crate) struct SavedBatching {
    batching: Batching,
    items: Vec<Option<Storage>>,
}

impl Item {
    /// Where the outputs of its last attempt are, unless they are pins themselves.
    pub fn storage(&self) -> Option<&Storage> {
        self.last.as_ref()?.storage.as_deref()
    }

    /// Whether another item may take its outcome. Logs are not reused, so a log must not be its only output.
    pub(crate) fn is_reusable(&self) -> bool {
        let ending = self.last.as_ref().map(|last| &last.ending);
        self.stage == Stage::Succeeded
            && ending.is_some_and(|it| it.result.is_some() || it.log.is_none())
    }

    /// The pin that keeps its result.
    pub fn result_pin(&self) -> Option<&Cid> {
        self.result().map(|result| self.storage().map_or(result, |storage| &storage.pin))
    }
}

impl Task {
    /// The merge, once it is due.
    pub fn merge(&self) -> Option<&Item> {
        self.items.get(self.spec.item_count() as usize)
    }

    /// The items without the merge.
    pub fn visible_items(&self) -> &[Item] {
        self.items.get(..self.spec.item_count() as usize).unwrap_or(&self.items)
    }

    /// The directory with the results of a fan-out without a reduce step.
    pub fn directory(&self) -> Option<&Cid> {
        self.merge().filter(|_| self.has_succeeded())?.result()
    }

    pub(super) fn wants_directory(&self) -> bool {
        let items = self.visible_items();
        self.spec.reduce.is_none()
            && items.iter().all(|item| item.stage == Stage::Succeeded)
            && items.iter().any(|item| item.result().is_some())
    }

    /// Whether a merge has anything to do, once the items have ended.
    pub(super) fn wants_merge(&self) -> bool {
        self.batching.as_ref().is_some_and(|it| it.pins.len() > 1 || self.wants_directory())
    }

    pub(super) fn merge_action(&self) -> BatchAction {
        let output = |(number, item): (u32, &Item)| {
            let (storage, log) = (item.storage()?, item.last.as_ref()?.ending.log.clone());
            let result = item.result().map(|cid| (cid.clone(), storage.result_bytes));
            Some(ItemOutput { number, result, log: log.map(|cid| (cid, storage.log_bytes)) })
        };
        let outputs = (0..).zip(self.visible_items()).filter_map(output).collect();
        match self.wants_directory() {
            true => BatchAction::BuildDirectory(outputs),
            false => BatchAction::Compact(outputs),
        }
    }

    /// The pin that makes those of the batches unnecessary.
    pub(crate) fn merged_pin(&self) -> Option<&Cid> {
        let merge = self.merge().filter(|merge| merge.stage == Stage::Succeeded)?;
        match merge.storage() {
            None => self.directory(),
            Some(storage) => merge.result().is_none().then_some(&storage.pin),
        }
    }

    pub(crate) fn saved_batching(&self) -> Option<SavedBatching> {
        let batching = self.batching.as_deref()?.clone();
        let items = self.items.iter().map(|item| item.storage().cloned()).collect();
        Some(SavedBatching { batching, items })
    }

    pub(crate) fn with_batching(mut self, saved: SavedBatching) -> Self {
        self.batching = Some(Box::new(saved.batching));
        for (item, storage) in self.items.iter_mut().zip(saved.items) {
            if let Some(last) = &mut item.last {
                last.storage = storage.map(Box::new);
            }
        }
        self
    }
}
