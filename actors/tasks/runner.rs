//! RunnerActor: the shell around a worker's leases. Each job is a task of it, and ends with its incarnation.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, AsyncContext, Handler, Message, SpawnHandle};
use futures_util::future::BoxFuture;
use ipfs_kit_core::command::RequestId;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits;
use ipfs_kit_core::proto::{Gossip, Request, Response, Topic};
use ipfs_kit_core::task::LeaseId;
use ipfs_kit_core::task::batch::BatchAction;
use ipfs_kit_core::task::messages::{
    Batch, CheckIn, Ending, Orders, Progress, Reports, RunnerId, Work,
};
use ipfs_kit_core::task::runner::{Effect, Input, Runner};

use crate::cluster::guide::Guide;
use crate::cluster::request_ids::RequestIds;
use crate::cluster::rpc::Rpc;
use crate::deadlines;
use crate::ports::jobs::{JobControl, Jobs};
use crate::shared::SharedView;
use crate::supervision::{ActorRef, Answer, Ctx, supervised};
use crate::tasks::full_store::FullStore;
use crate::tasks::messages::{CheckInCame, NoticeCame};
use crate::tasks::scheduler::SchedulerActor;

/// How long a check-in may take with a leader that gives signs of life.
const CHECK_IN_WITHIN: Duration = Duration::from_secs(10);
/// How long a question for a log waits for something to be printed.
const LOG_WITHIN: Duration = Duration::from_secs(1);

/// A job to do.
pub struct Job {
    /// What it is.
    pub work: Work,
    /// Whether it may go on, and its log.
    pub control: JobControl,
    /// To be called when it begins to store its result.
    pub publishing: Box<dyn Fn() + Send + Sync>,
}

/// Does a job, within its timeouts; ends when nothing of it runs any more.
pub type Perform = Arc<dyn Fn(Job) -> BoxFuture<'static, Ending> + Send + Sync>;

/// How far some jobs of a batch have got.
pub type Updates = Vec<(LeaseId, Progress)>;

/// A batch to do.
pub struct BatchJob {
    /// What its jobs have in common.
    pub work: Work,
    /// What to do.
    pub action: BatchAction,
    /// Its jobs, in order.
    pub items: Vec<(LeaseId, JobControl)>,
    /// Reports progress early. A report may be dropped.
    pub report: Box<dyn Fn(Updates) + Send + Sync>,
}

impl BatchJob {
    /// One of its jobs. The batch reports its progress.
    pub fn job(&self, lease: LeaseId, control: JobControl) -> Job {
        Job { work: Work { lease, ..self.work.clone() }, control, publishing: Box::new(|| ()) }
    }
}

/// [`Perform`] for a batch. It returns the final progress of every job, also of those that it has reported.
pub type PerformBatch = Arc<dyn Fn(BatchJob) -> BoxFuture<'static, Updates> + Send + Sync>;

/// What the actor is made of; everything in it survives its restarts.
#[derive(Clone)]
pub struct Deps {
    /// This node.
    pub node: NodeId,
    /// Numbers that rise within this run.
    pub requests: RequestIds,
    /// Finds the leader.
    pub guide: Guide,
    /// Publishes endings.
    pub rpc: Rpc,
    /// This node's own scheduler, for when it leads.
    pub scheduler: ActorRef<SchedulerActor>,
    /// Where jobs run.
    pub jobs: Arc<dyn Jobs>,
    /// Does them.
    pub perform: Perform,
    /// Does batches of them.
    pub perform_batch: PerformBatch,
    /// Has the cluster's level.
    pub view: SharedView,
    /// Tells when to stop offering disk space.
    pub full_store: FullStore,
}

/// Asks for a part of a running job's log.
#[derive(Message, Debug)]
#[rtype(result = "Response")]
pub struct ServeLog {
    /// The job.
    pub lease: LeaseId,
    /// From which byte on.
    pub offset: u64,
}

#[derive(Message)]
#[rtype(result = "()")]
struct Happened(Input);

/// Stops a job's process when its task is dropped.
struct StopOnDrop(JobControl);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.stop();
    }
}

/// See the module.
pub struct RunnerActor {
    deps: Deps,
    runner: Runner,
    running: BTreeMap<LeaseId, JobControl>,
    /// Check-ins without an answer since the last one with one.
    tries: u32,
    wake: Option<(u64, SpawnHandle)>,
}

impl RunnerActor {
    /// A fresh actor over what survives.
    pub fn new(deps: Deps) -> Self {
        let RequestId { node, incarnation, seq } = deps.requests.next();
        let runner = Runner::new(RunnerId { node, incarnation, seq });
        Self { deps, runner, running: BTreeMap::new(), tries: 0, wake: None }
    }

    fn drive(&mut self, ctx: &mut Ctx<Self>, input: Input) {
        let (now_ms, mut effects) = (self.deps.jobs.now_ms(), Vec::new());
        self.runner.step(now_ms, input, &mut effects);
        for effect in effects {
            match effect {
                Effect::CheckIn(reports) => {
                    let (deps, tries) = (self.deps.clone(), self.tries);
                    ctx.task("check-in", deadlines::PULSE, async move {
                        Happened(Input::Answer(deps.check_in(reports, tries).await))
                    });
                }
                Effect::Gossip(reports) => {
                    if let Err(reason) =
                        self.deps.rpc.publish(Topic::Tasks, &Gossip::Endings(reports))
                    {
                        tracing::debug!(%reason, "an ending waits for the next check-in");
                    }
                }
                Effect::Start(work, until_ms) => self.start_job(ctx, *work, until_ms),
                Effect::StartBatch(batch, until_ms) => self.start_batch(ctx, *batch, until_ms),
                Effect::Renew(lease, until_ms) => {
                    self.running.get(&lease).into_iter().for_each(|job| job.renew(until_ms));
                }
                Effect::Stop(lease) => {
                    self.running.get(&lease).into_iter().for_each(JobControl::stop)
                }
            }
        }
        let is_sooner = |due_ms: &u64| self.wake.is_none_or(|(at_ms, _)| *due_ms < at_ms);
        if let Some(due_ms) = self.runner.due_ms().filter(is_sooner) {
            let pause = Duration::from_millis(due_ms.saturating_sub(now_ms));
            let wake = ctx.run_later(pause, |actor, ctx| {
                actor.wake = None;
                actor.drive(ctx, Input::Tick);
            });
            if let Some((_, later)) = self.wake.replace((due_ms, wake)) {
                ctx.cancel_future(later);
            }
        }
    }

