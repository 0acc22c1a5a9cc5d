//! Monitoring: this member's heartbeats, and on the leader the judgement of everybody's.
//!
//! Liveness is no Raft write: heartbeats go over direct calls, and only a change of judgement becomes a
//! command. A heartbeat also carries the outcomes that gossip has not got through, and its answer where
//! the log is, so a cluster without gossip still converges.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, AsyncContext, Handler, Message, SpawnHandle};
use futures_util::{FutureExt, StreamExt, stream};
use ipfs_kit_core::cluster::announced::Announced;
use ipfs_kit_core::cluster::delta::{Beacon, Change};
use ipfs_kit_core::cluster::failure::{self, FailureDetector, HeartbeatAnswer};
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::cluster::sync::may_tell;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::id::{Incarnation, NodeId};
use ipfs_kit_core::level::{Census, Level, Program};
use ipfs_kit_core::limits;
use ipfs_kit_core::member::{MemberSpec, Role};
use ipfs_kit_core::pin::ReplicaReport;
use ipfs_kit_core::proto::{Heartbeat, HeartbeatReply, Request, Response, Usage};
use ipfs_kit_core::role::probe::{Herald, Probe};
use ipfs_kit_core::setting::config;
use tokio::time::Instant;

use crate::cluster::coordination::{Coordination, Submit};
use crate::cluster::guide::Guide;
use crate::cluster::outlook::Outlook;
use crate::cluster::probing::{self, Probing};
use crate::cluster::rpc::{Rpc, RpcError, unexpected};
use crate::cluster::state_sync::StateSync;
use crate::consensus::ConsensusHandle;
use crate::deadlines;
use crate::events::{ConnectionChanged, LeadershipChanged, ViewMoved};
use crate::node::settings::Newer;
use crate::ports::{CallError, Clock};
use crate::shared::{Shared, SharedView};
use crate::supervision::{ActorRef, Answer, Ctx, supervised};

mod answered;
mod history;
mod leader;
mod measure;
mod whole;

/// Reports that wait for a heartbeat; beyond it the holders' own repetition carries them.
const REPORTS_WAITING_MAX: usize = 16 * limits::REPORTS_MAX;
/// Few enough that other dials still get their turn.
const DIALS_AT_ONCE: usize = 16;

/// Why a node has to stop for good.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Expelled {
    /// Another live run has this node's identity.
    #[error("another running node has this node's identity; its address is {}", addrs.join(", "))]
    IdentityInUse {
        /// Where the other one is.
        addrs: Vec<String>,
    },
    /// The cluster has removed this node.
    #[error("this node was removed from its cluster")]
    NotAMember,
    /// One of the masters was told to go on without the others, this node among them, and this node may not decide by
    /// itself to give up what it has.
    #[error("{} has started a newer epoch of the cluster, in which this node is not a master", .0.by)]
    LeftBehind(Newer),
    /// The masters that this node followed are gone, and one goes on without them: the next run follows it.
    #[error("{} has started a newer epoch of the cluster, and this node is rejoining it", .0.by)]
    Follows(Newer),
    /// The cluster uses what this program does not know.
    #[error("the cluster version is {level}, but this binary supports only up to {}", Level::KNOWN)]
    Outdated {
        /// The cluster's.
        level: Level,
    },
}

