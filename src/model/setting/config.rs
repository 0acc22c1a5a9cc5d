//! The cluster's configuration: values that hold for every member, with their history. What concerns one node alone
//! stands in that node's own file.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::LeecherLimits;
use super::value::{DAY_MS, Form, HOUR_MS, MIB, SECOND_MS};
use crate::id::NodeId;
use crate::limits::{MASTERS_MAX, REPLICAS_MAX, TASK_ITEMS_MAX};

mod alerts;
mod erasure;

/// The word for a value that is not there.
pub const NONE: &str = "none";

/// Revisions that are remembered; to older ones there is no way back.
pub const HISTORY_MAX: usize = 32;

/// One value of the configuration. Further ones are added at the end.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug)]
pub enum Key {
    /// Default minimum of copies.
    ReplicasMin,
    /// Default target of copies.
    ReplicasMax,
    /// How long a member may be away before its copies are replaced.
    RepairGrace,
    /// Masters that there shall be.
    MastersWanted,
    /// How long a master may be lost before another member takes its place.
    ReplaceAfter,
    /// Most copies of what a leecher's users pin.
    LeecherReplicas,
    /// Most bytes that the users of one leecher pin.
    LeecherBytes,
    /// Longest life of what a leecher's users pin.
    LeecherLife,
    /// Memory of a master.
    MasterMemory,
    /// Free disk space of a master.
    MasterDisk,
    /// How long a master's disk may take for a small durable write.
    MasterSync,
    /// How long the way from one master to another and back may take.
    MasterRoundTrip,
    /// How long a candidate for the role of master has been up.
    MasterUptime,
    /// Disorderly starts within a day that such a candidate may have had.
    MasterRestarts,
    /// Free disk space of a worker.
    WorkerDisk,
    /// The pause between two changes of role that the cluster makes by itself.
    Cooldown,
    /// Most unfinished items of the tasks of one leecher's users.
    LeecherTasks,
    /// How long a condition holds before its alert is raised.
    AlertAfter,
    /// Usage of storage that raises an alert.
    AlertDiskPercent,
    /// Time until storage is full that raises an alert.
    AlertDiskTimeLeft,
    /// Restarts that raise an alert.
    AlertRestarts,
    /// The period in which they are counted.
    AlertRestartWindow,
    /// Clock difference that raises an alert.
    AlertClockSkew,
    /// Write latency of a master that raises an alert.
    AlertSyncMax,
    /// Whether the leader starts rebalancing by itself.
    RebalanceAuto,
    /// Bytes per second that rebalancing may move.
    RebalanceBandwidth,
    /// The code that large pins get once they have settled.
    ErasureCode,
    /// How long that takes.
    ErasureAfter,
    /// What counts as large.
    ErasureSize,
    /// The size above which mutable files are spread.
    FilesSpread,
}

/// What is known of a value.
#[derive(Clone, Copy, Debug)]
pub struct KeyInfo {
    /// Which.
    pub key: Key,
    /// As people write it.
    pub name: &'static str,
    /// What it looks like, and between which bounds.
    pub form: Form,
    /// Whether it may be `none`.
    pub may_be_none: bool,
    /// What holds as long as nobody has said anything; `None` is `none`.
    pub default: Option<u64>,
    /// One sentence for help.
    pub help: &'static str,
}

