//! SchedulerActor: on the leader, the shell that carries out the scheduler's rounds, one at a time.

use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, AsyncContext, Handler, Message, SpawnHandle};
use ipfs_kit_core::codec;
use ipfs_kit_core::command::{Command, Op, Outcome};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::{Explanation, KindInfo};
use ipfs_kit_core::proto::{Gossip, Request, Response, Topic};
use ipfs_kit_core::task::messages::{CheckIn, Notice, Reports, Round, TaskOp};
use ipfs_kit_core::task::scheduler::{ROUND_BYTES, Scheduler, Sight, orders};
use ipfs_kit_core::task::spec::TaskSpec;
use ipfs_kit_core::task::{TaskId, TaskRefusal};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::cluster::outlook::Outlook;
use crate::cluster::request_ids::RequestIds;
use crate::cluster::rpc::Rpc;
use crate::consensus::ConsensusHandle;
use crate::deadlines;
use crate::events::LeadershipChanged;
use crate::news::News;
use crate::ports::Clock;
use crate::shared::Shared;
use crate::supervision::{Answer, Ctx, Recipient, supervised};
use crate::tasks::locating::Locating;
use crate::tasks::messages::{CheckInCame, EndingsCame, NoticeCame};

#[cfg(feature = "chaos")]
mod chaos;
#[cfg(feature = "chaos")]
pub use chaos::IgnoreTokens;

/// How long a round may take; after that nobody knows what became of it.
const ROUND_WITHIN: Duration = Duration::from_secs(10);
/// How long a summons may take, and how long a survey waits for the summoned.
const SUMMON_WITHIN: Duration = Duration::from_secs(1);
/// Pause after a round that failed.
const PAUSE: Duration = Duration::from_millis(100);
/// No member has this number, so rounds have a share of the log that no user's bulk can fill.
const OWN_SHARE: NodeId = NodeId(0);
/// Gossiped endings that wait for a round.
const ENDINGS_MAX: usize = 128;

/// What the actor is made of; everything in it survives its restarts.
#[derive(Clone)]
pub struct Deps {
    /// This node.
    pub node: NodeId,
    /// The replicated state.
    pub consensus: ConsensusHandle,
    /// Ids of commands.
    pub requests: RequestIds,
    /// Reaches the workers.
    pub rpc: Rpc,
    /// This node's own runner.
    pub runner: Recipient<NoticeCame>,
    /// What an entry would be stamped with.
    pub clock: Arc<dyn Clock>,
    /// Who is not heard of.
    pub outlook: Outlook,
    /// Finds the holders of inputs that are in parts.
    pub locating: Locating,
}

/// Somebody has changed the table.
#[derive(Message, Debug)]
#[rtype(result = "()")]
pub struct TasksChanged;

/// Has the workers say what they offer, and gives a look at the scheduler then; `None`: this node does not lead.
#[derive(Message, Debug)]
#[rtype(result = "Option<Tenure>")]
pub struct Survey;

/// A round is over.
#[derive(Message)]
#[rtype(result = "()")]
struct RoundOver {
    /// Whether it is committed, or the leadership was confirmed in its place.
    is_sure: bool,
    has_entry: bool,
    waiting: Vec<Waiting>,
}

type Waiting = (CheckIn, oneshot::Sender<Response>);

/// The scheduler of one term.
#[derive(Clone)]
pub struct Tenure {
    deps: Deps,
    term: u64,
    since: Instant,
    scheduler: Shared<Scheduler>,
}

impl Tenure {
    fn with<R>(&self, act: impl FnOnce(&mut Scheduler, Sight) -> R) -> R {
        let Deps { node, consensus, clock, outlook, .. } = &self.deps;
        let (away, stamp_ms) =
            (outlook.judged_away(), consensus.time(*node, clock.wall_ms()).stamp_ms);
        consensus.state.read(|state| {
            self.scheduler.write(|scheduler| {
                let now_ms = self.since.elapsed().as_millis() as u64;
                act(scheduler, Sight { now_ms, stamp_ms, state, away: &away })
            })
        })
    }

    /// See [`Scheduler::explain`].
    pub fn explain(&self, task: TaskId) -> Result<Explanation, TaskRefusal> {
        self.with(|scheduler, sight| scheduler.explain(sight, task))
    }

    /// See [`Scheduler::foresee`].
    pub fn foresee(&self, spec: &TaskSpec) -> Explanation {
        self.with(|scheduler, sight| scheduler.foresee(sight, spec))
    }

    /// See [`Scheduler::kinds`].
    pub fn kinds(&self) -> Vec<KindInfo> {
        self.with(|scheduler, sight| scheduler.kinds(sight))
    }
}

