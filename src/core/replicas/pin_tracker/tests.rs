//! A holder against a model of its node: fetches that work or don't, a journal that survives crashes, and
//! a cluster that commits what it is told.

use proptest::prelude::*;
use std::collections::BTreeSet;

use super::*;
use crate::fixture::cid;
use crate::id::Cid;
use crate::id::NodeId;
use crate::pin::ReplicaReport;
use crate::pin::ReplicaState;

mod dead;
mod histories;
mod receipts;
mod together;

fn desire(n: u64, granted: u64) -> Desire {
    Desire {
        cid: cid(n),
        granted,
        committed: ReplicaState::Assigned,
        size_bytes: Some(1_000),
        sources: vec![NodeId(1)],
        has_copy: false,
        is_block: false,
    }
}

struct Node {
    tracker: PinTracker,
    now_ms: u64,
    wake_ms: Option<u64>,
    out: Vec<Effect>,
}

impl Node {
    fn new(config: Config) -> Self {
        let tracker = PinTracker::new(config, 1);
        let mut node = Self { tracker, now_ms: 0, wake_ms: None, out: Vec::new() };
        node.step(Input::Restored { complete: Vec::new() });
        node
    }

    /// Takes one step and returns its effects without the timer.
    fn step(&mut self, input: Input) -> Vec<Effect> {
        self.tracker.step(self.now_ms, [input], &mut self.out);
        let bound = 4 * SLICE + 2 * 10 + 2 * 10 + 1;
        assert!(self.out.len() <= bound, "{} effects", self.out.len());
        if let Some(Effect::WakeAt(at_ms)) = self.out.last() {
            self.wake_ms = *at_ms;
            self.out.pop();
        }
        std::mem::take(&mut self.out)
    }

    /// Moves to the time that was asked for and ticks.
    fn wake(&mut self) -> Vec<Effect> {
        self.now_ms = self.now_ms.max(self.wake_ms.expect("something is waited for"));
        self.step(Input::Tick)
    }

    fn attempt(effects: &[Effect]) -> u64 {
        let fetch = |effect: &Effect| match effect {
            Effect::Fetch { attempt, .. } => Some(*attempt),
            _ => None,
        };
        effects.iter().find_map(fetch).unwrap_or_else(|| panic!("no fetch in {effects:?}"))
    }

    /// What the cluster has still to commit.
    fn unconfirmed(&mut self) -> Vec<ReplicaReport> {
        self.tracker.entries.sorted().into_iter().filter_map(|(_, entry)| entry.news()).collect()
    }

    fn fail(&mut self, n: u64, attempt: u64, class: FailureClass) -> Vec<Effect> {
        self.step(Input::FetchFailed { cid: cid(n), attempt, reason: "no answer".into(), class })
    }
}

fn held(n: u64, granted: u64) -> Held {
    Held { cid: cid(n), granted }
}

fn record(n: u64, granted: u64) -> Effect {
    Effect::Record(held(n, granted))
}

fn released(n: u64, index: u64) -> Input {
    Input::NotDesired { index, cid: cid(n) }
}

fn report(n: u64, granted: u64, state: ReplicaState) -> Effect {
    Effect::Report(ReplicaReport { cid: cid(n), granted, state })
}

#[test]
fn an_outcome_is_reported_when_it_is_durable_and_until_it_is_committed() {
    let mut node = Node::new(Config::default());
    let effects = node.step(Input::Desired(desire(1, 10)));
    let attempt = Node::attempt(&effects);
    assert_eq!(
        effects,
        [Effect::Fetch {
            cid: cid(1),
            attempt,
            granted: 10,
            sources: vec![NodeId(1)],
            is_further: false
        }]
    );
    let effects = node.step(Input::FetchDone { cid: cid(1), attempt });
    assert_eq!(effects, [record(1, 10)]);
    let effects = node.step(Input::Recorded(held(1, 10)));
    assert_eq!(effects, [report(1, 10, ReplicaState::Pinned)]);
    assert_eq!(node.unconfirmed().len(), 1);

    let Config { repeat_first_ms, repeat_ms, .. } = Config::default();
    for at_ms in [repeat_first_ms, repeat_first_ms + repeat_ms, repeat_first_ms + 2 * repeat_ms] {
        let Effect::Report(said) = report(1, 10, ReplicaState::Pinned) else { unreachable!() };
        assert_eq!(node.wake(), [Effect::Repeat(said)]);
        assert_eq!(node.now_ms, at_ms);
    }
    let committed = Desire { committed: ReplicaState::Pinned, ..desire(1, 10) };
    assert_eq!(node.step(Input::Desired(committed)), []);
    assert_eq!(node.wake_ms, None, "nothing is left to do");
    assert!(node.unconfirmed().is_empty());
}

