//! Plans that are committed after the state has changed.

use super::*;
use crate::level::Level;
use crate::member::Cordon;
use crate::setting::Setting;

fn drain(node: u64) -> Op {
    Op::Cordon { node: NodeId(node), cordon: Some(Cordon::Drained) }
}

/// Pin 1 wants one replica, and is assigned to n2 and n3.
fn two_holders(level: Level) -> World {
    let mut world = World::with_workers(3);
    if level > Level::FIRST {
        world.run(Op::Set { setting: Setting::Level(level) });
    }
    world.pin(1, (1, 1), &[2, 3]);
    world
}

/// Plans the release of n3's replica, commits it after `meanwhile`, and says whether n3 still has it.
fn survives(mut world: World, meanwhile: impl FnOnce(&mut World)) -> bool {
    let revision = world.state.pins()[&cid(1)].read().revision;
    meanwhile(&mut world);
    world.run(Op::Reassign { cid: cid(1), revision, add: Vec::new(), remove: vec![NodeId(3)] });
    let pin = world.state.pins()[&cid(1)].read();
    assert!(pin.revision > revision, "the planner must look at the pin again");
    pin.replicas.contains_key(&NodeId(3))
}

fn with_surplus(level: Level) -> World {
    let mut world = two_holders(level);
    for node in [2, 3] {
        world.report(1, node, ReplicaState::Pinned);
    }
    world
}

fn lose_the_other(world: &mut World) {
    world.set_liveness(2, Liveness::Lost);
}

#[test]
fn a_trim_keeps_the_replica_if_the_other_holder_was_lost_drained_or_has_failed() {
    let world = with_surplus(Level::KNOWN);
    assert!(!survives(world.clone(), |_| {}));
    assert!(survives(world.clone(), lose_the_other));
    assert!(survives(world.clone(), |world| drop(world.run(drain(2)))));
    assert!(survives(world, |world| drop(world.report(1, 2, ReplicaState::failed("corrupt")))));
}

#[test]
fn an_unfinished_replica_that_has_become_the_only_complete_one_is_kept() {
    let mut world = two_holders(Level::KNOWN);
    world.run(drain(3));
    assert!(!survives(world.clone(), |_| {}));
    assert!(survives(world, |world| drop(world.report(1, 3, ReplicaState::Pinned))));
}

#[test]
fn an_older_cluster_applies_a_trim_as_older_binaries_do() {
    assert!(!survives(with_surplus(Level::FIRST), lose_the_other));
}

#[test]
fn a_partial_replica_is_released_unless_it_may_be_all_that_is_left() {
    let is_released = |world: &World| {
        let mut world = world.clone();
        world.state = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
        world.report(1, 3, ReplicaState::failed(ReplicaState::NO_SPACE));
        let pin = world.state.pins()[&cid(1)].read();
        let has_other = pin.pinned_on().next().is_some();
        assert!(!has_other || !pin.may_delete_partial(NodeId(3), |_| false), "it was lost since");
        pin.may_delete_partial(NodeId(3), |_| true)
    };
    let mut upgraded = two_holders(Level::FIRST);
    upgraded.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    assert!(!is_released(&upgraded), "its past is unknown");
    let mut world = two_holders(Level::KNOWN);
    assert!(is_released(&world), "it was never complete");
    world.report(1, 3, ReplicaState::Pinned);
    assert!(!is_released(&world));
    world.report(1, 3, ReplicaState::Assigned);
    assert!(!is_released(&world), "it is being repaired");
    world.report(1, 2, ReplicaState::Pinned);
    assert!(is_released(&world));
    world.set_liveness(2, Liveness::Lost);
    assert!(!is_released(&world));
}
