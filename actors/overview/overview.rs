//! The overview. Each master builds it from its own counters and the leader's readings, and records its own history,
//! so that both outlive a change of leader. Other members ask a master, and remember its last answer.

use std::collections::BTreeSet;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_actors::service::{Runner, Service};
use ipfs_kit_alerts::table::{alert_list, background_warnings};
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{self, Handles, LeaderReadings, Nothing, Overview};
use ipfs_kit_core::overview::{Contact, Facts, add_alerts, last_known};
use ipfs_kit_core::proto::Usage;
use ipfs_kit_core::query;
use ipfs_kit_core::rebalance::report;
use ipfs_kit_handlers::reach::ask_member;
use ipfs_kit_handlers::refusals::not_leader;
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::time::{Instant, timeout};

use crate::Monitor;
use crate::memory::{Memory, REUSED_FOR};

/// Time between two samples while nobody asks.
const SAMPLE_EVERY: Duration = Duration::from_secs(5);

/// How long a master waits for the leader's readings.
const READINGS_WITHIN: Duration = Duration::from_secs(1);

/// How long another member waits for a master.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

impl Service for Monitor {
    const NAME: &'static str = "overview";

    /// Records the history while nobody asks for an overview.
    async fn run(&self, runner: &Runner) {
        let record = async |_| {
            if counts_pins(&self.ctx)
                && let Err(error) = sample(self, &mut *self.memory.lock().await).await
            {
                tracing::debug!(reason = %error.message, "the overview's history misses a sample");
                return false;
            }
            true
        };
        tokio::time::sleep(SAMPLE_EVERY).await;
        runner.repeat("sample", |_| SAMPLE_EVERY, record).await;
    }
}

fn millis(duration: Duration) -> u64 {
    duration.as_millis() as u64
}

fn contact(cluster: &Cluster, read_at: Option<Instant>) -> Contact {
    let no_quorum = cluster.outlook.check_quorum().err();
    let session_at = cluster.session.read(|session| session.map(|session| session.at));
    Contact {
        leader: cluster.guide.leader().filter(|_| no_quorum.is_none()),
        term: cluster.guide.term(),
        no_quorum,
        is_dialling: cluster.outlook.is_dialling(),
        away: cluster.outlook.away(),
        age_ms: millis(read_at.or(session_at).unwrap_or(cluster.outlook.since).elapsed()),
    }
}

fn has_overview(cluster: &Cluster) -> bool {
    cluster.view.read(|view| view.level().has(Feature::Overview))
}

/// Whether this node is a master whose state has reached its own membership.
fn counts_pins(ctx: &Context) -> bool {
    let cluster = &ctx.cluster;
    cluster.has_state()
        && cluster.consensus.state.read(|state| state.members().contains_key(&cluster.node))
}

/// The facts about all pins. They are recorded, unless the last ones are recent enough.
async fn sample(service: &Monitor, memory: &mut Memory) -> Result<Facts, Failure> {
    if let Some((_, facts)) = memory.sample.as_ref().filter(|it| it.0.elapsed() < REUSED_FOR) {
        return Ok(facts.clone());
    }
    let cluster = &service.ctx.cluster;
    if let Ok(Some(readings)) = timeout(READINGS_WITHIN, ask_leader(&service.ctx, cluster)).await {
        cluster.consensus.state.read(|state| {
            memory.keep_readings(readings, |node| state.members().contains_key(node));
        });
    }
    let facts = overview_facts(service, memory, Visibility::All).await?;
    memory.recorder.record(millis(service.ctx.started.elapsed()), &facts);
    memory.sample = Some((Instant::now(), facts.clone()));
    Ok(facts)
}

/// A failure needs no report: the age of the last readings shows it.
async fn ask_leader(ctx: &Context, cluster: &Cluster) -> Option<LeaderReadings> {
    match cluster.consensus.leader()? {
        leader if leader == cluster.node => {
            leader_readings(cluster, ctx.now_committed_ms()).await.ok()
        }
        leader if has_overview(cluster) => {
            ask_member::<ops::OverviewReadings>(cluster, leader, &Nothing {}, READINGS_WITHIN)
                .await
                .ok()
        }
        _ => None,
    }
}

async fn overview_facts(
    service: &Monitor,
    memory: &Memory,
    visibility: Visibility,
) -> Result<Facts, Failure> {
    let parts = &service.ctx.parts;
    let cluster = &parts.cluster;
    if parts.standalone.is_none() {
        let contact = contact(cluster, memory.read_at);
        let state = &cluster.consensus.state;
        return Ok(
            state.read(|state| Facts::of_master(state, contact, &memory.readings, visibility))
        );
    }
    let pins = service
        .ctx
        .linearizable(|state| query::pin_summary(state, &BTreeSet::new(), visibility))
        .await?;
    let (usage, fetching) = (parts.usage.read(|usage| *usage), parts.outside.fetches.running());
    let mut facts = parts.spec.read(|spec| Facts::of_standalone(spec, usage, pins, fetching));
    facts.disk_trouble = parts.blocks.trouble().is_some();
    facts.damaged_blocks = parts.blocks.damaged().len() as u64;
    facts.background_warning = background_warnings(&service.alerts.current()).into_iter().next();
    Ok(facts)
}

