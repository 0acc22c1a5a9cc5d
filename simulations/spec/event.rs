//! Faults and an operator's actions: when they happen, to whom, and the keys that each kind takes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use ipfs_kit_core::member::Role;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Settings;
use super::members::{Count, Members};
use crate::input::units::{Percent, Text, Time, scalar};
use crate::world::remote::FailureMode;

/// The keys that a kind of entry takes, apart from those that all entries of its list take.
pub trait Keys: Copy + Serialize {
    /// The required ones, and the optional ones.
    fn keys(self) -> (&'static [&'static str], &'static [&'static str]);

    /// As it is written in a file.
    fn name(self) -> String {
        let name = serde_json::to_value(self).ok();
        name.as_ref().and_then(|name| name.as_str()).unwrap_or_default().to_owned()
    }
}

/// Something that goes wrong.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// The process is killed.
    #[default]
    Crash,
    /// The machine loses power, and with it any part of what was not synced.
    PowerLoss,
    /// The process is paused, as by SIGSTOP.
    Freeze,
    /// The members are cut off from all other machines, in one `direction` or both.
    Partition,
    /// The members don't reach each other, while all others reach them.
    CutLink,
    /// The members' connections are reset once.
    Disconnect,
    /// The node's network component fails once.
    NetworkFailure,
    /// Messages are lost at a `rate`; `resets` is the share that breaks its connection.
    PacketLoss,
    /// Messages take up to `latency`; those at a `rate` take up to `spike` longer.
    Latency,
    /// Gossip is lost at a `rate`; `duplicates` is the share that arrives twice.
    GossipLoss,
    /// Messages to and from the members take `factor` times as long.
    SlowNetwork,
    /// Every disk operation takes up to `latency`.
    SlowDisk,
    /// Writes of the Raft log take up to `latency`.
    SlowLog,
    /// The disk accepts no more data.
    FullDisk,
    /// One disk for blocks gives I/O errors; it needs the `disks` check.
    DiskFailure,
    /// The files of one such disk are not found.
    Unmount,
    /// The disk's next sync fails.
    SyncFailure,
    /// Garbage collection runs once.
    Gc,
    /// The wall clock is wrong `by` seconds or minutes.
    ClockSkew,
    /// The wall clock is wrong `by` hours or more.
    ClockJump,
    /// The wall clock gains `ppm` parts per million.
    ClockDrift,
    /// All wall clocks move forward `by` a time that no monotonic clock counts, as while machines are off.
    SkipTime,
    /// A supervised `component` panics.
    ComponentPanic,
    /// A supervised `component` is dropped.
    ComponentKill,
    /// One of the components' background tasks, the `nth`, panics when it next runs.
    TaskPanic,
    /// One of the components' background tasks, the `nth`, stalls for `latency` when it next runs.
    TaskStall,
    /// Requests to the remote fail in some `mode`: all of them, or those at a `rate`.
    RemoteFailure,
    /// The seed draws faults of some `kinds` from `at` to `until`; each ends by then.
    Random,
}

impl Keys for FaultKind {
    fn keys(self) -> (&'static [&'static str], &'static [&'static str]) {
        match self {
            Self::Crash
            | Self::PowerLoss
            | Self::Freeze
            | Self::CutLink
            | Self::FullDisk
            | Self::DiskFailure
            | Self::Unmount => (&["members"], &["for"]),
            Self::Partition => (&["members"], &["for", "direction"]),
            Self::Disconnect | Self::NetworkFailure | Self::SyncFailure | Self::Gc => {
                (&["members"], &[])
            }
            Self::PacketLoss => (&["rate"], &["for", "resets"]),
            Self::Latency => (&["latency"], &["for", "rate", "spike"]),
            Self::GossipLoss => (&["rate"], &["for", "duplicates"]),
            Self::SlowNetwork => (&["members", "factor"], &["for"]),
            Self::SlowDisk | Self::SlowLog => (&["members", "latency"], &["for"]),
            Self::ClockSkew | Self::ClockJump => (&["members", "by"], &["for"]),
            Self::ClockDrift => (&["members", "ppm"], &["for"]),
            Self::SkipTime => (&["by"], &[]),
            Self::ComponentPanic | Self::ComponentKill => (&["members"], &["component", "nth"]),
            Self::TaskPanic => (&["members"], &["nth"]),
            Self::TaskStall => (&["members", "latency"], &["nth"]),
            Self::RemoteFailure => (&["mode"], &["for", "rate", "latency"]),
            Self::Random => (&[], &["kinds"]),
        }
    }
}

impl FaultKind {
    /// Whether it goes on until it is ended.
    #[must_use]
    pub fn lasts(self) -> bool {
        self.keys().1.contains(&"for")
    }
}

