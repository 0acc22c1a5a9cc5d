//! Leases: one job at a time, and only its word counts.

use super::*;
use crate::member::Cordon;
use crate::task::messages::{Progress, Round};

#[test]
fn a_lease_is_renewed_without_the_log_whatever_committed_time_does() {
    let mut rig = Rig::new(2, 1);
    let task = rig.submit(analyze());
    rig.world.run_at(86_400_000, Op::Expire);
    let index = rig.world.state.index();
    rig.pass(120_000);
    assert_eq!((rig.state(task), rig.running.len()), (TaskState::Running, 1));
    assert_eq!(rig.world.state.index(), index);
}

#[test]
fn a_worker_that_is_cut_off_stops_before_another_starts() {
    let mut rig = Rig::new(2, 1);
    rig.submit(analyze());
    let (_, node) = rig.first();
    rig.cut.insert(node);
    rig.pass(31_000);
    assert!(rig.running.is_empty());
    rig.pass(5_000);
    assert_ne!(rig.first().1, node);
}

#[test]
fn a_new_leader_counts_every_lease_anew() {
    let mut rig = Rig::new(2, 1);
    rig.submit(analyze());
    rig.pass(60_000);
    rig.cut.insert(rig.first().1);
    rig.scheduler = Scheduler::new(rig.now_ms);
    rig.pass(25_000);
    rig.cut.clear();
    rig.pass(60_000);
    assert_eq!((rig.started.len(), rig.running.len()), (1, 1));
}

#[test]
fn the_log_takes_no_result_under_a_stale_token_or_from_another_runner() {
    let mut rig = Rig::new(1, 1);
    let task = rig.submit(analyze());
    let (stale, node) = rig.first();
    rig.end(failed(FailureClass::NodeLost));
    let (present, own) = (rig.first().0, runner_id(node, 1));
    let others = [runner_id(node, 0), runner_id(NodeId(1), 1)].map(|runner| (runner, present));
    let words = [(own, stale), others[0], others[1], (own, present), (own, present)];
    for (n, (runner, lease)) in (0..).zip(words) {
        let reports =
            vec![Reports { runner, leases: vec![(lease, Progress::Ended(Box::new(made(n))))] }];
        rig.commit(TaskOp::Round(Box::new(Round { reports, ..Round::default() })));
    }
    assert_eq!(rig.world.state.tasks().get(task).unwrap().task.result(), Some(&cid(3)));
}

#[test]
fn a_restarted_worker_gives_its_leases_up_at_once_and_at_most_once_stays_once() {
    let mut rig = Rig::new(1, 2);
    let again = rig.submit(analyze());
    let once = rig.submit(with(analyze(), |spec| spec.schedule.at_most_once = true));
    rig.running.clear();
    rig.runners.get_mut(&NodeId(2)).unwrap().0 = Runner::new(runner_id(NodeId(2), 2));
    rig.pass(3_000);
    assert_eq!([rig.state(again), rig.state(once)], [TaskState::Running, TaskState::Failed]);
    assert_eq!(rig.started.len(), 3);
}

#[test]
fn an_offer_that_nobody_took_costs_no_attempt() {
    let mut rig = Rig::new(2, 1);
    rig.submit(analyze());
    rig.end(made(1));
    rig.cut.insert(NodeId(3));
    let task = rig.submit(with(analyze(), |spec| spec.schedule.at_most_once = true));
    assert_eq!(rig.state(task), TaskState::Leased);
    rig.pass(6_000);
    assert_eq!((rig.state(task), rig.first().1), (TaskState::Running, NodeId(2)));
}

#[test]
fn a_cancelled_task_is_retried_only_when_its_job_has_stopped() {
    let mut rig = Rig::new(2, 1);
    let task = rig.submit(analyze());
    rig.commit(TaskOp::Cancel(task));
    assert!(matches!(rig.commit(TaskOp::Retry(task)), Outcome::Refused(_)));
    rig.pass(300);
    assert_eq!((rig.state(task), rig.running.len()), (TaskState::Cancelled, 0));
    rig.commit(TaskOp::Retry(task));
    rig.pass(300);
    assert_eq!(rig.state(task), TaskState::Running);
}

#[test]
fn a_cordoned_worker_finishes_and_gets_no_more() {
    let mut rig = Rig::new(1, 1);
    let tasks = [rig.submit(analyze()), rig.submit(analyze())];
    rig.world.run(Op::Cordon { node: NodeId(2), cordon: Some(Cordon::Drained) });
    rig.pass(60_000);
    rig.end(made(1));
    assert_eq!(tasks.map(|task| rig.state(task)), [TaskState::Succeeded, TaskState::Queued]);
}

#[test]
fn after_a_recovery_nothing_starts_that_may_run_only_once() {
    let mut rig = Rig::new(1, 0);
    let tasks = [false, true]
        .map(|once| rig.submit(with(analyze(), |spec| spec.schedule.at_most_once = once)));
    rig.world.state.go_on_with(NodeId(1), 1).unwrap();
    assert_eq!(tasks.map(|task| rig.state(task)), [TaskState::Queued, TaskState::Failed]);
}
