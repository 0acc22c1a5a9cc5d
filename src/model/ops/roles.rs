//! Roles: what members offer, and what they could be.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::member::Role;
use crate::role::floors::{Factor, Floors};
use crate::role::probe::Probe;

/// Whose roles to show.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleShowRequest {
    /// A number, name or peer id. Default: all members.
    #[serde(default)]
    pub node: Option<String>,
}

/// Members' resources compared with the role requirements.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RoleList {
    /// The minimum requirements of each role.
    pub floors: Floors,
    /// The members, sorted by number.
    pub items: Vec<RoleInfo>,
}

/// One member's resources and role eligibility.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RoleInfo {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// The member's node name.
    pub name: String,
    /// The member's committed role.
    pub role: Role,
    /// Its measurements; `None` until it has reported to this leader.
    pub measured: Option<Probe>,
    /// Why it falls short of its current role's requirements, if it does.
    pub concern: Option<String>,
    /// Its suitability for each role; empty until it has reported.
    pub suits: Vec<RoleFit>,
}

/// How a member suits a role.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RoleFit {
    /// The role.
    pub role: Role,
    /// From 0 to 1,000; `None` if it misses a minimum requirement.
    pub suitability: Option<u32>,
    /// The factor that keeps it from the role.
    pub limit: Option<Factor>,
    /// That factor as text, with the measured and the required value.
    pub reason: Option<String>,
}

/// The known specifications of a machine that has not joined yet.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NodeSketch {
    /// Number of CPUs.
    pub processors: Option<u32>,
    /// Memory in bytes.
    pub memory_bytes: Option<u64>,
    /// Free disk space in bytes.
    pub disk_bytes: Option<u64>,
    /// Latency of a small durable write, in microseconds.
    pub sync_us: Option<u32>,
    /// Round-trip time to the masters, in microseconds.
    pub round_trip_us: Option<u32>,
}

/// A role recommendation for a machine.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RoleAdvice {
    /// The role that helps the cluster most.
    pub role: Role,
    /// The reason for the recommendation.
    pub reason: String,
    /// How it suits each role.
    pub suits: Vec<RoleFit>,
}

impl NodeSketch {
    /// What it would have measured: a new machine without a past, and with nothing to do.
    #[must_use]
    pub fn probe(&self) -> Probe {
        Probe {
            processors: self.processors,
            load_percent: self.processors.map(|_| 0),
            memory_total_bytes: self.memory_bytes,
            disk_free_bytes: self.disk_bytes,
            sync_us: self.sync_us,
            round_trip_us: self.round_trip_us,
            uptime_ms: u64::MAX,
            ..Probe::default()
        }
    }
}

impl RoleFit {
    /// How a node suits each role.
    #[must_use]
    pub fn of(floors: &Floors, probe: &Probe) -> Vec<Self> {
        let fit = |role| {
            let judged = floors.suitability(probe, role);
            let missed = judged.as_ref().err();
            Self {
                role,
                suitability: judged.as_ref().ok().copied(),
                limit: missed.map(|missed| missed.factor),
                reason: missed.map(ToString::to_string),
            }
        };
        [Role::Master, Role::Worker, Role::Leecher].map(fit).into()
    }
}

impl RoleInfo {
    /// Judges what a member has measured by what roles need.
    #[must_use]
    pub fn judge(
        floors: &Floors,
        (node, name, role): (NodeId, String, Role),
        measured: Option<Probe>,
    ) -> Self {
        let suits = measured.iter().flat_map(|probe| RoleFit::of(floors, probe)).collect();
        let concern = measured.as_ref().and_then(|probe| floors.concern(probe, role));
        Self { node, name, role, measured, concern: concern.map(|c| c.to_string()), suits }
    }
}
