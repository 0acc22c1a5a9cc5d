//! Alerts: conditions that need an operator, each with a cause and a next step.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::level::{Feature, Level};
use crate::quorum::NoQuorum;

/// The condition that an alert reports.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum AlertKind {
    /// A member has no contact with a leader.
    QuorumLost,
    /// Pins have no replica on a member that is up, or are archived and have lost their copies.
    PinsUnavailable,
    /// Masters are down, and one more failure would stop all changes.
    QuorumAtRisk,
    /// Pins or mutable files stay below their minimum of replicas.
    PinsUnderReplicated,
    /// Repair has stopped because many holders were lost at once.
    RepairPaused,
    /// A master or worker is lost.
    MemberLost,
    /// A member's storage is almost full, or will be soon.
    DiskFilling,
    /// A member has corrupt blocks.
    CorruptBlocks,
    /// A member, or one of its components, keeps restarting.
    RestartLoop,
    /// A member's clock differs from the masters', or theirs from cluster time.
    ClockSkew,
    /// Durable writes on a master are slow.
    SlowRaftDisk,
    /// The leader cannot deliver notifications.
    WebhookFailing,
    /// A remote fails, has damaged packs, or waits for an operator after a restore.
    RemoteFailing,
    /// Mutable files have no replica on a member that is up.
    FilesUnavailable,
    /// Garbage collection on a member keeps failing.
    GcFailing,
    /// A stored IPNS record has not been renewed, and expires soon or has expired.
    NameExpiring,
    /// A followed path cannot be resolved, or its new version cannot be pinned.
    FollowFailing,
    /// A directory in a member's `storage.dirs` has failed or is not mounted.
    DiskFailed,
}

/// How urgent an alert is.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Content cannot be read, or changes cannot be made.
    Critical,
    /// The cluster works, but with less redundancy or not for long.
    Warning,
}

impl AlertKind {
    /// Every kind. Of those with one severity, the most urgent is first.
    pub const ALL: [Self; 18] = [
        Self::QuorumLost,
        Self::PinsUnavailable,
        Self::QuorumAtRisk,
        Self::PinsUnderReplicated,
        Self::RepairPaused,
        Self::MemberLost,
        Self::DiskFilling,
        Self::CorruptBlocks,
        Self::RestartLoop,
        Self::ClockSkew,
        Self::SlowRaftDisk,
        Self::WebhookFailing,
        Self::RemoteFailing,
        Self::FilesUnavailable,
        Self::GcFailing,
        Self::NameExpiring,
        Self::FollowFailing,
        Self::DiskFailed,
    ];

    /// Its name in commands, JSON and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::QuorumLost => "quorum-lost",
            Self::PinsUnavailable => "pins-unavailable",
            Self::QuorumAtRisk => "quorum-at-risk",
            Self::PinsUnderReplicated => "pins-under-replicated",
            Self::RepairPaused => "repair-paused",
            Self::MemberLost => "member-lost",
            Self::DiskFilling => "disk-filling",
            Self::CorruptBlocks => "corrupt-blocks",
            Self::RestartLoop => "restart-loop",
            Self::ClockSkew => "clock-skew",
            Self::SlowRaftDisk => "slow-raft-disk",
            Self::WebhookFailing => "webhook-failing",
            Self::RemoteFailing => "remote-failing",
            Self::FilesUnavailable => "files-unavailable",
            Self::GcFailing => "gc-failing",
            Self::NameExpiring => "name-expiring",
            Self::FollowFailing => "follow-failing",
            Self::DiskFailed => "disk-failed",
        }
    }

    /// The severity of its alerts.
    pub fn severity(self) -> Severity {
        match self {
            Self::QuorumLost | Self::PinsUnavailable | Self::FilesUnavailable => Severity::Critical,
            _ => Severity::Warning,
        }
    }

    /// Whether every member of a cluster with this version can decode it.
    pub fn exists_at(self, level: Level) -> bool {
        match self {
            Self::DiskFailed => level.has(Feature::DiskAlerts),
            _ => self <= Self::RemoteFailing || level.has(Feature::FullHealth),
        }
    }

    /// Whether its alerts can be about one member.
    pub fn concerns_members(self) -> bool {
        !matches!(
            self,
            Self::PinsUnavailable
                | Self::QuorumAtRisk
                | Self::PinsUnderReplicated
                | Self::RepairPaused
                | Self::WebhookFailing
                | Self::RemoteFailing
                | Self::FilesUnavailable
                | Self::NameExpiring
                | Self::FollowFailing
        )
    }
}