#[test]
fn an_unanswered_record_is_written_again() {
    let mut node = Node::new(Config::default());
    let attempt = Node::attempt(&node.step(Input::Desired(desire(1, 10))));
    node.step(Input::FetchDone { cid: cid(1), attempt });
    assert_eq!(node.step(Input::Tick), []);
    assert_eq!(node.wake(), [record(1, 10)]);
}

#[test]
fn a_record_that_fails_is_reported_and_written_again() {
    let mut node = Node::new(Config::default());
    let attempt = Node::attempt(&node.step(Input::Desired(desire(1, 10))));
    node.step(Input::FetchDone { cid: cid(1), attempt });
    let failed = ReplicaState::failed("the holder cannot record it; its disk is full or failing");
    assert_eq!(node.step(Input::RecordFailed(cid(1))), [report(1, 10, failed.clone())]);
    node.step(Input::Desired(Desire { committed: failed, ..desire(1, 10) }));
    assert_eq!(node.wake(), [record(1, 10)]);
    assert_eq!(node.step(Input::Recorded(held(1, 10))), [report(1, 10, ReplicaState::Pinned)]);
}

#[test]
fn transient_failures_back_off_and_end_in_a_reported_failure() {
    let config = Config::default();
    let mut node = Node::new(config);
    let mut attempt = Node::attempt(&node.step(Input::Desired(desire(1, 10))));
    let mut waits = Vec::new();
    for _ in 1..config.attempts {
        let failed_ms = node.now_ms;
        assert_eq!(node.fail(1, attempt, FailureClass::Transient), []);
        attempt = Node::attempt(&node.wake());
        waits.push(node.now_ms - failed_ms);
    }
    for (at, wait_ms) in waits.iter().enumerate() {
        let full_ms = config.retry_ms << at;
        assert!((full_ms / 2..=full_ms).contains(wait_ms), "{waits:?}");
    }
    let failed = ReplicaState::failed("no answer");
    assert_eq!(node.fail(1, attempt, FailureClass::Transient), [report(1, 10, failed.clone())]);

    let committed = Desire { committed: failed, ..desire(1, 10) };
    assert_eq!(node.step(Input::Desired(committed)), []);
    assert_eq!(node.wake_ms, None, "it stays failed");
    let effects = node.step(Input::Desired(desire(1, 20)));
    assert!(Node::attempt(&effects) > attempt, "until it is assigned anew");
}

#[test]
fn a_full_disk_or_impossible_content_is_reported_at_once() {
    for class in [FailureClass::Full, FailureClass::Permanent] {
        let mut node = Node::new(Config::default());
        let attempt = Node::attempt(&node.step(Input::Desired(desire(1, 10))));
        let effects = node.fail(1, attempt, class);
        assert_eq!(effects, [report(1, 10, ReplicaState::failed("no answer"))]);
    }
}

#[test]
fn a_new_source_ends_the_wait() {
    let mut node = Node::new(Config::default());
    let attempt = Node::attempt(&node.step(Input::Desired(desire(1, 10))));
    node.fail(1, attempt, FailureClass::NotFound);
    assert_eq!(node.step(Input::Desired(desire(1, 10))), []);
    let sources = vec![NodeId(1), NodeId(5)];
    let effects = node.step(Input::Desired(Desire { sources: sources.clone(), ..desire(1, 10) }));
    let Effect::Fetch { sources: asked, .. } = &effects[0] else { panic!("{effects:?}") };
    assert_eq!(*asked, sources);

    // Also when the source came while the attempt was under way.
    let attempt = Node::attempt(&effects);
    let sources = vec![NodeId(1), NodeId(5), NodeId(6)];
    node.step(Input::Desired(Desire { sources, ..desire(1, 10) }));
    Node::attempt(&node.fail(1, attempt, FailureClass::NotFound));
}