async fn overview_here(service: &Monitor, visibility: Visibility) -> Result<Overview, Failure> {
    let mut memory = service.memory.lock().await;
    if let Some(overview) = memory.fresh_answer(visibility) {
        return Ok(overview);
    }
    let all = sample(service, &mut memory).await?;
    let sees_all = match visibility {
        Visibility::All => true,
        Visibility::Shared => service.ctx.known_accounts(|accounts| accounts.users().is_empty()),
        Visibility::Only(_) => false,
    };
    let facts = if sees_all { all } else { overview_facts(service, &memory, visibility).await? };
    let (now_ms, wall_ms) = (millis(service.ctx.started.elapsed()), service.ctx.clock.wall_ms());
    let overview = memory.recorder.overview(now_ms, wall_ms, &facts, sees_all);
    memory.keep_answer(visibility, &overview);
    Ok(overview)
}

async fn overview_from_master(
    service: &Monitor,
    cluster: &Cluster,
    caller: Caller,
) -> Result<Overview, Failure> {
    let visibility = caller.principal.visibility();
    let fresh = service.memory.lock().await.fresh_answer(visibility);
    if let Some(overview) = fresh {
        return Ok(overview);
    }
    if has_overview(cluster) {
        let asked = service.ctx.ask_for::<ops::OverviewOfMaster>(Nothing {}, caller);
        match timeout(ANSWER_WITHIN, asked).await {
            Ok(Ok(overview)) => {
                service.memory.lock().await.keep_answer(visibility, &overview);
                return Ok(overview);
            }
            Ok(Err(error))
                if error.code == Code::Unauthorised || error.code == Code::NotPermitted =>
            {
                return Err(error);
            }
            Ok(Err(error)) => {
                tracing::debug!(reason = %error.message, "no overview from a master")
            }
            Err(_) => tracing::debug!("no overview from a master in time"),
        }
    }
    let memory = service.memory.lock().await;
    let last = memory.answer(visibility).map(|(age, overview)| (millis(age), overview));
    let (contact, wall_ms) = (contact(cluster, None), service.ctx.clock.wall_ms());
    Ok(cluster.view.read(|view| last_known(view.members(), contact, last, wall_ms)))
}

/// `now_ms` is cluster time.
async fn leader_readings(cluster: &Cluster, now_ms: u64) -> Result<LeaderReadings, Failure> {
    let status = cluster.consensus.look().await.map_err(|_| not_leader())?.status;
    if !status.is_leader() {
        return Err(not_leader());
    }
    let masters = status.conf.voters.iter().chain(status.conf.learners.iter());
    let raft_lag =
        masters.map(|id| (NodeId(id.get()), status.last.saturating_sub(status.matched(*id))));
    let usage = cluster.heard.read(|heard| {
        // All zeros until the member has measured its store.
        let measured = heard.iter().filter(|(_, of)| of.usage != Usage::default());
        measured.map(|(node, of)| (*node, of.usage)).collect()
    });
    let planner = cluster.planner.read(|status| *status);
    let progress = cluster.rebalancing.read(|progress| *progress);
    Ok(LeaderReadings {
        index: cluster.consensus.status.read(|status| status.applied),
        usage,
        raft_lag: raft_lag.collect(),
        repairing: planner.map_or(0, |it| it.repairing as u64),
        repairs_queued: planner.map_or(0, |it| it.queued as u64),
        repair_paused: planner.is_some_and(|it| it.paused.is_some()),
        rebalance: cluster.consensus.state.read(|state| report::overview(state, progress, now_ms)),
    })
}

impl Handles<ops::ClusterOverview, Caller> for Monitor {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<Overview, Failure> {
        let mut overview = match counts_pins(&self.ctx) {
            true => overview_here(self, caller.principal.visibility()).await?,
            false => overview_from_master(self, &self.ctx.cluster, caller).await?,
        };
        // From this node's own copy, so they need no master. On a failure they stay unknown; `alerts.ls` says why.
        if let Ok(alerts) = alert_list(&self.alerts.current()) {
            add_alerts(&mut overview, alerts.items);
        }
        Ok(overview)
    }
}

impl Handles<ops::OverviewOfMaster, Caller> for Monitor {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<Overview, Failure> {
        if !counts_pins(&self.ctx) {
            return Err(failure(Code::NotReady, "this master has no state yet".into()));
        }
        overview_here(self, caller.principal.visibility()).await
    }
}

impl Handles<ops::OverviewReadings, Caller> for Monitor {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<LeaderReadings, Failure> {
        let cluster = &self.ctx.cluster;
        leader_readings(cluster, self.ctx.now_committed_ms()).await
    }
}
