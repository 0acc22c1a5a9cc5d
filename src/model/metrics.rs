//! A node in figures: what `/metrics` renders. Plain counts of what happened and what is; nothing here is
//! an estimate, and nothing names content, addresses or people.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cache::figures::CacheFigures;
use crate::member::{Liveness, Member, Role};
use crate::ops::PinStatusKind;
use crate::pin::ReplicaState;

/// A node's metrics.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeMetrics {
    /// The version of the binary.
    pub version: String,
    /// The node's current role.
    pub role: Role,
    /// Milliseconds since it started.
    pub uptime_ms: u64,
    /// Whether it is live, as `health` says.
    pub live: bool,
    /// Whether it is ready, as `health` says.
    pub ready: bool,
    /// Block store metrics.
    pub store: StoreMetrics,
    /// Cache metrics.
    #[serde(default)]
    pub cache: CacheFigures,
    /// Cluster metrics; `None` on a standalone node.
    pub cluster: Option<ClusterMetrics>,
    /// The components of its supervision tree, parents before children.
    pub parts: Vec<PartMetrics>,
    /// Messages accepted but never handled, over all past and present components.
    pub dead_letters: u64,
    /// One for each remote, on the leader or a standalone node; otherwise empty.
    #[serde(default)]
    pub remotes: Vec<RemoteMetrics>,
}

/// The upload backlog and the backups of one remote.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemoteMetrics {
    /// The remote's name.
    pub name: String,
    /// Pins that ask for a copy, and have none yet.
    pub pending_pins: u64,
    /// Milliseconds since the latest backup; `None` before the first.
    pub backup_age_ms: Option<u64>,
    /// Whether a scheduled backup has yet to be stored. An unchanged state needs none, however old the latest is.
    pub backup_due: bool,
}

/// Block store metrics.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct StoreMetrics {
    /// Number of stored blocks.
    pub blocks: u64,
    /// Bytes of the blocks.
    pub block_bytes: u64,
    /// Bytes used on disk.
    pub used_bytes: u64,
    /// The storage limit in bytes; `None` if unlimited.
    pub max_bytes: Option<u64>,
    /// Remaining capacity in bytes, after the storage limit and the reserve.
    pub free_bytes: u64,
    /// Bytes that are free on the file system, the reserve included.
    pub disk_free_bytes: u64,
    /// Segment files.
    pub segments: u64,
    /// Blocks known to be corrupt.
    pub damaged: u64,
    /// Whether block writes to the disk are failing.
    pub in_trouble: bool,
    /// Whether garbage collection keeps failing.
    #[serde(default)]
    pub gc_failing: bool,
    /// Whether a directory of `storage.dirs` has failed.
    #[serde(default)]
    pub disk_failed: bool,
    /// Progress of the current scrub round, in percent; `None` before the first round.
    #[serde(default)]
    pub scrub_percent: Option<u8>,
    /// When the last complete scrub finished, as Unix time in milliseconds.
    #[serde(default)]
    pub scrub_finished_ms: Option<u64>,
}

/// A member's cluster metrics.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClusterMetrics {
    /// The last log index that this node has.
    pub index: u64,
    /// Milliseconds since the leader last answered this node.
    pub session_ms_ago: Option<u64>,
    /// Members by role and liveness.
    pub members: Vec<MemberCount>,
    /// Raft, where it runs.
    pub raft: Option<RaftMetrics>,
    /// All pins by status, on a node that runs Raft.
    pub pins: Option<PinTally>,
    /// What is at risk, on a node that runs Raft.
    #[serde(default)]
    pub at_risk: Option<RiskMetrics>,
    /// This node's replicas by state.
    pub copies: CopyTally,
    /// Replicas assigned to this node that it has yet to create.
    #[serde(default)]
    pub making: MakingMetrics,
    /// The repair planner, where this node leads.
    pub repair: Option<RepairMetrics>,
    /// Lost updates that were recovered by a periodic retry.
    #[serde(default)]
    pub repaired: RepairedByRepetition,
    /// Deltas that gossip brought first.
    pub deltas_by_gossip: u64,
    /// Deltas that had to be fetched.
    pub deltas_by_feed: u64,
    /// Holders' outcomes that gossip brought first; counted where this node led.
    pub outcomes_by_gossip: u64,
    /// Holders' outcomes that came with a heartbeat.
    pub outcomes_by_heartbeat: u64,
    /// Active alerts that are not silenced, for every kind; empty if they are unknown.
    #[serde(default)]
    pub alerts: BTreeMap<String, u64>,
}

/// Replicas assigned to this node that it has yet to create.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct MakingMetrics {
    /// Being fetched.
    pub fetching: u64,
    /// Waiting for their first attempt, excluding large ones.
    pub untried: u64,
    /// Large ones that are waiting, and those waiting for a retry.
    pub slow: u64,
}

/// Updates that were lost on their primary path and recovered by a periodic retry. All zero in a healthy cluster with
/// gossip enabled.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RepairedByRepetition {
    /// Changes of the state that this node had to ask for.
    pub deltas: u64,
    /// Outcomes of holders that came with a heartbeat while this node led.
    pub outcomes: u64,
    /// Pin plans that had to be redone, or were found only by the periodic scan, while this node was leader.
    pub plans: u64,
}

