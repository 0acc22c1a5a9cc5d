//! Notifications to one webhook: the committed alerts while this node leads, and its own lost quorum at any time.

use std::time::Duration;

use ipfs_kit_actors::node::Cluster;
use ipfs_kit_actors::ports::Webhook;
use ipfs_kit_core::alert::Alert;
use ipfs_kit_core::alert::webhook::{self, Delivery};
use ipfs_kit_core::level::Feature;

use super::evaluate::{TICK, has_lasted};
use crate::Operations;

/// The result of one attempt.
enum Attempt {
    /// There may be more to send.
    Done,
    /// Nothing is due, or nothing can be committed now.
    Idle,
    /// The webhook did not accept the notification, for this reason.
    Failed(String),
}

async fn post(cluster: &Cluster, hook: &dyn Webhook, alert: &Alert) -> Result<(), String> {
    hook.post(webhook::body(cluster.id, alert).into()).await
}

impl Operations {
    pub(super) async fn notify_forever(&self, cluster: &Cluster, hook: &dyn Webhook) {
        let (mut accepted, mut failures) = (None, 0u32);
        loop {
            let attempt = match self.notify_quorum(cluster, hook).await {
                Attempt::Idle => self.notify_committed(cluster, hook, &mut accepted).await,
                attempt => attempt,
            };
            failures =
                if matches!(attempt, Attempt::Failed(_)) { failures.saturating_add(1) } else { 0 };
            self.alerts.failing.write(|failing| match failures {
                0 => failing.remove(hook.id()),
                _ => failing.insert(hook.id().to_owned()),
            });
            match attempt {
                Attempt::Done => {}
                Attempt::Idle => tokio::time::sleep(TICK).await,
                Attempt::Failed(reason) => {
                    tracing::warn!(webhook = hook.name(), %reason, "an alert was not delivered; retrying");
                    tokio::time::sleep(Duration::from_millis(webhook::retry_ms(failures))).await;
                }
            }
        }
    }

    async fn notify_quorum(&self, cluster: &Cluster, hook: &dyn Webhook) -> Attempt {
        let now_ms = self.parts.clock.wall_ms();
        let is_silenced = |alert: &Alert| {
            self.alert_table().is_ok_and(|table| table.marked(alert.clone(), now_ms).silenced)
        };
        let outage = self.alerts.outages.read(|all| all.get(hook.id()).cloned());
        let alert = match (outage, self.lost_quorum(cluster)) {
            (None, Some(lost)) if has_lasted(cluster, &lost, now_ms) && !is_silenced(&lost) => lost,
            (Some(sent), None) => Alert { cleared_ms: Some(now_ms), ..sent },
            _ => return Attempt::Idle,
        };
        if let Err(reason) = post(cluster, hook, &alert).await {
            return Attempt::Failed(reason);
        }
        self.alerts.outages.write(|all| match alert.cleared_ms {
            None => all.insert(hook.id().to_owned(), alert),
            Some(_) => all.remove(hook.id()),
        });
        Attempt::Done
    }

    /// `accepted` is the last notification that was accepted, so that a failed commit does not repeat it.
    async fn notify_committed(
        &self,
        cluster: &Cluster,
        hook: &dyn Webhook,
        accepted: &mut Option<(u64, &'static str)>,
    ) -> Attempt {
        let consensus = &cluster.consensus;
        if !consensus.leading() || !consensus.state.read(|state| state.level().has(Feature::Alerts))
        {
            return Attempt::Idle;
        }
        let Ok(table) = self.alert_table() else { return Attempt::Idle };
        let next = webhook::next(&table, hook.id(), self.parts.now_committed_ms());
        let Some(Delivery { alert, progress }) = next else { return Attempt::Idle };
        if let Some(alert) = alert.filter(|alert| *accepted != Some((alert.id, alert.status()))) {
            if let Err(reason) = post(cluster, hook, &alert).await {
                return Attempt::Failed(reason);
            }
            *accepted = Some((alert.id, alert.status()));
        }
        match self.commit_alerts(table.set_progress(hook.id(), &progress)).await {
            Ok(()) => Attempt::Done,
            Err(error) => {
                tracing::debug!(reason = %error.message, "a delivery was not recorded");
                Attempt::Idle
            }
        }
    }
}
