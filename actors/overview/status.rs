//! The node at a glance.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_alerts::table::background_warnings;
use ipfs_kit_core::cluster::restored::{NEXT_WAIT_MS, Restored};
use ipfs_kit_core::cluster::time::Jump;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::{Liveness, Member, Role};
use ipfs_kit_core::ops::{self, ClusterStatus, Handles, NodeStatus, Nothing, PinSummary};
use ipfs_kit_core::quantity::format_duration;
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::replicas::audit::Distrusted;
use ipfs_kit_handlers::machine::machine_warnings;
use ipfs_kit_handlers::roles::role_notes;
use ipfs_kit_handlers::swarm::swarm_status;
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Monitor;

/// Most members that a warning names.
const NAMED_MAX: usize = 8;

/// How long `status` waits for a master's count of the pins.
const SUMMARY_WITHIN: Duration = Duration::from_secs(2);
/// How long it waits for the disk, before it uses the periodic sample.
const MEASURE_WITHIN: Duration = Duration::from_millis(500);

fn status(ctx: &Context) -> ClusterStatus {
    let cluster = &ctx.cluster;
    let is_master = cluster.has_state();
    let led = cluster.outlook.check_quorum().is_ok();
    let (leader, term) = (cluster.guide.leader(), cluster.guide.term());
    let away = cluster.outlook.away();
    let arrivals = cluster.arrivals.read(|arrivals| *arrivals);
    let outcomes = cluster.outcomes.arrivals();
    let all_pins = cluster.consensus.state.read(|state| state.user_pin_count());
    cluster.view.read(|view| {
        let members = view.members().values();
        let lost = members.clone().filter(|m| m.liveness == Liveness::Lost).count();
        let is_away = |m: &&Member| m.liveness != Liveness::Lost && away.contains(&m.id);
        let away = members.filter(is_away).count();
        ClusterStatus {
            leader: leader.filter(|_| led),
            term,
            index: view.index(),
            hash: view.hash().short(),
            alive: view.members().len() - lost - away,
            away,
            lost,
            pins: if is_master { all_pins } else { view.pins().len() },
            deltas_by_gossip: arrivals.deltas_by_gossip,
            deltas_by_feed: arrivals.deltas_by_feed,
            outcomes_by_gossip: outcomes.by_gossip,
            outcomes_by_heartbeat: outcomes.by_heartbeat,
        }
    })
}

/// The pins by state, and what to say about them first.
async fn pin_summary(ctx: &Context) -> (Option<PinSummary>, Vec<String>) {
    let cluster = &ctx.cluster;
    let is_master = cluster.has_state();
    // A lost quorum has a warning of its own.
    let may_ask = cluster.outlook.check_quorum().is_ok()
        && cluster.view.read(|view| view.level().has(Feature::PinSummary));
    if !is_master && !may_ask {
        return (None, Vec::new());
    }
    match tokio::time::timeout(SUMMARY_WITHIN, ctx.ask::<ops::PinSummarize>(Nothing {})).await {
        Ok(Ok(pins)) => (Some(pins), pins.warnings()),
        _ => (None, vec!["the states of the pins are unknown: no master has answered".into()]),
    }
}

/// What this member still has of its time as a standalone node.
fn not_taken_over(ctx: &Context) -> Vec<String> {
    let mut warnings = Vec::new();
    let has = |table| ctx.former_state(|state| state.records().head(table).bytes) > Some(0);
    if has(TableId::ACCOUNTS) {
        let warning = "the users and tokens from before this node was in a cluster have not been moved yet; \
             their content is kept locally, and any refusal is logged";
        warnings.push(warning.into());
    } else if has(TableId::FILES) {
        let warning = "the mutable files from before this node joined are not in /imported yet; they are \
             kept locally, and any refusal is logged";
        warnings.push(warning.into());
    } else if [TableId::DENY, TableId::DENY_HASHES, TableId::NAMES].into_iter().any(has) {
        let warning = "denylist rules or names from before this node joined are not the cluster's yet, \
                       see `deny.ls`, `name.ls` and the log for the reason";
        warnings.push(warning.into());
    }
    if has(TableId::FOLLOWS) {
        warnings.push(
            "follows from before this node joined are not the cluster's yet; they wait for their pins".into(),
        );
    }
    if ctx.holdings.has_own() || ctx.former_state(|state| state.user_pin_count()) > Some(0) {
        let warning = "some pins made before this node joined are not yet cluster pins; they \
             are kept locally, and any refusal is logged; the operations pin.local.ls and pin.local.rm list and \
             remove them";
        warnings.push(warning.into());
    }
    warnings
}

