//! `cluster rebalance …` and `pin explain`.

use std::io::Write;
use std::time::Duration;

use ipfs_kit_config::quantity::display_size;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    CidRequest, ClusterRebalancePlan, ClusterRebalanceStart, ClusterRebalanceStatus,
    ClusterRebalanceStop, MoveTotal, Nothing, PinExplain, RebalancePlan, RebalanceStatus,
    RebalanceWait,
};
use ipfs_kit_core::rebalance::rows::{RebalanceRun, RebalanceState};
use serde_json::Value;

use super::args::RebalanceCommand;
use super::error::{CliError, Done, VerbResult};
use super::members::node_id;
use super::output::{Column, Format, Show, display_millis, text};
use super::progress::Verbosity;
use super::session::Session;
use super::task::watch::patiently;

/// Between two requests for the status.
const POLL_EVERY: Duration = Duration::from_millis(500);

static BALANCE: &[Column] = &[
    Column::shown("NODE", "/node", Show::Custom(node_id)),
    Column::text("NAME", "/name"),
    Column::text("ZONE", "/zone"),
    Column::text("WEIGHT", "/weight"),
    Column::shown("NOW", "/bytes", Show::Size),
    Column::shown("SHARE", "/share_bytes", Show::Size),
    Column::shown("AFTER", "/planned_bytes", Show::Size),
    Column::text("IN", "/incoming/replicas"),
    Column::text("OUT", "/outgoing/replicas"),
];

static STATUS: &[Column] = &[
    Column::shown("STATE", "/run/state", Show::Custom(state)),
    Column::shown("STARTED", "/run/started_ms", Show::Time),
    Column::shown("ENDED", "/run/ended_ms", Show::Time),
    Column::text("MOVED REPLICAS", "/run/moved_replicas"),
    Column::shown("MOVED BYTES", "/run/moved_bytes", Show::Size),
    Column::text("CANCELLED", "/run/cancelled_moves"),
    Column::text("IN PROGRESS", "/moving/replicas"),
    Column::shown("BYTES LEFT", "/remaining_bytes", Show::Size),
    Column::shown("TIME LEFT", "/remaining_ms", Show::Millis),
    Column::shown("BANDWIDTH", "/bandwidth_bytes_s", Show::Custom(bandwidth)),
    Column::text("AUTOMATIC", "/automatic"),
];

static REASONS: &[Column] = &[
    Column::shown("NODE", "/node", Show::Custom(node_id)),
    Column::text("NAME", "/name"),
    Column::text("ROLE", "/role"),
    Column::text("ZONE", "/zone"),
    Column::shown("ASSIGNED", "/assigned", Show::Custom(assigned)),
    Column::text("REASON", "/detail"),
];

fn state(row: &Value) -> String {
    if row["run"].is_null() {
        return "never run".to_owned();
    }
    let state = text(&row["run"]["state"]);
    match serde_json::from_value::<RebalanceWait>(row["waiting"].clone()) {
        Ok(wait) => format!("{state}, {}", waiting(wait)),
        Err(_) => state,
    }
}

pub(crate) fn waiting(wait: RebalanceWait) -> &'static str {
    match wait {
        RebalanceWait::Repair => "waiting for repair",
        RebalanceWait::Members => "waiting until all holders are up and stable",
        RebalanceWait::Bandwidth => "limited by rebalance.bandwidth",
    }
}

fn bandwidth(row: &Value) -> String {
    let bytes_s = row["bandwidth_bytes_s"].as_u64();
    bytes_s.map_or_else(|| "unlimited".to_owned(), |bytes| format!("{}/s", display_size(bytes)))
}

fn assigned(row: &Value) -> String {
    if row["assigned"] == true { "yes".to_owned() } else { "no".to_owned() }
}

fn is_for_people<W: Write>(session: &Session<W>) -> bool {
    session.out.format() == Format::Table && session.verbosity() != Verbosity::Quiet
}