    fn start_batch(&mut self, ctx: &mut Ctx<Self>, batch: Batch, until_ms: u64) {
        let (Batch { work, leases, action }, own) = (batch, ctx.own_ref());
        let control = |lease| (lease, JobControl::new(Arc::clone(&self.deps.jobs), until_ms));
        let items: Vec<_> = leases.into_iter().map(control).collect();
        self.running.extend(items.iter().cloned());
        let report = Box::new(move |updates| {
            if let Err(reason) = own.tell(Happened(Input::Batch(updates))) {
                tracing::debug!(%reason, "jobs count as running until their batch has ended");
            }
        });
        let guards: Vec<_> = items.iter().map(|(_, control)| StopOnDrop(control.clone())).collect();
        let batch = (self.deps.perform_batch)(BatchJob { work, action, items, report });
        ctx.task("job", None, async move {
            let updates = batch.await;
            drop(guards);
            Happened(Input::Batch(updates))
        });
    }

    fn start_job(&mut self, ctx: &mut Ctx<Self>, work: Work, until_ms: u64) {
        let (lease, own) = (work.lease, ctx.own_ref());
        let control = JobControl::new(Arc::clone(&self.deps.jobs), until_ms);
        self.running.insert(lease, control.clone());
        let publishing = Box::new(move || {
            if let Err(reason) = own.tell(Happened(Input::Publishing(lease))) {
                tracing::debug!(%reason, "a job counts as running until it has ended");
            }
        });
        let guard = StopOnDrop(control.clone());
        let job = (self.deps.perform)(Job { work, control, publishing });
        ctx.task("job", None, async move {
            let ending = job.await;
            drop(guard);
            Happened(Input::Ended(lease, Box::new(ending)))
        });
    }
}

impl Deps {
    async fn check_in(&self, reports: Reports, tries: u32) -> Option<Orders> {
        let leader = self.guide.for_leader(tries)?;
        let mut capacity = self.jobs.capacity();
        if !self.view.read(|view| view.level().has(Feature::Gpus)) {
            // The leader may be of a version that refuses a check-in with them.
            capacity.resources.gpus = 0;
        }
        if self.full_store.blocks_jobs().await {
            capacity.resources.disk_bytes = 0;
        }
        let check_in = CheckIn { capacity, reports };
        let answer = if leader == self.node {
            let asked = self.scheduler.ask_within(CheckInCame(check_in), CHECK_IN_WITHIN).await;
            asked.map_err(|error| error.to_string())
        } else {
            let asked = self.guide.ask(leader, &Request::CheckIn(check_in), CHECK_IN_WITHIN).await;
            asked.map_err(|error| error.to_string())
        };
        match answer {
            Ok(Response::Orders(orders)) => Some(orders),
            Ok(Response::BatchOrders(orders, batches)) => Some(Orders { batches, ..orders }),
            other => {
                tracing::debug!(%leader, ?other, "a check-in has no answer");
                None
            }
        }
    }
}

impl Actor for RunnerActor {
    type Context = Ctx<Self>;
}

supervised!(RunnerActor);

impl Handler<Happened> for RunnerActor {
    type Result = ();

    fn handle(&mut self, Happened(input): Happened, ctx: &mut Ctx<Self>) {
        match &input {
            Input::Ended(lease, ending) => {
                self.running.remove(lease);
                self.deps.full_store.record(ending);
            }
            Input::Batch(updates) => {
                for (lease, progress) in updates.iter().filter(|(_, it)| it.is_final()) {
                    self.running.remove(lease);
                    if let Progress::Ended(ending) | Progress::Stored(ending, _) = progress {
                        self.deps.full_store.record(ending);
                    }
                }
            }
            Input::Answer(Some(_)) => self.tries = 0,
            Input::Answer(None) => self.tries = self.tries.wrapping_add(1),
            _ => {}
        }
        self.drive(ctx, input);
    }
}

impl Handler<NoticeCame> for RunnerActor {
    type Result = ();

    fn handle(&mut self, NoticeCame(notice): NoticeCame, ctx: &mut Ctx<Self>) {
        self.drive(ctx, Input::Notice(notice));
    }
}

impl Handler<ServeLog> for RunnerActor {
    type Result = Answer<Response>;

    fn handle(&mut self, asked: ServeLog, _: &mut Ctx<Self>) -> Self::Result {
        let Some(job) = self.running.get(&asked.lease).cloned() else {
            return Answer::now(Response::JobLog(None));
        };
        let offset = usize::try_from(asked.offset).unwrap_or(usize::MAX);
        Answer::later("log", async move {
            tokio::select! {
                biased;
                () = job.printed(offset) => {}
                () = tokio::time::sleep(LOG_WITHIN) => {}
            }
            let part = job.log(offset, limits::TASK_LOG_PART_BYTES_MAX);
            Response::JobLog(job.may_run().then_some(part))
        })
    }
}
