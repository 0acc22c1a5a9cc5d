//! Fan-outs whose items run in batches.
//!
//! Every item keeps its own lease. The leases of a batch share one reservation: the worker runs them one after
//! the other and stores their results and logs under one pin. When all items have ended, a last item that users do not
//! see, the merge, links the outputs into one directory, whose pin replaces those of the batches.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::TaskId;
use super::spec::TaskSpec;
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
