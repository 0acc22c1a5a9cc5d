//! The state of a task or an item.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The lifecycle state of a task or an item.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, Debug,
)]
#[serde(rename_all = "lowercase")]
pub enum TaskState {
    /// It waits for a worker, for other tasks, or for its next try.
    Queued,
    /// It is offered to a worker.
    Leased,
    /// A worker fetches its inputs or runs it.
    Running,
    /// A worker stores its result.
    Publishing,
    /// Its result is durable.
    Succeeded,
    /// It failed, and is retried only on request.
    Failed,
    /// It was cancelled by a user.
    Cancelled,
    /// It did not start in time.
    Expired,
}

impl TaskState {
    /// Whether nothing more happens by itself.
    pub fn is_final(self) -> bool {
        self >= Self::Succeeded
    }
}

impl fmt::Display for TaskState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}