/// Every value, in the order of the listing.
pub static KEYS: &[KeyInfo] = &[
    KeyInfo {
        key: Key::ReplicasMin,
        name: "pins.replicas_min",
        form: Form::Count { min: 1, max: REPLICAS_MAX as u64 },
        may_be_none: false,
        default: Some(2),
        help: "Default minimum number of replicas of a pin; add waits for this many.",
    },
    KeyInfo {
        key: Key::ReplicasMax,
        name: "pins.replicas_max",
        form: Form::Count { min: 1, max: REPLICAS_MAX as u64 },
        may_be_none: false,
        default: Some(3),
        help: "Default target number of replicas of a pin; extra replicas are removed.",
    },
    KeyInfo {
        key: Key::RepairGrace,
        name: "members.repair_grace",
        form: Form::Duration { min_ms: 0, max_ms: 30 * DAY_MS },
        may_be_none: false,
        default: Some(60 * SECOND_MS),
        help: "How long a member may be down before its replicas are recreated on other members.",
    },
    KeyInfo {
        key: Key::RebalanceAuto,
        name: "rebalance.auto",
        form: Form::Switch,
        may_be_none: false,
        default: Some(0),
        help: "Whether the leader starts rebalancing when replicas are misplaced or uneven.",
    },
    KeyInfo {
        key: Key::RebalanceBandwidth,
        name: "rebalance.bandwidth",
        form: Form::Size,
        may_be_none: true,
        default: Some(32 * MIB),
        help: "Average bytes per second that rebalancing may move in the whole cluster; 0 pauses it.",
    },
    erasure::CODE,
    erasure::AFTER,
    erasure::SIZE_MIN,
    erasure::SPREAD_FILES,
    KeyInfo {
        key: Key::MastersWanted,
        name: "masters.wanted",
        form: Form::Odd { max: MASTERS_MAX as u64 },
        may_be_none: true,
        default: None,
        help: "Number of masters to maintain by promoting workers. none: managed manually.",
    },
    KeyInfo {
        key: Key::ReplaceAfter,
        name: "masters.replace_after",
        form: Form::Duration { min_ms: SECOND_MS, max_ms: 30 * DAY_MS },
        may_be_none: true,
        default: Some(10 * 60 * SECOND_MS),
        help: "How long a master may be lost before a worker replaces it. none: replace manually.",
    },
    KeyInfo {
        key: Key::Cooldown,
        name: "masters.cooldown",
        form: Form::Duration { min_ms: 0, max_ms: DAY_MS },
        may_be_none: false,
        default: Some(60 * SECOND_MS),
        help: "Minimum interval between automatic role changes.",
    },
    KeyInfo {
        key: Key::LeecherReplicas,
        name: "leechers.replicas_max",
        form: Form::Count { min: 0, max: REPLICAS_MAX as u64 },
        may_be_none: true,
        default: None,
        help: "Maximum number of replicas of a pin made through a leecher.",
    },
    KeyInfo {
        key: Key::LeecherBytes,
        name: "leechers.bytes_max",
        form: Form::Size,
        may_be_none: true,
        default: None,
        help: "Maximum total bytes pinned by the users of one leecher.",
    },
    KeyInfo {
        key: Key::LeecherLife,
        name: "leechers.life_max",
        form: Form::Duration { min_ms: 0, max_ms: 3_650 * DAY_MS },
        may_be_none: true,
        default: None,
        help: "Maximum TTL of a pin made through a leecher.",
    },
    KeyInfo {
        key: Key::LeecherTasks,
        name: "leechers.tasks_max",
        form: Form::Count { min: 0, max: TASK_ITEMS_MAX as u64 },
        may_be_none: false,
        default: Some(0),
        help: "Maximum unfinished tasks for the users of one leecher; each fan-out item counts.",
    },
    KeyInfo {
        key: Key::MasterMemory,
        name: "floors.master.memory_min",
        form: Form::Size,
        may_be_none: true,
        default: Some(512 * MIB),
        help: "Minimum memory of a master, which keeps the whole replicated state in memory.",
    },
    KeyInfo {
        key: Key::MasterDisk,
        name: "floors.master.disk_min",
        form: Form::Size,
        may_be_none: true,
        default: Some(1024 * MIB),
        help: "Minimum free disk space of a master, for its log and two state checkpoints.",
    },
    KeyInfo {
        key: Key::MasterSync,
        name: "floors.master.sync_max",
        form: Form::Duration { min_ms: 1, max_ms: HOUR_MS },
        may_be_none: true,
        default: Some(50),
        help: "Maximum latency of a small durable write on a master's disk.",
    },
    KeyInfo {
        key: Key::MasterRoundTrip,
        name: "floors.master.round_trip_max",
        form: Form::Duration { min_ms: 1, max_ms: HOUR_MS },
        may_be_none: true,
        default: Some(100),
        help: "Maximum round-trip time between masters.",
    },
    KeyInfo {
        key: Key::MasterUptime,
        name: "floors.master.uptime_min",
        form: Form::Duration { min_ms: 0, max_ms: 30 * DAY_MS },
        may_be_none: true,
        default: Some(10 * SECOND_MS),
        help: "Minimum uptime before a node can become a master.",
    },
    KeyInfo {
        key: Key::MasterRestarts,
        name: "floors.master.restarts_max",
        form: Form::Count { min: 0, max: 1_000 },
        may_be_none: true,
        default: Some(5),
        help: "Maximum unclean restarts within a day for a node to be eligible as a master.",
    },
    KeyInfo {
        key: Key::WorkerDisk,
        name: "floors.worker.disk_min",
        form: Form::Size,
        may_be_none: true,
        default: Some(1024 * MIB),
        help: "Minimum free disk space of a worker.",
    },
    alerts::AFTER,
    alerts::DISK_PERCENT,
    alerts::DISK_TIME_LEFT,
    alerts::RESTARTS,
    alerts::RESTART_WINDOW,
    alerts::CLOCK_SKEW,
    alerts::SYNC_MAX,
];

