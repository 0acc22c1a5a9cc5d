//! What can't be moved is named, and nothing else is.

use super::*;
use crate::claim::Owner;
use crate::command::{Op, Placed, PlacedClaim};
use crate::fixture::{World, cid, pin_spec, spec};
use crate::id::ClusterId;
use crate::member::{Cordon, Role};

fn drained(world: &World, node: u64) -> Moving {
    let (mut moving, mut after) = (Moving::of(NodeId(node)), None);
    loop {
        // In slices of two, so that their seams are tried as well.
        after = look(&world.state, NodeId(node), after, 2, false, &mut moving);
        if after.is_none() {
            return moving;
        }
    }
}

/// The master n1, the workers n2 and n3, and pins on n2, which is drained.
fn world() -> World {
    let mut world = World::with_workers(2);
    for n in 1..=5 {
        world.pin(n, (1, 1), &[2]);
        world.report(n, 2, ReplicaState::Pinned);
    }
    world.run(Op::Cordon { node: NodeId(2), cordon: Some(Cordon::Drained) });
    world
}

#[test]
fn what_others_can_take_is_counted_and_not_stuck() {
    let moving = drained(&world(), 2);
    assert_eq!((moving.pins, moving.bytes, moving.stuck_count), (5, 1 + 2 + 3 + 4 + 5, 0));
    assert_eq!(drained(&world(), 3), Moving::of(NodeId(3)));
}

#[test]
fn where_nobody_else_may_hold_everything_is_stuck_and_each_member_has_its_reason() {
    let mut world = world();
    world.run(Op::Cordon { node: NodeId(1), cordon: Some(Cordon::Closed) });
    world.set_liveness(3, Liveness::Lost);
    let moving = drained(&world, 2);
    assert_eq!((moving.pins, moving.stuck_count), (5, 5));
    assert_eq!(moving.stuck[0].reason, "no other member can hold it (n1 is cordoned, n3 is lost)");
}

#[test]
fn a_pin_that_waits_for_a_worker_of_the_backup_says_so() {
    let mut world = World::with_workers(2);
    world.pin(1, (1, 2), &[2, 3]);
    world.state.restore(ClusterId([1; 16]), 5, &spec(50, Role::Master), 0).unwrap();
    world.join(spec(2, Role::Worker));
    world.join(spec(60, Role::Worker));
    world.run(Op::Cordon { node: NodeId(2), cordon: Some(Cordon::Drained) });
    let reasons = Vec::from_iter(drained(&world, 2).stuck.into_iter().map(|it| it.reason));
    assert_eq!(reasons, [AWAITED]);
    world.join(spec(3, Role::Worker));
    assert_eq!(drained(&world, 2).stuck_count, 0);
}

#[test]
fn a_claim_that_names_the_member_keeps_its_pin_there() {
    let mut world = world();
    let constraint = Constraint { nodes: [NodeId(2)].into(), ..Constraint::default() };
    let placed = Placed { spec: pin_spec(9, 1, 1), holders: vec![NodeId(2)] };
    let claims = vec![PlacedClaim { placed, constraint }];
    world.run(Op::Claim { owner: Owner::Cluster, claims });
    let moving = drained(&world, 2);
    assert_eq!((moving.pins, moving.stuck_count), (6, 1));
    assert_eq!((&moving.stuck[0].cid, &*moving.stuck[0].name), (&cid(9), "pin-9"));
    let reason = "it must be in n2, and no other member there can hold it";
    assert_eq!(moving.stuck[0].reason, reason);
}

#[test]
fn a_copy_on_its_way_is_waited_for_and_one_that_was_given_up_is_the_reason() {
    let mut world = World::with_workers(2);
    world.run(Op::Cordon { node: NodeId(1), cordon: Some(Cordon::Closed) });
    world.run(Op::Cordon { node: NodeId(2), cordon: Some(Cordon::Drained) });
    world.pin(1, (1, 1), &[2, 3]);
    world.report(1, 2, ReplicaState::Pinned);
    assert_eq!(drained(&world, 2).stuck_count, 0);
    world.report(1, 3, ReplicaState::Failed { reason: "its disk is full".into() });
    let moving = drained(&world, 2);
    assert!(moving.stuck[0].reason.contains("(n3 failed: its disk is full, n1 is"), "{moving:?}");
}

#[test]
fn a_truncated_answer_blocks_a_leave_even_if_the_listed_roots_are_unpinned() {
    let blocker = |root, has_more| {
        let answer = Unassigned {
            has_own_content: false,
            leased: vec![cid(root)],
            has_more,
            has_replicas: false,
        };
        leave_blocker(&world().state, NodeId(3), Some(answer))
    };
    assert_eq!(blocker(99, false), None);
    assert_eq!(blocker(99, true), Some(LeaveBlocker::Unlisted));
    assert_eq!(blocker(1, true), Some(LeaveBlocker::Unlisted));
}

#[test]
fn a_member_stays_until_it_has_seen_its_last_assignment_end() {
    let answer = Unassigned {
        has_own_content: false,
        leased: Vec::new(),
        has_more: false,
        has_replicas: true,
    };
    let blocker = |node| leave_blocker(&world().state, NodeId(node), Some(answer.clone()));
    assert_eq!([2, 3].map(blocker), [None, Some(LeaveBlocker::Releasing)]);
}
