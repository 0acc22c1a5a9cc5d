//! What is particular to a standalone node above its log. Its requests run the cluster's handlers: `requests` and
//! `responses` keep the form that its clients know, and `holder` and `replicas` do the work of the planner and the holder.

mod holder;
mod join;
mod replicas;
pub mod requests;
mod responses;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::monitoring::HeardOf;
use ipfs_kit_actors::consensus::LocalLog;
use ipfs_kit_actors::service::{Runner, Service, ServiceRef};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::member::Role;
use ipfs_kit_handlers::Context;
use tokio::time::Instant;

pub use holder::ThisNode;

const TICK: Duration = Duration::from_secs(1);

pub struct Standalone {
    ctx: Arc<Context>,
    log: Arc<LocalLog>,
}

impl Standalone {
    /// `None` on a member.
    pub fn service(ctx: Arc<Context>) -> Option<ServiceRef<Self>> {
        let log = ctx.standalone.clone()?;
        replicas::recall_incomplete_files(&ctx);
        Some(ServiceRef::new(move || Self { ctx: Arc::clone(&ctx), log: Arc::clone(&log) }))
    }

    /// In place of a heartbeat, for the alert rules.
    fn report_usage(&self) {
        let Self { ctx, .. } = self;
        let (usage, wall_ms) = (ctx.usage.read(|usage| *usage), ctx.clock.wall_ms());
        let heard = HeardOf {
            at: Instant::now(),
            runs: Role::Master,
            usage,
            wall_ms,
            program: None,
            unreachable: None,
            probed: None,
        };
        ctx.cluster.heard.write(|all| all.insert(ctx.cluster.node, heard));
    }

    async fn expire(&self) -> Result<(), Failure> {
        let Self { ctx, log } = self;
        while log.is_expiry_due() {
            ctx.submit(Op::Expire, ctx.local_caller()).await?;
            tokio::time::sleep(TICK / 100).await;
        }
        Ok(())
    }
}

impl Service for Standalone {
    const NAME: &'static str = "standalone";

    async fn run(&self, runner: &Runner) {
        let tick = async |failures| {
            self.report_usage();
            let result = self.expire().await.and(replicas::commit_findings(&self.ctx).await);
            if let (Err(error), 0) = (&result, failures) {
                tracing::warn!(
                    reason = error.message,
                    "expired or incomplete pins were not recorded; retrying"
                );
            }
            result.is_ok()
        };
        tokio::time::sleep(TICK).await;
        join(
            runner.repeat("expire", |_| TICK, tick),
            replicas::restore(&self.ctx, &self.log, runner),
        )
        .await;
    }
}
