//! Rebalancing, and why a pin is where it is.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::{Cid, NodeId};
use crate::member::Role;
use crate::rebalance::rows::{RebalanceRun, ReplicaMove};

/// A number of moves with their size.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct MoveTotal {
    /// Number of replicas that move.
    pub replicas: u64,
    /// Their total size, in bytes.
    pub bytes: u64,
}

/// What a run of rebalancing would do now.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RebalancePlan {
    /// The members that are alive and may hold replicas.
    pub members: Vec<MemberBalance>,
    /// `false` if planning reached its time limit; a run would then move more.
    pub complete: bool,
    /// Number of pins in the cluster.
    pub pins: u64,
    /// Number of pins of unknown size, each of which counts as 1 MiB.
    pub unsized_pins: u64,
    /// All moves.
    pub total: MoveTotal,
    /// The moves from masters to workers.
    pub off_masters: MoveTotal,
    /// The moves that restore zone spread.
    pub across_zones: MoveTotal,
    /// How long the moves take at `rebalance.bandwidth`, in milliseconds; absent if that is `none` or 0.
    pub duration_ms: Option<u64>,
    /// The first 20 moves of pins that the caller may see.
    pub moves: Vec<ReplicaMove>,
}

/// One member before and after rebalancing.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberBalance {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// The member's node name.
    pub name: String,
    /// Its committed role.
    pub role: Role,
    /// Its failure domain; empty if it has none.
    pub zone: String,
    /// The weight that it declares.
    pub weight: u32,
    /// Total size of the pins assigned to it now, in bytes.
    pub bytes: u64,
    /// The bytes that it should hold; absent for a cordoned member, and for a master that only stands in for workers.
    pub share_bytes: Option<u64>,
    /// Total size of its pins after the moves, in bytes.
    pub planned_bytes: u64,
    /// The replicas that it would receive.
    pub incoming: MoveTotal,
    /// The replicas that it would release.
    pub outgoing: MoveTotal,
}

/// The settings of rebalancing, and the progress of the latest run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RebalanceStatus {
    /// Whether the setting `rebalance.auto` is on.
    pub automatic: bool,
    /// The setting `rebalance.bandwidth`, in bytes per second; absent if there is no limit.
    pub bandwidth_bytes_s: Option<u64>,
    /// The latest run; absent if there has never been one.
    pub run: Option<RebalanceRun>,
    /// Why the run begins no move at the moment.
    pub waiting: Option<RebalanceWait>,
    /// The average rate since the run started, in bytes per second; absent unless it is running.
    pub rate_bytes_s: Option<u64>,
    /// An estimate of the bytes left in the current phase; absent while the leader counts the pins.
    pub remaining_bytes: Option<u64>,
    /// How long those bytes take at the average rate, in milliseconds.
    pub remaining_ms: Option<u64>,
    /// All moves in progress.
    pub moving: MoveTotal,
    /// The moves in progress of pins that the caller may see.
    pub moves: Vec<ReplicaMove>,
}

/// What a run is waiting for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RebalanceWait {
    /// Repair or a drain has work to do, or repair is paused.
    Repair,
    /// A holder is down, or the members have just changed.
    Members,
    /// The bandwidth budget is used up.
    Bandwidth,
}

/// Why each member has a replica of a pin, or has none.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PinExplanation {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// The pin's minimum number of replicas.
    pub replicas_min: u16,
    /// The pin's target number of replicas.
    pub replicas_max: u16,
    /// Every member, and every former member that is still listed as a holder; holders come first.
    pub members: Vec<MemberExplanation>,
}

/// One member's relation to a pin.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberExplanation {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// The member's node name; empty if it was removed.
    pub name: String,
    /// Its committed role; absent if it was removed.
    pub role: Option<Role>,
    /// Its failure domain; empty if it has none.
    pub zone: String,
    /// Whether a replica is assigned to it, complete or not.
    pub assigned: bool,
    /// The reason, for programs.
    pub reason: PlacementReason,
    /// The reason for people, as a phrase whose subject is the member.
    pub detail: String,
    /// With the reason `fetching`, how far it is; absent if it did not respond.
    #[serde(default)]
    pub fetch: Option<super::HolderFetch>,
}

/// Why a member has a replica, or has none.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PlacementReason {
    /// Its replica is complete.
    Holds,
    /// It is fetching its replica, or waiting to.
    Fetching,
    /// It failed to replicate the pin.
    Failed,
    /// Rebalancing is moving a replica to it.
    MovingIn,
    /// Rebalancing is moving its replica to another member.
    MovingOut,
    /// It was removed from the cluster.
    Removed,
    /// It is lost.
    Lost,
    /// It is down, and does not count as lost yet.
    Away,
    /// It is leaving the cluster.
    Leaving,
    /// It is cordoned or drained.
    Cordoned,
    /// It is a leecher.
    Leecher,
    /// It is configured to hold no replicas.
    HoldsNothing,
    /// It matches none of the pin's placement constraints.
    Constraint,
    /// It is a master, which holds only what no worker can take.
    Master,
    /// Another member of its zone has a replica.
    Zone,
    /// It could hold a replica, but the pin has enough.
    NotNeeded,
    /// It could hold one of the replicas that the pin lacks.
    Candidate,
}
