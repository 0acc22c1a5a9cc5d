//! The leader gathers the facts for the monitor, and commits what it decides.

use std::collections::BTreeMap;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::monitoring::HeardOf;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_actors::service::Runner;
use ipfs_kit_content::ipns;
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::alert::monitor::{Monitor, Now};
use ipfs_kit_core::alert::names::Renewals;
use ipfs_kit_core::alert::rules::{Facts, Measured};
use ipfs_kit_core::alert::table::Change;
use ipfs_kit_core::alert::vitals::REPORT_TTL_MS;
use ipfs_kit_core::alert::{Alert, AlertKey, AlertKind};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::records::{TableId, Write};
use ipfs_kit_core::setting::config::Key;
use ipfs_kit_core::{query, setting};
use ipfs_kit_handlers::Context;
use ipfs_kit_remotes::driver::failing_remotes;
use tokio::time::Instant;

use crate::Alerts;
use crate::table::{alert_table, lost_quorum};

/// Between two evaluations, and between two looks for something to send.
pub(crate) const TICK: Duration = Duration::from_secs(1);

const REPORT_TTL: Duration = Duration::from_millis(REPORT_TTL_MS);

/// One term in which this node leads.
struct Leadership {
    term: u64,
    since: Instant,
    monitor: Monitor,
}

/// Whether an alert has been active for `alerts.after`, when the clock shows `now_ms`.
pub(crate) fn has_lasted(cluster: &Cluster, alert: &Alert, now_ms: u64) -> bool {
    let after_ms = cluster.view.read(|view| {
        setting::config(view.records().0).map(|config| config.number(Key::AlertAfter))
    });
    let after_ms = after_ms.or(Key::AlertAfter.info().default).unwrap_or_default();
    now_ms.saturating_sub(alert.raised_ms) >= after_ms
}

pub(crate) async fn evaluate_rules(service: &Alerts, runner: &Runner, cluster: &Cluster) {
    let (mut leadership, mut outage) = (None::<Leadership>, None::<Alert>);
    let mut renewals = Renewals::default();
    let tick = async |_| {
        outage = track_outage(&service.ctx, cluster, outage.take());
        observe_names(service, cluster, &mut renewals);
        let term = cluster.consensus.status.read(|status| status.term);
        let is_leading = cluster.consensus.leading();
        leadership.take_if(|it| !is_leading || it.term != term);
        if !is_leading {
            return true;
        }
        let current = leadership.get_or_insert_with(|| {
            // By then the members have reported, and the reply to a heartbeat has named the silent ones.
            let away_known = cluster.lease + 2 * cluster.outlook.interval;
            let warm_up = away_known.max(REPORT_TTL) + TICK;
            let monitor = Monitor::new(warm_up.as_millis() as u64);
            Leadership { term, since: Instant::now(), monitor }
        });
        let ended = outage.as_ref().filter(|alert| alert.cleared_ms.is_some());
        if let Err(error) = evaluate(service, cluster, current, ended, &renewals).await {
            tracing::debug!(reason = %error.message, "alerts were not committed");
            return false;
        }
        outage.take_if(|alert| alert.cleared_ms.is_some());
        true
    };
    tokio::time::sleep(TICK).await;
    runner.repeat("evaluate", |_| TICK, tick).await;
}

/// Every master does this, so that a new leader knows how old the records are.
fn observe_names(service: &Alerts, cluster: &Cluster, renewals: &mut Renewals) {
    let Ok(table) = alert_table(service) else { return };
    let alert = table.active.get(&AlertKey { kind: AlertKind::NameExpiring, node: None });
    let (now_ms, reported) = (service.ctx.clock.wall_ms(), alert.map_or("", |it| &it.cause));
    let expiry = |encoded: &[u8]| ipns::Record::decode(encoded).map_or(0, |it| it.expires_ms);
    cluster
        .consensus
        .state
        .read(|state| renewals.observe(now_ms, state.records(), reported, expiry));
}