/// The names of a master's floors.
pub fn master_floors() -> impl Iterator<Item = &'static str> {
    KEYS.iter().map(|info| info.name).filter(|name| name.starts_with("floors.master."))
}

/// The entry of that name.
pub fn find(name: &str) -> Option<&'static KeyInfo> {
    KEYS.iter().find(|info| info.name == name)
}

impl KeyInfo {
    /// Reads a value.
    ///
    /// # Errors
    /// What is wrong with it, in words.
    pub fn parse(&self, text: &str) -> Result<Option<u64>, String> {
        let value = if text.trim() == NONE { None } else { Some(self.form.parse(text.trim())?) };
        self.check(value)?;
        Ok(value)
    }

    /// Writes a value; what [`KeyInfo::parse`] reads.
    pub fn show(&self, value: Option<u64>) -> String {
        value.map_or_else(|| NONE.to_owned(), |value| self.form.show(value))
    }

    /// The values that it takes, in words.
    pub fn describe(&self) -> String {
        self.form.rule() + if self.may_be_none { ", or none" } else { "" }
    }

    fn check(&self, value: Option<u64>) -> Result<(), String> {
        let is_fine = value.map_or(self.may_be_none, |value| self.form.allows(value));
        let or_none = if self.may_be_none { ", or none" } else { "" };
        if is_fine { Ok(()) } else { Err(format!("it has to be {}{or_none}", self.form.rule())) }
    }
}

impl Key {
    /// Its entry.
    pub fn info(self) -> &'static KeyInfo {
        KEYS.iter().find(|info| info.key == self).expect("every key has its entry")
    }
}

/// Values that somebody has set; `None` inside is `none`. For all others the default holds.
pub type Values = BTreeMap<Key, Option<u64>>;

/// The configuration with its last revisions.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default)]
pub struct Config {
    /// The newest one last.
    revisions: Vec<Revision>,
}

/// One state of the configuration.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Revision {
    /// Counts up from 1.
    pub number: u64,
    /// Committed time, in milliseconds.
    pub at_ms: u64,
    /// The member whose user asked for it.
    pub by: NodeId,
    /// How it came about.
    pub cause: Cause,
    /// What was set then.
    pub values: Values,
}

/// What created a revision.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The first leader that supported a cluster configuration initialised it from its own file.
    Begun,
    /// A user changed settings.
    Set,
    /// A user rolled back to this revision.
    RolledBack(u64),
}

/// A change of the configuration.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum Edit {
    /// The values to begin with; refused once there is a configuration.
    Begin(Values),
    /// Sets values, or gives them back to the default.
    Set {
        /// `None`: the default.
        values: BTreeMap<Key, Option<Option<u64>>>,
        /// The revision that it is made from, if nobody may have changed anything since.
        base: Option<u64>,
    },
    /// Goes back to what held at a revision.
    RollBack(u64),
}

impl Edit {
    /// Sets what the users of a leecher may have kept.
    pub fn of_leechers(limits: LeecherLimits) -> Self {
        let values = [
            (Key::LeecherReplicas, Some(limits.replicas_max.map(u64::from))),
            (Key::LeecherBytes, Some(limits.bytes_max)),
            (Key::LeecherLife, Some(limits.life_ms_max)),
        ];
        Self::Set { values: values.into(), base: None }
    }
}

/// Why a change is refused. Nothing was changed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum EditError {
    /// There is a configuration already.
    #[error("the cluster has a configuration already")]
    Begun,
    /// Somebody was quicker; look again.
    #[error("the configuration is at revision {now} and not at {base}")]
    Stale {
        /// Where it was thought to be.
        base: u64,
        /// Where it is.
        now: u64,
    },
    /// Too old, or not there yet.
    #[error("revision {number} is not remembered")]
    Unknown {
        /// Which.
        number: u64,
    },
    /// A value is outside its bounds, or does not go with another one.
    #[error("{name}: {rule}")]
    Value {
        /// Of which value.
        name: &'static str,
        /// What holds for it.
        rule: String,
    },
}

impl Config {
    /// The number of the newest revision; 0 before there is one.
    pub fn revision(&self) -> u64 {
        self.revisions.last().map_or(0, |revision| revision.number)
    }