/// A family of random faults.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum RandomKind {
    /// One node crashes or loses power. These alone never take the masters' majority.
    Crash,
    /// Several nodes do so at once, possibly all.
    CrashMany,
    /// Up to half of the machines are cut off.
    Partition,
    /// Up to 30 % of messages are lost.
    PacketLoss,
    /// Long and uneven delays.
    Latency,
    /// Gossip is lost or arrives twice.
    GossipLoss,
    /// A machine's connections are reset.
    Disconnect,
    /// A node's network component fails.
    NetworkFailure,
    /// A supervised component panics or is dropped.
    Component,
    /// A disk fails to sync.
    SyncFailure,
    /// A machine's messages are slow.
    SlowNetwork,
    /// A master's Raft log is slow.
    SlowLog,
    /// A wall clock is wrong by up to two minutes, or drifts.
    Clock,
    /// A component that writes fails repeatedly while its disk is slow.
    Restarts,
    /// Garbage collection runs, sometimes on a slow disk.
    Gc,
    /// A node is paused.
    Freeze,
    /// Two masters don't reach each other.
    CutLink,
    /// A component's background task panics or stalls.
    Task,
}

/// Something that an operator does. It is tried for a minute; if it is still refused, the run fails.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ActionKind {
    /// Spares join, as workers or with another `role`.
    #[default]
    Join,
    /// The nodes stop in order, and start again after `for`.
    Restart,
    /// The members become masters.
    Promote,
    /// The members become workers.
    Demote,
    /// The members get no new replicas or tasks.
    Cordon,
    /// The members are no longer cordoned.
    Uncordon,
    /// The members' replicas move to others.
    Drain,
    /// The members are drained and leave.
    Leave,
    /// The members are removed without being drained.
    Remove,
    /// The member becomes the leader.
    TransferLeader,
    /// Rebalancing starts.
    Rebalance,
    /// Cluster `settings` change.
    Configure,
}

impl Keys for ActionKind {
    fn keys(self) -> (&'static [&'static str], &'static [&'static str]) {
        match self {
            Self::Join => (&["members"], &["role"]),
            Self::Restart => (&["members"], &["for"]),
            Self::Rebalance => (&[], &[]),
            Self::Configure => (&["settings"], &[]),
            _ => (&["members"], &[]),
        }
    }
}

/// Which messages a partition drops.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Direction {
    /// Those to and from the members.
    #[default]
    Both,
    /// Those from the members.
    Outbound,
    /// Those to the members.
    Inbound,
}

/// A duration with a sign, in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Offset(pub i64);
scalar!(Offset, {"type": "string", "description": "A duration that may be negative, such as -14h."});

impl FromStr for Offset {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let ms = text.strip_prefix(['-', '+']).unwrap_or(text).parse::<Time>()?.0.cast_signed();
        Ok(Self(if text.starts_with('-') { -ms } else { ms }))
    }
}

impl fmt::Display for Offset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.0 < 0 { "-" } else { "" }, Time(self.0.unsigned_abs()))
    }
}

/// One entry of `faults` or `actions`. Its kind says which of the keys from `for` on it takes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "{K}Entry")]
pub struct Event<K> {
    /// What happens.
    pub kind: K,
    /// To whom. If nobody matches at that time, the event waits.
    #[serde(default, skip_serializing_if = "Members::is_empty")]
    pub members: Members,
    /// Chooses so many of the `members` at random, among those that are not down.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<Count>,
    /// Takes the `members` one at a time, this far apart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stagger: Option<Time>,
    /// When it happens first. Default: 0s.
    #[serde(default)]
    pub at: Time,
    /// Repeats it at this interval.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub every: Option<Time>,
    /// Ends the repetition. Default: the scenario's duration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
    /// The chance that it happens each time. Default: 100%.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub probability: Option<Percent>,
    /// How long it lasts. Default: a fault lasts until the final checks.
    #[serde(rename = "for", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<Time>,
    /// Of a partition. Default: both.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub direction: Option<Direction>,
    /// Of a failure of the remote.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<FailureMode>,
    /// The share of messages that is affected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate: Option<Percent>,
    /// The share of messages at which their connection breaks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resets: Option<Percent>,
    /// The share of gossip messages that arrives twice.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duplicates: Option<Percent>,
    /// The longest delay.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latency: Option<Time>,
    /// The longest additional delay.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub spike: Option<Time>,
    /// How many times as long.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub factor: Option<u16>,
    /// How far a clock moves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by: Option<Offset>,
    /// A clock's gain in parts per million; negative if it is slow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ppm: Option<i16>,
    /// A path in the supervision tree, such as /node/store.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub component: Option<Text>,
    /// Which of those that run, counted in path order and wrapping around. Default: 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nth: Option<u16>,
    /// Of random faults. Default: the seed draws some.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub kinds: BTreeSet<RandomKind>,
    /// Of a member that joins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    /// Cluster settings by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: Settings,
}

impl<K: Default> Event<K> {
    /// One without members and parameters.
    pub fn new(kind: K, at_ms: u64) -> Self {
        Self { kind, at: Time(at_ms), ..Self::default() }
    }
}