/// What the actor is made of; everything in it survives its restarts.
#[derive(Clone)]
pub struct Deps {
    /// This node.
    pub node: NodeId,
    /// This run.
    pub incarnation: Incarnation,
    /// What this node says of itself now.
    pub spec: Shared<MemberSpec>,
    /// Between two heartbeats.
    pub heartbeat: Duration,
    /// The rules of the judgement.
    pub failure: failure::Config,
    /// With what the cluster's configuration begins if this node leads when there is none yet.
    pub first_config: config::Values,
    /// Typed calls.
    pub rpc: Rpc,
    /// What heartbeats say of this node's wall clock.
    pub clock: Arc<dyn Clock>,
    /// This node's view.
    pub view: SharedView,
    /// Consensus, where it runs here.
    pub consensus: ConsensusHandle,
    /// Commands go through it.
    pub coordination: ActorRef<Coordination>,
    /// Beacons go to it.
    pub state_sync: ActorRef<StateSync>,
    /// What this node stores now.
    pub usage: Shared<Usage>,
    /// What the leader has heard of each member; shown to users.
    pub heard: Shared<BTreeMap<NodeId, HeardOf>>,
    /// Where reports of holders go on the leader.
    pub outcomes: OutcomeSink,
    /// An address of this node at which others can't reach it; shown to users.
    pub unreachable: Shared<Option<(String, String)>>,
    /// Why the cluster does not take what this node says of itself; shown to users.
    pub refused: Shared<Option<String>>,
    /// Called once when this node must stop.
    pub expelled: Arc<dyn Fn(Expelled) + Send + Sync>,
    /// Whom to ask.
    pub guide: Guide,
    /// When another member last accepted this run: as its leader, or by following this one.
    pub accepted: Shared<Option<Instant>>,
    /// This node has said goodbye, or is about to.
    pub leaving: Shared<bool>,
    /// Where the leader's answers go.
    pub outlook: Outlook,
    /// Measures this member.
    pub probing: Probing,
    /// When this run began.
    pub since: Instant,
}

/// Where reports of holders go on the leader.
pub type OutcomeSink = Arc<dyn Fn(NodeId, Vec<ReplicaReport>) + Send + Sync>;

/// What the leader has heard of a member.
#[derive(Clone, Debug)]
pub struct HeardOf {
    /// When, on this node's clock.
    pub at: Instant,
    /// The role whose parts it runs.
    pub runs: Role,
    /// What it stores.
    pub usage: Usage,
    /// What its wall clock showed, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// What it runs, once it has said so.
    pub program: Option<Program>,
    /// An advertised address at which it can't be reached, with the reason.
    pub unreachable: Option<(String, String)>,
    /// When it last said what it has measured of itself, and that.
    pub probed: Option<(Instant, Probe)>,
}

impl HeardOf {
    /// What it has measured of itself. It was up at its last heartbeat, which is newer.
    pub fn probe(&self) -> Option<Probe> {
        let (told, probe) = self.probed.as_ref()?;
        let since_ms = self.at.saturating_duration_since(*told).as_millis() as u64;
        let uptime_ms = probe.uptime_ms.saturating_add(since_ms);
        Some(Probe { uptime_ms, ..probe.clone() })
    }
}

/// The actor that sends this member's heartbeats and, on the leader, judges everybody's.
pub struct Monitoring {
    deps: Deps,
    machine: FailureDetector,
    started: Instant,
    /// When the machine is woken, and by what.
    wake: Option<(u64, SpawnHandle)>,
    leading: bool,
    beating: bool,
    tries: u32,
    waiting: Vec<ReplicaReport>,
    announced: Announced,
    census: Census,
    /// Since when it leads.
    led_since: Instant,
    herald: Herald,
    measuring: bool,
    pings: u32,
    /// A newer history of the cluster, and when a master spoke of it last.
    newer: Option<(Newer, Instant)>,
}

/// A heartbeat came in, from a member or passed on by another master, perhaps with what the member has measured.
#[derive(Message, Debug, Clone)]
#[rtype(result = "Response")]
pub struct HeartbeatCame(pub Heartbeat, pub Option<Probe>);

/// A member says that it stops.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "()")]
pub struct GoodbyeCame {
    /// The member.
    pub node: NodeId,
    /// Which run.
    pub incarnation: Incarnation,
}

/// Outcomes that gossip did not carry.
#[derive(Message, Debug, Clone)]
#[rtype(result = "()")]
pub struct ReportByHeartbeat {
    /// The outcomes.
    pub reports: Vec<ReplicaReport>,
}

/// A member refuses this run because another one has its identity there.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "()")]
pub struct IdentityTaken;

/// A master refuses this node because the cluster has removed it.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "()")]
pub struct Removed;

#[derive(Message)]
#[rtype(result = "()")]
struct Answered {
    master: NodeId,
    sent: Vec<ReplicaReport>,
    answer: Result<HeartbeatReply, RpcError>,
}

