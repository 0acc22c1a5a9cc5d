//! What members and clients both receive: failures, and the usage of a store.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

mod failure;

pub use failure::OperationFailure;

/// A member's storage usage and limit.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
pub struct Usage {
    /// Number of stored blocks.
    pub blocks: u64,
    /// Bytes used.
    pub used_bytes: u64,
    /// Bytes it may use: its limit, or less if its file system has less room.
    pub max_bytes: u64,
}