#[test]
fn release_cancels_a_fetch_and_its_late_answer_changes_nothing() {
    let mut node = Node::new(Config::default());
    let attempt = Node::attempt(&node.step(Input::Desired(desire(1, 10))));
    let effects = node.step(released(1, 11));
    assert_eq!(effects, [Effect::Cancel { cid: cid(1), attempt }]);
    assert_eq!(node.step(Input::FetchDone { cid: cid(1), attempt }), []);
    assert_eq!(node.tracker.status(), Status::default());
}

#[test]
fn the_answer_of_an_earlier_fetch_is_not_taken_for_that_of_the_present_one() {
    let mut node = Node::new(Config::default());
    let earlier = Node::attempt(&node.step(Input::Desired(desire(1, 10))));
    node.step(released(1, 11));
    let present = Node::attempt(&node.step(Input::Desired(desire(1, 20))));
    assert_eq!(node.step(Input::FetchDone { cid: cid(1), attempt: earlier }), []);
    assert_eq!(node.fail(1, earlier, FailureClass::Permanent), []);
    let effects = node.step(Input::FetchDone { cid: cid(1), attempt: present });
    assert_eq!(effects, [record(1, 20)]);
}

#[test]
fn release_is_durable_and_repeated_until_it_is() {
    let mut node = Node::new(Config::default());
    node.tracker = PinTracker::new(Config::default(), 1);
    node.step(Input::Restored { complete: vec![held(1, 10)] });
    assert_eq!(node.step(released(1, 11)), [Effect::Forget { cid: cid(1) }]);
    assert_eq!(node.wake(), [Effect::Forget { cid: cid(1) }]);
    // Wanted again meanwhile: the forgetting is finished first, then it is fetched anew.
    assert_eq!(node.step(Input::Desired(desire(1, 12))), []);
    Node::attempt(&node.step(Input::Forgotten { cid: cid(1) }));
}

#[test]
fn nothing_restored_is_forgotten_before_a_view_says_so() {
    let mut node = Node::new(Config::default());
    node.tracker = PinTracker::new(Config::default(), 1);
    assert_eq!(node.step(Input::Desired(desire(1, 10))), [], "not before the journal is read");
    let effects = node.step(Input::Restored { complete: vec![held(1, 10), held(2, 8)] });
    assert_eq!(effects, [report(1, 10, ReplicaState::Pinned)], "complete content is not fetched");
    for _ in 0..3 {
        assert!(!node.wake().contains(&Effect::Forget { cid: cid(2) }));
    }
    let committed = Desire { committed: ReplicaState::Pinned, ..desire(1, 10) };
    let view = Input::View { index: 10, desires: vec![committed] };
    assert_eq!(node.step(view), [Effect::Forget { cid: cid(2) }]);
}

#[test]
fn a_view_older_than_what_is_held_releases_nothing() {
    let mut node = Node::new(Config::default());
    node.tracker = PinTracker::new(Config::default(), 1);
    node.step(Input::Restored { complete: vec![held(1, 10), held(2, 10)] });
    assert_eq!(node.step(Input::View { index: 9, desires: Vec::new() }), []);
    assert_eq!(node.step(released(2, 9)), [], "an earlier pin of the same content ended");
    let committed = Desire { committed: ReplicaState::Pinned, ..desire(1, 10) };
    let view = Input::View { index: 10, desires: vec![committed] };
    assert_eq!(node.step(view), [Effect::Forget { cid: cid(2) }]);
}

#[test]
fn what_is_held_already_is_recorded_for_a_newer_assignment_before_that_is_reported() {
    let mut node = Node::new(Config::default());
    node.tracker = PinTracker::new(Config::default(), 1);
    node.step(Input::Restored { complete: vec![held(1, 10)] });
    assert_eq!(node.step(Input::Desired(desire(1, 20))), [record(1, 20)]);
    assert_eq!(node.wake(), [record(1, 20)], "until it is written");
    let effects = node.step(Input::Recorded(held(1, 20)));
    assert_eq!(effects, [report(1, 20, ReplicaState::Pinned)]);
    assert_eq!(node.step(released(1, 15)), []);
}

