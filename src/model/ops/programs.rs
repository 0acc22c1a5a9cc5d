//! What the members run.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::level::Level;

/// Each member's version, and the cluster version.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProgramList {
    /// The cluster version; it rises as soon as every member supports a higher one.
    pub level: Level,
    /// The members, sorted by number.
    pub items: Vec<MemberProgram>,
}

/// A member's software version.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberProgram {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// The member's node name.
    pub name: String,
    /// The version of its binary; `None` until reported, or if it is too old to report it.
    pub version: Option<String>,
    /// The highest cluster version that its binary supports.
    pub level: Option<Level>,
}
