//! Who gets what, and in which order.

use super::*;
use crate::machine::Sandbox;
use crate::pin::ReplicaState;

#[test]
fn a_burst_is_spread_evenly_and_as_its_task_allows() {
    let mut rig = Rig::new(3, 100);
    rig.submit(fan_out(30));
    assert_eq!(rig.jobs_by_worker(), [10; 3]);
    rig.submit(with(fan_out(30), |spec| spec.schedule.per_worker = Some(2)));
    rig.submit(fan_out(3));
    assert_eq!(rig.jobs_by_worker(), [13; 3]);
}

#[test]
fn work_goes_to_its_data_while_there_is_room_and_elsewhere_then() {
    let mut rig = Rig::new(3, 4);
    rig.world.pin(1, (1, 1), &[3]);
    rig.world.report(1, 3, ReplicaState::Pinned);
    rig.submit(fan_out(4));
    assert_eq!(rig.jobs_by_worker(), [0, 4, 0]);
    rig.submit(fan_out(4));
    assert_eq!(rig.jobs_by_worker(), [2, 4, 2]);
}

#[test]
fn a_task_that_nobody_can_run_holds_up_no_other_and_says_why() {
    let mut rig = Rig::new(2, 1);
    let gpu = rig.submit(with(analyze(), |spec| spec.schedule.labels = ["gpu".into()].into()));
    let plain = rig.submit(analyze());
    assert_eq!(rig.end(made(1)), plain);
    let why = rig.scheduler.explain(sight(rig.now_ms, &rig.world), gpu).unwrap();
    assert_eq!(why.reasons.last().unwrap(), "no worker can run it");
    assert_eq!(why.workers[0].obstacle.as_deref(), Some("lacks the label gpu"));
    rig.runners.get_mut(&NodeId(3)).unwrap().1.labels.insert("gpu".into());
    rig.pass(11_000);
    assert_eq!(rig.jobs_by_worker(), [0, 1]);
}

#[test]
fn namespaces_take_turns_even_for_one_processor() {
    let mut rig = Rig::new(1, 1);
    let bulk = rig.submit(with(fan_out(100), |spec| spec.schedule.priority = 255));
    let few = rig.submit(with(fan_out(2), |spec| spec.schedule.namespace = "other".into()));
    assert_eq!([(); 5].map(|()| rig.end(made(1))), [bulk, few, bulk, few, bulk]);
}

#[test]
fn priority_goes_first_until_others_have_waited_longer() {
    let mut rig = Rig::new(1, 1);
    let [first, old] = [(); 2].map(|()| rig.submit(analyze()));
    rig.pass(130_000);
    let [new, urgent] =
        [0, 2].map(|points| rig.submit(with(analyze(), |spec| spec.schedule.priority = points)));
    assert_eq!([(); 4].map(|()| rig.end(made(1))), [first, old, urgent, new]);
}

#[test]
fn small_tasks_do_not_starve_a_large_one() {
    let mut rig = Rig::new(1, 2);
    let before = rig.submit(fan_out(2));
    let large = rig.submit(with(analyze(), |spec| spec.schedule.cpu_millis = Some(2_000)));
    let after = rig.submit(fan_out(100));
    assert_eq!([(); 4].map(|()| rig.end(made(1))), [before, before, large, after]);
}

#[test]
fn a_worker_that_is_ahead_gets_fewer_at_a_time_but_never_none() {
    let mut rig = Rig::new(2, 1_000);
    rig.submit(fan_out(2_000));
    let windows = [(); 3].map(|()| {
        for (lease, node) in
            rig.running.extract_if(.., |_, on| *on == NodeId(2)).collect::<Vec<_>>()
        {
            rig.tell(node, Input::Ended(lease, Box::default()));
        }
        rig.pass(300);
        rig.jobs_by_worker()[0]
    });
    assert_eq!(windows, [256, 128, 128]);
}

#[test]
fn a_worker_that_refuses_unconfined_jobs_gets_only_those_without_a_child() {
    let mut rig = Rig::new(2, 100);
    let capacity = &mut rig.runners.get_mut(&NodeId(2)).unwrap().1;
    *capacity = Sandbox::Refused("Landlock").offer(capacity.clone());
    rig.submit(fan_out(4));
    assert_eq!(rig.jobs_by_worker(), [0, 4]);
    let why = rig.scheduler.foresee(sight(rig.now_ms, &rig.world), &analyze());
    assert!(why.workers[0].obstacle.as_ref().unwrap().starts_with("runs no child processes"));
    rig.submit(TaskSpec::of(Step::of(Kind::Noop, &[])));
    assert_eq!(rig.jobs_by_worker(), [1, 4]);
}

#[test]
fn the_last_retry_waits_for_a_busy_worker_but_not_for_an_ineligible_one() {
    for is_eligible in [true, false] {
        let mut rig = Rig::new(2, 1);
        let task = rig.submit(with(analyze(), |spec| spec.schedule.retries = 1));
        let (_, failing) = rig.first();
        rig.submit(analyze());
        if !is_eligible {
            let (_, (_, other)) = rig.runners.iter_mut().find(|it| *it.0 != failing).unwrap();
            other.resources.disk_bytes = 0;
            rig.pass(11_000);
        }
        rig.end(failed(FailureClass::Transient));
        rig.pass(2_000);
        if is_eligible {
            assert_eq!(rig.state(task), TaskState::Queued);
            let why = rig.scheduler.explain(sight(rig.now_ms, &rig.world), task).unwrap();
            assert_eq!(why.reasons.last().unwrap(), "the workers that could run it are busy");
            rig.end(made(1));
        }
        let (lease, node) = rig.first();
        assert_eq!((lease.item.task, node != failing), (task, is_eligible));
    }
}