/// See the module.
pub struct SchedulerActor {
    deps: Deps,
    leading: Option<Tenure>,
    /// One for each worker at most.
    waiting: VecDeque<Waiting>,
    endings: Vec<Reports>,
    is_in_round: bool,
    /// Something has happened since the last round was planned.
    has_news: bool,
    wake: Option<SpawnHandle>,
    planned: News,
    /// Only simulations set it: endings that it finds in a check-in beside the true ones.
    forge: Option<fn(&Deps, &Reports) -> Vec<Reports>>,
}

impl SchedulerActor {
    /// A fresh actor over what survives.
    pub fn new(deps: Deps) -> Self {
        let (waiting, endings, planned) = Default::default();
        Self {
            deps,
            leading: None,
            waiting,
            endings,
            is_in_round: false,
            has_news: false,
            wake: None,
            planned,
            forge: None,
        }
    }

    fn term(&self) -> Option<u64> {
        self.deps.consensus.status.read(|status| status.leading.then_some(status.term))
    }

    /// Begins a round, unless one is under way.
    fn drive(&mut self, ctx: &mut Ctx<Self>) {
        self.has_news = self.is_in_round;
        if self.is_in_round {
            return;
        }
        let Some(term) = self.term() else {
            let waiting = mem::take(&mut self.waiting);
            return self.resign(waiting);
        };
        let leading =
            self.leading.take().filter(|leading| leading.term == term).unwrap_or_else(|| {
                let scheduler = Shared::new(Scheduler::new(0));
                Tenure { deps: self.deps.clone(), term, since: Instant::now(), scheduler }
            });
        let (check_ins, replies): (Vec<_>, Vec<_>) = self.next_check_ins().unzip();
        let endings = mem::take(&mut self.endings);
        let round = leading.with(|scheduler, sight| {
            let round = scheduler.plan(sight, &check_ins, &endings);
            self.deps.locating.exchange(&mut scheduler.locality);
            round
        });
        self.leading = Some(leading);
        self.planned.tell();
        let waiting: Vec<Waiting> = check_ins.into_iter().zip(replies).collect();
        if round.is_none() && waiting.is_empty() {
            return self.answer(ctx, waiting);
        }
        self.is_in_round = true;
        let (deps, has_entry) = (self.deps.clone(), round.is_some());
        ctx.task("round", deadlines::MEMBERS, async move {
            let is_sure = tokio::time::timeout(ROUND_WITHIN, deps.commit(round)).await == Ok(true);
            RoundOver { is_sure, has_entry, waiting }
        });
    }

    fn next_check_ins(&mut self) -> impl Iterator<Item = Waiting> {
        let mut bytes = 0;
        let fits = |(check_in, _): &&Waiting| {
            let fits = bytes < ROUND_BYTES;
            bytes += codec::sealed_len(&check_in.reports);
            fits
        };
        let count = self.waiting.iter().take_while(fits).count();
        self.waiting.drain(..count)
    }

    fn resign(&mut self, waiting: impl IntoIterator<Item = Waiting>) {
        self.leading = None;
        self.endings.clear();
        let leader = self.deps.consensus.leader();
        for (_, reply) in waiting {
            // Whoever asked may have given up.
            let _ = reply.send(Response::NotLeader { leader });
        }
    }

    /// Tells the workers what the state says after a round.
    fn answer(&mut self, ctx: &mut Ctx<Self>, waiting: Vec<Waiting>) {
        let Some(leading) = &self.leading else { return };
        let (calls, pause_ms) = leading.with(|scheduler, sight| {
            let tasks = sight.state.tasks();
            let answered = waiting.into_iter().filter_map(|(CheckIn { reports, .. }, reply)| {
                let sent = reply.send(orders(tasks, &reports).into());
                sent.is_ok().then_some(reports.runner.node)
            });
            (scheduler.calls(sight, &answered.collect()), Scheduler::pause_ms(tasks))
        });
        if !calls.gossip.is_empty()
            && let Err(reason) = self.deps.rpc.publish(Topic::Tasks, &Gossip::Notices(calls.gossip))
        {
            tracing::debug!(%reason, "offers were not gossiped; their workers will be summoned");
        }
        calls.summons.into_iter().for_each(|(node, notice)| self.summon(ctx, node, notice));
        self.wake_in(ctx, Duration::from_millis(pause_ms));
    }

