//! Every member gets the reason that applies to it.

use super::*;
use crate::command::{Op, Placed, PlacedClaim};
use crate::fixture::{World, cid, pin_spec, spec};
use crate::id::ClusterId;
use crate::level::Level;
use crate::member::{Cordon, MemberSpec, Role};
use crate::rebalance::rows::RebalanceStep;
use crate::setting::Setting;

/// A master, and workers from n2 on in these zones.
fn world(zones: &[&str]) -> World {
    let mut world = World::with_workers(0);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    for (n, zone) in (2..).zip(zones) {
        world.join(MemberSpec { zone: (*zone).to_owned(), ..spec(n, Role::Worker) });
    }
    world
}

/// By member number.
fn reasons(world: &World, away: &[u64]) -> Vec<PlacementReason> {
    let away = away.iter().copied().map(NodeId).collect();
    let mut members =
        explain(&world.state, Fleet::of(&world.state), &away, &world.state.pins()[&cid(1)].read())
            .members;
    members.sort_by_key(|member| member.node);
    members.into_iter().map(|member| member.reason).collect()
}

#[test]
fn holders_and_others_have_their_reasons() {
    use PlacementReason::*;
    let mut world = world(&["a", "b", "a", "c", "c", "c", "c"]);
    world.join(spec(9, Role::Leecher));
    world.pin(1, (1, 2), &[2, 3]);
    world.report(1, 2, ReplicaState::Pinned);
    world.run(Op::Cordon { node: NodeId(6), cordon: Some(Cordon::Closed) });
    world.set_liveness(7, Liveness::Lost);
    let expected = [Master, Holds, Fetching, Zone, NotNeeded, Cordoned, Lost, Away, Leecher];
    assert_eq!(reasons(&world, &[8]), expected);
    world.report(1, 3, ReplicaState::failed("disk full"));
    assert_eq!(reasons(&world, &[])[..5], [Master, Holds, Failed, Zone, Candidate]);
}

#[test]
fn a_rule_that_decides_nothing_is_no_reason() {
    use PlacementReason::{Fetching, Master, NotNeeded};
    let mut one_zone = world(&["a", "a", "a"]);
    one_zone.pin(1, (2, 2), &[2, 3]);
    assert_eq!(reasons(&one_zone, &[]), [Master, Fetching, Fetching, NotNeeded]);
    let mut one_replica = world(&["a", "a", "b"]);
    one_replica.pin(1, (1, 1), &[2]);
    assert_eq!(reasons(&one_replica, &[]), [Master, Fetching, NotNeeded, NotNeeded]);
    let mut no_workers = world(&[]);
    no_workers.join(spec(2, Role::Master));
    no_workers.pin(1, (1, 1), &[1]);
    assert_eq!(reasons(&no_workers, &[]), [Fetching, NotNeeded]);
}

#[test]
fn a_holder_from_before_a_restore_is_away_and_not_removed() {
    let mut world = world(&["a"]);
    world.pin(1, (1, 1), &[2]);
    world.state.restore(ClusterId([1; 16]), 4, &spec(50, Role::Master), 0).unwrap();
    assert_eq!(reasons(&world, &[])[0], PlacementReason::Away);
}

#[test]
fn a_move_and_a_constraint_are_explained() {
    use PlacementReason::{MovingIn, MovingOut};
    let mut world = world(&["eu", "eu", "us"]);
    let constraint = Constraint { zones: ["eu".to_owned()].into(), nodes: BTreeSet::new() };
    let placed = Placed { spec: pin_spec(1, 1, 1), holders: vec![NodeId(2)] };
    let claims = vec![PlacedClaim { placed, constraint }];
    world.run(Op::Claim { owner: crate::claim::Owner::Cluster, claims });
    world.report(1, 2, ReplicaState::Pinned);
    world.run(Op::Rebalance(RebalanceStep::Start { automatic: false }));
    let revision = world.state.pins()[&cid(1)].read().revision;
    world.run(Op::Rebalance(RebalanceStep::Begin(ReplicaMove {
        cid: cid(1),
        from: NodeId(2),
        to: NodeId(3),
        size_bytes: 1,
        reason: MoveReason::Balance,
        revision,
    })));
    assert_eq!(reasons(&world, &[])[1..], [MovingOut, MovingIn, PlacementReason::Constraint]);
}
