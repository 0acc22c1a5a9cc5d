//! Single blocks, which are fetched many at a time.

use super::*;

fn block(n: u64, source: u64) -> Desire {
    Desire { is_block: true, sources: vec![NodeId(source)], ..desire(n, 10) }
}

/// The fetches of many blocks that began: which, of whom, and of what.
fn together(effects: &[Effect]) -> Vec<(u64, Vec<NodeId>, BTreeSet<Cid>)> {
    let fetch = |effect: &Effect| match effect {
        Effect::FetchBlocks { attempt, blocks, sources, .. } => {
            Some((*attempt, sources.clone(), blocks.iter().cloned().collect()))
        }
        _ => None,
    };
    effects.iter().filter_map(fetch).collect()
}

fn cids(numbers: impl IntoIterator<Item = u64>) -> BTreeSet<Cid> {
    numbers.into_iter().map(cid).collect()
}

pub(super) fn came(attempt: u64, blocks: BTreeSet<Cid>, nowhere: BTreeSet<Cid>) -> Input {
    let (left, reason) = (BTreeSet::new(), "nobody has it".into());
    Input::Came(Came { attempt, blocks, nowhere, left, reason })
}

#[test]
fn single_blocks_that_wait_are_fetched_together() {
    let mut node = Node::new(Config { together: 1, ..Config::default() });
    let first = together(&node.step(Input::Desired(block(0, 1))));
    assert_eq!(first, [(1, vec![NodeId(1)], cids([0]))]);
    for n in 1..100 {
        assert_eq!(node.step(Input::Desired(block(n, 1))), []);
    }
    let effects = node.step(came(1, cids([0]), BTreeSet::new()));
    assert_eq!(effects[0], record(0, 10));
    let (attempt, _, blocks) = together(&effects).remove(0);
    assert_eq!(blocks, cids(1..100));

    // One did not come for another reason than that nobody has it, which shows when it is fetched by itself.
    let effects = node.step(came(attempt, cids(1..50), cids(50..99)));
    assert_eq!(started(&effects), [cid(99)]);
    assert_eq!(effects.iter().filter(|effect| matches!(effect, Effect::Record(_))).count(), 49);
    let (_, _, again) = together(&node.wake()).remove(0);
    assert!(again.is_subset(&cids(50..99)), "those that nobody had are tried again after a while");
}

#[test]
fn blocks_that_nobody_has_are_given_up_together() {
    let mut node = Node::new(Config::default());
    let mut effects = node.step(Input::Desired(block(0, 1)));
    for _ in 0..1_000 {
        match together(&effects).pop() {
            Some((attempt, _, blocks)) => {
                effects = node.step(came(attempt, BTreeSet::new(), blocks));
            }
            None if node.unconfirmed().is_empty() => effects = node.wake(),
            None => break,
        }
    }
    let state = ReplicaState::failed("nobody has it");
    assert_eq!(node.unconfirmed(), [ReplicaReport { cid: cid(0), granted: 10, state }]);
}

#[test]
fn members_whose_blocks_are_wanted_take_turns() {
    let mut node = Node::new(Config { together: 1, ..Config::default() });
    for n in 0..2_000 {
        node.step(Input::Desired(block(n, 1)));
    }
    node.step(Input::Desired(block(5_000, 2)));
    let (_, sources, blocks) = together(&node.step(came(1, cids([0]), BTreeSet::new()))).remove(0);
    assert_eq!((sources, blocks), (vec![NodeId(2)], cids([5_000])));
}

#[test]
fn large_blocks_are_not_fetched_with_very_many_others() {
    let mut node = Node::new(Config { together: 1, ..Config::default() });
    node.step(Input::Desired(block(0, 1)));
    for n in 1..100 {
        let size_bytes = Some(2 * 1024 * 1024);
        node.step(Input::Desired(Desire { size_bytes, ..block(n, 1) }));
    }
    let (_, _, blocks) = together(&node.step(came(1, cids([0]), BTreeSet::new()))).remove(0);
    assert_eq!(blocks.len(), 8);
}

