//! Single runs: what moves, what a run waits for, and how it ends.

use super::*;
use crate::claim::{Owner, UserId};
use crate::command::{Placed, PlacedClaim, Refusal};
use crate::id::ClusterId;
use crate::member::Cordon;
use crate::ops::RebalanceWait;
use crate::rebalance::driver::{CHECK_DELAY_MS, STOPPED_PAUSE_MS};
use crate::rebalance::report;
use crate::rebalance::rows::{MOVES_MAX, MoveState, RebalanceState, ReplicaMove};
use crate::rebalance::search::SLICE;

#[test]
fn a_new_worker_gets_its_share_without_the_help_of_repair() {
    let (mut cluster, newcomer) = Cluster::with_newcomer(100);
    let run = cluster.run_to_end();
    assert_eq!((run.state, run.moved_replicas), (RebalanceState::Finished, 50));
    assert_eq!(cluster.state().holding_count(newcomer), 50);
    assert_eq!((run.cancelled_moves, cluster.reassignments), (0, 0));
}

#[test]
fn replicas_leave_a_master_as_far_as_workers_have_space() {
    let mut cluster = Cluster::with_workers(1);
    for n in 0..20 {
        cluster.pin(n, MIB, 2);
    }
    cluster.pass(1);
    assert_eq!(cluster.state().holding_count(NodeId(1)), 20);
    let worker = cluster.join("", 1);
    cluster.free.insert(worker, 0);
    assert_eq!(cluster.run_to_end().moved_replicas, 0);
    cluster.free.insert(worker, 5 * MIB);
    assert_eq!(cluster.plan().off_masters.replicas, 5);
    cluster.free.clear();
    cluster.run_to_end();
    assert_eq!(cluster.state().holding_count(NodeId(1)), 0);
}

#[test]
fn a_target_that_fills_up_midway_gets_nothing_more() {
    let (mut cluster, newcomer) = Cluster::with_newcomer(100);
    cluster.set(Key::RebalanceBandwidth, Some(MIB));
    cluster.start();
    cluster.pass(10);
    let held = cluster.state().holding_count(newcomer);
    assert!((1..25).contains(&held), "{held}");
    cluster.free.insert(newcomer, 0);
    cluster.run_to_end();
    assert_eq!(cluster.state().holding_count(newcomer), held);
}

#[test]
fn a_new_zone_gets_a_replica_of_every_pin_whatever_its_weight() {
    let mut cluster = Cluster::with_workers(0);
    cluster.join("a", 10);
    cluster.join("a", 10);
    for n in 0..40 {
        cluster.pin(n, MIB, 2);
    }
    cluster.pass(1);
    let other = cluster.join("b", 1);
    let plan = cluster.plan();
    assert_eq!((plan.across_zones.replicas, plan.total.replicas), (40, 40));
    cluster.run_to_end();
    let held = [NodeId(2), NodeId(3), other].map(|node| cluster.state().holding_count(node));
    assert_eq!(held, [20, 20, 40]);
}

#[test]
fn constrained_replicas_move_only_within_their_constraint() {
    let mut cluster = Cluster::with_workers(0);
    let first = cluster.join("eu", 1);
    for n in 0..40 {
        let spec = PinSpec { size_bytes: Some(MIB), ..pin_spec(n, 1, 1) };
        let constraint = Constraint { zones: ["eu".to_owned()].into(), ..Constraint::default() };
        let claim = PlacedClaim { placed: Placed { spec, holders: vec![first] }, constraint };
        cluster.commit(Op::Claim { owner: Owner::Cluster, claims: vec![claim] });
    }
    cluster.pass(1);
    let (second, abroad) = (cluster.join("eu", 1), cluster.join("us", 1));
    assert_eq!(cluster.run_to_end().state, RebalanceState::Finished);
    let held = [first, second, abroad].map(|node| cluster.state().holding_count(node));
    assert_eq!((held, cluster.reassignments), ([20, 20, 0], 0));
}