/// Runs `cluster rebalance …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: RebalanceCommand) -> VerbResult {
    let status = match command {
        RebalanceCommand::Plan => return plan(session).await,
        RebalanceCommand::Start { wait } => {
            let status = session.client.run::<ClusterRebalanceStart>(&Nothing {}).await?;
            if wait {
                return wait_for_end(session, status).await;
            }
            session.say("rebalancing; ipfs-kit cluster rebalance status shows the progress");
            status
        }
        RebalanceCommand::Status => {
            session.client.run::<ClusterRebalanceStatus>(&Nothing {}).await?
        }
        RebalanceCommand::Stop => {
            let status = session.client.run::<ClusterRebalanceStop>(&Nothing {}).await?;
            if status.automatic {
                session.say("rebalance.auto is true, so automatic runs resume within an hour");
            }
            status
        }
    };
    session.print(&status, STATUS, "/run/state")?;
    Ok(Done::Fully)
}

async fn plan<W: Write>(session: &mut Session<W>) -> VerbResult {
    let plan = session.client.run::<ClusterRebalancePlan>(&Nothing {}).await?;
    if is_for_people(session) {
        session.print_all(&plan.members, BALANCE)?;
        session.out.prose(&format!("\n{}\n", summary(&plan).join("\n")))?;
    } else {
        session.print(&plan, &[], "/total/replicas")?;
    }
    Ok(Done::Fully)
}

fn amount(total: MoveTotal) -> String {
    let replicas = if total.replicas == 1 { "replica" } else { "replicas" };
    format!("{} {replicas} ({})", total.replicas, display_size(total.bytes))
}

fn summary(plan: &RebalancePlan) -> Vec<String> {
    let mut lines = Vec::new();
    if plan.total.replicas > 0 {
        lines.push(format!("Rebalancing would move {}.", amount(plan.total)));
    } else if plan.complete {
        lines.push("No move would improve the placement.".to_owned());
    }
    if plan.off_masters.replicas > 0 {
        lines.push(format!("From masters to workers: {}.", amount(plan.off_masters)));
    }
    if plan.across_zones.replicas > 0 {
        lines.push(format!("To restore zone spread: {}.", amount(plan.across_zones)));
    }
    if let Some(duration_ms @ 1_000..) = plan.duration_ms {
        lines.push(format!("At rebalance.bandwidth, that takes {}.", display_millis(duration_ms)));
    }
    if plan.unsized_pins > 0 {
        let (count, pins) = (plan.unsized_pins, plan.pins);
        lines.push(format!("The size of {count} of {pins} pins is unknown; each counts as 1 MiB."));
    }
    if !plan.complete {
        lines.push("Planning reached its time limit; a run may move more.".to_owned());
    }
    lines
}

async fn wait_for_end<W: Write>(
    session: &mut Session<W>,
    mut status: RebalanceStatus,
) -> VerbResult {
    let mut progress = session.progress("rebalancing", None);
    let mut shown = None;
    while let Some(run) = status.run.filter(RebalanceRun::is_running) {
        // Waiting for the budget is the normal state of a run.
        let wait = status.waiting.filter(|wait| *wait != RebalanceWait::Bandwidth);
        if wait != shown {
            progress.stage(wait.map_or("rebalancing", waiting));
            shown = wait;
        }
        progress.set(run.moved_bytes);
        tokio::time::sleep(POLL_EVERY).await;
        status = patiently::<ClusterRebalanceStatus>(&session.client, &Nothing {}).await?;
    }
    progress.finish();
    session.print(&status, STATUS, "/run/state")?;
    let what = match status.run.map(|run| run.state) {
        Some(RebalanceState::Finished) => return Ok(Done::Fully),
        Some(RebalanceState::Stopped) => "rebalancing was stopped before it finished",
        _ => "rebalancing is incomplete: moves failed, or the pins kept changing",
    };
    let hint = "no replica was lost; ipfs-kit cluster rebalance plan shows what is left to move";
    Err(CliError::new(Code::Conflict, what).hint(hint).into())
}

/// Runs `pin explain`; `word` is the CID or the name of the pin.
pub async fn explain<W: Write>(session: &mut Session<W>, word: &str) -> VerbResult {
    let (cid, _) = super::names::pin(&session.client, word).await?;
    let explanation = session.client.run::<PinExplain>(&CidRequest { cid }).await?;
    if is_for_people(session) {
        session.print_all(&explanation.members, REASONS)?;
    } else {
        session.print(&explanation, &[], "/cid")?;
    }
    Ok(Done::Fully)
}
