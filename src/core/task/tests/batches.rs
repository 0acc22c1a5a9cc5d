//! Batches, their pins, the merge, and reuse by item.

use super::*;
use crate::claim::{Owner, Source};
use crate::command::{Placed, PlacedClaim, Upsert};
use crate::fixture::pin_spec;
use crate::id::Cid;
use crate::level::Level;
use crate::pin::{PinSpec, ReplicaState};
use crate::setting::Setting;
use crate::task::batch::{BatchAction, BatchedSubmission, ReusedRange, Storage};
use crate::task::messages::Progress;
use crate::task::reuse::{Matcher, candidates};
use crate::task::row::Task;

const DIRECTORY: u64 = 9;

impl Rig {
    fn submit_batched(&mut self, mut spec: TaskSpec, reused: Vec<ReusedRange>) -> TaskId {
        self.world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
        spec.results.replicas = Some(1);
        let asked = BatchedSubmission { by: NodeId(1), spec, manifest: cid(3), reused };
        let outcome = self.commit(TaskOp::SubmitBatched(Box::new(asked)));
        let Outcome::Submitted { first, .. } = outcome else { panic!("{outcome:?}") };
        self.pass(200);
        first
    }

    fn pin_as(&mut self, n: u64, name: String) {
        let spec = PinSpec { name, expires_ms: Some(1 << 40), ..pin_spec(n, 1, 1) };
        let placed = Placed { spec, holders: vec![NodeId(2)] };
        let claims = vec![PlacedClaim { placed, constraint: Default::default() }];
        self.world.run(Op::Claim { owner: Owner::Cluster, claims });
        self.world.report(n, 2, ReplicaState::Pinned);
    }

    /// Ends the oldest batch, and returns its size.
    fn end_batch(&mut self, progress: impl Fn(u32) -> Progress) -> usize {
        let (node, batch) = self.batches.remove(0);
        let updates = batch.leases.iter().map(|lease| (*lease, progress(lease.item.number)));
        self.tell(node, Input::Batch(updates.collect()));
        self.pass(100);
        batch.leases.len()
    }

    /// Runs batches until the merge, each with a pin of its own; returns their sizes.
    fn run_batches(&mut self, ending: impl Fn(u32) -> Ending) -> Vec<usize> {
        let mut sizes = Vec::new();
        while let Some((_, Batch { work, action: BatchAction::Run(_), .. })) = self.batches.first()
        {
            let pin = 10_000 + self.world.state.index();
            self.pin_as(pin, work.lease.item.task.batch_claim_name());
            sizes.push(self.end_batch(|number| stored(ending(number), pin)));
        }
        self.pass(200);
        sizes
    }

    fn build_directory(&mut self, task: TaskId) {
        assert!(matches!(self.batches[0].1.action, BatchAction::BuildDirectory(_)));
        self.pin_as(DIRECTORY, task.claim_name(""));
        self.end_batch(|_| Progress::Ended(Box::new(made(DIRECTORY))));
    }

    fn task(&self, task: TaskId) -> &Task {
        &self.world.state.tasks().get(task).unwrap().task
    }

    fn pins(&self) -> Vec<Cid> {
        self.world.state.pins().values().map(|pin| pin.cid()).collect()
    }
}

fn stored(ending: Ending, pin: u64) -> Progress {
    let storage = Storage { pin: cid(pin), result_bytes: 1, log_bytes: 0 };
    Progress::Stored(Box::new(ending), Box::new(storage))
}

fn result(number: u32) -> Ending {
    made(100 + u64::from(number))
}

#[test]
fn short_items_run_in_growing_batches_whose_pins_the_directory_replaces() {
    let mut rig = Rig::new(1, 1);
    let task = rig.submit_batched(fan_out(400), Vec::new());
    let sizes = rig.run_batches(result);
    assert_eq!((sizes[0], sizes.iter().max(), sizes.iter().sum()), (1, Some(&160), 400));
    assert_eq!((rig.state(task), rig.pins().len()), (TaskState::Running, sizes.len()));
    rig.build_directory(task);
    assert_eq!(rig.task(task).directory(), Some(&cid(DIRECTORY)));
    assert_eq!(rig.pins(), [cid(DIRECTORY)]);
}