#[test]
fn a_copy_that_is_not_there_is_admitted_and_fetched_anew() {
    let mut node = Node::new(Config::default());
    let believed = Desire { committed: ReplicaState::Pinned, ..desire(1, 10) };
    let effects = node.step(Input::Desired(believed.clone()));
    assert_eq!(effects[0], report(1, 10, ReplicaState::Assigned));
    let attempt = Node::attempt(&effects);
    node.step(Input::FetchDone { cid: cid(1), attempt });
    assert_eq!(node.step(Input::Recorded(held(1, 10))), []);

    let effects = node.step(Input::Damaged { cid: cid(1) });
    assert_eq!(effects, [Effect::Forget { cid: cid(1) }, report(1, 10, ReplicaState::Assigned)]);
    Node::attempt(&node.step(Input::Forgotten { cid: cid(1) }));
}

#[test]
fn a_copy_that_was_found_missing_is_fetched_anew_at_once() {
    let mut node = Node::new(Config::default());
    let attempt = Node::attempt(&node.step(Input::Desired(desire(1, 10))));
    node.step(Input::FetchDone { cid: cid(1), attempt });
    node.step(Input::Recorded(held(1, 10)));
    let struck = Desire { committed: ReplicaState::failed("it has it not"), ..desire(1, 10) };
    node.step(Input::Desired(struck));
    node.step(Input::Damaged { cid: cid(1) });
    Node::attempt(&node.step(Input::Forgotten { cid: cid(1) }));
}

#[test]
fn a_failure_of_an_earlier_run_is_not_tried_again_under_the_same_assignment() {
    let mut node = Node::new(Config::default());
    let failed = Desire { committed: ReplicaState::failed("full"), ..desire(1, 10) };
    assert_eq!(node.step(Input::Desired(failed)), []);
    assert!(!Node::attempt_exists(&node.step(Input::Tick)));
    Node::attempt(&node.step(Input::Desired(desire(1, 11))));
}

impl Node {
    fn attempt_exists(effects: &[Effect]) -> bool {
        effects.iter().any(|effect| matches!(effect, Effect::Fetch { .. }))
    }
}

#[test]
fn an_older_assignment_is_ignored() {
    let mut node = Node::new(Config::default());
    node.step(Input::Desired(desire(1, 20)));
    assert_eq!(node.step(Input::Desired(desire(1, 10))), []);
    assert_eq!(node.tracker.entries.get(&cid(1)).unwrap().want, Want::Held(desire(1, 20)));
}

#[test]
fn big_content_does_not_hold_up_small() {
    let config = Config { fast: 1, slow: 1, ..Config::default() };
    let mut node = Node::new(config);
    for n in 0..3 {
        let size_bytes = Some(config.slow_bytes);
        node.step(Input::Desired(Desire { size_bytes, ..desire(n, 10) }));
    }
    let status = node.tracker.status();
    assert_eq!((status.fetching, status.untried, status.slow), (1, 0, 2));
    Node::attempt(&node.step(Input::Desired(desire(9, 10))));
}

