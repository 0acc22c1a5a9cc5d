//! ClusterCtlActor: on the leader, the shell around the planner that keeps every pin at its copies, and around
//! the rebalancer. It also has holders measure their replicas.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, AsyncContext, Handler, Message, SpawnHandle};
use ipfs_kit_core::cluster::timekeeper::STEP_MS_MAX;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::{PinSizeList, PinSizes, SizesRequest};
use ipfs_kit_core::rebalance::driver::{Facts, Progress, Rebalancer};
use ipfs_kit_core::replicas::measuring::{self, Measuring};
use ipfs_kit_core::replicas::replication::{self, Effect, Input, Note, Planner, Status};
use tokio::time::Instant;

use crate::cluster::coordination::{Coordination, Submit};
use crate::cluster::monitoring::HeardOf;
use crate::cluster::outlook::Outlook;
use crate::consensus::ConsensusHandle;
use crate::content::measure::Measurer;
use crate::deadlines;
use crate::events::{LeadershipChanged, ViewMoved};
use crate::pins::auditor::{self, Auditor};
use crate::pins::free_space;
use crate::planted::{self, Bug, PlantedBugs};
use crate::ports::Clock;
use crate::shared::Shared;
use crate::supervision::{ActorRef, Ctx, supervised};

/// How long one proposal of the planner is tried; after that it is planned anew.
const WITHIN: Duration = Duration::from_secs(4);
/// How often it is looked who is away: whoever is not there fetches nothing, and somebody may wait for it.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How long a holder may take to report sizes.
const SIZES_WITHIN: Duration = Duration::from_secs(30);
/// Longest sleep between two looks.
const WAKE_MAX: Duration = Duration::from_secs(60);
/// Shortest sleep, so that a planner that wants to go on at once lets others have the thread.
const WAKE_MIN: Duration = Duration::from_millis(1);
/// How long changes of the state are collected before the rebalancer looks at its moves.
const REBALANCE_AFTER: Duration = Duration::from_millis(20);

/// What the actor is made of; everything in it survives its restarts.
#[derive(Clone)]
pub struct Deps {
    /// The replicated state.
    pub consensus: ConsensusHandle,
    /// Commands go through it.
    pub coordination: ActorRef<Coordination>,
    /// What an entry would be stamped with.
    pub clock: Arc<dyn Clock>,
    /// The planner's settings.
    pub config: replication::Config,
    /// What the planner is at; shown to users.
    pub status: Shared<Option<Status>>,
    /// Plans that only a repetition brought.
    pub late_plans: Shared<u64>,
    /// Looks whether holders have what they report.
    pub auditor: Auditor,
    /// Who is not heard of.
    pub outlook: Outlook,
    /// The members' latest heartbeats, for their free space.
    pub heard: Shared<BTreeMap<NodeId, HeardOf>>,
    /// What the rebalancer is doing; shown to users.
    pub rebalancing: Shared<Progress>,
    /// Measures this node's own replicas.
    pub measurer: Measurer,
    /// None outside the simulator.
    pub bugs: PlantedBugs,
}

/// The actor that carries out what the planner wants, while this node leads.
pub struct ClusterCtlActor {
    deps: Deps,
    planner: Planner,
    /// The time of the planner's last step.
    now_ms: u64,
    leading: bool,
    wake: Option<SpawnHandle>,
    rebalancer: Rebalancer,
    /// The origin of the rebalancer's clock, which jumps of cluster time must not affect.
    created: Instant,
    is_rebalance_scheduled: bool,
    measuring: Measuring,
}

#[derive(Message)]
#[rtype(result = "()")]
struct Measured(NodeId, Result<PinSizeList, String>);

/// Asks a holder, and commits its response.
async fn measure(deps: &Deps, node: NodeId, request: SizesRequest) -> Result<PinSizeList, String> {
    let Auditor { rpc, view, node: me, .. } = &deps.auditor;
    let response = match node == *me {
        true => deps.measurer.measure(request.clone()).await,
        false => rpc.run::<PinSizes>(view, node, &request, SIZES_WITHIN).await?,
    };
    if let Some(op) = measuring::command(request, &response) {
        let asked = deps.coordination.ask_within(Submit::new(op, WITHIN), WITHIN * 2).await;
        asked.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
    }
    Ok(response)
}