#[test]
fn a_pin_that_is_named_like_a_batch_outlives_the_task() {
    let mut rig = Rig::new(1, 1);
    let task = rig.submit_batched(fan_out(5), Vec::new());
    rig.pin_as(77, task.batch_claim_name());
    for (root, expires_ms) in [(77, None), (78, Some(1 << 40))] {
        let spec = PinSpec { name: task.batch_claim_name(), expires_ms, ..pin_spec(root, 1, 1) };
        let claim = PlacedClaim {
            placed: Placed { spec, holders: Vec::new() },
            constraint: Default::default(),
        };
        rig.world.run(Op::Upsert(
            Owner::Cluster,
            vec![Upsert { source: Source::Native, claim, replaces: None }],
        ));
    }
    rig.run_batches(result);
    rig.build_directory(task);
    let left = [77, 78].map(|root| rig.world.state.claims(&cid(root))).concat();
    assert_eq!(left.iter().map(|it| it.expires_ms).collect::<Vec<_>>(), [None, Some(1 << 40)]);
}

#[test]
fn at_most_once_items_are_granted_one_by_one_and_their_merge_is_retried() {
    let mut rig = Rig::new(1, 1);
    let spec = with(fan_out(5), |spec| spec.schedule.at_most_once = true);
    let task = rig.submit_batched(spec, Vec::new());
    assert_eq!(rig.run_batches(result), [1; 5]);
    rig.end_batch(|_| Progress::Ended(Box::new(failed(FailureClass::NodeLost))));
    rig.pass(200);
    rig.build_directory(task);
    assert_eq!(rig.state(task), TaskState::Succeeded);
}

#[test]
fn a_batch_takes_one_reservation_and_returned_items_lose_no_attempt() {
    let mut rig = Rig::new(1, 2);
    let task = rig.submit_batched(fan_out(50), Vec::new());
    for _ in 0..2 {
        rig.end_batch(|_| Progress::Ended(Box::default()));
    }
    assert_eq!(rig.batches.len(), 2);
    assert!(rig.end_batch(|_| Progress::Returned) > 1);
    rig.run_batches(result);
    assert!(rig.task(task).visible_items().iter().all(|it| (it.attempts, it.losses) == (1, 0)));
}

#[test]
fn a_failed_fan_out_is_compacted_and_a_retry_keeps_its_results() {
    let mut rig = Rig::new(1, 1);
    let task = rig.submit_batched(fan_out(20), Vec::new());
    rig.run_batches(|number| if number == 7 { failed(FailureClass::User) } else { result(number) });
    assert!(matches!(rig.batches[0].1.action, BatchAction::Compact(_)));
    rig.pin_as(8, task.batch_claim_name());
    rig.end_batch(|_| stored(Ending::default(), 8));
    assert_eq!((rig.state(task), rig.pins()), (TaskState::Failed, vec![cid(8)]));
    rig.commit(TaskOp::Retry(task));
    rig.pass(200);
    assert_eq!(rig.run_batches(result), [1]);
    rig.build_directory(task);
    assert_eq!(rig.pins(), [cid(DIRECTORY)]);
}

#[test]
fn batches_stay_pinned_unless_the_merge_has_pinned_their_content() {
    for (progress, state, merge_pins) in [
        (Progress::Ended(Box::new(failed(FailureClass::User))), TaskState::Failed, 0),
        (stored(made(DIRECTORY), 8), TaskState::Succeeded, 1),
    ] {
        let mut rig = Rig::new(1, 1);
        let spec = with(fan_out(20), |spec| spec.results.keep_ms = 60_000);
        let task = rig.submit_batched(spec, Vec::new());
        let batches = rig.run_batches(result).len();
        rig.pin_as(8, task.batch_claim_name());
        rig.end_batch(|_| progress.clone());
        assert_eq!((rig.state(task), rig.pins().len()), (state, batches + merge_pins));
        let Task { items, end, .. } = rig.task(task);
        let claims = rig.world.state.claims(items[0].result_pin().unwrap());
        assert_eq!(claims[0].expires_ms, Some(end.as_ref().unwrap().at_ms + 60_000));
    }
}