#[test]
fn what_there_was_no_time_for_has_another_turn_with_others() {
    let mut node = Node::new(Config { together: 1, ..Config::default() });
    node.step(Input::Desired(block(0, 1)));
    let left = Came {
        attempt: 1,
        blocks: BTreeSet::new(),
        nowhere: BTreeSet::new(),
        left: cids([0]),
        reason: "".into(),
    };
    let (_, _, blocks) = together(&node.step(Input::Came(left))).remove(0);
    assert_eq!(blocks, cids([0]));
}

#[test]
fn a_backlog_that_nobody_has_keeps_no_other_retry_from_its_turn() {
    let mut node = Node::new(Config { together: 1, ..Config::default() });
    let hopeless = |n| Desire { sources: Vec::new(), ..block(n, 1) };
    let mut effects = Vec::new();
    for n in 0..1_000 {
        effects.extend(node.step(Input::Desired(hopeless(n))));
    }
    effects.extend(node.step(Input::Desired(block(5_000, 9))));
    let mut tries = 0;
    for _ in 0..10_000 {
        for (attempt, _, blocks) in together(&std::mem::take(&mut effects)) {
            tries += u32::from(blocks.contains(&cid(5_000)));
            effects.extend(node.step(came(attempt, BTreeSet::new(), blocks)));
        }
        if tries == 3 {
            return;
        }
        if together(&effects).is_empty() {
            effects = node.wake();
        }
    }
    panic!("only {tries} tries");
}

#[test]
fn a_single_block_that_somebody_waits_for_leaves_its_line() {
    let mut node = Node::new(Config { together: 1, ..Config::default() });
    for n in 0..100 {
        node.step(Input::Desired(block(n, 1)));
    }
    let awaited = Input::Awaited { cid: cid(50), by: NodeId(7) };
    assert_eq!(started(&node.step(awaited)), [cid(50)]);
    // Also one that is being fetched with others, of which some may take long.
    let awaited = Input::Awaited { cid: cid(0), by: NodeId(7) };
    assert_eq!(started(&node.step(awaited)), [cid(0)]);
}

#[test]
fn a_direct_copy_is_fetched_again_before_it_is_reported_for_a_recursive_pin() {
    let root: Cid = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn".parse().unwrap();
    let held = Held { cid: root.clone(), granted: 10 };

    let mut running = Node::new(Config::default());
    let direct = Desire { cid: root.clone(), ..block(0, 1) };
    let attempt = together(&running.step(Input::Desired(direct)))[0].0;
    running.step(came(attempt, [root.clone()].into(), BTreeSet::new()));
    running.step(Input::Recorded(held.clone()));

    let mut restarted = Node::new(Config::default());
    restarted.tracker = PinTracker::new(Config::default(), 1);
    restarted.step(Input::Restored { complete: vec![held] });
    restarted.step(Input::RestoredDirect(root.clone()));

    for mut node in [running, restarted] {
        assert!(node.tracker.is_direct(&root));
        let recursive = Desire { cid: root.clone(), ..desire(0, 20) };
        assert_eq!(node.step(Input::Desired(recursive)), [Effect::Forget { cid: root.clone() }]);
        Node::attempt(&node.step(Input::Forgotten { cid: root.clone() }));
        assert!(!node.tracker.is_direct(&root));
    }
}

#[test]
fn a_whole_replica_becomes_a_direct_one_without_a_gap() {
    let root: Cid = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn".parse().unwrap();
    let direct = Desire { cid: root.clone(), committed: ReplicaState::Pinned, ..block(0, 1) };
    let held = Held { cid: root.clone(), granted: direct.granted };
    let mut node = Node::new(Config::default());
    node.tracker = PinTracker::new(Config::default(), 1);
    node.step(Input::Restored { complete: vec![held.clone()] });
    assert_eq!(node.step(Input::Desired(direct)), [Effect::Record(held.clone())]);
    assert!(node.step(Input::Recorded(held)).is_empty() && node.tracker.is_direct(&root));
}
