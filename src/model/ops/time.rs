//! Cluster time and jumps of the masters' clocks.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Cluster time, and how the masters' clocks differ from it.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct TimeInfo {
    /// Cluster time, in milliseconds since 1970.
    pub now_ms: u64,
    /// The time that the masters' clocks show. It differs from `now_ms` only during an unconfirmed jump.
    pub clocks_ms: u64,
    /// How far the clocks are ahead of cluster time; negative if they are behind, and 0 if there is no jump.
    pub ahead_ms: i64,
    /// Cluster time when the jump was detected.
    pub since_ms: Option<u64>,
    /// Claims that expire as soon as the jump is confirmed.
    pub expiring: u64,
}

/// Confirms that the masters' clocks are right.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TimeConfirmRequest {
    /// `ahead_ms` as `cluster.time` reported it. The request fails if the jump has changed since.
    pub ahead_ms: i64,
}
