//! Settings that hold for the whole cluster.

pub mod config;
pub mod record;
mod value;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use value::Form;

/// Pin limits for the users of one leecher. An omitted value means no limit.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LeecherLimits {
    /// Maximum number of replicas of a root.
    #[serde(default)]
    pub replicas_max: Option<u16>,
    /// Maximum total bytes claimed; each claim counts once, regardless of its replicas.
    #[serde(default)]
    pub bytes_max: Option<u64>,
    /// Maximum TTL of a claim, in milliseconds.
    #[serde(default)]
    pub life_ms_max: Option<u64>,
}
