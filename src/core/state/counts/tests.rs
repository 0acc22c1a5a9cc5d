//! The counters give the answers of a full scan.

use proptest::prelude::*;

use super::*;
use crate::claim::{UserId, Which};
use crate::command::{Op, Placed, PlacedClaim};
use crate::fixture::{World, cid, pin_spec};
use crate::level::Level;
use crate::member::Liveness;
use crate::pin::PinSpec;
use crate::query;
use crate::setting::Setting;

const ROOTS: u64 = 5;
const WORKERS: [u64; 3] = [2, 3, 4];
const USER: UserId = UserId(1);

fn world() -> World {
    let mut world = World::with_workers(3);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    world
}

fn step(world: &mut World, (kind, root, n): (u8, u64, u64)) {
    let node = WORKERS[n as usize % 3];
    let name = format!("claim {}", n % 2);
    let owner = [Owner::Cluster, Owner::Cluster, Owner::User(USER), Owner::Files][n as usize / 6];
    let is_held = world.state.pins().get(&cid(root)).is_some_and(|it| it.is_asked_of(NodeId(node)));
    match kind {
        0..=2 => {
            let nodes = [NodeId(node), NodeId(2)].into_iter().filter(|_| kind == 2).collect();
            let min = 1 + (n % 2) as u16;
            let spec = PinSpec { name, ..pin_spec(root, min, min + u16::from(kind == 1)) };
            let placed = Placed { spec, holders: vec![NodeId(node), NodeId(3)] };
            let constraint = Constraint { nodes, ..Constraint::default() };
            // Past the checks of owners, which do not matter here.
            world.state.claim(owner, &PlacedClaim { placed, constraint }, &mut Vec::new());
        }
        3..=5 if is_held => drop(world.report(root, node, ReplicaState::Pinned)),
        6 if is_held => drop(world.report(root, node, ReplicaState::failed("missing"))),
        7 => drop(world.state.release(&cid(root), owner, &Which::Named(name), &mut Vec::new())),
        8 => drop(world.set_liveness(node, if n < 8 { Liveness::Lost } else { Liveness::Alive })),
        9 if n == 0 => drop(world.run(Op::Remove { node: NodeId(4) })),
        _ => {}
    }
}

fn scan(state: &ClusterState, away: &BTreeSet<NodeId>, visibility: Visibility) -> PinSummary {
    let mut all = PinSummary::default();
    for pin in state.pins().values().map(|pin| pin.read()) {
        let is_shown = query::visible_pin(state, away, &pin, visibility).is_some();
        if is_shown && !state.is_internal(&pin.spec.cid) {
            let status = query::pin_status(state, away, &pin);
            all.by_status.add(status.0);
            all.archived += u64::from(
                status.0 == crate::ops::PinStatusKind::Pinned && pin.spec.replicas_max == 0,
            );
            match query::pin_health(state, away, &pin).2 {
                Some(query::Risk::Unavailable) => all.unavailable += 1,
                Some(query::Risk::UnderReplicated) => all.under_replicated += 1,
                None => {}
            }
        }
    }
    all
}

fn scan_load(state: &ClusterState, node: NodeId) -> (Volume, Volume) {
    let (mut placed, mut pending) = (Volume::default(), Volume::default());
    for pin in state.holdings(node).map(|pin| pin.read()) {
        let replica = &pin.replicas[&node];
        if !matches!(replica.state, ReplicaState::Failed { .. }) {
            placed.note(pin.spec.size_bytes, true);
        }
        if replica.state == ReplicaState::Assigned {
            pending.note(pin.spec.size_bytes, true);
        }
    }
    (placed, pending)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn counters_equal_a_scan(steps in prop::collection::vec((0..10u8, 0..ROOTS, 0..24u64), 0..60)) {
        let mut world = world();
        for next in steps {
            step(&mut world, next);
            let state = &world.state;
            for away in [BTreeSet::new(), [NodeId(3)].into(), [NodeId(2), NodeId(4)].into()] {
                for visibility in [Visibility::All, Visibility::Shared, Visibility::Only(USER)] {
                    let counted = state.count_pins(&away, visibility);
                    prop_assert_eq!(counted, scan(state, &away, visibility), "{:?}", visibility);
                }
            }
            let below: BTreeSet<u32> = state.counters.below_minimum().flatten().collect();
            for pin in state.pins().values().map(|pin| pin.read()) {
                let slot = state.pins.slot(&pin.spec.cid).unwrap();
                let is_below = pin.pinned_on().count() < usize::from(pin.spec.replicas_min);
                prop_assert_eq!(below.contains(&slot.0), is_below);
            }
            for node in WORKERS.map(NodeId) {
                let load = state.load_of(node);
                prop_assert_eq!((load.placed, load.pending), scan_load(state, node));
            }
        }
        // A checkpoint has no counters, and its pins get other slots.
        let loaded = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
        let away = BTreeSet::from([NodeId(3)]);
        for visibility in [Visibility::All, Visibility::Shared, Visibility::Only(USER)] {
            let counted = loaded.count_pins(&away, visibility);
            prop_assert_eq!(counted, scan(&loaded, &away, visibility));
            prop_assert_eq!(counted, scan(&world.state, &away, visibility));
        }
        for node in WORKERS.map(NodeId) {
            let load = loaded.load_of(node);
            prop_assert_eq!((load.placed, load.pending), scan_load(&world.state, node));
        }
    }
}

#[test]
fn a_replica_counts_as_completed_once() {
    let mut world = world();
    world.pin(7, (1, 2), &[2, 3]);
    world.report(7, 2, ReplicaState::Pinned);
    world.report(7, 3, ReplicaState::Pinned);
    let completed = world.state.load_of(NodeId(2)).completed;
    assert_eq!(completed, Volume { replicas: 1, without_size: 0, bytes: 7 });
}

#[test]
fn every_combination_of_replica_states_and_absent_members_equals_a_scan() {
    let mut world = world();
    let states = [ReplicaState::Assigned, ReplicaState::Pinned, ReplicaState::failed("missing")];
    for root in 0..54 {
        world.pin(root, (1 + (root / 27) as u16, 2), &WORKERS);
        for (node, digit) in WORKERS.into_iter().zip([root, root / 3, root / 9]) {
            world.report(root, node, states[digit as usize % 3].clone());
        }
    }
    for bits in 0..8u64 {
        let is_away = |node: &u64| (bits >> (node - 2)) & 1 == 1;
        let away: BTreeSet<NodeId> = WORKERS.into_iter().filter(is_away).map(NodeId).collect();
        let counted = world.state.count_pins(&away, Visibility::All);
        assert_eq!(counted, scan(&world.state, &away, Visibility::All), "{away:?}");
    }
}