#[test]
fn a_cordoned_member_neither_gives_nor_gets() {
    let (mut cluster, newcomer) = Cluster::with_newcomer(60);
    cluster.commit(Op::Cordon { node: NodeId(2), cordon: Some(Cordon::Closed) });
    let held = cluster.state().holding_count(NodeId(2));
    cluster.run_to_end();
    assert_eq!(cluster.state().holding_count(NodeId(2)), held);
    assert!(cluster.state().holding_count(newcomer) > 20);
}

#[test]
fn slow_moves_are_not_trimmed_and_survive_a_change_of_leader() {
    let (mut cluster, newcomer) = Cluster::with_newcomer(100);
    cluster.is_stalled = true;
    cluster.start();
    cluster.pass(20);
    let moves = cluster.state().moves();
    assert_eq!(moves.len(), MOVES_MAX);
    cluster.change_leader();
    cluster.pass(20);
    assert_eq!(cluster.state().moves(), moves);
    let early = cluster.commit(Op::Rebalance(RebalanceStep::Complete(moves[0].clone())));
    assert_eq!(early, Outcome::Refused(Refusal::StaleRevision));
    cluster.is_stalled = false;
    let run = cluster.run_to_end();
    assert_eq!((run.number, run.cancelled_moves, cluster.reassignments), (1, 0, 0));
    assert_eq!(cluster.state().holding_count(newcomer), 50);
}

#[test]
fn the_old_replica_stays_if_another_holder_is_lost_during_the_move() {
    let (mut cluster, _) = Cluster::with_newcomer(20);
    cluster.is_stalled = true;
    cluster.start();
    cluster.pass(10);
    let moving = cluster.state().moves().remove(0);
    let pin = cluster.state().pins()[&moving.cid].read();
    let other = pin.pinned_on().find(|node| *node != moving.from).unwrap();
    cluster.is_stalled = false;
    cluster.fetch();
    cluster.commit(Op::SetLiveness { node: other, liveness: Liveness::Lost });
    let late = cluster.commit(Op::Rebalance(RebalanceStep::Complete(moving.clone())));
    assert_eq!(late, Outcome::Refused(Refusal::StaleRevision));
    cluster.pass(1);
    assert!(!cluster.state().moves().contains(&moving));
    assert_eq!(cluster.needed_replicas(&moving.cid), 2);
}

#[test]
fn a_ready_move_releases_nothing_once_its_pin_or_its_target_has_changed() {
    let changes: [fn(&ReplicaMove, PinSpec) -> Vec<Op>; 6] = [
        |it, _| vec![Op::SetLiveness { node: it.to, liveness: Liveness::Lost }],
        |it, _| vec![Op::SetLiveness { node: it.to, liveness: Liveness::Draining }],
        |it, _| vec![Op::Cordon { node: it.to, cordon: Some(Cordon::Drained) }],
        |it, _| {
            let state = ReplicaState::failed("corrupt");
            let report = ReplicaReport { cid: it.cid.clone(), granted: it.revision, state };
            vec![Op::Report { node: it.to, items: vec![report] }]
        },
        |_, spec| {
            let spec = PinSpec { replicas_min: 3, replicas_max: 3, ..spec };
            vec![Op::Pin { spec, holders: Vec::new() }]
        },
        |it, spec| {
            let (cid, state) = (it.cid.clone(), ReplicaState::Pinned);
            let stale = ReplicaReport { cid: cid.clone(), granted: it.revision, state };
            vec![
                Op::Unpin { cid },
                Op::Pin { spec, holders: vec![it.from, it.to] },
                Op::Report { node: it.to, items: vec![stale] },
            ]
        },
    ];
    for change in changes {
        let (mut cluster, _) = Cluster::with_newcomer(20);
        cluster.is_stalled = true;
        cluster.start();
        cluster.pass(10);
        let moving = cluster.state().moves().remove(0);
        cluster.is_stalled = false;
        cluster.fetch();
        assert_eq!(cluster.state().move_state(&moving), MoveState::Ready);
        let ops = change(&moving, cluster.state().pins()[&moving.cid].read().spec);
        for op in &ops {
            assert!(cluster.commit(op.clone()).index().is_some(), "{op:?}");
        }
        let late = cluster.commit(Op::Rebalance(RebalanceStep::Complete(moving.clone())));
        assert_eq!(late, Outcome::Refused(Refusal::StaleRevision), "{ops:?}");
        cluster.pass(1);
        assert!(!cluster.state().moves().contains(&moving), "{ops:?}");
    }
}

