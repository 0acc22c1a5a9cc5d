//! The format of a description, and its limits. The comments on fields are also the schema's.

use std::fmt;
use std::str::FromStr;

use ipfs_kit_actors::node::settings::Timing;
use ipfs_kit_core::layout::Code;
use ipfs_kit_core::limits::REPLICAS_MAX;
use ipfs_kit_core::member::{HoldChoice, Role};
use ipfs_kit_core::setting::config::{Config, Key};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::input::Mistake;
use crate::input::units::{Lined, Size, Text, Time, scalar};

pub(super) const PINS_MAX: u64 = 10_000_000;
/// More than `cluster describe` can write, which is one for each number of replicas and power of two.
const PIN_GROUPS_MAX: usize = 5_000;
/// Of all replicas together, so that no sum of sizes overflows.
const BYTES_MAX: u128 = 1 << 60;
const QUESTIONS_MAX: usize = 100;
const SAMPLE_DEFAULT: u64 = 20_000;
const SAMPLE_MIN: u64 = 1_000;
/// Most pins that are placed, which limits memory.
pub(super) const SAMPLE_MAX: u64 = 1_000_000;

/// A cluster, its pins, and questions about it.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Description {
    /// Groups of equal members. At least one member is a master.
    pub(super) members: Vec<Lined<MemberGroup>>,
    /// The settings that limit repair and rebalancing.
    #[serde(default)]
    pub(super) settings: Settings,
    /// Groups of equal pins; at most 10 million pins in all.
    pub(super) pins: Vec<Lined<PinGroup>>,
    /// Default: losing the member and the zone that hold the most bytes, and adding a worker like that member.
    #[serde(default)]
    pub(super) questions: Vec<Lined<Question>>,
    /// Most pins that a question is played with, from 1000 to 1000000. More is slower and more exact. Default: 20000.
    sample: Option<Lined<u64>>,
    /// Text that is repeated with the answers.
    #[serde(default)]
    pub(super) notes: Vec<Text>,
}

/// Members that differ only in their names.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct MemberGroup {
    /// The name of a single member; several are named NAME-1, NAME-2 and so on. Default: the role with a number.
    pub(super) name: Option<Text>,
    /// Number of members. Default: 1.
    pub(super) count: Option<u64>,
    /// Default: worker.
    pub(super) role: Option<Role>,
    /// The failure domain. Default: each member is its own.
    pub(super) zone: Option<Text>,
    /// The machine that they share. Default: each member has its own.
    pub(super) host: Option<Text>,
    /// The share of each in placement. Default: one for each GiB of capacity, or 1 without a capacity.
    pub(super) weight: Option<u32>,
    /// The storage limit of each. Default: unlimited.
    pub(super) capacity: Option<Size>,
    /// Bytes per second that the link of each carries, in each direction.
    pub(super) bandwidth: Size,
    /// The setting of that name, in bytes per second. Default: 0B, which is no limit.
    #[serde(rename = "transfer.max")]
    pub(super) transfer_max: Option<Size>,
    /// The setting of that name, in bytes per second. Default: 0B, which is no limit.
    #[serde(rename = "transfer.repair_max")]
    pub(super) repair_max: Option<Size>,
    /// Whether they may hold replicas, as pins.masters_hold says for a master. Default: auto.
    pub(super) holds: Option<HoldChoice>,
    /// Whether they keep their replicas and get no new ones.
    #[serde(default)]
    pub(super) cordoned: bool,
}

/// Settings of the cluster, with the product's defaults.
#[derive(Clone, Copy, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Settings {
    /// Time without a heartbeat after which a member counts as away.
    #[serde(rename = "cluster.lease")]
    lease: Option<Time>,
    /// How long a member may be away before its replicas are replaced.
    #[serde(rename = "members.repair_grace")]
    repair_grace: Option<Time>,
    /// Bytes per second that rebalancing may move in the whole cluster.
    #[serde(rename = "rebalance.bandwidth")]
    rebalance_bandwidth: Option<RebalanceBandwidth>,
}