/// Measured now, because the periodic sample can be older than a write that was just refused.
async fn space_warning(ctx: &Context) -> Option<String> {
    let blocks = ctx.blocks.clone();
    let measuring = work(&*ctx.executor, WorkLane::Bulk, move || blocks.stat());
    let is_full = match tokio::time::timeout(MEASURE_WITHIN, measuring).await {
        Ok(Ok(Ok(stat))) => stat.is_full,
        _ => ctx.usage.read(|it| it.max_bytes > 0 && it.max_bytes <= it.used_bytes.max(1)),
    };
    is_full.then(|| "the store has little or no free space; unpin something, free disk space, or change storage.max or storage.reserve".into())
}

/// `status` reads this master's own state, without a barrier.
fn raft_warnings(ctx: &Context) -> Vec<String> {
    let (consensus, mut warnings) = (ctx.consensus(), Vec::new());
    if consensus.stands_still() {
        warnings.push("this master cannot write its Raft log: its disk is full or slow".into());
    }
    let commit = consensus.status.read(|status| status.commit);
    let commit = ctx.cluster.has_state().then_some(commit);
    let known = commit.map(|it| it.max(ctx.view().read(|view| view.index())));
    if ctx.standalone.is_none() && known > Some(consensus.state.read(|state| state.index())) {
        warnings.push("this master is behind the log, so its pin counts may be out of date".into());
    }
    warnings
}

fn node_warnings(ctx: &Context) -> Vec<String> {
    let mut warnings = ctx.outside.warnings();
    if let Some(cause) = ctx.blocks.trouble() {
        warnings.push(format!(
            "block writes to the disk are failing; pending blocks are held in \
             memory: {cause}"
        ));
    }
    if let Some(cause) = ctx.blocks.drain_failure() {
        warnings.push(format!("a directory of storage.dirs cannot be drained: {cause}"));
    }
    if let Some(hours) = ctx.scrub.read(|progress| progress.late_ms).map(|ms| ms / 3_600_000) {
        warnings.push(format!("the scrub is {hours}h behind its schedule; if it does not catch up, the disks are too slow or too busy for storage.scrub"));
    }
    let cluster = &ctx.cluster;
    if let Err(why) = cluster.outlook.check_quorum() {
        warnings.push(format!("the cluster can't accept changes: {why}"));
    }
    warnings.extend(raft_warnings(ctx));
    warnings.extend(not_taken_over(ctx));
    warnings.extend(cluster.view.read(|view| view.time().jump.as_ref().map(Jump::warning)));
    warnings.extend(cluster.view.read(|view| view.restored().and_then(awaited)));
    warnings.extend(cluster.view.read(|view| lost(view.members().values())));
    warnings.extend(cluster.view.read(|view| cordoned(view.members().values())));
    cluster.heard.read(|heard| {
        for (node, of) in heard {
            if let Some((addr, reason)) = &of.unreachable {
                warnings.push(format!("{node} can't be reached at {addr}: {reason}"));
            }
        }
    });
    for (addr, reason) in cluster.rpc.peers().unheard() {
        warnings.push(format!(
            "nothing responds at {addr}, where this node should be listening: {reason}"
        ));
    }
    if let Some(unreachable) = cluster.unreachable.read(Clone::clone) {
        let (addr, reason) = unreachable;
        warnings.push(format!("other members can't reach this node at {addr}: {reason}"));
    }
    if let Some(reason) = cluster.refused.read(Clone::clone) {
        warnings.push(format!("the cluster rejected this node's registration: {reason}"));
    }
    let planner = cluster.planner.read(|status| *status);
    if cluster.consensus.leading() {
        let now_ms = ctx.clock.wall_ms();
        cluster.auditor.audits.read(|audits| {
            for Distrusted { node, lacking, last } in audits.distrusted(now_ms) {
                warnings.push(format!(
                    "{node} is missing content it reported holding ({lacking} \
                     times so far, most recently {}); every replica it reports \
                     is now audited",
                    last.cid
                ));
            }
        });
    }
    if let Some(loss) = planner.and_then(|status| status.paused) {
        warnings.push(format!(
            "repair is paused: {} of {} holders disappeared at once",
            loss.lost, loss.holders
        ));
    }
    warnings
}

