//! The cluster on one screen, for dashboards.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::pin_summary::PinSummary;
use super::rebalance::RebalanceWait;
use crate::alert::Alert;
use crate::id::NodeId;
use crate::member::{RaftStanding, Role};
use crate::proto::Usage;

/// The state of a cluster, or of a standalone node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Overview {
    /// When it was put together, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// Whether this is only the last known state, because there is no quorum or no master answers.
    pub stale: bool,
    /// Milliseconds since a leader last confirmed it. After a restart this is at most the node's uptime.
    pub age_ms: u64,
    /// The most serious problem, or that there is none.
    pub health: OverviewHealth,
    /// The active alerts, the most urgent first; `None` if they are unknown.
    pub alerts: Option<Vec<Alert>>,
    /// The leader and the quorum; `None` on a standalone node.
    pub quorum: Option<QuorumOverview>,
    /// The members, sorted by number. A standalone node lists itself.
    pub members: Vec<MemberOverview>,
    /// The pins that the caller can list, by state; `None` if no master has answered.
    pub pins: Option<PinSummary>,
    /// The sums over all masters and workers that are not lost; `None` if none has reported its usage.
    pub space: Option<SpaceOverview>,
    /// What is being replicated; `None` in a stale overview.
    pub transfers: Option<TransferOverview>,
    /// The last hour, oldest first, with one point for every 30 seconds that the answering master has recorded.
    pub history: Vec<OverviewPoint>,
}

/// The health of a cluster in one sentence.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OverviewHealth {
    /// How serious it is.
    pub level: HealthLevel,
    /// What is wrong and why. It may contain names of members.
    pub summary: String,
    /// What to do about it; `None` when healthy.
    pub remedy: Option<String>,
}

/// How serious the worst problem of a cluster is.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum HealthLevel {
    /// Nothing needs attention.
    Healthy,
    /// Everything works, with less redundancy or free space than it should have.
    Degraded,
    /// Content cannot be read or written, or the cluster accepts no changes.
    Critical,
    /// The node that answered cannot tell.
    Unknown,
}

impl fmt::Display for HealthLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// The masters of a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct QuorumOverview {
    /// The leader; `None` while there is no contact with one.
    pub leader: Option<NodeId>,
    /// The term of the last known leader.
    pub term: u64,
    /// Whether the cluster accepts changes, or is expected to after a short election.
    pub has_quorum: bool,
    /// Number of masters that vote.
    pub voters: u64,
    /// Number of voters that are up.
    pub voters_up: u64,
    /// Number of voters that a quorum needs.
    pub needed: u64,
}

/// One member in an overview.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberOverview {
    /// Its member number; `None` for a standalone node.
    pub node: Option<NodeId>,
    /// Its node name.
    pub name: String,
    /// Its committed role.
    pub role: Role,
    /// Its failure domain; may be empty.
    pub zone: String,
    /// Whether it is up and takes replicas.
    pub state: MemberState,
    /// Its Raft membership status.
    pub raft: RaftStanding,
    /// Entries of the leader's log that it lacks; `None` if it is not in Raft, and in a stale overview.
    pub raft_lag: Option<u64>,
    /// Replicas that it holds or is fetching; `None` on a standalone node, and if no master has answered.
    pub replicas: Option<u64>,
    /// Replicas that it is fetching or has yet to fetch; `None` if no master has answered.
    pub pending: Option<u64>,
    /// Its storage; `None` until it has reported its usage.
    pub space: Option<SpaceOverview>,
}

/// A member's liveness and cordon in one word. If several apply, it is the last of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum MemberState {
    /// It responds.
    Up,
    /// It keeps its replicas and gets no new ones.
    Cordoned,
    /// Its replicas are moved to other members, because it is drained or leaving.
    Draining,
    /// It is unresponsive, but not yet considered lost.
    Away,
    /// Its replicas are recreated on other members.
    Lost,
}

impl MemberState {
    /// Whether the member responds.
    pub fn is_up(self) -> bool {
        !matches!(self, Self::Away | Self::Lost)
    }
}

impl fmt::Display for MemberState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// The storage of one member or of all.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct SpaceOverview {
    /// Bytes in the block store.
    pub used_bytes: u64,
    /// Bytes that may still be stored.
    pub free_bytes: u64,
    /// The stated sizes of the replicas that are held or being fetched; `None` on a standalone node.
    pub promised_bytes: Option<u64>,
    /// Replicas that `promised_bytes` leaves out, because their pins have no size.
    pub replicas_without_size: u64,
}

/// Replication that is under way.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TransferOverview {
    /// Replicas that members which are up are fetching or have yet to fetch.
    pub replicas: u64,
    /// An estimate of the bytes that these still lack, as far as their sizes are known.
    pub bytes_left: u64,
    /// Pins that are being repaired, or moved off a draining member.
    pub repairing: u64,
    /// Pins that wait for their turn to be repaired or moved.
    pub repairs_queued: u64,
    /// Replicas that are still on draining members.
    pub draining: u64,
    /// Bytes stored per second over the last 30 seconds, including uploads.
    pub bytes_per_s: u64,
    /// Replicas completed per minute over the last 30 seconds.
    pub replicas_per_min: u64,
    /// An estimate of the time left at these rates; `None` if nothing is left, there is no progress to go by, or content
    /// is unavailable.
    pub time_left_ms: Option<u64>,
    /// The progress of rebalancing; `None` unless it is running.
    pub rebalance: Option<RebalanceOverview>,
}

/// A run of rebalancing that is in progress.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RebalanceOverview {
    /// Number of completed moves.
    pub moved_replicas: u64,
    /// Total size of the completed moves, in bytes.
    pub moved_bytes: u64,
    /// An estimate of the bytes left in the current phase; `None` while the leader counts the pins.
    pub remaining_bytes: Option<u64>,
    /// How long those bytes take at the run's average rate, in milliseconds.
    pub remaining_ms: Option<u64>,
    /// Why it begins no move at the moment.
    pub waiting: Option<RebalanceWait>,
}

/// 30 seconds of a cluster's history.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct OverviewPoint {
    /// The time of its last sample, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The lowest number of members that were up.
    pub members_up: u64,
    /// Number of pins; `None` for a caller who cannot list all of them.
    pub pins: Option<u64>,
    /// The highest number of unavailable and under-replicated pins and namespaces; `None` like `pins`.
    pub pins_at_risk: Option<u64>,
    /// Bytes in the block stores; `None` if no member had reported its usage.
    pub used_bytes: Option<u64>,
    /// Bytes stored per second; `None` if there was no contact with a leader.
    pub bytes_per_s: Option<u64>,
}

/// What an overview needs and only the leader knows.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LeaderReadings {
    /// The last log index that the leader has applied.
    pub index: u64,
    /// The storage usage that each member last reported.
    pub usage: Vec<(NodeId, Usage)>,
    /// The entries of the leader's log that each master lacks.
    pub raft_lag: Vec<(NodeId, u64)>,
    /// Pins that are being repaired or moved.
    pub repairing: u64,
    /// Pins that wait for their turn.
    pub repairs_queued: u64,
    /// Whether repair is paused because many holders disappeared at once.
    pub repair_paused: bool,
    /// The progress of rebalancing; `None` unless it is running.
    pub rebalance: Option<RebalanceOverview>,
}