impl Monitoring {
    /// A fresh actor over what survives.
    pub fn new(deps: Deps) -> Self {
        let mut machine = FailureDetector::new(deps.failure);
        // The leadership is told only when it changes; after a restart the glance knows it.
        let leading = deps.consensus.leading();
        if leading {
            machine.step(0, became_leader(&deps), &mut Vec::new());
        }
        Self {
            deps,
            machine,
            started: Instant::now(),
            wake: None,
            leading,
            beating: false,
            tries: 0,
            waiting: Vec::new(),
            announced: Announced::default(),
            census: Census::default(),
            led_since: Instant::now(),
            herald: Herald::default(),
            measuring: false,
            pings: 0,
            newer: None,
        }
    }

    fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    /// Carries out the machine's wishes; the verdict, if the input was a heartbeat.
    fn drive(&mut self, ctx: &mut Ctx<Self>, input: failure::Input) -> Option<HeartbeatAnswer> {
        let mut effects = Vec::new();
        self.machine.step(self.now_ms(), input, &mut effects);
        let mut given = None;
        for effect in effects {
            match effect {
                failure::Effect::SetLiveness { node, liveness } => {
                    tracing::info!(%node, ?liveness, "judged");
                    self.submit(ctx, Op::SetLiveness { node, liveness });
                }
                failure::Effect::Answer { answer, .. } => given = Some(answer),
                failure::Effect::WakeAt(at_ms) => self.wake_at(ctx, at_ms),
                failure::Effect::Note(note) => tracing::warn!(?note, "liveness"),
            }
        }
        given
    }

    fn wake_at(&mut self, ctx: &mut Ctx<Self>, at_ms: u64) {
        // Every heartbeat asks for it, and hardly any changes it.
        if self.wake.as_ref().is_some_and(|(waking_ms, _)| *waking_ms == at_ms) {
            return;
        }
        if let Some((_, wake)) = self.wake.take() {
            ctx.cancel_future(wake);
        }
        let wait = Duration::from_millis(at_ms.saturating_sub(self.now_ms()).max(1));
        let wake = ctx.run_later(wait, |actor, ctx| {
            actor.wake = None;
            actor.drive(ctx, failure::Input::Tick);
        });
        self.wake = Some((at_ms, wake));
    }

    fn judge_everybody(&mut self, ctx: &mut Ctx<Self>) {
        self.drive(ctx, became_leader(&self.deps));
    }

    /// Members dial a restarted master again only after a back-off, and until then it would report them as away.
    fn dial_missing(&self, ctx: &mut Ctx<Self>) {
        let (rpc, outlook) = (self.deps.rpc.clone(), self.deps.outlook.clone());
        ctx.task("dial-missing", deadlines::MEMBERS, async move {
            outlook.caught_up(Instant::now() + outlook.lease).await;
            let call = |node| rpc.call(node, &Request::Alive, outlook.interval).map(drop);
            stream::iter(outlook.unconfirmed()).for_each_concurrent(DIALS_AT_ONCE, call).await;
            outlook.has_dialled.write(|it| *it = true);
        });
    }

    /// Commits in the background; what fails shows again at the next look.
    fn submit(&self, ctx: &mut Ctx<Self>, op: Op) {
        let coordination = self.deps.coordination.clone();
        let within = self.deps.heartbeat * 3;
        ctx.task("commit", deadlines::MEMBERS, async move {
            match coordination.ask(Submit::new(op, within)).await {
                Ok(Ok(_)) => {}
                Ok(Err(reason)) => tracing::debug!(%reason, "not committed"),
                Err(reason) => tracing::debug!(%reason, "coordination did not take it"),
            }
        });
    }

    fn own_beacon(&self) -> Option<Beacon> {
        let (term, leader) = self.deps.consensus.status.read(|status| (status.term, status.leader));
        let leader = leader?;
        Some(self.deps.view.read(|view| Beacon {
            epoch: view.epoch(),
            term,
            leader,
            index: view.index(),
            hash: view.hash(),
            clock_ms: view.clock_ms(),
        }))
    }