/// Follows a lost quorum to its end. It is kept for the history only if it has lasted, and this node leads now.
fn track_outage(ctx: &Context, cluster: &Cluster, known: Option<Alert>) -> Option<Alert> {
    let now_ms = ctx.clock.wall_ms();
    if let Some(lost) = lost_quorum(ctx, cluster) {
        return known.filter(|alert| alert.cleared_ms.is_none()).or(Some(lost));
    }
    let known = known.filter(|_| cluster.consensus.leader() == Some(cluster.node))?;
    let cleared_ms = known.cleared_ms.unwrap_or(now_ms);
    has_lasted(cluster, &known, cleared_ms)
        .then_some(Alert { cleared_ms: Some(cleared_ms), ..known })
}

async fn evaluate(
    service: &Alerts,
    cluster: &Cluster,
    leadership: &mut Leadership,
    outage: Option<&Alert>,
    renewals: &Renewals,
) -> Result<(), Failure> {
    let table = alert_table(service)?;
    let leading_ms = leadership.since.elapsed().as_millis() as u64;
    let now = Now { leading_ms, cluster_ms: service.ctx.now_committed_ms() };
    let (away, measured) = (cluster.outlook.judged_away(), measured_members(service, cluster));
    let planner = cluster.planner.read(|status| *status);
    let failing_webhooks = service.failing.read(|failing| failing.len());
    let failing_remotes = &failing_remotes(&service.remotes.current());
    let overdue_names = &renewals.overdue(service.ctx.clock.wall_ms());
    let writes = cluster.consensus.state.read(|state| {
        let facts = Facts {
            config: state.config().filter(|_| state.level().has(Feature::Alerts))?,
            members: state.members(),
            away: &away,
            measured: &measured,
            pins: query::pin_summary(state, &away, Visibility::All),
            planner,
            jump: state.time().jump,
            failing_webhooks,
            failing_remotes,
            overdue_names,
            records: state.records(),
            level: state.level(),
        };
        Some(leadership.monitor.step(now, &facts, &table, outage))
    });
    let Some(writes) = writes.filter(|writes| !writes.is_empty()) else { return Ok(()) };
    let changes: Vec<Change> = writes.iter().filter_map(Change::of).collect();
    commit_alerts(&service.ctx, writes).await?;
    for change in changes {
        match change {
            Change::Alert(alert) if alert.cleared_ms.is_some() => {
                tracing::info!(id = alert.id, kind = %alert.kind, "an alert was cleared");
            }
            Change::Alert(Alert { id, kind, cause, .. }) => {
                tracing::warn!(id, %kind, %cause, "an alert was raised");
            }
            Change::Silenced(_) | Change::Unsilenced(_) => {}
        }
    }
    Ok(())
}

/// Commits writes only while this node leads. The next leader decides from its own facts.
pub(crate) async fn commit_alerts(ctx: &Context, writes: Vec<Write>) -> Result<(), Failure> {
    let caller = ctx.leader_caller();
    ctx.submit_to_see(Op::WriteRecords { table: TableId::ALERTS, writes }, caller).await
}

/// The members whose last heartbeat is within the lease.
fn measured_members(service: &Alerts, cluster: &Cluster) -> BTreeMap<NodeId, Measured> {
    let reports = service.reports.write(|reports| {
        reports.retain(|_, (at, _)| at.elapsed() < REPORT_TTL);
        reports.clone()
    });
    let own_ms = service.ctx.clock.wall_ms();
    let measure = |node: &NodeId, heard: &HeardOf| {
        let probe = heard.probed.as_ref().map(|(_, probe)| probe);
        let wall_ms = heard.wall_ms.saturating_add(heard.at.elapsed().as_millis() as u64);
        Measured {
            used_bytes: heard.usage.used_bytes,
            free_bytes: heard.usage.max_bytes.saturating_sub(heard.usage.used_bytes),
            sync_us: probe.and_then(|probe| probe.sync_us),
            clock_ahead_ms: wall_ms.cast_signed().saturating_sub(own_ms.cast_signed()),
            vitals: reports.get(node).map(|(_, vitals)| vitals.clone()).unwrap_or_default(),
        }
    };
    cluster.heard.read(|all| {
        let recent = all.iter().filter(|(_, heard)| heard.at.elapsed() < cluster.lease);
        recent.map(|(node, heard)| (*node, measure(node, heard))).collect()
    })
}