#[test]
fn what_hangs_gives_its_place_to_those_that_wait_and_gets_another_turn() {
    let config = Config { fast: 2, slow: 1, ..Config::default() };
    let mut node = Node::new(config);
    let hanging = Node::attempt(&node.step(Input::Desired(desire(1, 10))));
    node.step(Input::Desired(desire(2, 10)));
    node.now_ms += 2 * config.fast_turn_ms;
    assert_eq!(node.step(Input::Tick), [], "nobody waits");

    let effects = node.step(Input::Desired(desire(3, 10)));
    assert_eq!(effects[0], Effect::Cancel { cid: cid(1), attempt: hanging });
    let fetched: Vec<_> = effects[1..]
        .iter()
        .map(|effect| match effect {
            Effect::Fetch { cid, .. } => cid.clone(),
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(fetched, [cid(3), cid(1)], "the one that waited, and the slow queue was free");
    assert_eq!(node.tracker.entries.get(&cid(1)).unwrap().failures, 0, "a lost turn is no failure");
}

#[test]
fn ten_thousand_dead_roots_do_not_keep_live_ones_waiting() {
    let config = Config { fast: 4, slow: 2, ..Config::default() };
    let mut node = Node::new(config);
    for n in 0..10_000 {
        node.step(Input::Desired(desire(n, 10)));
    }
    // Every fetch of a dead root hangs for ever. A live one comes last.
    let live = 20_000;
    node.step(Input::Desired(desire(live, 10)));
    let mut waited_ms = 0;
    loop {
        let started = node.wake().iter().any(
            |effect| matches!(effect, Effect::Fetch { cid: fetched, .. } if *fetched == cid(live)),
        );
        waited_ms = waited_ms.max(node.now_ms);
        if started {
            break;
        }
    }
    assert!(waited_ms <= config.fast_turn_ms * (10_000 / 4 + 1), "waited {waited_ms} ms");
}

#[test]
fn a_large_view_is_worked_off_in_slices() {
    let mut node = Node::new(Config::default());
    node.tracker = PinTracker::new(Config::default(), 1);
    let total = 5 * SLICE as u64;
    node.step(Input::Restored { complete: (0..total).map(|n| held(n, 10)).collect() });
    let desires = (0..total).map(|n| desire(n, 10)).collect();
    node.step(Input::View { index: 10, desires });
    let mut steps = 1;
    while node.wake_ms == Some(node.now_ms) {
        node.step(Input::Tick);
        steps += 1;
    }
    assert!(steps >= 4);
    assert_eq!(node.unconfirmed().len(), total as usize);
}

fn started(effects: &[Effect]) -> Vec<Cid> {
    let fetch = |effect: &Effect| match effect {
        Effect::Fetch { cid, .. } => Some(cid.clone()),
        _ => None,
    };
    effects.iter().filter_map(fetch).collect()
}

#[test]
fn what_somebody_waits_for_comes_before_a_bulk_that_nobody_waits_for() {
    let config = Config { fast: 1, awaited: 1, ..Config::default() };
    let mut node = Node::new(config);
    for n in 0..1_000 {
        node.step(Input::Desired(desire(n, 10)));
    }
    let (cid, by) = (cid(500), NodeId(7));
    assert_eq!(started(&node.step(Input::Awaited { cid: cid.clone(), by })), [cid]);
}

#[test]
fn members_take_turns_whoever_waits_for_more() {
    let config = Config { fast: 1, awaited: 1, ..Config::default() };
    let mut node = Node::new(config);
    for n in 0..200 {
        node.step(Input::Desired(desire(n, 10)));
    }
    let mut attempt = 0;
    for n in 1..100 {
        let effects = node.step(Input::Awaited { cid: cid(n), by: NodeId(1) });
        attempt = if n == 1 { Node::attempt(&effects) } else { attempt };
    }
    node.step(Input::Awaited { cid: cid(150), by: NodeId(2) });
    let next = node.step(Input::FetchDone { cid: cid(1), attempt });
    let after = node.step(Input::FetchDone { cid: cid(2), attempt: Node::attempt(&next) });
    assert!([started(&next), started(&after)].concat().contains(&cid(150)), "{next:?} {after:?}");
}

#[test]
fn a_few_that_come_behind_very_many_do_not_wait_for_all_of_them() {
    let config = Config { fast: 1, ..Config::default() };
    let mut node = Node::new(config);
    let mut next = started(&node.step(Input::Desired(desire(0, 10))));
    for n in 1..1_000 {
        node.step(Input::Desired(desire(n, 10)));
    }
    let few = [2_001, 2_002, 2_003];
    for n in few {
        node.step(Input::Desired(desire(n, 10)));
    }
    let mut order = Vec::new();
    for attempt in 1..=8 {
        let cid = next.remove(0);
        next = started(&node.step(Input::FetchDone { cid: cid.clone(), attempt }));
        order.push(cid);
    }
    assert!(few.iter().all(|n| order.contains(&cid(*n))), "{order:?}");
    assert!((0..3).all(|n| order.contains(&cid(n))), "and the first ones go on: {order:?}");
}

#[test]
fn what_somebody_waits_for_passes_a_bulk_that_was_not_even_looked_at() {
    let mut node = Node::new(Config::default());
    let desires = (0..5_000).map(|n| desire(n, 10)).collect();
    node.tracker.step(0, [Input::View { index: 10, desires }], &mut Vec::new());
    let (cid, by) = (cid(4_999), NodeId(7));
    let effects = node.step(Input::Awaited { cid: cid.clone(), by });
    assert_eq!(started(&effects), std::slice::from_ref(&cid));
    let effects =
        node.step(Input::FetchDone { cid: cid.clone(), attempt: Node::attempt(&effects) });
    assert!(effects.contains(&Effect::Record(Held { cid, granted: 10 })));
}