/// Leechers hold nothing, and come and go.
fn lost<'a>(members: impl Iterator<Item = &'a Member>) -> Option<String> {
    let lost = members.filter(|it| it.liveness == Liveness::Lost && it.spec.role != Role::Leecher);
    let shown = listed(lost.map(|member| format!("{} ({})", member.id, member.spec.name)))?;
    Some(format!("lost members: {shown}; start them again, or remove them with `node.rm`"))
}

fn awaited(restored: &Restored) -> Option<String> {
    let shown = listed(restored.awaited_names().map(str::to_owned))?;
    Some(format!(
        "workers of the restored backup have not rejoined: {shown}; their replicas are not replaced until {} after \
         the last worker that does",
        format_duration(Duration::from_millis(NEXT_WAIT_MS))
    ))
}

/// A cordon is easily forgotten.
fn cordoned<'a>(members: impl Iterator<Item = &'a Member>) -> Option<String> {
    let named = |member: &Member| Some(format!("{} ({})", member.id, member.cordon()?));
    let shown = listed(members.filter_map(named))?;
    Some(format!(
        "no new replicas are placed on {shown}; `node.uncordon` makes a member eligible again"
    ))
}

/// The first few; `None` if there are none.
fn listed(mut names: impl Iterator<Item = String>) -> Option<String> {
    let shown = names.by_ref().take(NAMED_MAX).collect::<Vec<_>>().join(", ");
    match names.count() {
        0 => Some(shown).filter(|shown| !shown.is_empty()),
        more => Some(format!("{shown} and {more} more")),
    }
}

impl Handles<ops::Actors, Caller> for Monitor {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<serde_json::Value, Failure> {
        serde_json::to_value(self.ctx.tree.snapshot())
            .map_err(|error| failure(Code::Protocol, error.to_string()))
    }
}

impl Handles<ops::Status, Caller> for Monitor {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<NodeStatus, Failure> {
        let (pins, mut warnings) = pin_summary(&self.ctx).await;
        warnings.extend(space_warning(&self.ctx).await);
        warnings.extend(node_warnings(&self.ctx));
        warnings.extend(background_warnings(&self.alerts.current()));
        warnings.extend(machine_warnings(&self.ctx));
        let ipfs = swarm_status(&self.ctx, &mut warnings).await;
        let parts = &self.ctx.parts;
        let spec = parts.spec.read(Clone::clone);
        Ok(NodeStatus {
            version: env!("CARGO_PKG_VERSION").into(),
            name: spec.name,
            peer: spec.key.to_string(),
            role: self.ctx.role.read(|role| *role),
            node: Some(parts.cluster.node),
            cluster: Some(parts.cluster.id),
            addrs: spec.addrs,
            uptime_ms: parts.started.elapsed().as_millis() as u64,
            usage: parts.usage.read(|usage| *usage),
            view: Some(status(&self.ctx)),
            pins,
            warnings,
            notes: role_notes(&self.ctx),
            ipfs,
        })
    }
}