    fn beat(&mut self, ctx: &mut Ctx<Self>) {
        self.judge_history();
        if self.beating || self.deps.leaving.read(|leaving| *leaving) {
            return;
        }
        self.beating = true;
        let count = self.waiting.len().min(limits::REPORTS_MAX);
        let sent: Vec<ReplicaReport> = self.waiting.drain(..count).collect();
        let heartbeat = Heartbeat {
            node: self.deps.node,
            incarnation: self.deps.incarnation,
            spec: self.deps.spec.read(Clone::clone),
            index: self.deps.view.read(View::index),
            wall_ms: self.deps.clock.wall_ms(),
            usage: self.deps.usage.read(|usage| *usage),
            reports: sent.clone(),
        };
        if self.leading {
            self.look_after_all(ctx);
            let probe = self.news_of_oneself();
            let master = self.deps.node;
            let reason = "this leader is not ready".to_owned();
            let answer = self.judge(ctx, heartbeat, probe);
            let answer = answer.ok_or(RpcError::Unavailable { node: master, reason });
            ctx.notify(Answered { master, sent, answer });
            return;
        }
        let Some(master) = self.next_master() else {
            self.waiting.extend(sent);
            self.beating = false;
            return;
        };
        let probe = self.news_of_oneself();
        let (guide, probing) = (self.deps.guide.clone(), self.deps.probing.clone());
        let deadline = (self.deps.heartbeat * 2).max(Duration::from_millis(500));
        ctx.task("beat", deadlines::PULSE, async move {
            let request = measure::request(heartbeat, probe);
            let begun = Instant::now();
            let answer = match guide.ask(master, &request, deadline).await {
                Ok(Response::Heartbeat(reply)) => {
                    probing.note_round_trip(begun.elapsed());
                    Ok(reply)
                }
                Ok(other) => Err(unexpected(master, &other)),
                Err(error) => Err(error),
            };
            Answered { master, sent, answer }
        });
    }

    fn next_master(&self) -> Option<NodeId> {
        let (guide, own) = (&self.deps.guide, self.deps.node);
        let leader = guide.for_leader(self.tries).filter(|leader| *leader != own);
        // A leader that is not a master in the view would accept heartbeats, and no former master could send a referral.
        let leader = leader.filter(|leader| self.deps.view.read(|view| may_tell(view, *leader)));
        leader.or_else(|| guide.for_master(self.tries))
    }

    fn note_accepted(&self) {
        self.deps.accepted.write(|accepted| *accepted = Some(Instant::now()));
    }
}

fn became_leader(deps: &Deps) -> failure::Input {
    let state = &deps.consensus.state;
    let members = state.read(|it| it.members().values().map(|m| (m.id, m.liveness)).collect());
    failure::Input::BecameLeader {
        own: deps.node,
        members,
        away: deps.outlook.away.read(Clone::clone),
    }
}

impl Actor for Monitoring {
    type Context = Ctx<Self>;

    fn started(&mut self, ctx: &mut Ctx<Self>) {
        ctx.run_interval(self.deps.heartbeat, |actor, ctx| actor.beat(ctx));
        ctx.run_interval(probing::EVERY, |actor, ctx| actor.measure(ctx));
        self.measure(ctx);
        self.beat(ctx);
    }
}

supervised!(Monitoring);

impl Handler<HeartbeatCame> for Monitoring {
    type Result = Answer<Response>;

    fn handle(
        &mut self,
        HeartbeatCame(heartbeat, probe): HeartbeatCame,
        ctx: &mut Ctx<Self>,
    ) -> Self::Result {
        if self.leading {
            let answer = match self.judge(ctx, heartbeat, probe) {
                Some(reply) => Response::Heartbeat(reply),
                None => Response::Unavailable { reason: "this leader is not ready".into() },
            };
            return Answer::now(answer);
        }
        if let Some(referral) =
            self.deps.view.read(|view| view.refer(self.deps.node, heartbeat.index))
        {
            return Answer::now(Response::Heartbeat(HeartbeatReply::Referred(referral)));
        }
        let leader = self.deps.consensus.leader().filter(|leader| *leader != self.deps.node);
        let Some(leader) = leader else {
            return Answer::now(Response::NotLeader { leader: None });
        };
        let rpc = self.deps.rpc.clone();
        let deadline = self.deps.heartbeat.max(Duration::from_millis(300));
        Answer::later("pass-on-heartbeat", async move {
            // It may have waited here through a pause of this process, and would revive a member that has died since.
            match rpc.call(heartbeat.node, &Request::Alive, deadline).await {
                Err(RpcError::Call(CallError::Busy { .. })) | Ok(_) => {}
                Err(error) => return Response::Unavailable { reason: error.to_string() },
            }
            let request = measure::request(heartbeat, probe);
            let passed_on = rpc.call(leader, &request, deadline).await;
            passed_on.unwrap_or_else(|error| Response::Unavailable { reason: error.to_string() })
        })
    }
}

