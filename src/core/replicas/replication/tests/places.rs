//! Pins whose claims say where their copies have to be.

use super::*;
use crate::claim::Owner;
use crate::command::{Placed, PlacedClaim};
use crate::constraint::Constraint;
use crate::member::MemberSpec;
use crate::pin::PinSpec;

/// Six workers, n2 to n7: two in each of the zones 0, 1 and 2.
fn three_zones() -> Cluster {
    let mut world = World::with_workers(6);
    for n in 2..8 {
        let spec = MemberSpec { zone: (n % 3).to_string(), ..spec(n, Role::Worker) };
        world.run(Op::Register { node: NodeId(n), spec });
    }
    Cluster::of(world)
}

impl Cluster {
    /// Claims copies of pin `n` in a zone.
    fn claim(&mut self, n: u64, copies: u16, zone: u64) {
        let spec = PinSpec { name: format!("in {zone}"), ..pin_spec(n, copies, copies) };
        let placed = Placed { spec, holders: Vec::new() };
        let constraint = Constraint { zones: [zone.to_string()].into(), ..Constraint::default() };
        let claims = vec![PlacedClaim { placed, constraint }];
        self.commit(Op::Claim { owner: Owner::Cluster, claims });
        self.settle();
    }

    fn zones(&self, n: u64) -> Vec<u64> {
        let mut zones: Vec<_> = self.pinned(n).into_iter().map(|node| node % 3).collect();
        zones.sort_unstable();
        zones
    }
}

#[test]
fn each_place_has_its_copies_and_what_is_wanted_nowhere_goes() {
    let mut cluster = three_zones();
    cluster.claim(1, 2, 0);
    cluster.claim(1, 1, 2);
    assert_eq!(cluster.zones(1), [0, 0, 2]);
    // Another claim that does not mind where is satisfied already.
    cluster.commit(Op::Pin { spec: pin_spec(1, 3, 3), holders: Vec::new() });
    cluster.pass(60_000);
    assert_eq!(cluster.zones(1), [0, 0, 2]);
    let which = crate::claim::Which::Named("in 0".into());
    cluster.commit(Op::Release { cid: cid(1), owner: Owner::Cluster, which });
    let which = crate::claim::Which::Named("pin-1".into());
    cluster.commit(Op::Release { cid: cid(1), owner: Owner::Cluster, which });
    cluster.pass(60_000);
    assert_eq!(cluster.zones(1), [2]);
}

#[test]
fn copies_that_are_wanted_anywhere_stay_in_different_zones() {
    for n in 0..20 {
        let mut cluster = three_zones();
        cluster.commit(Op::Pin { spec: pin_spec(n, 2, 2), holders: Vec::new() });
        cluster.settle();
        cluster.claim(n, 1, 0);
        cluster.pass(60_000);
        let zones = cluster.zones(n);
        assert!(zones.contains(&0) && zones.len() == 2 && zones[1] != 0, "{zones:?}");
    }
}

#[test]
fn who_leaves_does_not_wait_for_a_place_without_members() {
    let mut cluster = three_zones();
    cluster.claim(1, 1, 0);
    cluster.claim(1, 1, 9);
    let holder = *cluster.pinned(1).first().unwrap();
    cluster.set_liveness(holder, Liveness::Draining);
    cluster.pass(60_000);
    assert!(!cluster.world.state.members().contains_key(&NodeId(holder)), "it has left");
    assert_eq!(cluster.zones(1), [0]);
}

#[test]
fn a_last_copy_comes_before_a_place_that_lacks_its_own() {
    let mut cluster = three_zones();
    cluster.commit(Op::Pin { spec: pin_spec(1, 2, 2), holders: vec![NodeId(2), NodeId(3)] });
    cluster.commit(Op::Pin { spec: pin_spec(2, 2, 2), holders: vec![NodeId(2), NodeId(4)] });
    cluster.settle();
    cluster.claim(2, 1, 9);
    let urgency = |n| {
        let pin = cluster.pin(n);
        Copies::of(&pin, &cluster.world.state, &BTreeSet::new()).urgency(&pin)
    };
    assert_eq!(urgency(1), None);
    let waits = urgency(2).expect("nobody is in zone 9");
    assert!(!waits.is_most(), "two others have it: {waits:?}");
}

#[test]
fn a_last_replica_comes_before_a_pin_that_has_lost_all_of_them() {
    let mut world = World::with_workers(4);
    for (n, holders) in [(1, vec![NodeId(2)]), (2, vec![NodeId(2), NodeId(3)])] {
        let spec = PinSpec { origin: Some(NodeId(4)), ..pin_spec(n, 1, holders.len() as u16) };
        world.run(Op::Pin { spec, holders: holders.clone() });
        for holder in holders {
            world.report(n, holder.0, ReplicaState::Pinned);
        }
    }
    world.set_liveness(2, Liveness::Lost);
    let urgency = |n| {
        let pin = world.state.pins()[&cid(n)].read();
        Copies::of(&pin, &world.state, &BTreeSet::new()).urgency(&pin).unwrap()
    };
    assert!(urgency(2) < urgency(1));
}
