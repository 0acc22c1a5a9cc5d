//! Sizes on their way from holders into the state.

use super::*;
use crate::claim::{Owner, Which};
use crate::command::{Placed, PlacedClaim};
use crate::constraint::Constraint;
use crate::fixture::{World, cid, pin_spec, spec};
use crate::level::Level;
use crate::member::Role;
use crate::ops::ReplicaSize;
use crate::pin::{ContentKind, PinSpec, ReplicaState};
use crate::setting::Setting;

const NOBODY: &BTreeSet<NodeId> = &BTreeSet::new();
const SIZE: ReplicaSize = ReplicaSize {
    block_bytes: 330,
    content_bytes_min: 300,
    content_bytes_max: 300,
    kind: ContentKind::File,
};

/// Pins that are complete on n2 and n3.
fn world(pins: u64) -> World {
    let mut world = World::with_workers(2);
    for n in 0..pins {
        let spec = PinSpec { size_bytes: None, ..pin_spec(n, 2, 2) };
        world.run(Op::Pin { spec, holders: vec![NodeId(2), NodeId(3)] });
        world.report(n, 2, ReplicaState::Pinned);
        world.report(n, 3, ReplicaState::Pinned);
    }
    assert_eq!(Measuring::default().due(0, &world.state, NOBODY), [], "older members");
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    world
}

/// Each holder that is asked responds with `items`. Returns the holders and how many roots they were asked for.
fn round(
    world: &mut World,
    measuring: &mut Measuring,
    now_ms: u64,
    items: Option<&[Option<ReplicaSize>]>,
) -> Vec<(u64, usize)> {
    let (response, mut asked) = (items.map(|it| PinSizeList { items: it.to_vec() }), Vec::new());
    let due = measuring.due(now_ms, &world.state, NOBODY);
    assert_eq!(measuring.due(now_ms, &world.state, NOBODY), [], "they are in flight");
    for (node, request) in due {
        asked.push((node.0, request.roots.len()));
        if let Some(op) = response.as_ref().and_then(|it| command(request, it)) {
            world.run(op);
        }
        measuring.answered(now_ms, node, response.as_ref());
    }
    asked
}

#[test]
fn each_pin_is_measured_once_also_across_a_checkpoint() {
    let (mut world, mut measuring) = (world(1_200), Measuring::default());
    world.pin(5_000, (1, 1), &[3]);
    let asked = round(&mut world, &mut measuring, 0, Some(&[Some(SIZE); 700]));
    assert_eq!((asked, measuring.has_backlog(&world.state)), (vec![(2, 1_000), (3, 200)], true));
    world.state = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
    measuring = Measuring::default();
    assert_eq!(round(&mut world, &mut measuring, 0, Some(&[Some(SIZE); 700])), [(2, 300)]);
    assert_eq!(round(&mut world, &mut measuring, 0, None), []);
    assert_eq!(world.state.load_of(NodeId(2)).placed.bytes, 1_200 * 330);
    (0..1_200).for_each(|n| drop(world.run(Op::Unpin { cid: cid(n) })));
    assert_eq!(world.state.load_of(NodeId(3)).placed.bytes, 5_000);
}

#[test]
fn a_holder_continues_what_it_has_begun_and_another_takes_what_it_cannot() {
    let (mut world, mut measuring) = (world(1), Measuring::default());
    assert_eq!(round(&mut world, &mut measuring, 0, None), [(2, 1)]);
    assert_eq!(round(&mut world, &mut measuring, 1, Some(&[])), [(3, 1)]);
    assert_eq!(round(&mut world, &mut measuring, PAUSE_MS, Some(&[None])), [(3, 1)]);
    assert_eq!(round(&mut world, &mut measuring, PAUSE_MS, Some(&[None])), [(2, 1)]);
    assert_eq!(round(&mut world, &mut measuring, PAUSE_MS, None), []);
    assert!(!measuring.has_backlog(&world.state));
    assert_eq!(round(&mut world, &mut measuring, SKIP_MS, None), [(2, 1)]);
}

#[test]
fn only_a_measured_size_lasts() {
    let mut world = world(0);
    let other = Owner::Node(world.join(spec(9, Role::Leecher)));
    let claim = |owner, size_bytes| {
        let spec = PinSpec { size_bytes, ..pin_spec(1, 1, 1) };
        let placed = Placed { spec, holders: vec![NodeId(2)] };
        Op::Claim { owner, claims: vec![PlacedClaim { placed, constraint: Constraint::default() }] }
    };
    let size_after = |world: &mut World, op: &Op| {
        world.run(op.clone());
        assert_eq!(world.state.broken_claims(), [""; 0]);
        world.state.pins()[&cid(1)].read().spec.size_bytes
    };
    let overstate = claim(other, Some(1 << 50));
    let unpin = Op::Release { cid: cid(1), owner: other, which: Which::Only };
    world.run(claim(Owner::Cluster, None));
    assert_eq!(size_after(&mut world, &overstate), Some(1 << 50));
    assert_eq!(size_after(&mut world, &unpin), None);
    world.report(1, 2, ReplicaState::Pinned);
    round(&mut world, &mut Measuring::default(), 0, Some(&[Some(SIZE)]));
    world.run(overstate.clone());
    round(&mut world, &mut Measuring::default(), 0, Some(&[Some(SIZE)]));
    assert_eq!(size_after(&mut world, &overstate), Some(300));
    assert_eq!(size_after(&mut world, &unpin), Some(300));
}