impl ClusterCtlActor {
    /// A fresh actor over what survives.
    pub fn new(deps: Deps) -> Self {
        let planner = Planner::new(deps.config);
        Self {
            deps,
            planner,
            now_ms: 0,
            leading: false,
            wake: None,
            rebalancer: Rebalancer::default(),
            created: Instant::now(),
            is_rebalance_scheduled: false,
            measuring: Measuring::default(),
        }
    }

    fn drive(&mut self, ctx: &mut Ctx<Self>, input: Input<'_>) {
        let mut effects = Vec::new();
        let time = self.deps.consensus.time(self.deps.auditor.node, self.deps.clock.wall_ms());
        let planner = &mut self.planner;
        // A confirmed step back leaves all of the planner's deadlines far in the future.
        let is_set_back = self.now_ms.saturating_sub(time.steady_ms) > STEP_MS_MAX / 2;
        let input = if is_set_back && self.leading { Input::BecameLeader } else { input };
        let now_ms = if is_set_back { time.steady_ms } else { time.steady_ms.max(self.now_ms) };
        self.now_ms = now_ms;
        planner.tell_time(now_ms, time.now_ms);
        self.deps.consensus.state.read(|state| planner.step(now_ms, state, input, &mut effects));
        for effect in effects {
            match effect {
                Effect::Propose(op) => self.propose(ctx, op),
                Effect::WakeAt(at_ms) => self.wake_in(ctx, at_ms.saturating_sub(now_ms)),
                Effect::Note(note) => {
                    if matches!(note, Note::Unanswered { .. } | Note::FoundLate { .. }) {
                        self.deps.late_plans.write(|late| *late += 1);
                    }
                    tracing::warn!(?note, "replication");
                }
            }
        }
        let status = self.leading.then(|| self.planner.status());
        self.deps.status.write(|shown| *shown = status);
    }

    fn measure(&mut self, ctx: &mut Ctx<Self>) {
        let (now_ms, away) =
            (self.created.elapsed().as_millis() as u64, self.deps.outlook.judged_away());
        let due = self.deps.consensus.state.read(|state| self.measuring.due(now_ms, state, &away));
        for (node, request) in due {
            let deps = self.deps.clone();
            ctx.task("measure", None, async move {
                Measured(node, measure(&deps, node, request).await)
            });
        }
    }

    fn rebalance(&mut self, ctx: &mut Ctx<Self>) {
        if !self.leading {
            return;
        }
        let deps = &self.deps;
        let (away, free) = (deps.outlook.judged_away(), free_space::of(&deps.heard, &deps.auditor));
        let facts = Facts {
            now_ms: self.created.elapsed().as_millis() as u64,
            cluster_ms: deps.consensus.time(deps.auditor.node, deps.clock.wall_ms()).now_ms,
            away: &away,
            repair: self.planner.status(),
            free: &free,
            is_measuring: deps.consensus.state.read(|state| self.measuring.has_backlog(state)),
        };
        let (rebalancer, mut steps) = (&mut self.rebalancer, Vec::new());
        let has_more =
            deps.consensus.state.read(|state| rebalancer.step(state, &facts, &mut steps));
        deps.rebalancing.write(|shown| *shown = rebalancer.progress());
        for step in steps {
            tracing::debug!(?step, "rebalancing");
            self.propose(ctx, Op::Rebalance(step));
        }
        if has_more {
            self.rebalance_in(ctx, WAKE_MIN);
        }
    }

    fn rebalance_in(&mut self, ctx: &mut Ctx<Self>, wait: Duration) {
        if !std::mem::replace(&mut self.is_rebalance_scheduled, true) {
            ctx.run_later(wait, |actor, ctx| {
                actor.is_rebalance_scheduled = false;
                actor.rebalance(ctx);
            });
        }
    }

