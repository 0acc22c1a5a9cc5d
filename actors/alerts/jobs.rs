//! Every member reports on its own health, notifies its webhooks, and evaluates the rules while it leads.

use futures_util::future::{join_all, join3};
use ipfs_kit_actors::service::{Runner, Service};

use crate::Alerts;
use crate::evaluate::evaluate_rules;
use crate::notify::notify_webhook;
use crate::report::report_vitals;

impl Service for Alerts {
    const NAME: &'static str = "alerts";

    async fn run(&self, runner: &Runner) {
        let cluster = &self.ctx.cluster;
        // Concurrently, so that a slow webhook delays neither the alerts nor another webhook.
        join3(
            report_vitals(self, runner, cluster),
            evaluate_rules(self, runner, cluster),
            join_all(
                self.ctx.webhooks.iter().map(|it| notify_webhook(self, runner, cluster, &**it)),
            ),
        )
        .await;
    }
}
