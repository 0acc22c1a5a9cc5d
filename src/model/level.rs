//! What members may say to each other and write down while not all of them run the same program.
//!
//! A cluster has a level, a committed number that only rises. A program knows the levels up to
//! [`Level::KNOWN`]; what is new in one of them is used once the cluster is at it, and the leader raises the level as
//! soon as every member knows the next one. Until then any node can go back to the program that it ran before.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A cluster version, or the highest one that a binary supports.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, JsonSchema,
)]
pub struct Level(u32);

/// What came with a level above the first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Feature {
    /// Settings stand in the replicated state; the level is one of them.
    Settings,
    /// Operations name their fields on the way between members, so that later programs can add some.
    NamedFields,
    /// Join tokens say the level that a program has to know.
    LevelInTokens,
    /// A root has claims, each of which is its owner's.
    Claims,
    /// Join tokens may be for several nodes.
    SharedTokens,
    /// The cluster has a configuration, and remembers why roles changed.
    Config,
    /// Heartbeats carry what a member has measured of itself.
    Probes,
    /// Members can be cordoned.
    Cordons,
    /// Heartbeats say which role's parts a member runs.
    RunningRoles,
    /// A former master tells members that have missed the change who the masters are.
    Referrals,
    /// A large view is sent in parts.
    ViewParts,
    /// There are tasks.
    Tasks,
    /// New content is not pinned from a member that leaves.
    StayingOrigins,
    /// A change of Raft's members has no effect if its learner is no master by then.
    JudgedLearners,
    /// Roots have versions, and the index has segments.
    Index,
    /// Failures of forwarded operations keep their reason.
    FailureReasons,
    /// Masters summarize the states of all pins for other members.
    PinSummary,
    /// Cluster time does not follow large jumps of the masters' clocks until they are confirmed.
    GuardedTime,
    /// Heartbeats say that a member's data directory is on volatile storage.
    VolatileStorage,
    /// There are key-value tables.
    Records,
    /// There are mutable files.
    Files,
    /// A claim may keep only its root block.
    DirectPins,
    /// Tasks may use the Rabin and Buzhash chunkers.
    RollingChunkers,
    /// There are named users and tokens, measured sizes and an audit log; forwarded operations carry a credential.
    Users,
    /// A pin has the origins of all its claims.
    MergedOrigins,
    /// The leader commits alerts, members report their health to it, and the configuration has thresholds.
    Alerts,
    /// Replicas can be rebalanced.
    Rebalancing,
    /// Masters provide the overview for other members.
    Overview,
    /// A reassignment keeps a complete replica that the pin needs by the time it is applied.
    GuardedReleases,
    /// The leader describes the cluster for capacity planning.
    Describing,
    /// There are remotes, and claims without replicas.
    Remotes,
    /// Fan-outs run in batches, and have a result directory.
    Batches,
    /// Tasks can reserve GPUs.
    Gpus,
    /// Claims record their source, and one command renames or replaces them.
    TypedClaims,
    /// Replicas are released for a remote copy only with fresh evidence that it is intact.
    CheckedCopies,
    /// Mutable files have remote copies, and a namespace can be reset.
    RemoteFiles,
    /// Health covers mutable files, archives, names, follows and garbage collection.
    FullHealth,
    /// A leaving member is removed only after it has said what it still keeps.
    ConfirmedLeave,
    /// Each key-value table has its own size limit, views send their rows in parts, and denylists are imported whole.
    TableBudgets,
    /// The cluster remembers the last offer that it accepted from each joining node.
    Receipts,
    /// Holders verify the size of every pin.
    VerifiedSizes,
    /// Partial replicas that do not fit are released.
    DiscardedPartials,
    /// Members report failed disks.
    DiskAlerts,
    /// A member sends all blocks of a path in one response.
    PathRequests,
    /// Small writes are pushed to their holders, and committed with the receipts.
    Pushes,
    /// Shared secrets admit members, and members can be retired.
    Secrets,
    /// Members name the hosts that they run on.
    Hosts,
    /// There are sites, whose IPNS keys the masters hold.
    Sites,
    /// Masters and workers act for named users, who own their tasks' outputs and their recovered files.
    Delegation,
    /// There is private content, and links that share it.
    Private,
    /// Remotes can be encrypted.
    EncryptedRemotes,
    /// Pins can be spread and erasure-coded.
    Layouts,
    /// An automatic change of role has no effect if it is not due at its committed time.
    TimedDecisions,
    /// Masters say whether a block that no member has is the root of a private pin.
    PrivateRoots,
}

impl Level {
    /// That of clusters in which nobody has ever committed one.
    pub const FIRST: Self = Self(1);
    /// The highest one that this program knows.
    pub const KNOWN: Self = Self(17);

    /// Whether a feature may be used.
    pub fn has(self, feature: Feature) -> bool {
        let since = match feature {
            Feature::Settings | Feature::NamedFields | Feature::LevelInTokens => 2,
            Feature::Claims | Feature::SharedTokens => 3,
            Feature::Config
            | Feature::Probes
            | Feature::Cordons
            | Feature::RunningRoles
            | Feature::Referrals
            | Feature::ViewParts => 4,
            Feature::Tasks | Feature::StayingOrigins | Feature::JudgedLearners => 5,
            Feature::Index => 6,
            Feature::FailureReasons
            | Feature::PinSummary
            | Feature::VolatileStorage
            | Feature::Records
            | Feature::GuardedTime => 7,
            Feature::Files | Feature::DirectPins | Feature::RollingChunkers => 8,
            Feature::Users | Feature::MergedOrigins => 9,
            Feature::Alerts
            | Feature::Rebalancing
            | Feature::Overview
            | Feature::GuardedReleases
            | Feature::Describing => 10,
            Feature::Remotes => 11,
            Feature::Batches | Feature::Gpus => 12,
            Feature::TypedClaims
            | Feature::CheckedCopies
            | Feature::RemoteFiles
            | Feature::FullHealth
            | Feature::ConfirmedLeave => 13,
            Feature::TableBudgets
            | Feature::Receipts
            | Feature::VerifiedSizes
            | Feature::DiscardedPartials
            | Feature::DiskAlerts
            | Feature::PathRequests
            | Feature::Pushes => 14,
            Feature::Secrets | Feature::Hosts | Feature::Sites => 15,
            Feature::Delegation | Feature::Private | Feature::EncryptedRemotes => 16,
            Feature::Layouts | Feature::TimedDecisions | Feature::PrivateRoots => 17,
        };
        self.0 >= since
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A member's software version.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct Program {
    /// The version of the binary.
    pub version: String,
    /// The highest cluster version that its binary supports.
    pub level: Level,
}

impl Program {
    /// What this node runs.
    pub fn own() -> Self {
        Self { version: env!("CARGO_PKG_VERSION").into(), level: Level::KNOWN }
    }
}
