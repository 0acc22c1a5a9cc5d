//! The scheduler alone, on a state in memory.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ipfs_kit_core::command::{Command, Entry, Op, RequestId};
use ipfs_kit_core::id::{ClusterId, Incarnation, NodeId, TokenId};
use ipfs_kit_core::member::{MemberSpec, Role};
use ipfs_kit_core::state::{ClusterState, Standing};
use ipfs_kit_core::task::messages::{
    Capacity, CheckIn, Progress, Reports, Resources, RunnerId, TaskOp,
};
use ipfs_kit_core::task::scheduler::{Scheduler, Sight};
use ipfs_kit_core::task::spec::{Kind, Step, TaskSpec};

use crate::Scale;
use crate::decisions::spec;
use crate::figure::{Figure, Goal};
use crate::program::Program;

const LEADER: NodeId = NodeId(1);
const WORKERS: u64 = 1_000;
/// Submissions of a thousand tasks, in ten namespaces.
const BATCHES: u64 = 100;

/// Applies an operation as the next entry, and fails if it is refused.
pub fn apply(state: &mut ClusterState, op: Op) -> Result<()> {
    let index = state.index() + 1;
    let request = RequestId { node: LEADER, incarnation: Incarnation(1), seq: index };
    let entry = Entry { stamped_ms: 0, commands: vec![Command { request, op }] };
    let outcomes = state.apply(index, &entry, Standing::Normal).outcomes;
    ensure!(outcomes.iter().all(|(_, outcome)| outcome.index().is_some()), "{outcomes:?}");
    Ok(())
}

fn cluster() -> Result<ClusterState> {
    let mut state = ClusterState::default();
    let first = MemberSpec { role: Role::Master, ..spec(LEADER) };
    apply(&mut state, Op::Found { cluster: ClusterId([1; 16]), first })?;
    let (token, secret_hash, role_cap) = (TokenId([1; 8]), [1; 32], Role::Worker);
    let uses = WORKERS as u32;
    apply(&mut state, Op::CreateSharedToken { token, secret_hash, role_cap, expires_ms: 1, uses })?;
    for node in (2..2 + WORKERS).map(NodeId) {
        apply(&mut state, Op::Join { token, secret_hash, spec: spec(node) })?;
    }
    Ok(state)
}

/// A worker of four processors that accepts every offer, and is done a round later.
fn check_in(state: &ClusterState, node: NodeId) -> CheckIn {
    let leases = state.tasks().leases_of(node).map(|(id, _, lease)| {
        (id, lease.runner.map_or(Progress::Accepted, |_| Progress::Ended(Box::default())))
    });
    let runner = RunnerId { node, incarnation: Incarnation(1), seq: 1 };
    let resources = Resources { cpu_millis: 4_000, ..Resources::default() };
    CheckIn {
        capacity: Capacity { resources, ..Capacity::default() },
        reports: Reports { runner, leases: leases.collect() },
    }
}

/// Only the planning is timed, with all check-ins that it takes in.
pub fn scheduling(_: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let mut state = cluster()?;
    for batch in 0..scale.of(BATCHES) {
        let mut task = TaskSpec::of(Step::of(Kind::Noop, &[]));
        task.schedule.namespace = format!("team-{}", batch % 10);
        task.schedule.cpu_millis = Some(1_000);
        apply(&mut state, Op::Task(TaskOp::Submit { by: LEADER, specs: vec![task; 1_000] }))?;
    }
    let (mut scheduler, away) = (Scheduler::new(0), BTreeSet::new());
    let (mut grants, mut spent) = (0, Duration::ZERO);
    while !state.tasks().is_idle() {
        let check_ins: Vec<_> = (2..2 + WORKERS).map(|n| check_in(&state, NodeId(n))).collect();
        let sight =
            Sight { now_ms: spent.as_millis() as u64, stamp_ms: 0, state: &state, away: &away };
        let begun = Instant::now();
        let round = scheduler.plan(sight, &check_ins, &[]).context("tasks are left waiting")?;
        spent += begun.elapsed();
        grants += round.grants.len();
        apply(&mut state, Op::Task(TaskOp::Round(Box::new(round))))?;
    }
    let (value, goals) = (grants as f64 / spent.as_secs_f64(), vec![Goal::AtLeast(100_000.0)]);
    Ok(vec![Figure { name: "scheduling".into(), value, unit: "/s", limit: None, goals }])
}
