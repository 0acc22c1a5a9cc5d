//! Pins that fail on every member.

use super::*;

#[test]
fn a_pin_that_fails_everywhere_is_a_visible_state_and_is_retried_more_and_more_slowly() {
    let mut cluster = five_workers();
    cluster.broken = (1..=6).map(NodeId).collect();
    cluster.commit(Op::Pin { spec: pin_spec(2, 1, 2), holders: vec![NodeId(4), NodeId(5)] });
    cluster.pass(10_000);
    let concern = cluster.planner.concerns().iter().next().unwrap();
    assert_eq!(concern, (&cid(2), &Concern::FailsEverywhere));
    let revision = cluster.pin(2).revision;
    cluster.pass(40_000);
    assert_eq!(cluster.pin(2).revision, revision, "no reassignment before the retry is due");

    let mut revisions = BTreeSet::new();
    for _ in 0..24 * 60 {
        cluster.pass(60_000);
        revisions.insert(cluster.pin(2).revision);
    }
    // A day holds 24 waits of an hour, six shorter ones, and for each a round over the members.
    assert!((20..=120).contains(&revisions.len()), "{} reassignments in a day", revisions.len());

    cluster.broken.clear();
    cluster.pass(2 * 3_600_000);
    assert_eq!(cluster.live(2), 2);
    assert!(cluster.planner.concerns().is_empty());
}

#[test]
fn a_retry_is_kept_when_a_member_returns_during_the_wait() {
    let mut cluster = five_workers();
    cluster.broken = (1..=6).map(NodeId).collect();
    cluster.commit(Op::Pin { spec: pin_spec(2, 1, 2), holders: vec![NodeId(4), NodeId(5)] });
    cluster.pass(30_000);
    for liveness in [Liveness::Lost, Liveness::Alive] {
        cluster.set_liveness(6, liveness);
        cluster.settle();
    }
    cluster.broken.clear();
    cluster.pass(Config::default().retry_ms);
    assert_eq!(cluster.live(2), 2);
}

#[test]
fn a_long_wait_is_cut_short_when_a_holder_that_was_full_gains_space() {
    let with_free = |cluster: &mut Cluster, max_bytes| {
        let usage = (1..=6).map(|it| (NodeId(it), Usage { max_bytes, ..Usage::default() }));
        cluster.planner.tell_usage(usage.collect());
        cluster.step(Input::Tick);
        cluster.pass(Config::default().retry_ms);
        cluster.live(1)
    };
    for (reason, live) in [(ReplicaState::NOT_STORED, 2), ("not found", 1)] {
        let mut cluster = Cluster { reason, ..five_workers() };
        with_free(&mut cluster, 1 << 30);
        with_free(&mut cluster, 8 << 20);
        cluster.broken = (1..=6).map(NodeId).collect();
        cluster.set_liveness(2, Liveness::Lost);
        cluster.pass(5_400_000);
        cluster.broken.clear();
        assert_eq!(with_free(&mut cluster, 9 << 20), 1, "a small gain changes nothing");
        assert_eq!(with_free(&mut cluster, 1 << 30), live, "{reason}");
    }
}

#[test]
fn space_on_a_member_that_the_pin_does_not_list_cuts_its_wait_short() {
    let mut world = World::with_workers(10);
    world.pin(1, (1, 1), &[2]);
    let broken = (1..=11).map(NodeId).collect();
    let mut cluster = Cluster { broken, reason: ReplicaState::NOT_STORED, ..Cluster::of(world) };
    cluster.pass(5_400_000);
    let other = (2..=11).map(NodeId).find(|it| !cluster.pin(1).replicas.contains_key(it)).unwrap();
    cluster.broken.clear();
    for max_bytes in [0, 1 << 30] {
        let usage = BTreeMap::from([(other, Usage { max_bytes, ..Usage::default() })]);
        cluster.planner.tell_usage(usage);
    }
    assert!(cluster.planner.status().scanned, "a scan would hold up repairs");
    cluster.step(Input::Tick);
    cluster.pass(Config::default().retry_ms);
    assert_eq!(cluster.live(1), 1);
}

#[test]
fn a_retry_is_on_time_however_many_pins_wait() {
    let mut cluster = five_workers();
    cluster.fill_retries();
    cluster.broken = (1..=6).map(NodeId).collect();
    cluster.commit(Op::Pin { spec: pin_spec(2, 1, 2), holders: vec![NodeId(4), NodeId(5)] });
    cluster.settle();
    cluster.broken.clear();
    cluster.pass(Config::default().retry_ms - 1);
    assert_eq!(cluster.live(2), 0);
    cluster.pass(1);
    assert_eq!(cluster.live(2), 2);
}

#[test]
fn a_replica_that_has_just_failed_stays_listed_however_many_pins_wait() {
    let mut world = World::with_workers(2);
    world.pin(1, (1, 2), &[2, 3]);
    let mut cluster = Cluster::of(world);
    cluster.fill_retries();
    cluster.pass(Config::default().rescan_ms);
    let (granted, state) = (cluster.pin(1).revision, ReplicaState::failed("corrupt"));
    let items = vec![crate::pin::ReplicaReport { cid: cid(1), granted, state }];
    // Both are committed before the planner sees either.
    cluster.world.run_at(cluster.now_ms, Op::Report { node: NodeId(2), items });
    cluster.set_liveness(3, Liveness::Lost);
    let [Op::Reassign { add, remove, .. }] = &cluster.proposals[..] else {
        panic!("{:?}", cluster.proposals)
    };
    assert_eq!((&add[..], remove.len()), (&[NodeId(1)][..], 0));
}

#[test]
fn a_failing_pin_is_tried_at_once_on_a_member_that_comes() {
    let mut cluster = five_workers();
    cluster.broken = (1..=6).map(NodeId).collect();
    cluster.commit(Op::Pin { spec: pin_spec(2, 1, 2), holders: vec![NodeId(4)] });
    cluster.pass(3_600_000);
    cluster.commit(Op::Remove { node: NodeId(4) });
    cluster.settle();
    let node = cluster.world.join(spec(9, Role::Worker));
    cluster.step(Input::Changed(&[Change::Member(Box::new(Edit {
        key: node,
        old: Default::default(),
        new: None,
    }))]));
    cluster.pass(120_000);
    assert!(cluster.pinned(2).contains(&node.0));
}
