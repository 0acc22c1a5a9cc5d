//! What the users of a scenario do.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::event::Keys;
use super::members::Members;
use crate::input::units::{Size, Time};

/// Users of one kind have streams below this number.
pub const STREAMS: u8 = 64;
/// The size of a file unless the workload names one.
pub const SIZE: Size = Size(16 << 10);
/// The replicas of a pin unless the workload names a number.
pub const REPLICAS: u16 = 2;

/// A kind of user.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum WorkloadKind {
    /// Adds `count` files before time 0.
    #[default]
    Preload,
    /// Adds a new file, and waits for its replicas.
    Adds,
    /// Pins content that was added before, under another name.
    Pins,
    /// Reads content that was added before, and compares every byte.
    Reads,
    /// Submits a task that runs for `run_time`.
    Tasks,
    /// Writes a new file to the cluster's mutable files.
    FileWrites,
    /// Adds, pins, reads and unpins at random, with TTLs, constraints and garbage collection.
    RandomPins,
    /// Submits, cancels and retries tasks of all shapes.
    RandomTasks,
    /// Queries, flushes, compacts and rebuilds the index.
    RandomIndex,
    /// Creates and lists mutable files, at the same moments as other such users.
    RandomFiles,
    /// Reads and overwrites a few pins that such users share; the history must be linearizable.
    SharedPins,
    /// Likewise with a few mutable files.
    SharedFiles,
    /// Promotes, demotes, drains, switches off, replaces and adds members, and changes settings.
    RandomOperator,
    /// Starts, stops and configures rebalancing.
    RandomRebalancing,
    /// Adds an S3 remote, and then adds, archives, restores, reads and unpins content that has a copy there.
    RandomRemote,
}

impl Keys for WorkloadKind {
    fn keys(self) -> (&'static [&'static str], &'static [&'static str]) {
        match self {
            Self::Preload => (&["count"], &["size", "replicas"]),
            Self::Adds => (&["every"], &["from", "until", "via", "size", "replicas"]),
            Self::Pins => (&["every"], &["from", "until", "via", "replicas"]),
            Self::Reads | Self::FileWrites => (&["every"], &["from", "until", "via"]),
            Self::Tasks => (&["every"], &["from", "until", "via", "run_time"]),
            Self::RandomPins | Self::RandomFiles | Self::SharedPins | Self::SharedFiles => {
                (&[], &["from", "until", "stream"])
            }
            Self::RandomTasks
            | Self::RandomIndex
            | Self::RandomOperator
            | Self::RandomRebalancing
            | Self::RandomRemote => (&[], &["from", "until"]),
        }
    }
}

/// One user. Its kind says which of the other keys it takes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Workload {
    /// What it does.
    pub kind: WorkloadKind,
    /// Tells random users of one kind apart, and selects their random choices. Default: 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stream: Option<u8>,
    /// The interval between requests. It does not wait for answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub every: Option<Time>,
    /// When it begins. Default: 0s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<Time>,
    /// When it ends. Default: the scenario's duration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
    /// Each request goes to one of these that runs. Default: masters and workers.
    #[serde(default, skip_serializing_if = "Members::is_empty")]
    pub via: Members,
    /// The number of files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<u32>,
    /// The size of each file. Default: 16KiB.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size: Option<Size>,
    /// The minimum and target number of replicas. Default: 2.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u16>,
    /// How long a task runs. Default: 1s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run_time: Option<Time>,
}

impl Workload {
    /// When it begins and ends in a scenario of this duration, in milliseconds.
    #[must_use]
    pub fn window(&self, duration: Time) -> (u64, u64) {
        (self.from.unwrap_or_default().0, self.until.unwrap_or(duration).min(duration).0)
    }

    /// The requests of a user with a fixed rate or count; 0 for a random one.
    #[must_use]
    pub fn requests(&self, duration: Time) -> u64 {
        let (from_ms, until_ms) = self.window(duration);
        let at_rate = self.every.map(|it| until_ms.saturating_sub(from_ms).div_ceil(it.0.max(1)));
        at_rate.or(self.count.map(u64::from)).unwrap_or_default()
    }
}
