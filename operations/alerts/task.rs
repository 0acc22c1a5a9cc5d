//! The supervised task of alerts. Every member runs it: it reports on its own health, notifies its webhooks, and
//! evaluates the rules while it leads.

use std::sync::Arc;

use futures_util::future::{join_all, join3};
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_actors::ports::Webhook;
use ipfs_kit_core::restart::Importance;
use ipfs_kit_supervision::ChildSpec;

use crate::Operations;

pub(crate) fn alerting(
    operations: Arc<Operations>,
    cluster: Cluster,
    webhooks: Vec<Arc<dyn Webhook>>,
) -> ChildSpec {
    let task = ChildSpec::task("alerts", move |ctx| {
        let (operations, cluster) = (Arc::clone(&operations), cluster.clone());
        let webhooks = webhooks.clone();
        async move {
            ctx.ready();
            // Concurrently, so that a slow webhook delays neither the alerts nor another webhook.
            let all = join3(
                operations.report_forever(&cluster),
                operations.evaluate_forever(&cluster),
                join_all(webhooks.iter().map(|it| operations.notify_forever(&cluster, &**it))),
            );
            tokio::select! {
                biased;
                () = ctx.stopped() => {}
                _ = all => {}
            }
            Ok(())
        }
    });
    task.importance(Importance::Optional)
}
