//! The supervised task of alerts. Every member runs it: it reports on its own health, notifies its webhooks, and
//! evaluates the rules while it leads.

use std::sync::Arc;

use futures_util::future::{join_all, join3};
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_actors::ports::Webhook;
use ipfs_kit_supervision::ChildSpec;

use crate::Operations;
use crate::background::optional_task;

pub(crate) fn alerting(
    operations: Arc<Operations>,
    cluster: Cluster,
    webhooks: Vec<Arc<dyn Webhook>>,
) -> ChildSpec {
    let input = (operations, cluster, webhooks);
    optional_task("alerts", input, |(operations, cluster, webhooks)| async move {
        // Concurrently, so that a slow webhook delays neither the alerts nor another webhook.
        join3(
            operations.report_forever(&cluster),
            operations.evaluate_forever(&cluster),
            join_all(webhooks.iter().map(|it| operations.notify_forever(&cluster, &**it))),
        )
        .await;
    })
}