#[test]
fn items_are_reused_only_for_the_same_work_and_while_their_results_are_durable() {
    let same: fn(&mut Rig, &mut TaskSpec) = |_, _| ();
    for (change, reused) in [
        (same, [true, false, true, true]),
        (|_, spec| spec.run.args.push("header=no".into()), [false; 4]),
        (|_, spec| spec.schedule.namespace = "other".into(), [false; 4]),
        (|rig, _| drop(rig.world.set_liveness(2, crate::member::Liveness::Lost)), [false; 4]),
    ] {
        let mut rig = Rig::new(1, 1);
        let first = rig.submit_batched(fan_out(4), Vec::new());
        rig.run_batches(result);
        rig.build_directory(first);
        let mut spec = fan_out(4);
        let mut matcher = Matcher::new(["a", "x", "b", "c"].map(String::from).into());
        let earlier = ["a", "b", "c", "d"].map(String::from);
        matcher.compare(&candidates(&rig.world.state, &spec)[0], &earlier);
        change(&mut rig, &mut spec);
        let second = rig.submit_batched(spec, matcher.ranges);
        for ((item, is_reused), n) in
            rig.task(second).items.iter().zip(reused).zip([100, 0, 101, 102])
        {
            assert_eq!(item.result(), is_reused.then_some(&cid(n)));
        }
        assert_eq!(rig.world.state.claim_count(&cid(DIRECTORY)), 1 + usize::from(reused[0]));
    }
}

#[test]
fn an_item_whose_only_output_is_its_log_is_not_reused() {
    let mut rig = Rig::new(1, 1);
    let task = rig.submit_batched(fan_out(1), Vec::new());
    rig.run_batches(|_| Ending { log: Some(cid(5)), ..Ending::default() });
    assert_eq!(rig.state(task), TaskState::Succeeded);
    let all = ReusedRange { start: 0, count: 1, task, earlier_start: 0 };
    rig.submit_batched(fan_out(1), vec![all]);
    assert_eq!(rig.run_batches(result), [1]);
}

#[test]
fn a_reduced_result_is_kept_from_the_end_of_the_merge() {
    let mut rig = Rig::new(1, 1);
    let mut spec = fan_out(3);
    (spec.reduce, spec.results.keep_ms) = (Some(spec.run.clone()), 60_000);
    let task = rig.submit_batched(spec, Vec::new());
    rig.run_batches(result);
    rig.pin_as(7, task.claim_name(""));
    rig.end(made(7));
    assert_eq!(rig.world.state.claim_count(&cid(7)), 2);
    rig.end_batch(|_| Progress::Ended(Box::new(failed(FailureClass::User))));
    let end = rig.task(task).end.clone().unwrap();
    let expiries: Vec<_> = rig.world.state.claims(&cid(7)).iter().map(|it| it.expires_ms).collect();
    assert_eq!((end.state, expiries), (TaskState::Succeeded, vec![Some(end.at_ms + 60_000)]));
}

#[test]
fn a_batch_that_was_never_reported_is_unpinned_however_its_task_ends() {
    for is_cancelled in [false, true] {
        let mut rig = Rig::new(1, 1);
        let task = rig.submit_batched(fan_out(20), Vec::new());
        rig.pin_as(8, task.batch_claim_name());
        rig.end_batch(|_| Progress::Ended(Box::new(failed(FailureClass::NodeLost))));
        rig.pass(200);
        rig.run_batches(result);
        if is_cancelled {
            rig.commit(TaskOp::Cancel(task));
            rig.pass(1_000);
        } else {
            rig.build_directory(task);
        }
        let items = rig.task(task).visible_items();
        let needed: BTreeSet<_> = items.iter().map(|it| it.result_pin().unwrap().clone()).collect();
        assert_eq!(BTreeSet::from_iter(rig.pins()), needed, "cancelled: {is_cancelled}");
    }
}

#[test]
fn the_last_retry_does_not_join_a_batch_on_the_worker_where_it_failed() {
    let mut rig = Rig::new(2, 1);
    rig.submit(analyze());
    let task = rig.submit_batched(with(fan_out(50), |spec| spec.schedule.retries = 1), Vec::new());
    for _ in 0..2 {
        rig.end_batch(|_| Progress::Ended(Box::default()));
    }
    // The second item fails, and is ready again by the time the first is returned.
    let (node, batch) = rig.batches[0].clone();
    let failure = Progress::Ended(Box::new(failed(FailureClass::Transient)));
    rig.tell(node, Input::Batch(vec![(batch.leases[1], failure)]));
    rig.pass(2_000);
    let returned = batch.leases[..1].iter().map(|lease| (*lease, Progress::Returned));
    rig.tell(node, Input::Batch(returned.collect()));
    rig.pass(100);
    rig.end_batch(|_| Progress::Ended(Box::default()));
    rig.pass(200);
    let states =
        [0, 1].map(|at| rig.task(task).items[batch.leases[at].item.number as usize].state());
    assert_eq!(states, [TaskState::Running, TaskState::Queued]);
}