#[test]
fn it_stays_within_its_bandwidth() {
    let (mut cluster, _) = Cluster::with_newcomer(60);
    cluster.set(Key::RebalanceBandwidth, Some(0));
    cluster.start();
    cluster.pass(30);
    assert_eq!(cluster.begun_bytes, 0);
    assert_eq!(cluster.rebalancer.progress().waiting, Some(RebalanceWait::Bandwidth));
    cluster.set(Key::RebalanceBandwidth, Some(MIB / 2));
    for seconds in 1..=40 {
        cluster.pass(1);
        assert!(cluster.begun_bytes <= seconds * MIB / 2 + MIB, "after {seconds} s");
    }
    assert!(cluster.begun_bytes >= 20 * MIB, "the budget is used");
}

#[test]
fn it_waits_for_holders_that_are_down_and_then_for_repair() {
    let (mut cluster, _) = Cluster::with_newcomer(40);
    cluster.set_away([NodeId(2)].into());
    cluster.start();
    cluster.pass(20);
    assert_eq!(cluster.rebalancer.progress().waiting, Some(RebalanceWait::Members));
    cluster.is_stalled = true;
    cluster.set_away(BTreeSet::new());
    cluster.commit(Op::SetLiveness { node: NodeId(2), liveness: Liveness::Lost });
    cluster.pass(20);
    assert_eq!(cluster.rebalancer.progress().waiting, Some(RebalanceWait::Repair));
    assert_eq!(cluster.begun_bytes, 0);
    cluster.is_stalled = false;
    assert_eq!(cluster.run_to_end().state, RebalanceState::Finished);
}

#[test]
fn it_waits_for_a_repair_that_is_slow_or_was_begun_by_another_leader() {
    let (mut cluster, _) = Cluster::with_newcomer(40);
    cluster.is_stalled = true;
    cluster.commit(Op::SetLiveness { node: NodeId(2), liveness: Liveness::Lost });
    cluster.start();
    cluster.pass(Config::default().repair_turn_ms / 1_000 + 20);
    assert_eq!(cluster.rebalancer.progress().waiting, Some(RebalanceWait::Repair));
    cluster.change_leader();
    cluster.pass(20);
    assert_eq!(cluster.rebalancer.progress().waiting, Some(RebalanceWait::Repair));
    assert_eq!(cluster.begun_bytes, 0);
    cluster.is_stalled = false;
    assert_eq!(cluster.run_to_end().state, RebalanceState::Finished);
}

#[test]
fn stopping_cancels_unfinished_moves() {
    let (mut cluster, newcomer) = Cluster::with_newcomer(20);
    cluster.is_stalled = true;
    cluster.start();
    cluster.pass(10);
    assert!(cluster.state().holding_count(newcomer) > 0);
    cluster.commit(Op::Rebalance(RebalanceStep::Stop));
    cluster.pass(10);
    cluster.assert_at_rest();
    assert_eq!(cluster.run().state, RebalanceState::Stopped);
    assert_eq!(cluster.state().holding_count(newcomer), 0);
}