/// How many members there are of one kind.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberCount {
    /// The role of these members.
    pub role: Role,
    /// The liveness of these members.
    pub liveness: Liveness,
    /// Number of members with this role and liveness.
    pub count: u64,
}

/// Raft metrics.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RaftMetrics {
    /// The current term.
    pub term: u64,
    /// Committed index.
    pub commit: u64,
    /// Applied index.
    pub applied: u64,
    /// Whether it is the Raft leader.
    pub leading: bool,
    /// Whether a leader is known.
    pub has_leader: bool,
    /// Members that vote.
    pub voters: u64,
    /// Members that only receive the log.
    pub learners: u64,
    /// Quorum rounds that confirmed this node's leadership for linearizable reads; many reads share one round.
    #[serde(default)]
    pub read_rounds: u64,
}

/// Repair planner metrics.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RepairMetrics {
    /// Pins that wait for a repair to begin.
    pub queued: u64,
    /// Pins that are being copied.
    pub under_way: u64,
    /// Whether repair is paused because many holders disappeared at once.
    pub paused: bool,
}

/// Metrics of a component of the supervision tree.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PartMetrics {
    /// Its path in the supervision tree.
    pub path: String,
    /// Whether it is running.
    pub running: bool,
    /// Number of restarts after it, or a dependency, stopped.
    pub restarts: u64,
    /// Number of planned restarts, such as for a role change.
    #[serde(default)]
    pub swaps: u64,
    /// Times it held the thread longer than its budget.
    pub stalls: u64,
    /// Its mailbox, for actors.
    pub mailbox: Option<MailboxMetrics>,
}

/// Mailbox metrics.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct MailboxMetrics {
    /// Number of queued messages.
    pub depth: u64,
    /// Maximum number of queued messages.
    pub capacity: u64,
    /// The highest depth reached.
    pub high_water: u64,
    /// Messages handled.
    pub handled: u64,
    /// Messages refused because it was full.
    pub rejected: u64,
    /// Requests skipped because the caller had stopped waiting.
    pub expired: u64,
    /// Messages accepted but never fully handled.
    pub dead: u64,
}

/// The pins and namespaces of mutable files that need an operator.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RiskMetrics {
    /// Pins without an available replica or an intact archive.
    pub unavailable_pins: u64,
    /// Other pins that stay below their minimum.
    pub under_replicated_pins: u64,
    /// Namespaces without an available replica.
    pub unavailable_files: u64,
    /// Other namespaces that stay below their minimum.
    pub under_replicated_files: u64,
}

/// Pins by status.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct PinTally {
    /// At the target number of replicas.
    pub pinned: u64,
    /// At or above the minimum, below the target.
    pub partial: u64,
    /// Below the minimum; being replicated or repaired.
    pub pinning: u64,
    /// Above the target; being trimmed.
    pub surplus: u64,
    /// Below the minimum, and every assigned holder has failed; or archived, and every copy is damaged.
    pub failed: u64,
}

impl PinTally {
    /// The number of pins.
    pub fn total(&self) -> u64 {
        self.pinned + self.partial + self.pinning + self.surplus + self.failed
    }

    /// Counts one pin.
    pub fn add(&mut self, status: PinStatusKind) {
        let slot = match status {
            PinStatusKind::Pinned => &mut self.pinned,
            PinStatusKind::Partial => &mut self.partial,
            PinStatusKind::Pinning => &mut self.pinning,
            PinStatusKind::Surplus => &mut self.surplus,
            PinStatusKind::Failed => &mut self.failed,
        };
        *slot += 1;
    }
}

/// A holder's replicas by state.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CopyTally {
    /// Assigned, not complete yet.
    pub assigned: u64,
    /// Complete and durable.
    pub pinned: u64,
    /// Replication failed.
    pub failed: u64,
}

impl CopyTally {
    /// Counts one copy.
    pub fn add(&mut self, state: &ReplicaState) {
        let slot = match state {
            ReplicaState::Assigned => &mut self.assigned,
            ReplicaState::Pinned => &mut self.pinned,
            ReplicaState::Failed { .. } => &mut self.failed,
        };
        *slot += 1;
    }
}

/// Members by role and liveness; every combination has its row, so that a count falls to zero rather
/// than vanish from a graph.
pub fn count_members<'a>(members: impl IntoIterator<Item = &'a Member>) -> Vec<MemberCount> {
    let mut counts = BTreeMap::new();
    for role in [Role::Master, Role::Worker, Role::Leecher] {
        for (rank, liveness) in LIVENESS.into_iter().enumerate() {
            counts.insert((role, rank), MemberCount { role, liveness, count: 0 });
        }
    }
    for member in members {
        let rank = LIVENESS.iter().position(|of| *of == member.liveness);
        if let Some(row) = rank.and_then(|rank| counts.get_mut(&(member.spec.role, rank))) {
            row.count += 1;
        }
    }
    counts.into_values().collect()
}

const LIVENESS: [Liveness; 3] = [Liveness::Alive, Liveness::Lost, Liveness::Draining];