impl Settings {
    /// From a member's last heartbeat until it counts as lost.
    pub(super) fn detection_ms(&self) -> u64 {
        let lease_ms = self.lease.map_or(Timing::default().lease_ms, |time| time.0);
        let default_grace_ms = Config::default().number(Key::RepairGrace);
        lease_ms + self.repair_grace.map_or(default_grace_ms, |time| time.0)
    }

    /// `None` is no limit, and 0 pauses rebalancing.
    pub(super) fn rebalance_bytes_s(&self) -> Option<u64> {
        self.rebalance_bandwidth.map_or(Key::RebalanceBandwidth.info().default, |it| it.0)
    }
}

#[derive(Clone, Copy, Debug)]
struct RebalanceBandwidth(Option<u64>);
scalar!(RebalanceBandwidth, {"type": ["string", "integer"], "description": "A size, or none for no limit."});

impl FromStr for RebalanceBandwidth {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Key::RebalanceBandwidth.info().parse(text).map(Self)
    }
}

impl fmt::Display for RebalanceBandwidth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Key::RebalanceBandwidth.info().show(self.0))
    }
}

/// Pins that have the same size and number of replicas.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PinGroup {
    /// Number of pins.
    pub(super) count: u64,
    /// The size of one replica of one pin.
    pub(super) size: Size,
    /// The target number of replicas, from 1 to 64. It is required without `erasure`.
    pub(super) replicas: Option<u16>,
    /// Whether the pins are cut into parts, each of which has those replicas.
    #[serde(default)]
    pub(super) spread: bool,
    /// An erasure code such as 4+2, in place of replicas.
    pub(super) erasure: Option<Code>,
}

/// One change to the described cluster. It has exactly one key.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Question {
    /// The name of a member that fails permanently.
    pub(super) lose_member: Option<Text>,
    /// A zone whose members all fail permanently, at the same time.
    pub(super) lose_zone: Option<Text>,
    /// Members that join, followed by a run of rebalancing.
    pub(super) add: Option<Vec<Lined<MemberGroup>>>,
}

impl Description {
    pub(super) fn sample(&self) -> u64 {
        self.sample.as_ref().map_or(SAMPLE_DEFAULT, |sample| sample.value)
    }

    /// Checks all but the members, which `machines` does.
    pub(super) fn check_limits(&self) -> Result<(), Mistake> {
        if let Some(sample) = &self.sample
            && !(SAMPLE_MIN..=SAMPLE_MAX).contains(&sample.value)
        {
            let message = format!("sample must be from {SAMPLE_MIN} to {SAMPLE_MAX}");
            return Err(Mistake::at(sample.line, message));
        }
        if let Some(question) = self.questions.get(QUESTIONS_MAX) {
            let message = format!("there are more than {QUESTIONS_MAX} questions");
            return Err(Mistake::at(question.line, message));
        }
        let (mut pins, mut bytes) = (0_u64, 0_u128);
        for (at, group) in self.pins.iter().enumerate() {
            let mistake = |message: String| Err(Mistake::at(group.line, message));
            if at == PIN_GROUPS_MAX {
                return mistake(format!("there are more than {PIN_GROUPS_MAX} groups of pins"));
            }
            if group.count == 0 {
                return mistake("count must be at least 1".to_owned());
            }
            let replicas = match (group.replicas, group.erasure.filter(|it| it.is_erasure())) {
                (Some(replicas @ 1..=REPLICAS_MAX), None) if group.erasure.is_none() => replicas,
                (Some(_), None) if group.erasure.is_none() => {
                    return mistake(format!("replicas must be from 1 to {REPLICAS_MAX}"));
                }
                (None, Some(code)) if !group.spread => code.shards().div_ceil(code.data()) as u16,
                _ => {
                    return mistake(
                        "pins have either replicas, or erasure with a code such as 4+2".to_owned(),
                    );
                }
            };
            pins = pins.saturating_add(group.count);
            if pins > PINS_MAX {
                return mistake(format!("there are more than {PINS_MAX} pins"));
            }
            bytes += u128::from(group.count * u64::from(replicas)) * u128::from(group.size.0);
            if bytes > BYTES_MAX {
                return mistake("all replicas together are over the limit of 1 EiB".to_owned());
            }
        }
        Ok(())
    }
}