impl Handler<GoodbyeCame> for Monitoring {
    type Result = ();

    fn handle(&mut self, bye: GoodbyeCame, ctx: &mut Ctx<Self>) {
        let GoodbyeCame { node, incarnation } = bye;
        self.drive(ctx, failure::Input::Goodbye { node, incarnation });
    }
}

impl Handler<IdentityTaken> for Monitoring {
    type Result = ();

    fn handle(&mut self, _: IdentityTaken, _: &mut Ctx<Self>) {
        let accepted = self.deps.accepted.read(|accepted| *accepted);
        let ago_ms = accepted.map(|at| at.elapsed().as_millis() as u64);
        if self.deps.failure.is_displaced(ago_ms) {
            let node = self.deps.node;
            let known = |view: &View| view.members().get(&node).map(|m| m.spec.addrs.clone());
            let addrs = self.deps.view.read(known).unwrap_or_default();
            (self.deps.expelled)(Expelled::IdentityInUse { addrs });
        }
    }
}

impl Handler<Removed> for Monitoring {
    type Result = ();

    fn handle(&mut self, _: Removed, _: &mut Ctx<Self>) {
        (self.deps.expelled)(Expelled::NotAMember);
    }
}

impl Handler<ReportByHeartbeat> for Monitoring {
    type Result = ();

    fn handle(&mut self, report: ReportByHeartbeat, ctx: &mut Ctx<Self>) {
        let room = REPORTS_WAITING_MAX.saturating_sub(self.waiting.len());
        self.waiting.extend(report.reports.into_iter().take(room));
        self.beat(ctx);
    }
}

impl Handler<LeadershipChanged> for Monitoring {
    type Result = ();

    fn handle(&mut self, changed: LeadershipChanged, ctx: &mut Ctx<Self>) {
        let was = std::mem::replace(&mut self.leading, changed.leading);
        self.deps.guide.elected(changed.term, changed.leader);
        if changed.leader.is_some() {
            self.dial_missing(ctx);
        }
        if changed.leading && !was {
            // Its own registration first: where it is reached may be news.
            self.announced = Announced::default();
            self.led_since = Instant::now();
            self.judge_everybody(ctx);
            self.beat(ctx);
        } else if !changed.leading && was {
            self.deps.heard.write(BTreeMap::clear);
            self.deps.consensus.forget_clocks();
            self.drive(ctx, failure::Input::LostLeadership);
        }
    }
}

impl Handler<ViewMoved> for Monitoring {
    type Result = ();

    fn handle(&mut self, moved: ViewMoved, ctx: &mut Ctx<Self>) {
        let Some(changes) = moved.changes else {
            if self.leading {
                self.judge_everybody(ctx);
            }
            return;
        };
        for change in changes.iter() {
            if let Change::Member(edit) = change {
                let node = &edit.key;
                let liveness = edit.new.as_ref().map(|member| member.liveness);
                if liveness.is_none() {
                    self.announced.forget(*node);
                    self.census.forget(*node);
                    self.deps.heard.write(|heard| heard.remove(node));
                }
                self.drive(ctx, failure::Input::MemberChanged { node: *node, liveness });
            }
        }
    }
}

impl Handler<ConnectionChanged> for Monitoring {
    type Result = ();

    fn handle(&mut self, changed: ConnectionChanged, ctx: &mut Ctx<Self>) {
        if !changed.connected {
            self.drive(ctx, failure::Input::Disconnected { node: changed.node });
        }
    }
}
