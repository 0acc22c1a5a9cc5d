//! Scenario files: a cluster, its workload, its faults, an operator's actions and what is expected.
//!
//! These types are the format: the schema is generated from them. The built-in story is such a scenario too
//! ([`story`]), so whatever fails can be written to a file and shrunk.

pub mod event;
mod expand;
pub mod members;
pub mod random;
pub mod shipped;
pub mod story;
#[cfg(test)]
mod tests;
mod validate;
pub mod workload;

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::alert::AlertKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::event::{ActionKind, Event, FaultKind};
use self::workload::Workload;
use crate::cluster::Sabotage;
use crate::input::units::{Lined, Percent, Size, Text, Time};
use crate::input::{self, Mistake};
use crate::layout::Layout;

/// What happens to a simulated cluster, and what is expected of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Shown in results. Default: the file's name.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// The question that the scenario answers; shown in the report.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// The seed that is played unless the command names others. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// The machines and their settings.
    pub cluster: Lined<ClusterSpec>,
    /// Planted bugs: parts of the product that are switched off, to see that the checks notice.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub disable: BTreeSet<Sabotage>,
    /// Built-in checks that run before the scenario's time begins.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub checks: BTreeSet<Check>,
    /// How long the workload and the faults go on. Time 0 is when the cluster has formed and is at rest.
    pub duration: Lined<Time>,
    /// What users do.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub workload: Vec<Lined<Workload>>,
    /// What goes wrong.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<Lined<Event<FaultKind>>>,
    /// What an operator does.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub actions: Vec<Lined<Event<ActionKind>>>,
    /// What must hold, in addition to the invariants that every run checks.
    #[serde(default, skip_serializing_if = "Expectations::is_empty")]
    pub expect: Expectations,
    /// Whether all faults are healed at the end, the cluster must converge, and every byte is read back.
    #[serde(default = "yes", skip_serializing_if = "is_true")]
    pub final_checks: bool,
}

fn yes() -> bool {
    true
}

fn is_true(value: &bool) -> bool {
    *value
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The machines are named m1, m2, .. (masters), w1, .. (workers), l1, .. (leechers) and s1, .. (spares).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClusterSpec {
    /// Members that begin as masters.
    pub masters: usize,
    /// Members that begin as workers.
    #[serde(default, skip_serializing_if = "is_default")]
    pub workers: usize,
    /// Members that begin as leechers.
    #[serde(default, skip_serializing_if = "is_default")]
    pub leechers: usize,
    /// Machines that are not members until an action lets them join.
    #[serde(default, skip_serializing_if = "is_default")]
    pub spares: usize,
    /// The machines are assigned in turn to zone-0, zone-1, .. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zones: Option<usize>,
    /// Each node's storage limit. Default: 1GiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_capacity: Option<Size>,
    /// A disk operation takes up to this long. Default: 1ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_latency: Option<Time>,
    /// One-way latency of a message, which varies by a quarter. Default: 1 to 3 ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link_latency: Option<Time>,
    /// Bytes per second that each machine can send. Default: 100MB for each message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link_bandwidth: Option<Size>,
    /// Each node's setting `transfer.repair_max`, in bytes per second. Default: no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair_max: Option<Size>,
    /// Cluster settings, such as `members.repair_grace: 10s`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: Settings,
}

/// Cluster settings by name.
pub type Settings = BTreeMap<String, Lined<Text>>;

impl ClusterSpec {
    /// Its machines.
    #[must_use]
    pub fn layout(&self) -> Layout {
        let Self { masters, workers, leechers, spares, .. } = *self;
        Layout { masters, workers, leechers, spares, zones: self.zones.unwrap_or(1) }
    }
}

/// A built-in check.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Check {
    /// The demo's story: add content, lose a holder and the leader, and read everything back.
    Demo,
    /// Every node has three disks for blocks. One disk is wiped, and its replicas must be fetched again.
    Disks,
    /// Bulk pinning must not delay single adds.
    BulkPinning,
    /// A pin with a TTL of 12 hours must outlast wrong clocks; compared during the final checks.
    Ttl,
    /// Forms the cluster from seeds and secrets, under crashes, partitions and wiped volumes.
    Unattended,
    /// A pin is converted to an erasure code while its parity is delayed. Needs three zones.
    Conversion,
}

/// Each is measured from time 0. A wait that is under way when the duration ends is followed to its end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Expectations {
    /// Most pins that may at any time have no complete replica on a running member, and no copy on a remote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unavailable_pins: Option<u64>,
    /// Longest time without a leader that a majority of the masters follows and reaches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader_within: Option<Time>,
    /// Longest time with fewer running, voting masters than at the beginning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_master_within: Option<Time>,
    /// Longest time for which a pin has fewer complete replicas on running members than its target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repaired_within: Option<Time>,
    /// Largest share of requests that may fail or get no answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_requests: Option<Percent>,
    /// Fewest tasks that must succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub succeeded_tasks: Option<u64>,
    /// Most elections that may produce a leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elections: Option<u64>,
    /// Largest deviation of a running worker's bytes from their mean, at the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub imbalance: Option<Percent>,
    /// Alerts that must be raised at some time.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub alerts: BTreeSet<AlertKind>,
}

impl Expectations {
    /// Whether nothing is expected.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        is_default(self)
    }
}

impl Scenario {
    /// Parses and validates a file's text.
    pub fn parse(text: &str) -> Result<Self, Mistake> {
        let scenario: Self = input::parse(text)?;
        scenario.validate()?;
        Ok(scenario)
    }

    /// The text that [`Scenario::parse`] reads.
    #[must_use]
    pub fn to_yaml(&self) -> String {
        ipfs_kit_yaml::write(self).expect("its keys are strings and its values are plain")
    }
}
