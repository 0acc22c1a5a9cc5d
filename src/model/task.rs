//! Tasks, as users submit and see them.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub mod gpus;
pub mod job;
pub mod row;
pub mod spec;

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
    pub fn of_batch_claim(name: &str) -> Option<Self> {
        name.strip_suffix(", batch")?.strip_prefix("task ")?.parse().ok()
    }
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
