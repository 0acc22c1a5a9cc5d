//! From submission to being forgotten.

use super::*;
use crate::limits;
use crate::pin::ReplicaState;
use crate::task::messages::TaskResult;

fn after(task: TaskId) -> TaskSpec {
    with(analyze(), |spec| spec.inputs = vec![format!("task:{task}")])
}

#[test]
fn the_class_of_a_failure_decides_how_often_it_is_tried() {
    use FailureClass::{NodeLost, Resource, Transient, User};
    for (class, tries) in [(User, 1), (Resource, 1), (Transient, 4), (NodeLost, 17)] {
        let mut rig = Rig::new(2, 1);
        let task = rig.submit(analyze());
        while !rig.state(task).is_final() {
            rig.end(failed(class));
            rig.pass(4_500);
        }
        assert_eq!((rig.state(task), rig.started.len()), (TaskState::Failed, tries), "{class}");
    }
}

#[test]
fn a_retry_runs_only_what_failed_or_is_gone_and_then_the_reduce_step() {
    let mut rig = Rig::new(1, 8);
    let task = rig.submit(with(fan_out(3), |spec| spec.reduce = Some(spec.run.clone())));
    for ending in [made(10), failed(FailureClass::User), made(12)] {
        assert_eq!(rig.state(task), TaskState::Running);
        rig.end(ending);
    }
    assert_eq!(rig.state(task), TaskState::Failed);
    rig.world.pin(10, (1, 1), &[2]);
    rig.commit(TaskOp::Retry(task));
    rig.pass(300);
    rig.end(made(11));
    rig.end(made(12));
    rig.end(made(20));
    let items: Vec<u32> = rig.started.iter().map(|work| work.lease.item.number).collect();
    assert_eq!((rig.state(task), items), (TaskState::Succeeded, vec![0, 1, 2, 1, 2, 3]));
    let parts = TaskResult::Items(vec![(0, cid(10)), (1, cid(11)), (2, cid(12))]);
    assert_eq!(rig.started[5].results, [(task, parts)]);
}

#[test]
fn a_chain_passes_results_on_and_fails_from_where_it_breaks() {
    let mut rig = Rig::new(1, 8);
    let first = rig.submit(analyze());
    let rest = [1, 2, 3].map(|earlier| rig.submit(after(TaskId(earlier))));
    rig.end(made(7));
    assert_eq!(rig.started[1].results, [(first, TaskResult::Whole(Some(cid(7))))]);
    rig.end(failed(FailureClass::User));
    assert_eq!((rest.map(|task| rig.state(task)), rig.started.len()), ([TaskState::Failed; 3], 2));
}

#[test]
fn a_result_is_reused_only_while_it_is_durable_and_is_claimed_anew() {
    let mut rig = Rig::new(1, 8);
    rig.submit(analyze());
    rig.end(made(7));
    rig.world.pin(7, (1, 1), &[2]);
    let early = rig.submit(analyze());
    rig.world.report(7, 2, ReplicaState::Pinned);
    let unequal = [
        with(analyze(), |spec| spec.schedule.namespace = "other".into()),
        with(analyze(), |spec| spec.run.args = vec!["dag".into()]),
        with(analyze(), |spec| spec.limits.wall_ms = 9_000),
        with(analyze(), |spec| spec.results.reuse = false),
    ];
    for task in unequal.map(|spec| rig.submit(spec)).into_iter().chain([early]) {
        assert_eq!(rig.state(task), TaskState::Running);
    }
    let equal = rig.submit(analyze());
    assert_eq!(rig.world.state.tasks().get(equal).unwrap().task.result(), Some(&cid(7)));
    assert_eq!(rig.world.state.claims(&cid(7))[1].name, format!("task {equal}"));
    rig.commit(TaskOp::Submit { by: NodeId(1), specs: vec![analyze(); 200] });
    assert_eq!(rig.world.state.claim_count(&cid(7)), limits::TASK_CLAIMS_MAX + 1);
}

#[test]
fn a_task_expires_only_if_it_has_not_started() {
    let mut rig = Rig::new(1, 1);
    let tasks =
        [(); 2].map(|()| rig.submit(with(analyze(), |spec| spec.timeouts.queue_ms = Some(2_000))));
    rig.pass(3_000);
    assert_eq!(tasks.map(|task| rig.state(task)), [TaskState::Running, TaskState::Expired]);
}

#[test]
fn ended_tasks_are_forgotten_unless_another_needs_them() {
    let mut rig = Rig::new(1, 2);
    let tasks = [(); 2].map(|()| rig.submit(analyze()));
    rig.submit(with(after(tasks[0]), |spec| spec.schedule.cpu_millis = Some(9_000)));
    assert_eq!([rig.end(made(1)), rig.end(made(2))], tasks);
    rig.now_ms += limits::TASK_RETENTION_MS;
    rig.pass(100);
    assert_eq!(tasks.map(|task| rig.world.state.tasks().get(task).is_ok()), [true, false]);
}

#[test]
fn a_submission_with_a_bad_task_adds_none() {
    let mut rig = Rig::new(1, 1);
    let bad = [
        (vec![after(TaskId(1))], "there is no task 1"),
        (vec![with(analyze(), |spec| spec.inputs[0] += "/../x")], "input 1 is not"),
        (vec![with(analyze(), |spec| spec.run.kind = Kind::Exec)], "a plain name"),
        (vec![with(analyze(), |spec| spec.run.args = vec!["x".repeat(5_000)])], "over 4 KiB"),
        (vec![with(analyze(), |spec| spec.limits.wall_ms = u64::MAX)], "times are between"),
        (vec![fan_out(u32::MAX)], "1 to 100000 items"),
        (vec![fan_out(limits::TASK_ITEMS_MAX); 7], "too many tasks"),
    ];
    for (specs, why) in bad {
        let outcome =
            rig.commit(TaskOp::Submit { by: NodeId(1), specs: [vec![analyze()], specs].concat() });
        assert!(
            matches!(&outcome, Outcome::Refused(r) if r.to_string().contains(why)),
            "{outcome:?}"
        );
    }
    assert!(rig.world.state.tasks().is_idle());
}

#[test]
fn one_member_with_endless_needs_keeps_no_other_from_submitting() {
    let mut rig = Rig::new(1, 1);
    let odd = |n: usize| with(analyze(), |spec| spec.schedule.labels = [n.to_string()].into());
    let specs = [
        (1, (1..=limits::TASK_QUEUES_MAX).map(odd).collect()),
        (1, vec![odd(0)]),
        (2, vec![odd(0)]),
    ];
    let taken = specs
        .map(|(by, specs)| rig.commit(TaskOp::Submit { by: NodeId(by), specs }).index().is_some());
    assert_eq!(taken, [true, false, true]);
}

#[test]
fn no_check_in_brings_an_entry_into_a_cluster_without_tasks() {
    let mut rig = Rig::new(1, 1);
    let index = rig.world.state.index();
    rig.tell(NodeId(2), Input::Notice(Default::default()));
    rig.pass(300);
    assert_eq!(rig.world.state.index(), index);
}
