//! The table, a scheduler and its runners together, with jobs that end when a test says so.

use std::collections::{BTreeMap, BTreeSet};

use super::job::{FailureClass, JobFailure};
use super::messages::{
    Batch, Capacity, CheckIn, Ending, Reports, Resources, RunnerId, TaskOp, Work,
};
use super::row::TaskState;
use super::runner::{Effect, Input, Runner};
use super::scheduler::{Scheduler, Sight, orders};
use super::spec::{FanOut, Kind, Step, TaskSpec};
use super::{LeaseId, TaskId};
use crate::command::{Op, Outcome};
use crate::fixture::{World, cid};
use crate::id::{Incarnation, NodeId};
use crate::state::ClusterState;

mod batches;
mod leases;
mod life;
mod placing;

const STEP_MS: u64 = 50;
static NOBODY: BTreeSet<NodeId> = BTreeSet::new();

fn analyze() -> TaskSpec {
    TaskSpec { inputs: vec![cid(1).to_string()], ..TaskSpec::of(Step::of(Kind::Analyze, &[])) }
}

fn fan_out(count: u32) -> TaskSpec {
    TaskSpec { fan_out: Some(FanOut { list: cid(2), count, roots: Vec::new() }), ..analyze() }
}

fn with(mut spec: TaskSpec, change: impl FnOnce(&mut TaskSpec)) -> TaskSpec {
    change(&mut spec);
    spec
}

fn made(n: u64) -> Ending {
    Ending { result: Some(cid(n)), ..Ending::default() }
}

fn failed(class: FailureClass) -> Ending {
    Ending { failure: Some(JobFailure::new(class, "no")), ..Ending::default() }
}

fn runner_id(node: NodeId, seq: u64) -> RunnerId {
    RunnerId { node, incarnation: Incarnation(1), seq }
}

struct Rig {
    world: World,
    now_ms: u64,
    scheduler: Scheduler,
    runners: BTreeMap<NodeId, (Runner, Capacity)>,
    /// Workers that neither hear nor are heard.
    cut: BTreeSet<NodeId>,
    check_ins: Vec<CheckIn>,
    endings: Vec<Reports>,
    running: BTreeMap<LeaseId, NodeId>,
    started: Vec<Work>,
    batches: Vec<(NodeId, Batch)>,
}

impl Rig {
    /// Workers from n2 on, with so many processors each.
    fn new(workers: u64, cpus: u32) -> Self {
        let resources = Resources {
            cpu_millis: cpus * 1_000,
            memory_bytes: 1 << 50,
            disk_bytes: 1 << 50,
            gpus: 2,
        };
        let capacity = Capacity { resources, ..Capacity::default() };
        let runner = |node| (node, (Runner::new(runner_id(node, 1)), capacity.clone()));
        let runners = (2..2 + workers).map(NodeId).map(runner).collect();
        let (world, scheduler) = (World::with_workers(workers), Scheduler::new(0));
        let (cut, check_ins, endings, running, started, batches) = Default::default();
        Self {
            world,
            now_ms: 0,
            scheduler,
            runners,
            cut,
            check_ins,
            endings,
            running,
            started,
            batches,
        }
    }

    /// Applies a command, and sees that a master that starts from a checkpoint has the same.
    fn commit(&mut self, op: TaskOp) -> Outcome {
        let outcome = self.world.run_at(self.now_ms, Op::Task(op)).outcomes.remove(0).1;
        let loaded = ClusterState::from_bytes(&self.world.state.to_bytes()).unwrap();
        assert_eq!(loaded.tasks(), self.world.state.tasks());
        outcome
    }

    /// Submits a task and gives it time to start.
    fn submit(&mut self, spec: TaskSpec) -> TaskId {
        let outcome = self.commit(TaskOp::Submit { by: NodeId(1), specs: vec![spec] });
        let Outcome::Submitted { first, .. } = outcome else { panic!("{outcome:?}") };
        self.pass(300);
        first
    }

    fn tell(&mut self, node: NodeId, input: Input) {
        let ((runner, capacity), mut effects) = (self.runners.get_mut(&node).unwrap(), Vec::new());
        runner.step(self.now_ms, input, &mut effects);
        let (capacity, is_cut) = (capacity.clone(), self.cut.contains(&node));
        for effect in effects {
            match effect {
                Effect::CheckIn(_) if is_cut => self.tell(node, Input::Answer(None)),
                Effect::CheckIn(reports) => {
                    self.check_ins.push(CheckIn { capacity: capacity.clone(), reports })
                }
                Effect::Gossip(reports) => self.endings.extend((!is_cut).then_some(reports)),
                Effect::Start(work, _) => {
                    assert!(
                        self.running.keys().all(|other| other.item != work.lease.item),
                        "twice at once"
                    );
                    self.running.insert(work.lease, node);
                    self.started.push(*work);
                }
                Effect::StartBatch(batch, _) => self.batches.push((node, *batch)),
                Effect::Renew(..) => {}
                Effect::Stop(lease) => {
                    self.running.remove(&lease);
                    self.tell(node, Input::Ended(lease, Box::new(Ending::lost("stopped"))));
                }
            }
        }
    }

    fn pass(&mut self, ms: u64) {
        for _ in 0..ms / STEP_MS {
            self.now_ms += STEP_MS;
            for node in self.runners.keys().copied().collect::<Vec<_>>() {
                self.tell(node, Input::Tick);
            }
            let (check_ins, endings) = (self.check_ins.split_off(0), self.endings.split_off(0));
            if let Some(round) =
                self.scheduler.plan(sight(self.now_ms, &self.world), &check_ins, &endings)
            {
                self.commit(TaskOp::Round(Box::new(round)));
            }
            let answered = check_ins.iter().map(|one| one.reports.runner.node).collect();
            for CheckIn { reports, .. } in check_ins {
                let orders = orders(self.world.state.tasks(), &reports);
                self.tell(reports.runner.node, Input::Answer(Some(orders)));
            }
            let calls = self.scheduler.calls(sight(self.now_ms, &self.world), &answered);
            for (node, notice) in calls.gossip.into_iter().chain(calls.summons) {
                if !self.cut.contains(&node) {
                    self.tell(node, Input::Notice(notice));
                }
            }
        }
    }

    /// The first job that runs.
    fn first(&self) -> (LeaseId, NodeId) {
        self.running.first_key_value().map(|(lease, node)| (*lease, *node)).expect("a job runs")
    }

    /// Ends it, and gives the next one time to start.
    fn end(&mut self, ending: Ending) -> TaskId {
        let (lease, node) = self.first();
        self.running.remove(&lease);
        self.tell(node, Input::Ended(lease, Box::new(ending)));
        self.pass(300);
        lease.item.task
    }

    fn state(&self, task: TaskId) -> TaskState {
        self.world.state.tasks().get(task).unwrap().state()
    }

    fn jobs_by_worker(&self) -> Vec<usize> {
        self.runners
            .keys()
            .map(|node| self.running.values().filter(|on| *on == node).count())
            .collect()
    }
}

fn sight(now_ms: u64, world: &World) -> Sight<'_> {
    Sight { now_ms, stamp_ms: now_ms, state: &world.state, away: &NOBODY }
}