    fn propose(&self, ctx: &mut Ctx<Self>, op: Op) {
        let coordination = self.deps.coordination.clone();
        let auditor = self.deps.auditor.clone();
        let removes_first = self.deps.bugs.has(Bug::AddFirst).then(|| self.deps.consensus.clone());
        ctx.task("propose", deadlines::MEMBERS, async move {
            if !auditor.can_spare(&op).await {
                // The planner plans anew, with what was found.
                tracing::info!(?op, "a removal is postponed, because it could lose content");
                return;
            }
            let submit = Submit::new(op.clone(), WITHIN);
            // What is not committed is asked for again after the planner's own deadline.
            match coordination.ask_within(submit, WITHIN * 2).await {
                Ok(Ok(_)) => {
                    let release =
                        |it: ConsensusHandle| it.state.read(|it| planted::release(it, &op));
                    for op in removes_first.map(release).unwrap_or_default() {
                        // If it fails, the move goes on correctly.
                        let _ = coordination.ask_within(Submit::new(op, WITHIN), WITHIN * 2).await;
                    }
                }
                Ok(Err(reason)) => tracing::debug!(%reason, ?op, "a plan was not committed"),
                Err(reason) => tracing::debug!(%reason, ?op, "a plan was not taken"),
            }
        });
    }

    fn wake_in(&mut self, ctx: &mut Ctx<Self>, ms: u64) {
        if let Some(wake) = self.wake.take() {
            ctx.cancel_future(wake);
        }
        let wait = Duration::from_millis(ms).clamp(WAKE_MIN, WAKE_MAX);
        self.wake = Some(ctx.run_later(wait, |actor, ctx| {
            actor.wake = None;
            actor.drive(ctx, Input::Tick);
        }));
    }

    fn lead(&mut self, ctx: &mut Ctx<Self>, leading: bool) {
        let was = std::mem::replace(&mut self.leading, leading);
        if was != leading {
            self.rebalancer = Rebalancer::default();
            self.deps.rebalancing.write(|shown| *shown = Progress::default());
        }
        match (was, leading) {
            (false, true) => self.drive(ctx, Input::BecameLeader),
            (true, false) => self.drive(ctx, Input::LostLeadership),
            _ => {}
        }
    }
}

impl Actor for ClusterCtlActor {
    type Context = Ctx<Self>;

    fn started(&mut self, ctx: &mut Ctx<Self>) {
        // The leadership is told only when it changes; the glance knows it now.
        let leading = self.deps.consensus.leading();
        self.lead(ctx, leading);
        ctx.run_interval(LOOK_EVERY, |actor, ctx| {
            if !actor.leading {
                return;
            }
            let usage = free_space::usage(&actor.deps.heard);
            let has_gained = actor.planner.tell_usage(usage);
            actor.measure(ctx);
            if actor.planner.tell_away(actor.deps.outlook.judged_away()) || has_gained {
                actor.drive(ctx, Input::Tick);
            }
            actor.rebalance(ctx);
        });
        ctx.run_interval(auditor::EVERY, |actor, ctx| {
            if actor.leading {
                let auditor = actor.deps.auditor.clone();
                ctx.task("audit", deadlines::MEMBERS, async move { auditor.look_around().await });
            }
        });
    }
}

supervised!(ClusterCtlActor);

impl Handler<LeadershipChanged> for ClusterCtlActor {
    type Result = ();

    fn handle(&mut self, changed: LeadershipChanged, ctx: &mut Ctx<Self>) {
        self.lead(ctx, changed.leading);
    }
}

impl Handler<ViewMoved> for ClusterCtlActor {
    type Result = ();

    fn handle(&mut self, moved: ViewMoved, ctx: &mut Ctx<Self>) {
        if !self.leading {
            return;
        }
        if self.rebalancer.is_active() {
            self.rebalance_in(ctx, REBALANCE_AFTER);
        }
        match moved.changes {
            // A claim or a token with an end of its own may have come.
            Some(changes) if changes.is_empty() => self.drive(ctx, Input::Changed(&[])),
            Some(changes) => {
                for slice in changes.chunks(replication::SCAN_SLICE) {
                    self.drive(ctx, Input::Changed(slice));
                }
            }
            None => self.drive(ctx, Input::BecameLeader),
        }
    }
}

impl Handler<Measured> for ClusterCtlActor {
    type Result = ();

    fn handle(&mut self, Measured(node, result): Measured, _: &mut Ctx<Self>) {
        let response =
            result.inspect_err(|reason| tracing::debug!(%node, %reason, "no sizes")).ok();
        self.measuring.answered(self.created.elapsed().as_millis() as u64, node, response.as_ref());
    }
}
