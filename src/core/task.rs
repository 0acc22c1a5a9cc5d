//! Tasks: work that masters hand out and workers do, near its data.
//!
//! [`spec`] is what users ask for, [`row`] what masters keep of it, [`table`] how that changes in the log. The leader's
//! [`scheduler`] and each worker's [`runner`] exchange [`messages`]; a [`job`] is one run on one worker.
//!
//! Leases follow Gray and Cheriton (SOSP 1989): the holder counts from when it asked, the grantor from when it was
//! asked. Their tokens are Chubby's sequencers (Burrows, OSDI 2006, section 2.4).

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub mod batch;
mod gpus;
pub mod job;
pub mod messages;
pub mod reuse;
pub mod row;
pub mod runner;
pub mod scheduler;
pub mod spec;
pub mod table;
#[cfg(test)]
mod tests;

/// A task's number in its cluster, from 1.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, Default, JsonSchema,
)]
#[serde(transparent)]
pub struct TaskId(pub u64);

impl TaskId {
    /// The name of the claims on its results.
    pub fn claim_name(self, name: &str) -> String {
        format!("task {self} {name}").trim_end().to_owned()
    }

    /// The name of the claims on its batches. The comma sets it apart from every [`Self::claim_name`].
    pub fn batch_claim_name(self) -> String {
        format!("task {self}, batch")
    }

    /// The inverse of [`Self::batch_claim_name`].
    pub(crate) fn of_batch_claim(name: &str) -> Option<Self> {
        name.strip_suffix(", batch")?.strip_prefix("task ")?.parse().ok()
    }
}

/// The name of a claim that tasks share. It has the claim's life in it, so that asking again only ever extends it.
pub fn shared_claim_name(what: &str, life_ms: u64, copies: Option<u16>) -> String {
    let copies = copies.map(|copies| format!(", {copies} copies")).unwrap_or_default();
    format!("task {what} for {life_ms} ms{copies}")
}

/// Whether a claim has a name of the kind that tasks give to their results, logs and arguments.
pub fn is_task_claim(name: &str) -> bool {
    name.starts_with("task ")
}

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for TaskId {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self)
    }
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

/// Why a command about tasks changed nothing.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, thiserror::Error)]
pub enum TaskRefusal {
    /// It never existed, or ended so long ago that it is forgotten.
    #[error("there is no task {task}")]
    Unknown {
        /// Its number.
        task: TaskId,
    },
    /// The specification breaks a rule.
    #[error("the task is not valid: {rule}")]
    Invalid {
        /// Which.
        rule: String,
    },
    /// The table has no room; a retry helps once some tasks have ended.
    #[error("too many tasks are unfinished")]
    Full,
    /// The task is in no state for that.
    #[error("task {task} {state}")]
    Untimely {
        /// Its number.
        task: TaskId,
        /// How it is, in words.
        state: String,
    },
    /// It is more than the users of a leecher may ask for.
    #[error("users of a leecher may not {what}; those of a worker may")]
    NotForLeechers {
        /// What.
        what: String,
    },
    /// A named user's quota would be exceeded.
    #[error("{reason}")]
    Quota {
        /// Which limit, and by what.
        reason: String,
    },
}
