//! The bodies that receivers of alerts expect.

use chrono::{DateTime, Utc};
use ipfs_kit_core::alert::webhook::Notification;
use reqwest::Url;
use serde_json::{Value, json};

const DISCORD_CHARS_MAX: usize = 2000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    Json,
    Alertmanager,
    Slack,
    Discord,
}

impl Format {
    pub(super) const ALL: [Self; 4] = [Self::Json, Self::Alertmanager, Self::Slack, Self::Discord];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Json => "json",
            Self::Alertmanager => "alertmanager",
            Self::Slack => "slack",
            Self::Discord => "discord",
        }
    }

    /// For a line that names none.
    pub(super) fn of(url: &Url) -> Self {
        let path = url.path().trim_end_matches('/');
        match url.host_str().unwrap_or_default() {
            _ if path.ends_with("/api/v2/alerts") => Self::Alertmanager,
            // A workflow has another path, and may read any field.
            "hooks.slack.com" if path.starts_with("/services/") => Self::Slack,
            "chat.googleapis.com" => Self::Slack,
            "discord.com" | "discordapp.com" if !path.ends_with("/slack") => Self::Discord,
            _ => Self::Json,
        }
    }

    /// The text may have names that users chose, which must become neither links nor mentions.
    pub(super) fn body(self, notification: &Notification) -> Value {
        let text = notification.text();
        match self {
            Self::Json => notification.json(),
            Self::Alertmanager => json!([alertmanager(notification)]),
            Self::Slack => {
                json!({ "text": text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;") })
            }
            Self::Discord => {
                let escaped = text.replace('\\', "\\\\").replace('[', "\\[");
                let content = &escaped[..escaped.floor_char_boundary(DISCORD_CHARS_MAX)];
                json!({ "content": content, "allowed_mentions": { "parse": [] } })
            }
        }
    }
}

/// The labels identify the alert, so they must not change while it lasts.
fn alertmanager(notification: &Notification) -> Value {
    let Notification { cluster, alert, .. } = notification;
    let time = |ms: u64| {
        format!("{:?}", DateTime::<Utc>::from_timestamp_millis(ms as i64).unwrap_or_default())
    };
    let mut body = json!({
        "labels": {
            "alertname": notification.kind(),
            "service": "ipfs-kit",
            "cluster": cluster.to_string(),
            "severity": alert.severity,
        },
        "annotations": { "summary": alert.cause, "description": alert.hint },
        "startsAt": time(alert.raised_ms),
    });
    if let Some(node) = alert.node {
        body["labels"]["node"] = node.to_string().into();
    }
    if let Some(cleared_ms) = alert.cleared_ms {
        body["endsAt"] = time(cleared_ms.max(alert.raised_ms)).into();
    }
    body
}
