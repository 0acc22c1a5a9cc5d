//! Requests and responses of the operations on alerts and events.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::alert::{Alert, AlertKind, Silence};
use crate::event::EventId;
pub use crate::event::EventPage;
use crate::setting::config::{Config, Key};

/// The active alerts, as one member knows them.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AlertList {
    /// The most urgent first. While the first is `quorum-lost`, the others are as of the last contact with a leader.
    pub items: Vec<Alert>,
    /// The silences that have not expired.
    pub silences: Vec<Silence>,
}

/// Alerts that have cleared.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AlertHistory {
    /// The most recently cleared first; at most 200.
    pub items: Vec<Alert>,
}

/// The results of a test notification.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WebhookTests {
    /// One for each webhook of this node.
    pub items: Vec<WebhookTest>,
}

/// Whether one webhook accepted a test notification.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WebhookTest {
    /// Its line and format, without its URL.
    pub webhook: String,
    /// Why the delivery failed; `None` if it succeeded.
    pub error: Option<String>,
}

/// A silence to set, replace or end.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SilenceRequest {
    /// The kind of alert.
    pub kind: AlertKind,
    /// A member by number, name or peer id; without it, all alerts of the kind.
    #[serde(default)]
    pub node: Option<String>,
    /// How long, in milliseconds; at most 90 days. 0 ends the silence.
    pub for_ms: u64,
    /// Why; at most 200 bytes. Everybody who may list alerts can read it.
    #[serde(default)]
    pub comment: String,
}

/// Which events to list.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EventsRequest {
    /// List the first events after this position; without it, the latest ones.
    #[serde(default)]
    pub after: Option<EventId>,
    /// Kinds of event, separated by commas; empty means all.
    #[serde(default)]
    pub kinds: String,
    /// Maximum number of events; 100 by default, at most 1000.
    #[serde(default)]
    pub limit: Option<usize>,
    /// With `after`: how long to wait for an event, in milliseconds; at most 10000.
    #[serde(default)]
    pub within_ms: u64,
}

/// Which events to follow.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EventsFollowRequest {
    /// Resume after this position. The header `Last-Event-ID` takes precedence.
    #[serde(default)]
    pub after: Option<EventId>,
    /// Kinds of event, separated by commas; empty means all.
    #[serde(default)]
    pub kinds: String,
    /// Without `after`: how many past events to begin with; at most 1000.
    #[serde(default)]
    pub last: usize,
}

/// The state of a member's disks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DiskHealth {
    /// A directory has failed or a segment is missing, so blocks that are absent may come back.
    pub has_failed: bool,
}

/// A member's report on its own health.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Vitals {
    /// Blocks known to be corrupt.
    pub damaged_blocks: u64,
    /// Restarts within `alerts.restart_window`.
    pub restarts: u64,
    /// The component that has restarted that often; `None` for the process.
    pub component: Option<String>,
    /// Why garbage collection keeps failing.
    #[serde(default)]
    pub gc_error: Option<String>,
    /// The directories of `storage.dirs` that have failed, each with the reason.
    #[serde(default)]
    pub disk_error: Option<String>,
}

impl Vitals {
    /// Whether there were too many restarts.
    pub fn is_restart_loop(&self, config: &Config) -> bool {
        config.get(Key::AlertRestarts).is_some_and(|threshold| self.restarts >= threshold)
    }

    /// Whether the leader has to know.
    pub fn is_notable(&self, config: &Config) -> bool {
        self.damaged_blocks > 0
            || self.gc_error.is_some()
            || self.disk_error.is_some()
            || self.is_restart_loop(config)
    }
}
