//! Members that get nothing new, and those that give everything away.

use super::*;
use crate::member::Cordon;
use crate::pin::PinSpec;

#[test]
fn a_cordoned_member_keeps_what_it_has_and_gets_nothing_more() {
    let mut cluster = five_workers();
    cluster.commit(Op::Cordon { node: NodeId(3), cordon: Some(Cordon::Closed) });
    cluster.pass(60_000);
    assert_eq!(cluster.pinned(1), BTreeSet::from([2, 3]));
    for n in 10..40 {
        cluster.commit(Op::Pin { spec: pin_spec(n, 1, 2), holders: Vec::new() });
    }
    cluster.pass(60_000);
    assert!((10..40).all(|n| cluster.live(n) == 2 && !cluster.pinned(n).contains(&3)));
}

#[test]
fn a_drained_member_is_emptied_stays_a_member_and_can_be_taken_back() {
    let mut cluster = five_workers();
    cluster.commit(Op::Cordon { node: NodeId(3), cordon: Some(Cordon::Drained) });
    let Some(Op::Reassign { add, remove, .. }) = cluster.proposals.last() else {
        panic!("{:?}", cluster.proposals)
    };
    assert!(add.len() == 1 && remove.is_empty(), "the old copy goes only when the new one stands");
    cluster.pass(60_000);
    assert_eq!((cluster.live(1), cluster.world.state.holding_count(NodeId(3))), (2, 0));
    assert!(cluster.world.state.members().contains_key(&NodeId(3)));

    cluster.commit(Op::Cordon { node: NodeId(3), cordon: None });
    cluster.commit(Op::Pin { spec: pin_spec(2, 5, 5), holders: Vec::new() });
    cluster.pass(60_000);
    assert!(cluster.pinned(2).contains(&3));
}

#[test]
fn a_drain_never_gives_up_the_last_copy() {
    let mut world = World::with_workers(1);
    world.run(Op::Cordon { node: NodeId(1), cordon: Some(Cordon::Closed) });
    world.pin(1, (1, 2), &[2]);
    let mut cluster = Cluster::of(world);
    cluster.settle();
    cluster.commit(Op::Cordon { node: NodeId(2), cordon: Some(Cordon::Drained) });
    cluster.pass(3_600_000);
    assert_eq!(cluster.pinned(1), BTreeSet::from([2]));
}

#[test]
fn a_draining_member_is_emptied_add_before_remove_and_then_removed() {
    let mut cluster = five_workers();
    cluster.set_liveness(3, Liveness::Draining);
    let Some(Op::Reassign { add, remove, .. }) = cluster.proposals.last() else {
        panic!("{:?}", cluster.proposals)
    };
    assert!(add.len() == 1 && remove.is_empty(), "the old copy goes only when the new one stands");
    cluster.settle();
    assert_eq!(cluster.live(1), 2);
    assert!(!cluster.world.state.members().contains_key(&NodeId(3)));
    assert!(!cluster.pin(1).replicas.contains_key(&NodeId(3)));
}

#[test]
fn a_leaving_member_stays_until_what_was_added_through_it_is_copied() {
    let mut world = World::with_workers(3);
    for number in 1..=3 {
        let spec = PinSpec { origin: Some(NodeId(2)), ..pin_spec(number, 1, 1) };
        world.run(Op::Pin { spec, holders: vec![NodeId(3)] });
    }
    let mut cluster = Cluster::of(world);
    cluster.set_liveness(2, Liveness::Draining);
    cluster.step(Input::Tick);
    let lets_go = Op::Remove { node: NodeId(2) };
    assert!(!cluster.proposals.contains(&lets_go), "{:?}", cluster.proposals);
    cluster.settle();
    assert!(!cluster.world.state.members().contains_key(&NodeId(2)));
    assert_eq!(cluster.live(1), 1);
}