impl fmt::Display for AlertKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A text that names no kind of alert.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("unknown kind of alert {:?}; expected one of {}", .0, AlertKind::ALL.map(AlertKind::name).join(", "))]
pub struct UnknownKind(String);

impl FromStr for AlertKind {
    type Err = UnknownKind;

    fn from_str(text: &str) -> Result<Self, UnknownKind> {
        let found = Self::ALL.into_iter().find(|kind| kind.name() == text);
        found.ok_or_else(|| UnknownKind(text.to_owned()))
    }
}

/// A condition and its subject. At most one alert is active for each.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct AlertKey {
    /// The condition.
    pub kind: AlertKind,
    /// The member; `None` for the whole cluster.
    pub node: Option<NodeId>,
}

impl fmt::Display for AlertKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.node {
            Some(node) => write!(f, "{}/{node}", self.kind),
            None => write!(f, "{}", self.kind),
        }
    }
}

/// One occurrence of a condition.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Alert {
    /// Unique within the cluster, and rising; 0 for a lost quorum that has not been committed.
    pub id: u64,
    /// The condition.
    pub kind: AlertKind,
    /// How urgent it is.
    pub severity: Severity,
    /// The member that it is about; `None` for the whole cluster.
    pub node: Option<NodeId>,
    /// What is wrong; updated at most once a minute.
    pub cause: String,
    /// The next step. It names operations in backquotes, as the hints of errors do.
    pub hint: String,
    /// When it was raised, in milliseconds since the Unix epoch.
    pub raised_ms: u64,
    /// When it was cleared; `None` while it is active.
    pub cleared_ms: Option<u64>,
    /// Whether a silence covers it, or did when it was cleared.
    pub silenced: bool,
}

impl Alert {
    /// An active alert without an id.
    pub fn new(key: AlertKey, cause: String, hint: String, raised_ms: u64) -> Self {
        let AlertKey { kind, node } = key;
        let (severity, cleared_ms) = (kind.severity(), None);
        Self { id: 0, kind, severity, node, cause, hint, raised_ms, cleared_ms, silenced: false }
    }

    /// The alert of a member that has no contact with a leader, when its clock shows `now_ms`.
    pub fn quorum_lost(node: NodeId, why: &NoQuorum, now_ms: u64) -> Self {
        let key = AlertKey { kind: AlertKind::QuorumLost, node: Some(node) };
        let missing: Vec<String> = why.missing.iter().map(NodeId::to_string).collect();
        let hint = match missing.is_empty() {
            true => "check the masters' logs and disks, and the network between them".to_owned(),
            false => format!(
                "start {} again, or restore the network; if most masters are permanently lost, \
                 recover the cluster",
                missing.join(" or ")
            ),
        };
        let cause = format!("no changes are possible through {node}: {why}");
        Self::new(key, cause, hint, now_ms.saturating_sub(why.unled_ms))
    }

    /// Its condition and subject.
    pub fn key(&self) -> AlertKey {
        AlertKey { kind: self.kind, node: self.node }
    }

    /// `raised` or `cleared`.
    pub fn status(&self) -> &'static str {
        if self.cleared_ms.is_some() { "cleared" } else { "raised" }
    }

    /// One line for people.
    pub fn summary(&self) -> String {
        match self.cleared_ms {
            Some(_) => format!("{} has cleared (was: {})", self.kind, self.cause),
            None => format!("{}: {}", self.kind, self.cause),
        }
    }
}

/// Keeps alerts from being sent to webhooks for a while. They are still raised and listed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Silence {
    /// The kind of alert.
    pub kind: AlertKind,
    /// The member; `None` covers all alerts of the kind.
    pub node: Option<NodeId>,
    /// When it expires, in milliseconds since the Unix epoch.
    pub until_ms: u64,
    /// Why it was set; may be empty.
    pub comment: String,
}

impl Silence {
    /// What it is for. A later silence for the same replaces it.
    pub fn key(&self) -> AlertKey {
        AlertKey { kind: self.kind, node: self.node }
    }

    /// Whether it applies to an alert at some time.
    pub fn covers(&self, key: AlertKey, now_ms: u64) -> bool {
        let is_subject = self.node.is_none() || self.node == key.node;
        self.kind == key.kind && is_subject && now_ms < self.until_ms
    }
}