    fn summon(&self, ctx: &mut Ctx<Self>, node: NodeId, notice: Notice) {
        let (own, runner, rpc) = (self.deps.node, self.deps.runner.clone(), self.deps.rpc.clone());
        ctx.task("summon", deadlines::MEMBERS, async move {
            let failure = if node == own {
                runner.tell(NoticeCame(notice)).err().map(|error| error.to_string())
            } else {
                let called = rpc.call(node, &Request::Summon(notice), SUMMON_WITHIN).await;
                called.err().map(|error| error.to_string())
            };
            if let Some(reason) = failure {
                tracing::debug!(%node, %reason, "a worker will be summoned again");
            }
        });
    }

    fn wake_in(&mut self, ctx: &mut Ctx<Self>, pause: Duration) {
        if let Some(wake) = self.wake.replace(ctx.run_later(pause, Self::drive)) {
            ctx.cancel_future(wake);
        }
    }
}

impl Deps {
    /// Whether this node still leads, with the round in its state. A round is never passed on to another leader: it
    /// rests on what this one has heard.
    async fn commit(&self, round: Option<Round>) -> bool {
        let Some(round) = round else { return self.consensus.read_index().await.is_ok() };
        let op = Op::Task(TaskOp::Round(Box::new(round)));
        let command = Command { request: self.requests.next(), op };
        let outcomes = self.consensus.propose(OWN_SHARE, vec![command]).await;
        let is_done = matches!(outcomes.as_deref(), Ok([Outcome::Done { .. }]));
        if !is_done {
            tracing::debug!(?outcomes, "a round of tasks was not committed");
        }
        is_done
    }
}

impl Actor for SchedulerActor {
    type Context = Ctx<Self>;

    fn started(&mut self, ctx: &mut Ctx<Self>) {
        self.drive(ctx);
    }
}

supervised!(SchedulerActor);

impl Handler<RoundOver> for SchedulerActor {
    type Result = ();

    fn handle(&mut self, over: RoundOver, ctx: &mut Ctx<Self>) {
        self.is_in_round = false;
        if !over.is_sure || self.term() != self.leading.as_ref().map(|leading| leading.term) {
            self.resign(over.waiting);
            return self.wake_in(ctx, PAUSE);
        }
        self.answer(ctx, over.waiting);
        if over.has_entry || self.has_news || !self.waiting.is_empty() {
            self.drive(ctx);
        }
    }
}

impl Handler<CheckInCame> for SchedulerActor {
    type Result = Answer<Response>;

    fn handle(&mut self, CheckInCame(check_in): CheckInCame, ctx: &mut Ctx<Self>) -> Self::Result {
        if !check_in.is_bounded() {
            return Answer::now(Response::Refused {
                reason: "the check-in exceeds the limits".into(),
            });
        }
        self.endings
            .extend(self.forge.iter().flat_map(|forge| forge(&self.deps, &check_in.reports)));
        let (reply, answer) = oneshot::channel();
        let node = check_in.reports.runner.node;
        self.waiting.retain(|(earlier, _)| earlier.reports.runner.node != node);
        self.waiting.push_back((check_in, reply));
        self.drive(ctx);
        let replaced =
            |_| Response::Unavailable { reason: "superseded by a later check-in".into() };
        Answer::later("check-in", async move { answer.await.unwrap_or_else(replaced) })
    }
}

impl Handler<EndingsCame> for SchedulerActor {
    type Result = ();

    fn handle(&mut self, EndingsCame(reports): EndingsCame, ctx: &mut Ctx<Self>) {
        if self.endings.len() < ENDINGS_MAX {
            self.endings.push(reports);
        }
        self.drive(ctx);
    }
}

impl Handler<TasksChanged> for SchedulerActor {
    type Result = ();

    fn handle(&mut self, _: TasksChanged, ctx: &mut Ctx<Self>) {
        self.drive(ctx);
    }
}

impl Handler<LeadershipChanged> for SchedulerActor {
    type Result = ();

    fn handle(&mut self, _: LeadershipChanged, ctx: &mut Ctx<Self>) {
        self.drive(ctx);
    }
}

impl Handler<Survey> for SchedulerActor {
    type Result = Answer<Option<Tenure>>;

    fn handle(&mut self, _: Survey, ctx: &mut Ctx<Self>) -> Self::Result {
        self.drive(ctx);
        let Some(leading) = self.leading.clone() else { return Answer::now(None) };
        let outdated =
            |leading: &Tenure| leading.with(|scheduler, sight| scheduler.outdated(sight));
        outdated(&leading).into_iter().for_each(|node| self.summon(ctx, node, Notice::default()));
        let planned = self.planned.clone();
        Answer::later("survey", async move {
            let heard = planned.until(|| outdated(&leading).is_empty().then_some(()));
            if tokio::time::timeout(SUMMON_WITHIN, heard).await.is_err() {
                tracing::debug!("a survey goes without workers that have not checked in");
            }
            Some(leading)
        })
    }
}
