//! The summary of a cluster that capacity planning starts from.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::layout::Code;
use crate::member::{HoldChoice, Role};

/// A cluster's members, the settings that limit repair and rebalancing, and the sizes of its pins.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClusterDescription {
    /// The masters and workers that are not lost or leaving, sorted by number.
    pub members: Vec<DescribedMember>,
    /// Number of masters and workers that are lost or leaving.
    pub omitted_members: u64,
    /// The leader's setting `cluster.lease`, in milliseconds.
    pub lease_ms: u64,
    /// The setting `members.repair_grace`, in milliseconds.
    pub repair_grace_ms: u64,
    /// The setting `rebalance.bandwidth`, in bytes per second; absent if there is no limit.
    pub rebalance_bytes_s: Option<u64>,
    /// All pins of all users, sorted by replicas and size.
    pub pins: Vec<DescribedPins>,
    /// Number of pins of unknown size, each of which counts as 1 MiB.
    pub unsized_pins: u64,
    /// Number of pins that have a placement constraint.
    pub constrained_pins: u64,
    /// Number of shards of erasure-coded pins. `pins` has one for each of their groups.
    #[serde(default, with = "super::later")]
    #[schemars(with = "u64")]
    pub shards: u64,
}

/// What placement knows of a member.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DescribedMember {
    /// The member's node name.
    pub name: String,
    /// Its committed role.
    pub role: Role,
    /// Its failure domain; empty if it has none.
    pub zone: String,
    /// The weight that it declares.
    pub weight: u32,
    /// Its storage limit, in bytes; absent until it has reported one to this leader.
    pub capacity_bytes: Option<u64>,
    /// Whether it may hold replicas; `never` for a drained member.
    pub holds: HoldChoice,
    /// Whether it keeps its replicas and gets no new ones.
    pub cordoned: bool,
    /// Its host; empty unless another member shares it.
    #[serde(default, with = "super::later")]
    #[schemars(with = "String")]
    pub host: String,
}

/// Pins with the same number of replicas, whose sizes are between the same two powers of two.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DescribedPins {
    /// How many there are.
    pub count: u64,
    /// Their mean size, in bytes.
    pub size_bytes: u64,
    /// Their target number of replicas.
    pub replicas: u16,
    /// With this code, each stands for a group of shards, and its size is that of their data.
    #[serde(default, with = "super::later")]
    #[schemars(with = "Option<Code>")]
    pub erasure: Option<Code>,
}
