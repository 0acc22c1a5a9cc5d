//! The thresholds of alerts.

use super::{Key, KeyInfo};
use crate::setting::value::{DAY_MS, Form, HOUR_MS, SECOND_MS};

pub(super) const AFTER: KeyInfo = KeyInfo {
    key: Key::AlertAfter,
    name: "alerts.after",
    form: Form::Duration { min_ms: 0, max_ms: DAY_MS },
    may_be_none: false,
    default: Some(30 * SECOND_MS),
    help: "How long a condition must hold before its alert is raised.",
};

pub(super) const DISK_PERCENT: KeyInfo = KeyInfo {
    key: Key::AlertDiskPercent,
    name: "alerts.disk_percent",
    form: Form::Count { min: 1, max: 100 },
    may_be_none: true,
    default: Some(90),
    help: "Usage of a member's storage, in percent, that raises an alert.",
};

pub(super) const DISK_TIME_LEFT: KeyInfo = KeyInfo {
    key: Key::AlertDiskTimeLeft,
    name: "alerts.disk_time_left",
    form: Form::Duration { min_ms: 60 * SECOND_MS, max_ms: 30 * DAY_MS },
    may_be_none: true,
    default: Some(12 * HOUR_MS),
    help: "Alert if storage that is at least half full will be full within this time.",
};

pub(super) const RESTARTS: KeyInfo = KeyInfo {
    key: Key::AlertRestarts,
    name: "alerts.restarts",
    form: Form::Count { min: 1, max: 64 },
    may_be_none: true,
    default: Some(5),
    help: "Unplanned restarts of a member or component within alerts.restart_window that raise an alert.",
};

pub(super) const RESTART_WINDOW: KeyInfo = KeyInfo {
    key: Key::AlertRestartWindow,
    name: "alerts.restart_window",
    form: Form::Duration { min_ms: 10 * SECOND_MS, max_ms: DAY_MS },
    may_be_none: false,
    default: Some(600 * SECOND_MS),
    help: "The period in which restarts are counted.",
};

pub(super) const CLOCK_SKEW: KeyInfo = KeyInfo {
    key: Key::AlertClockSkew,
    name: "alerts.clock_skew",
    form: Form::Duration { min_ms: SECOND_MS, max_ms: DAY_MS },
    may_be_none: true,
    default: Some(5 * SECOND_MS),
    help: "Difference between a member's clock and the masters' above which an alert is raised.",
};

pub(super) const SYNC_MAX: KeyInfo = KeyInfo {
    key: Key::AlertSyncMax,
    name: "alerts.sync_max",
    form: Form::Duration { min_ms: 1, max_ms: HOUR_MS },
    may_be_none: true,
    default: Some(100),
    help: "Median latency of a master's durable writes above which an alert is raised.",
};
