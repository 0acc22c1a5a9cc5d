//! Requests and answers of the operations behind `doctor`: who reaches whom, and whose clock differs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::member::Role;

/// A member to dial.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProbeRequest {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
}

/// Each advertised address of a member, dialled from one node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProbeAnswer {
    /// In the order in which they are advertised.
    pub dials: Vec<Dial>,
}

/// The result of a fresh dial to one address.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Dial {
    /// The address.
    pub addr: String,
    /// Why the member was not reached there; `None` if it was.
    pub error: Option<String>,
}

/// A node's wall clock.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClockAnswer {
    /// Unix time in milliseconds.
    pub wall_ms: u64,
}

/// Connectivity between this node and every other member.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ReachList {
    /// Masters first, then by number.
    pub items: Vec<Reach>,
    /// Number of members skipped because there are too many.
    pub left_out: usize,
}

/// Connectivity between this node and one member.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Reach {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// The member's node name.
    pub name: String,
    /// The member's committed role.
    pub role: Role,
    /// The member's addresses, dialled from here.
    pub there: Vec<Dial>,
    /// This node's addresses, dialled from the member; `None` if it could not be asked.
    pub back: Option<Vec<Dial>>,
    /// Why it could not be asked.
    pub silent: Option<String>,
    /// Milliseconds by which its clock is ahead of this node's.
    pub clock_ahead_ms: Option<i64>,
    /// Round-trip time of the measurement, in milliseconds; the clock offset is accurate to half of it.
    pub round_trip_ms: Option<u64>,
}
