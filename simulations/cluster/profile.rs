//! What the nodes of a run are told, and which of their safeguards are switched off.

use std::collections::BTreeSet;

use ipfs_kit_actors::node::settings::{RaftSettings, Timing};
use ipfs_kit_core::replication;

use crate::rng::Rng;

/// A part of the product that is switched off, to see that the checkers notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Sabotage {
    /// Followers get no answer when they ask for what they missed.
    Feed,
    /// The leader re-replicates nothing.
    Copies,
    /// What an incarnation of an actor has begun outlives it.
    Fence,
    /// A demoted master goes on as one.
    StepDown,
    /// Silent masters count towards the majority when the voters change.
    Quorum,
    /// The cluster changes one role right after another.
    Cooldown,
    /// The ending of a job counts whatever its token.
    Tokens,
    /// The clock of a worker's leases stands still while the worker does.
    LeaseClock,
}

impl Sabotage {
    /// Whether it matters only in seeds in which certain things come together.
    #[must_use]
    pub fn is_seldom_felt(self) -> bool {
        matches!(
            self,
            Self::StepDown | Self::Quorum | Self::Cooldown | Self::Tokens | Self::LeaseClock
        )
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
        }
    }
}
