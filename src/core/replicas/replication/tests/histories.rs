//! Whatever happens to the members, every pin gets its copies once they are well.

use super::*;
use crate::claim::Owner;
use crate::command::{Placed, PlacedClaim};
use crate::constraint::Constraint;
use crate::member::{Cordon, MemberSpec};
use crate::pin::PinSpec;

/// Ten workers, every other one in another zone.
fn two_zones() -> World {
    let mut world = World::with_workers(10);
    for n in 2..12 {
        let spec = MemberSpec { zone: (n % 2).to_string(), ..spec(n, Role::Worker) };
        world.run(Op::Register { node: NodeId(n), spec });
    }
    world
}

#[derive(Clone, Debug)]
enum Event {
    Lose(u64),
    Return(u64),
    Drain(u64),
    Cordon(u64, Option<Cordon>),
    Remove(u64),
    Break(u64),
    Mend(u64),
    /// Nothing is heard of these.
    Silence(Vec<u64>),
    Pin(u64, u16),
    /// In one of two zones.
    Claim(u64, u16, u8),
    Unpin(u64),
    Pass(u64),
    NewLeader,
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let node = 2u64..12;
    let cordon = prop::sample::select(vec![None, Some(Cordon::Closed), Some(Cordon::Drained)]);
    let event = prop_oneof![
        4 => node.clone().prop_map(Event::Lose),
        4 => node.clone().prop_map(Event::Return),
        1 => node.clone().prop_map(Event::Drain),
        2 => (node.clone(), cordon).prop_map(|(node, cordon)| Event::Cordon(node, cordon)),
        1 => node.clone().prop_map(Event::Remove),
        2 => node.clone().prop_map(Event::Break),
        2 => node.clone().prop_map(Event::Mend),
        2 => prop::collection::vec(node, 0..3).prop_map(Event::Silence),
        6 => (0u64..20, 1u16..4).prop_map(|(n, max)| Event::Pin(n, max)),
        2 => (0u64..20, 1u16..4, 0u8..2).prop_map(|(n, max, zone)| Event::Claim(n, max, zone)),
        1 => (0u64..20).prop_map(Event::Unpin),
        4 => (0u64..100_000).prop_map(Event::Pass),
        1 => Just(Event::NewLeader),
    ];
    prop::collection::vec(event, 1..60)
}

impl Cluster {
    fn suffer(&mut self, event: &Event) {
        match event {
            Event::Lose(node) => self.set_liveness(*node, Liveness::Lost),
            Event::Return(node) => self.set_liveness(*node, Liveness::Alive),
            Event::Drain(node) => self.set_liveness(*node, Liveness::Draining),
            Event::Cordon(node, cordon) => {
                drop(self.commit(Op::Cordon { node: NodeId(*node), cordon: *cordon }));
            }
            Event::Remove(node) => drop(self.commit(Op::Remove { node: NodeId(*node) })),
            Event::Break(node) => drop(self.broken.insert(NodeId(*node))),
            Event::Mend(node) => drop(self.broken.remove(&NodeId(*node))),
            Event::Silence(nodes) => self.set_away(nodes),
            Event::Pin(n, max) => {
                let holders = vec![NodeId(2 + n % 10), NodeId(2 + (n + 3) % 10)];
                drop(self.commit(Op::Pin { spec: pin_spec(*n, 1, *max), holders }));
            }
            Event::Claim(n, max, zone) => {
                let spec = PinSpec { name: format!("in {zone}"), ..pin_spec(*n, 1, *max) };
                let placed = Placed { spec, holders: Vec::new() };
                let zones = BTreeSet::from([zone.to_string()]);
                let claim =
                    PlacedClaim { placed, constraint: Constraint { zones, ..Default::default() } };
                drop(self.commit(Op::Claim { owner: Owner::Cluster, claims: vec![claim] }));
            }
            Event::Unpin(n) => drop(self.commit(Op::Unpin { cid: cid(*n) })),
            Event::Pass(ms) => self.pass(*ms),
            Event::NewLeader => {
                self.proposals.clear();
                self.step(Input::LostLeadership);
                self.step(Input::BecameLeader);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn whatever_happens_every_pin_gets_its_copies_once_members_are_well(history in events()) {
        let mut cluster = Cluster::of(two_zones());
        for event in &history {
            cluster.suffer(event);
        }
        cluster.broken.clear();
        cluster.set_away(&[]);
        let members = cluster.world.state.members().values();
        let members = members.filter(|member| member.liveness != Liveness::Draining);
        let zones: BTreeSet<_> = members.map(|member| member.spec.zone.clone()).collect();
        // Somebody stays in each of both; the master is in none.
        prop_assume!(zones.len() == 3);
        let members: Vec<_> = cluster.world.state.members().values().cloned().collect();
        for member in members.iter().filter(|member| member.liveness == Liveness::Lost) {
            cluster.set_liveness(member.id.0, Liveness::Alive);
        }
        for member in members.iter().filter(|member| member.cordon().is_some()) {
            cluster.commit(Op::Cordon { node: member.id, cordon: None });
        }
        cluster.pass(4 * 3_600_000);

        let state = &cluster.world.state;
        prop_assert_eq!(invariant::check_state(state), vec![]);
        prop_assert_eq!(invariant::check_rest(state), vec![]);
        let may_hold = |node: &NodeId| state.members()[node].may_hold();
        let capacity = state.members().keys().filter(|node| may_hold(node)).count();
        for pin in state.pins().values().map(SharedPin::read) {
            let places = state.placements(&pin);
            if places.is_empty() {
                let wanted = capacity.min(pin.spec.replicas_max.into());
                prop_assert_eq!(pin.pinned_on().count(), wanted, "{:?}", pin);
            }
            for place in places {
                let counts = |node: &NodeId| place.constraint.admits(&state.members()[node]);
                let capacity = state.members().keys().filter(|node| may_hold(node) && counts(node));
                let wanted = capacity.count().min(place.replicas_max.into());
                let there = pin.pinned_on().filter(counts).count();
                prop_assert!(there >= wanted, "{:?} in {}", pin, place.constraint);
            }
            prop_assert_eq!(pin.replicas.len(), pin.pinned_on().count(), "{:?}", pin);
        }
        prop_assert!(cluster.planner.concerns().is_empty());
        prop_assert!(state.members().values().all(|m| m.liveness == Liveness::Alive));
        let status = cluster.planner.status();
        prop_assert_eq!((status.queued, status.repairing, status.proposed), (0, 0, 0));

        // At rest it stays at rest.
        let index = cluster.world.state.index();
        cluster.pass(4 * 3_600_000);
        prop_assert_eq!(cluster.world.state.index(), index);
    }
}
