//! Notifications to one webhook: the committed alerts while this node leads, and its own lost quorum at any time.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_actors::ports::Webhook;
use ipfs_kit_actors::service::Runner;
use ipfs_kit_core::alert::Alert;
use ipfs_kit_core::alert::webhook::{self, Delivery, Notification};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{self, Handles, Nothing, WebhookTest, WebhookTests};
use ipfs_kit_handlers::{Caller, failure};
use tokio::time::Instant;

use crate::Alerts;
use crate::evaluate::{TICK, commit_alerts, has_lasted};
use crate::table::{alert_table, lost_quorum};

/// Alertmanager resolves an alert after five minutes without a repetition.
const REPEAT_EVERY: Duration = Duration::from_secs(60);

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
    hook.post(&Notification { cluster: cluster.id, alert: alert.clone(), is_test: false }).await
}

impl Handles<ops::AlertsTest, Caller> for Alerts {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<WebhookTests, Failure> {
        if self.ctx.webhooks.is_empty() {
            return Err(failure(Code::NotFound, "this node has no webhooks".into()).hint(
                "list their URLs in the file that alerts.webhooks_file names, and restart the node",
            ));
        }
        let cluster = &self.ctx.cluster;
        let notification = Notification::test(cluster.id, cluster.node, self.ctx.clock.wall_ms());
        let posts = Vec::from_iter(self.ctx.webhooks.iter().map(|hook| hook.post(&notification)));
        let results = join_all(posts).await.into_iter().zip(&self.ctx.webhooks);
        let items = results.map(|(posted, hook)| WebhookTest {
            webhook: hook.name().to_owned(),
            error: posted.err(),
        });
        Ok(WebhookTests { items: items.collect() })
    }
}

pub(crate) async fn notify_webhook(
    service: &Alerts,
    runner: &Runner,
    cluster: &Cluster,
    hook: &dyn Webhook,
) {
    let (mut accepted, mut repeat_at, has_more) = (None, Instant::now(), Cell::new(false));
    let deliver = async |_| {
        let mut attempt = match notify_quorum(service, cluster, hook).await {
            Attempt::Idle => notify_committed(service, cluster, hook, &mut accepted).await,
            attempt => attempt,
        };
        if matches!(attempt, Attempt::Idle) && hook.needs_repeats() && repeat_at <= Instant::now() {
            match repeat_open(service, cluster, hook).await {
                Ok(()) => repeat_at = Instant::now() + REPEAT_EVERY,
                Err(reason) => attempt = Attempt::Failed(reason),
            }
        }
        if let Attempt::Failed(reason) = attempt {
            service.failing.write(|failing| failing.insert(hook.id().to_owned()));
            tracing::warn!(webhook = hook.name(), %reason, "an alert was not delivered; retrying");
            return false;
        }
        service.failing.write(|failing| failing.remove(hook.id()));
        has_more.set(matches!(attempt, Attempt::Done));
        true
    };
    let pause = |failures| match failures {
        0 if has_more.get() => Duration::ZERO,
        0 => TICK,
        _ => Duration::from_millis(webhook::retry_ms(failures)),
    };
    runner.repeat("notify", pause, deliver).await;
}

/// Without a leader nothing clears, and the receiver must not take silence for the end of an alert.
async fn repeat_open(
    service: &Alerts,
    cluster: &Cluster,
    hook: &dyn Webhook,
) -> Result<(), String> {
    let outage = service.outages.read(|all| all.get(hook.id()).cloned());
    let is_responsible =
        cluster.consensus.leading() || lost_quorum(&service.ctx, cluster).is_some();
    let table = alert_table(service).ok().filter(|_| is_responsible);
    for alert in table.iter().flat_map(|table| webhook::open(table, hook.id())).chain(&outage) {
        post(cluster, hook, alert).await?;
    }
    Ok(())
}

async fn notify_quorum(service: &Alerts, cluster: &Cluster, hook: &dyn Webhook) -> Attempt {
    let now_ms = service.ctx.clock.wall_ms();
    let is_silenced = |alert: &Alert| {
        alert_table(service).is_ok_and(|table| table.marked(alert.clone(), now_ms).silenced)
    };
    let outage = service.outages.read(|all| all.get(hook.id()).cloned());
    let alert = match (outage, lost_quorum(&service.ctx, cluster)) {
        (None, Some(lost)) if has_lasted(cluster, &lost, now_ms) && !is_silenced(&lost) => lost,
        (Some(sent), None) => Alert { cleared_ms: Some(now_ms), ..sent },
        _ => return Attempt::Idle,
    };
    if let Err(reason) = post(cluster, hook, &alert).await {
        return Attempt::Failed(reason);
    }
    service.outages.write(|all| match alert.cleared_ms {
        None => all.insert(hook.id().to_owned(), alert),
        Some(_) => all.remove(hook.id()),
    });
    Attempt::Done
}

/// `accepted` is the last notification that was accepted, so that a failed commit does not repeat it.
async fn notify_committed(
    service: &Alerts,
    cluster: &Cluster,
    hook: &dyn Webhook,
    accepted: &mut Option<(u64, &'static str)>,
) -> Attempt {
    let consensus = &cluster.consensus;
    if !consensus.leading() || !consensus.state.read(|state| state.level().has(Feature::Alerts)) {
        return Attempt::Idle;
    }
    let Ok(table) = alert_table(service) else { return Attempt::Idle };
    let next = webhook::next(&table, hook.id(), service.ctx.now_committed_ms());
    let Some(Delivery { alert, progress }) = next else { return Attempt::Idle };
    if let Some(alert) = alert.filter(|alert| *accepted != Some((alert.id, alert.status()))) {
        if let Err(reason) = post(cluster, hook, &alert).await {
            return Attempt::Failed(reason);
        }
        *accepted = Some((alert.id, alert.status()));
    }
    match commit_alerts(&service.ctx, table.set_progress(hook.id(), &progress)).await {
        Ok(()) => Attempt::Done,
        Err(error) => {
            tracing::debug!(reason = %error.message, "a delivery was not recorded");
            Attempt::Idle
        }
    }
}
