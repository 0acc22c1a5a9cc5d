//! What the nodes of a run are told, and which of their safeguards are switched off.

use std::collections::BTreeSet;
use std::fmt;

use ipfs_kit_actors::node::settings::{RaftSettings, Timing};
use ipfs_kit_actors::planted::Bug;
use ipfs_kit_core::replicas::replication;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::rng::Rng;

#[cfg(test)]
mod tests;

/// A planted bug: a safeguard of the product that is switched off, to see that the checkers notice.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    clap::ValueEnum,
    Serialize,
    Deserialize,
    JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Sabotage {
    /// Followers get no answer when they ask for the state updates that they missed.
    Feed,
    /// The leader does not replace lost replicas.
    Copies,
    /// The tasks of a failed actor keep running after its restart.
    Fence,
    /// A demoted master keeps acting as one.
    StepDown,
    /// Unresponsive masters count towards the majority when the voters change.
    Quorum,
    /// The cluster changes one role right after another.
    Cooldown,
    /// The result of a job is accepted whatever its fencing token.
    Tokens,
    /// The clock of a worker's leases stops while the worker is paused.
    LeaseClock,
    /// The block store acknowledges writes before fsync.
    Sync,
    /// A master answers reads from its own state, without confirming the leadership.
    ReadIndex,
    /// A follower applies a delta that is older than its view.
    StaleDelta,
    /// Garbage collection ignores leases.
    GcLeases,
    /// New pins are placed regardless of zones.
    Zones,
    /// Rebalancing removes the old replica before the new one is complete.
    AddFirst,
    /// Caches go on serving blocks that were made private.
    StaleCache,
    /// A conversion releases replicas before parity is durable.
    Parity,
}

impl Sabotage {
    /// The value of `--disable`, which scenario files use too.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Feed => "feed",
            Self::Copies => "copies",
            Self::Fence => "fence",
            Self::StepDown => "step-down",
            Self::Quorum => "quorum",
            Self::Cooldown => "cooldown",
            Self::Tokens => "tokens",
            Self::LeaseClock => "lease-clock",
            Self::Sync => "sync",
            Self::ReadIndex => "read-index",
            Self::StaleDelta => "stale-delta",
            Self::GcLeases => "gc-leases",
            Self::Zones => "zones",
            Self::AddFirst => "add-first",
            Self::StaleCache => "stale-cache",
            Self::Parity => "parity",
        }
    }

    /// Whether some seeds pass despite it, because it needs a certain layout, workload or fault.
    #[must_use]
    pub fn is_seldom_felt(self) -> bool {
        // Every story loses a replica. Even the feed is not missed by a cluster that has only masters.
        self != Self::Copies
    }

    /// Its counterpart in the actors, unless a setting or an adapter causes it.
    fn in_actors(self) -> Option<Bug> {
        match self {
            Self::ReadIndex => Some(Bug::ReadIndex),
            Self::StaleDelta => Some(Bug::StaleDelta),
            Self::GcLeases => Some(Bug::GcLeases),
            Self::Zones => Some(Bug::Zones),
            Self::AddFirst => Some(Bug::AddFirst),
            Self::StaleCache => Some(Bug::StaleCache),
            Self::Parity => Some(Bug::Parity),
            _ => None,
        }
    }
}

impl fmt::Display for Sabotage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// What all nodes of a run are told alike.
#[derive(Clone, Debug)]
pub struct Profile {
    /// Liveness and dissemination.
    pub timing: Timing,
    /// Raft.
    pub raft: RaftSettings,
    /// The leader's planner.
    pub replication: replication::Config,
    /// Bytes a second that a node fetches in order to hold pins that others hold already; 0: no limit.
    pub repair_bytes_s: u64,
    /// How long a change waits until the index is flushed, in milliseconds; 0: until a user asks.
    pub index_flush_ms: u64,
    /// The cooldown that an operator sets for the policy on roles, in milliseconds.
    pub cooldown_ms: u64,
    /// Whether a demoted master goes on as one.
    pub stays_master: bool,
    /// Whether nothing that an incarnation of an actor has begun outlives it, as in the product.
    pub is_fenced: bool,
    /// Whether schedulers ignore fencing tokens.
    pub ignores_tokens: bool,
    /// Whether the clock of leases stops in a pause.
    pub stops_lease_clock: bool,
    /// Whether block stores acknowledge writes before they are synced.
    pub syncs_late: bool,
    /// Planted in every node as soon as it has started.
    pub bugs: Vec<Bug>,
}

impl Profile {
    /// The cooldown that the checkers expect, in milliseconds.
    pub const COOLDOWN_MS: u64 = 30_000;

    /// Draws what a run's nodes are told: the product's own timing, and logs short enough to be compacted.
    #[must_use]
    pub fn draw(seed: u64, sabotage: &BTreeSet<Sabotage>) -> Self {
        let mut rng = Rng::new(seed, "profile");
        let checkpoint_entries = rng.within(10..=200);
        let tail_entries = rng.within(0..=100);
        let mut replication = replication::Config {
            retry_ms: 5_000,
            retry_ms_max: 20_000,
            rescan_ms: 60_000,
            ..replication::Config::default()
        };
        if sabotage.contains(&Sabotage::Copies) {
            replication.repair_concurrency = 0;
        }
        let mut raft = RaftSettings { checkpoint_entries, tail_entries, ..RaftSettings::default() };
        if sabotage.contains(&Sabotage::Quorum) {
            raft.silent_elections = u32::MAX;
        }
        Self {
            timing: Timing { gc_ms: 20_000, ..Timing::default() },
            raft,
            replication,
            repair_bytes_s: 0,
            index_flush_ms: 0,
            cooldown_ms: if sabotage.contains(&Sabotage::Cooldown) { 0 } else { Self::COOLDOWN_MS },
            stays_master: sabotage.contains(&Sabotage::StepDown),
            is_fenced: !sabotage.contains(&Sabotage::Fence),
            ignores_tokens: sabotage.contains(&Sabotage::Tokens),
            stops_lease_clock: sabotage.contains(&Sabotage::LeaseClock),
            syncs_late: sabotage.contains(&Sabotage::Sync),
            bugs: sabotage.iter().copied().filter_map(Sabotage::in_actors).collect(),
        }
    }
}