#[test]
fn a_restore_stops_the_run_and_the_next_one_waits_for_the_former_workers() {
    let (mut cluster, _) = Cluster::with_newcomer(20);
    cluster.is_stalled = true;
    cluster.start();
    cluster.pass(10);
    assert!(!cluster.state().moves().is_empty());
    let (master, now_ms) = (spec(50, Role::Master), cluster.now_ms);
    cluster.world.state.restore(ClusterId([1; 16]), 4, &master, now_ms).unwrap();
    assert_eq!(cluster.run().state, RebalanceState::Stopped);
    cluster.changed.clear();
    cluster.change_leader();
    cluster.start();
    cluster.pass(20);
    assert_eq!(cluster.state().moves(), []);
    assert!(cluster.run().is_running() && cluster.rebalancer.progress().waiting.is_some());
    assert_eq!(cluster.reassignments, 0, "every pin still waits for its holders");
}

#[test]
fn a_target_that_keeps_failing_ends_the_run_as_incomplete() {
    let (mut cluster, newcomer) = Cluster::with_newcomer(200);
    cluster.broken.insert(newcomer);
    let run = cluster.run_to_end();
    assert_eq!((run.state, run.cancelled_moves), (RebalanceState::Incomplete, MOVES_MAX as u64));
    assert_eq!(cluster.state().holding_count(newcomer), 0);
}

#[test]
fn automatic_runs_need_the_setting_and_respect_a_stop() {
    let (mut cluster, newcomer) = Cluster::with_newcomer(40);
    let a_while = CHECK_DELAY_MS / 1_000 + 20;
    cluster.pass(a_while);
    assert_eq!(cluster.state().rebalance_run(), None);
    cluster.set(Key::RebalanceAuto, Some(1));
    cluster.pass(a_while);
    assert_eq!((cluster.run().automatic, cluster.run().state), (true, RebalanceState::Finished));
    assert_eq!(cluster.state().holding_count(newcomer), 20);
    cluster.change_leader();
    cluster.pass(a_while);
    assert_eq!(cluster.run().number, 1, "a balanced cluster starts none");

    cluster.join("", 1);
    cluster.start();
    cluster.commit(Op::Rebalance(RebalanceStep::Stop));
    cluster.pass(a_while);
    assert_eq!(cluster.run().number, 2);
    cluster.now_ms += STOPPED_PAUSE_MS;
    cluster.pass(a_while);
    assert_eq!((cluster.run().number, cluster.run().state), (3, RebalanceState::Finished));
}

#[test]
fn a_step_looks_at_one_slice_of_the_pins() {
    let mut world = World::with_workers(1);
    for n in 0..2 * SLICE as u64 + 1 {
        world.pin(n, (1, 1), &[2]);
    }
    let mut preview = Preview::new(&world.state, &BTreeMap::new(), Visibility::All);
    for _ in 0..3 {
        assert_eq!(preview.plan(&world.state), None);
        preview.step(&world.state);
    }
    assert_eq!(preview.plan(&world.state).unwrap().pins, 2 * SLICE as u64 + 1);
}

#[test]
fn a_named_user_sees_no_roots_of_others() {
    let (mut cluster, _) = Cluster::with_newcomer(20);
    let user = Visibility::Only(UserId(1));
    assert!(!cluster.plan().moves.is_empty());
    assert_eq!(cluster.plan_for(user).moves, []);
    cluster.is_stalled = true;
    cluster.start();
    cluster.pass(10);
    let status =
        report::status(cluster.state(), cluster.rebalancer.progress(), cluster.now_ms, user);
    assert!(status.moving.replicas > 0);
    assert_eq!(status.moves, []);
}

#[test]
fn an_earlier_cluster_version_refuses_it() {
    let mut world = World::with_workers(1);
    let edit = Edit::Set { values: [(Key::RebalanceAuto, Some(Some(1)))].into(), base: None };
    let start = Op::Rebalance(RebalanceStep::Start { automatic: false });
    for op in [start, Op::Configure { by: NodeId(1), edit }] {
        assert!(matches!(world.run(op), Outcome::Refused(Refusal::Config { .. })));
    }
}
