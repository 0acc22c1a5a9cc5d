//! What a node is told before it starts: plain values, no components.

use actix::Message;
use ipfs_kit_core::id::{ClusterId, Incarnation, NodeId};
use ipfs_kit_core::member::{Member, MemberSpec, Role};
use ipfs_kit_core::setting::config::{self, Key};
use ipfs_kit_store::blocks::DirSpec;
use serde::{Deserialize, Serialize};

use crate::content::tiers::Bounds;

/// Everything a node is told.
#[derive(Clone, Debug)]
pub struct NodeSettings {
    /// What it says of itself; the role is the one it starts with.
    pub spec: MemberSpec,
    /// Its place in a cluster; `None`: it works alone.
    pub membership: Option<Membership>,
    /// Where it looks for masters that it cannot reach.
    pub seed_addrs: Vec<String>,
    /// The machine that it runs on; empty if that is unknown.
    pub host: String,
    /// This run.
    pub incarnation: Incarnation,
    /// Seeds jitter and election timeouts.
    pub seed: u64,
    /// Liveness and dissemination.
    pub timing: Timing,
    /// Raft.
    pub raft: RaftSettings,
    /// The leader's planner.
    pub replication: ipfs_kit_core::replicas::replication::Config,
    /// Fewest copies of a pin that does not say.
    pub replicas_min: u16,
    /// Copies aimed at by a pin that does not say.
    pub replicas_max: u16,
    /// What the cache may take.
    pub cache: Bounds,
    /// Bytes of the block store.
    pub storage_bytes_max: u64,
    /// `storage.dirs`.
    pub storage_dirs: Vec<DirSpec>,
    /// Bytes of the file system that new blocks leave free.
    pub storage_reserve_bytes: u64,
    /// How long it may take until every stored block was read again, in milliseconds; 0: that is left out.
    pub scrub_ms: u64,
    /// Bytes a second that are fetched in order to hold pins; 0: no limit.
    pub transfer_bytes_s: u64,
    /// The same of pins that another holder has already: repair, and more copies; 0: no limit.
    pub repair_bytes_s: u64,
    /// What its configuration says of it, for whoever looks for a node with a graphics processor or the like.
    pub labels: Vec<String>,
    /// How long a change may wait until the index is flushed, in milliseconds; 0: until a user asks.
    pub index_flush_ms: u64,
    /// Bytes of the index's decoded columns.
    pub index_bytes_max: u64,
    /// Import profile by name.
    pub profile: String,
    /// Threads that hash an import; 0: no threads, and none that writes blocks, as the simulations need.
    pub hash_threads: usize,
    /// Memory for pages of the block index; `None` for the default.
    pub block_index_cache_bytes: Option<usize>,
}

impl NodeSettings {
    /// With what the cluster's configuration begins, if this node is the first leader that knows of one.
    pub fn first_config(&self) -> config::Values {
        [
            (Key::ReplicasMin, Some(self.replicas_min.into())),
            (Key::ReplicasMax, Some(self.replicas_max.into())),
            (Key::RepairGrace, Some(self.timing.repair_grace_ms)),
        ]
        .into_iter()
        // An orchestrator brings a master back, and a worker's secret must not lead to a master's role.
        .chain(self.seed_addrs.first().map(|_| (Key::ReplaceAfter, None)))
        .collect()
    }
}

/// A node's place in a cluster, as its folder remembers it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Membership {
    /// The cluster.
    pub cluster: ClusterId,
    /// The history epoch at admission.
    pub epoch: u64,
    /// Its number.
    pub node: NodeId,
    /// Whether it founded the cluster: then it writes the first state itself.
    pub founder: bool,
    /// The members at admission: whom to ask first.
    pub members: Vec<Member>,
}

impl Membership {
    /// The role that this node had when its place was last remembered.
    #[must_use]
    pub fn role(&self) -> Option<Role> {
        self.members.iter().find(|member| member.id == self.node).map(|member| member.spec.role)
    }
}

/// A newer history of the cluster, as a master of both has said.
#[derive(Message, Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[rtype(result = "()")]
pub struct Newer {
    /// Its number.
    pub epoch: u64,
    /// The master.
    pub by: NodeId,
}

/// Liveness and dissemination, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Between two heartbeats of a member.
    pub heartbeat_ms: u64,
    /// How long a member without heartbeats keeps its session.
    pub lease_ms: u64,
    /// How long after that its copies still count.
    pub repair_grace_ms: u64,
    /// Between two beacons of the leader.
    pub beacon_ms: u64,
    /// Between two looks at what may be collected.
    pub gc_ms: u64,
    /// How long automatic garbage collection keeps blocks that were uploaded without a pin.
    pub gc_grace_ms: u64,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat_ms: 1_000,
            lease_ms: 10_000,
            repair_grace_ms: 15_000,
            beacon_ms: 500,
            gc_ms: 60_000,
            gc_grace_ms: 0,
        }
    }
}

/// Raft's clockwork and housekeeping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftSettings {
    /// One tick, in milliseconds.
    pub tick_ms: u64,
    /// Ticks without a leader before an election.
    pub election_ticks: usize,
    /// Ticks between a leader's heartbeats.
    pub heartbeat_ticks: usize,
    /// For how many election timeouts a silent master still counts towards a majority when the voters change.
    pub silent_elections: u32,
    /// Applied entries after which a checkpoint is written.
    pub checkpoint_entries: u64,
    /// Entries kept behind a checkpoint, so that a short absence needs no snapshot.
    pub tail_entries: u64,
}

impl Default for RaftSettings {
    fn default() -> Self {
        Self {
            tick_ms: 50,
            election_ticks: 20,
            heartbeat_ticks: 4,
            silent_elections: 1,
            checkpoint_entries: 10_000,
            tail_entries: 10_000,
        }
    }
}
