//! Tasks: work that masters hand out and workers do, near its data.
//!
//! [`spec`] is what users ask for, [`row`] what masters keep of it, [`table`] how that changes in the log. The leader's
//! [`scheduler`] and each worker's [`runner`] exchange [`messages`]; a [`job`] is one run on one worker.
//!
//! Leases follow Gray and Cheriton (SOSP 1989): the holder counts from when it asked, the grantor from when it was
//! asked. Their tokens are Chubby's sequencers (Burrows, OSDI 2006, section 2.4).

pub use ipfs_kit_model::task::*;
use serde::{Deserialize, Serialize};

pub mod batch;
pub mod messages;
pub mod reuse;
pub mod row;
pub mod runner;
pub mod scheduler;
pub mod table;
#[cfg(test)]
mod tests;

/// The name of a claim that tasks share. It has the claim's life in it, so that asking again only ever extends it.
pub fn shared_claim_name(what: &str, life_ms: u64, copies: Option<u16>) -> String {
    let copies = copies.map(|copies| format!(", {copies} copies")).unwrap_or_default();
    format!("task {what} for {life_ms} ms{copies}")
}

/// One item of a task. A fan-out has one for each input, then one for its reduce step; any other task has only item 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, Default)]
pub struct ItemId {
    /// The task.
    pub task: TaskId,
    /// Which of its items.
    pub number: u32,
}

/// One grant of an item to a worker.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug)]
pub struct LeaseId {
    /// The item.
    pub item: ItemId,
    /// The fencing token: the log index of the grant.
    pub token: u64,
}
