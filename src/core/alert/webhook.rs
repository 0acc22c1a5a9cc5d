//! What to send to a webhook next. Its progress is replicated, so a new leader continues where the last one stopped.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::table::{AlertTable, Progress};
use super::{Alert, AlertKey, AlertKind};
use crate::id::{ClusterId, NodeId};

/// The pause after the first failure, in milliseconds; it doubles with each further one.
const RETRY_FIRST_MS: u64 = 1_000;
/// The longest pause, in milliseconds.
const RETRY_MAX_MS: u64 = 60_000;

/// One step of a delivery.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Delivery {
    /// What to send; `None` if only the progress has to be committed.
    pub alert: Option<Alert>,
    /// What to commit once it has been accepted.
    pub progress: Progress,
}

/// The name under which a webhook's progress is kept. Its URL may contain a secret, and every member has the table.
pub fn receiver_id(url: &str) -> String {
    hex::encode(&blake3::derive_key("ipfs-kit: webhook id", url.as_bytes())[..8])
}

/// The pause after a number of consecutive failures, in milliseconds.
pub fn retry_ms(failures: u32) -> u64 {
    (RETRY_FIRST_MS << failures.saturating_sub(1).min(16)).min(RETRY_MAX_MS)
}

/// The next step for a webhook; `None` if it is up to date. It receives each alert as raised and then as cleared, or
/// not at all if a silence covers the alert until it clears.
pub fn next(table: &AlertTable, id: &str, now_ms: u64) -> Option<Delivery> {
    let Some(known) = table.receivers.get(id) else {
        // A new webhook gets the active alerts, but not the history.
        let progress = Progress { through: table.sequence, open: BTreeSet::new() };
        return Some(Delivery { alert: None, progress });
    };
    let mut progress = known.clone();
    let kept: BTreeSet<u64> =
        table.active.values().chain(table.cleared.values()).map(|alert| alert.id).collect();
    progress.open.retain(|id| kept.contains(id));
    // The history first, so that a clear is not sent after the next raise of the same condition.
    for (number, alert) in table.cleared.range(known.through.saturating_add(1)..) {
        if progress.open.remove(&alert.id) {
            progress.through = *number;
            return Some(Delivery { alert: Some(alert.clone()), progress });
        }
        if !alert.silenced && alert.kind != AlertKind::QuorumLost {
            progress.open.insert(alert.id);
            return Some(Delivery {
                alert: Some(Alert { cleared_ms: None, ..alert.clone() }),
                progress,
            });
        }
    }
    let unsent = table.active.values().filter(|alert| !progress.open.contains(&alert.id));
    let alert = unsent.map(|alert| table.marked(alert.clone(), now_ms)).find(|it| !it.silenced)?;
    progress.open.insert(alert.id);
    Some(Delivery { alert: Some(alert), progress })
}

/// The alerts that a webhook has received as raised, and that are still active.
pub fn open<'a>(table: &'a AlertTable, id: &str) -> impl Iterator<Item = &'a Alert> {
    let known = table.receivers.get(id);
    table.active.values().filter(move |alert| known.is_some_and(|it| it.open.contains(&alert.id)))
}

/// What a webhook is told.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Notification {
    /// The cluster that sends it.
    pub cluster: ClusterId,
    /// Raised or cleared. In a test, its kind only gives the severity.
    pub alert: Alert,
    /// Whether it comes from `alerts.test`.
    pub is_test: bool,
}

impl Notification {
    /// One that says that nothing is wrong.
    pub fn test(cluster: ClusterId, node: NodeId, now_ms: u64) -> Self {
        let key = AlertKey { kind: AlertKind::WebhookFailing, node: Some(node) };
        let cause = format!("an operator has sent this test from {node}");
        Self { cluster, alert: Alert::new(key, cause, "none".into(), now_ms), is_test: true }
    }

    /// The name of the alert's kind, or `test`.
    pub fn kind(&self) -> &'static str {
        if self.is_test { "test" } else { self.alert.kind.name() }
    }

    /// One line for people.
    pub fn text(&self) -> String {
        match self.alert.cleared_ms {
            Some(_) => self.alert.summary(),
            None => {
                format!("{}: {}. Next step: {}", self.kind(), self.alert.cause, self.alert.hint)
            }
        }
    }

    /// The body in the format `json`.
    pub fn json(&self) -> Value {
        let Self { cluster, alert, .. } = self;
        let mut body = json!({ "status": alert.status(), "cluster": cluster.to_string(), "text": self.text(), "alert": alert });
        body["alert"]["kind"] = self.kind().into();
        body
    }
}