    /// What is remembered, the newest one last.
    pub fn revisions(&self) -> &[Revision] {
        &self.revisions
    }

    /// A value as it holds now; `None` is `none`.
    pub fn get(&self, key: Key) -> Option<u64> {
        value(self.values(), key)
    }

    /// A value that is never `none`.
    pub fn number(&self, key: Key) -> u64 {
        self.get(key).or(key.info().default).unwrap_or_default()
    }

    /// Whether somebody has set it.
    pub fn is_set(&self, key: Key) -> bool {
        self.values().is_some_and(|values| values.contains_key(&key))
    }

    /// Default copies of a pin: fewest and wanted.
    pub fn replicas(&self) -> (u16, u16) {
        let copies = |key| u16::try_from(self.number(key)).unwrap_or(REPLICAS_MAX);
        (copies(Key::ReplicasMin), copies(Key::ReplicasMax))
    }

    /// What the users of a leecher may have kept.
    pub fn leechers(&self) -> LeecherLimits {
        LeecherLimits {
            replicas_max: self.get(Key::LeecherReplicas).and_then(|max| u16::try_from(max).ok()),
            bytes_max: self.get(Key::LeecherBytes),
            life_ms_max: self.get(Key::LeecherLife),
        }
    }

    /// The configuration after a change; itself if nothing is different.
    ///
    /// # Errors
    /// The change is refused; nothing is different then.
    pub fn edited(&self, edit: &Edit, by: NodeId, at_ms: u64) -> Result<Self, EditError> {
        let now = self.revision();
        let (cause, values) = match edit {
            Edit::Begin(_) if now > 0 => return Err(EditError::Begun),
            Edit::Begin(values) => (Cause::Begun, values.clone()),
            Edit::Set { base: Some(base), .. } if *base != now => {
                return Err(EditError::Stale { base: *base, now });
            }
            Edit::Set { values: set, .. } => (Cause::Set, self.with(set)),
            Edit::RollBack(number) => {
                let known = self.revisions.iter().find(|revision| revision.number == *number);
                let known = known.ok_or(EditError::Unknown { number: *number })?;
                (Cause::RolledBack(*number), known.values.clone())
            }
        };
        check(&values)?;
        if self.values() == Some(&values) {
            return Ok(self.clone());
        }
        let mut revisions = self.revisions.clone();
        revisions.push(Revision { number: now + 1, at_ms, by, cause, values });
        let surplus = revisions.len().saturating_sub(HISTORY_MAX);
        revisions.drain(..surplus);
        Ok(Self { revisions })
    }

    fn values(&self) -> Option<&Values> {
        self.revisions.last().map(|revision| &revision.values)
    }

    fn with(&self, set: &BTreeMap<Key, Option<Option<u64>>>) -> Values {
        let mut values = self.values().cloned().unwrap_or_default();
        for (key, value) in set {
            match value {
                Some(value) => values.insert(*key, *value),
                None => values.remove(key),
            };
        }
        values
    }
}

/// The value of a key among those that were set, or its default.
fn value(values: Option<&Values>, key: Key) -> Option<u64> {
    values.and_then(|values| values.get(&key)).copied().unwrap_or(key.info().default)
}

impl Revision {
    /// A value as it held then.
    pub fn get(&self, key: Key) -> Option<u64> {
        value(Some(&self.values), key)
    }

    /// Each value that differs from an earlier revision, or from its default if there is none.
    pub fn changes_from(&self, before: Option<&Self>) -> Vec<String> {
        let changed = KEYS.iter().filter_map(|info| {
            let was = before.map_or(info.default, |before| before.get(info.key));
            let now = self.get(info.key);
            (was != now).then(|| format!("{}: {} -> {}", info.name, info.show(was), info.show(now)))
        });
        changed.collect()
    }
}

fn check(values: &Values) -> Result<(), EditError> {
    for (key, value) in values {
        let info = key.info();
        info.check(*value).map_err(|rule| EditError::Value { name: info.name, rule })?;
    }
    let of = |key| value(Some(values), key);
    let (min, max) = (of(Key::ReplicasMin), of(Key::ReplicasMax));
    if min > max {
        let shown = |value: Option<u64>| value.unwrap_or_default();
        let rule = format!("{} is above pins.replicas_max, {}", shown(min), shown(max));
        return Err(EditError::Value { name: Key::ReplicasMin.info().name, rule });
    }
    Ok(())
}

#[cfg(test)]
mod tests;
