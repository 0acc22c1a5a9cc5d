//! A member tells the leader about its corrupt blocks, failed disks, restarts and failing garbage collection.

use std::time::Duration;

use ipfs_kit_actors::node::Cluster;
use ipfs_kit_actors::service::Runner;
use ipfs_kit_core::alert::vitals::{GC_ERROR_BYTES_MAX, REPORT_EVERY_MS, Vitals};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::AlertsReport;
use ipfs_kit_core::setting;
use ipfs_kit_core::setting::config::Key;
use tokio::time::Instant;

use crate::Alerts;

const EVERY: Duration = Duration::from_millis(REPORT_EVERY_MS);

/// After a report that was not delivered. A process in a restart loop may not live much longer.
const RETRY: Duration = Duration::from_secs(1);

pub(crate) async fn report_vitals(service: &Alerts, runner: &Runner, cluster: &Cluster) {
    let report = async |_| match notable_vitals(service, cluster) {
        Some(vitals) => send_vitals(service, cluster, vitals).await,
        None => true,
    };
    runner.repeat("report", |failures| if failures == 0 { EVERY } else { RETRY }, report).await;
}

/// `None` while there is nothing to report.
fn notable_vitals(service: &Alerts, cluster: &Cluster) -> Option<Vitals> {
    let config = cluster.view.read(|view| {
        let config = setting::config(view.records().0);
        config.filter(|_| view.level().has(Feature::Alerts)).cloned()
    })?;
    let window_ms = config.number(Key::AlertRestartWindow);
    let now_ms = service.ctx.started.elapsed().as_millis() as u64;
    let tree = service.ctx.tree.snapshot();
    let counters = tree.nodes().into_iter().map(|node| (node.path.to_string(), node.restarts));
    let worst = service.restarts.write(|it| it.observe(now_ms, window_ms, counters));
    let of_process = cluster.runs.restarts_within(service.ctx.clock.wall_ms(), window_ms);
    let (component, restarts) = match worst {
        Some((path, restarts)) if restarts > of_process => (Some(path), restarts),
        _ => (None, of_process),
    };
    let damaged_blocks = service.ctx.blocks.damaged().len() as u64;
    let level = cluster.view.read(|view| view.level());
    let reported = |error: Option<String>, feature| {
        error
            .filter(|_| level.has(feature))
            .map(|it| it[..it.floor_char_boundary(GC_ERROR_BYTES_MAX)].to_owned())
    };
    let gc_error = reported(service.ctx.blocks.gc_failure(), Feature::FullHealth);
    let disk_error = reported(service.ctx.blocks.dir_failure(), Feature::DiskAlerts);
    let vitals = Vitals { damaged_blocks, restarts, component, gc_error, disk_error };
    let is_watched = service.ctx.standing(service.ctx.local_caller()).ok()?.1 != Role::Leecher;
    (is_watched && vitals.is_notable(&config)).then_some(vitals)
}

/// Whether the leader has received them.
async fn send_vitals(service: &Alerts, cluster: &Cluster, vitals: Vitals) -> bool {
    let Some(leader) = cluster.guide.leader() else { return false };
    if leader == cluster.node {
        service.reports.write(|all| all.insert(leader, (Instant::now(), vitals)));
        return true;
    }
    let sent = cluster.rpc.run::<AlertsReport>(&cluster.view, leader, &vitals, EVERY).await;
    sent.inspect_err(|reason| tracing::debug!(%reason, "a health report was not delivered")).is_ok()
}
