//! What holds for the whole cluster: the replicated table of settings.

use std::borrow::Cow;

pub use ipfs_kit_model::setting::*;
use serde::{Deserialize, Serialize};

use crate::cluster::restored::Restored;
use crate::cluster::time::Time;
use crate::codec::{self, Kind};
use crate::level::Level;
use crate::role::decision::Decisions;
use crate::table::{Row, Rows, Scope};
use config::Config;
use record::{Record, TableHead, TableId};

/// One setting with its value. Further ones are added at the end.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum Setting {
    /// Which formats and features the cluster uses.
    Level(Level),
    /// What the users of a leecher may have kept, in clusters without a configuration.
    Leechers(LeecherLimits),
    /// What people have set.
    Config(Config),
    /// The last decisions on roles.
    Decisions(Decisions),
    /// Jumps of the masters' clocks.
    Time(Time),
    /// The members of the cluster whose backup this one was restored from.
    Restored(Restored),
    /// A row of a key-value table.
    Record(Record),
    /// The revision and size of a key-value table.
    TableHead(TableHead),
}

/// Which setting, in the same order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug)]
pub enum SettingKey {
    /// [`Setting::Level`].
    Level,
    /// [`Setting::Leechers`].
    Leechers,
    /// [`Setting::Config`].
    Config,
    /// [`Setting::Decisions`].
    Decisions,
    /// [`Setting::Time`].
    Time,
    /// [`Setting::Restored`].
    Restored,
    /// [`Setting::Record`].
    Record(TableId, String),
    /// [`Setting::TableHead`].
    TableHead(TableId),
}

impl Setting {
    /// Which one it is.
    pub fn key(&self) -> SettingKey {
        match self {
            Self::Level(_) => SettingKey::Level,
            Self::Leechers(_) => SettingKey::Leechers,
            Self::Config(_) => SettingKey::Config,
            Self::Decisions(_) => SettingKey::Decisions,
            Self::Time(_) => SettingKey::Time,
            Self::Restored(_) => SettingKey::Restored,
            Self::Record(record) => SettingKey::Record(record.table, record.key.clone()),
            Self::TableHead(head) => SettingKey::TableHead(head.table),
        }
    }
}

impl Row for Setting {
    type Key = SettingKey;
    const TABLE: u8 = 3;

    fn encoded(&self) -> Cow<'_, [u8]> {
        codec::seal_sized(Kind::Item, self, codec::sealed_len(self)).into()
    }

    fn is_in(&self, _: Scope) -> bool {
        !matches!(self, Self::Record(record) if !record.table.is_in_views())
    }
}

/// The cluster's level, as its settings say.
pub(crate) fn level(settings: &Rows<Setting>) -> Level {
    match settings.get(&SettingKey::Level) {
        Some(Setting::Level(level)) => *level,
        _ => Level::FIRST,
    }
}

/// What the users of a leecher may have kept, as a cluster's settings say.
pub(crate) fn leechers(settings: &Rows<Setting>) -> LeecherLimits {
    if let Some(config) = config(settings) {
        return config.leechers();
    }
    match settings.get(&SettingKey::Leechers) {
        Some(Setting::Leechers(limits)) => *limits,
        _ => LeecherLimits::default(),
    }
}

/// What people have set; `None` before the cluster has a configuration.
pub fn config(settings: &Rows<Setting>) -> Option<&Config> {
    match settings.get(&SettingKey::Config) {
        Some(Setting::Config(config)) => Some(config),
        _ => None,
    }
}

/// The last decisions on roles; `None` before there is one.
pub fn decisions(settings: &Rows<Setting>) -> Option<&Decisions> {
    match settings.get(&SettingKey::Decisions) {
        Some(Setting::Decisions(decisions)) => Some(decisions),
        _ => None,
    }
}

/// Jumps of the masters' clocks.
pub(crate) fn time(settings: &Rows<Setting>) -> &Time {
    match settings.get(&SettingKey::Time) {
        Some(Setting::Time(time)) => time,
        _ => &Time::UNTOUCHED,
    }
}

/// Former members that may return; `None` unless the cluster was restored from a backup.
pub(crate) fn restored(settings: &Rows<Setting>) -> Option<&Restored> {
    match settings.get(&SettingKey::Restored) {
        Some(Setting::Restored(restored)) => Some(restored),
        _ => None,
    }
}
