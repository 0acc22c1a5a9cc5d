//! What the roots of a namespace share, and what goes with each of them.

use super::*;
use crate::command::{Op, Outcome, Placed, PlacedClaim};
use crate::constraint::Constraint;
use crate::files::staged_claim;
use crate::fixture::{World, cid, pin_spec};
use crate::invariant;
use crate::layout::{AUTO_KEY, Code, LayoutOp, NewGroup, Scheme};
use crate::level::Level;
use crate::member::Liveness;
use crate::ops::ReplicaSize;
use crate::pin::{PinSpec, ReplicaState};
use crate::setting::Setting;

const PART_BYTES: u64 = 8 << 20;

fn is_accepted(world: &mut World, op: LayoutOp) -> bool {
    let outcome = world.run(op.into());
    assert_eq!(invariant::check_state(&world.state), []);
    !matches!(outcome, Outcome::Refused(_))
}

/// Stages a root that expires after `root` seconds, and imports the parts `10 * root` on worker 2 and, as its manifest,
/// `10 * root + 1` on worker 3. Returns the completion.
fn build(world: &mut World, root: u64, base: Option<LayoutId>) -> (LayoutId, LayoutOp) {
    let spec = PinSpec {
        name: staged_claim(Owner::Cluster),
        metadata: [(AUTO_KEY.to_owned(), "spread".to_owned())].into(),
        expires_ms: Some(1_000 * root),
        ..pin_spec(root, 1, 1)
    };
    let claim = PlacedClaim {
        placed: Placed { spec, holders: Vec::new() },
        constraint: Constraint::default(),
    };
    world.run(Op::StageFiles { owner: Owner::Cluster, claim: Box::new(claim) });
    let (id, scheme) = (
        LayoutId::random(root.to_le_bytes()),
        Scheme::new(Code::NONE, (1, 1), Constraint::default()),
    );
    assert!(is_accepted(world, LayoutOp::Begin(id, scheme, 60_000)));
    for (list, holder, size_bytes) in [(10 * root, 2, PART_BYTES), (10 * root + 1, 3, 100)] {
        let parts = vec![PlacedPart { list: cid(list), size_bytes, holders: vec![NodeId(holder)] }];
        let group = NewGroup { origin: NodeId(2), part_bytes_max: 64, parts, is_removal: false };
        assert!(is_accepted(world, LayoutOp::Add(id, group)));
        world.report(list, holder, ReplicaState::Pinned);
    }
    let size = ReplicaSize::of_blocks(PART_BYTES);
    (
        id,
        LayoutOp::Complete(
            id,
            LayoutContent { root: cid(root), size, groups: 2, manifest: cid(10 * root + 1), base },
        ),
    )
}

fn first_version() -> (World, LayoutId, LayoutOp) {
    let mut world = World::with_workers(2);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    let (id, completion) = build(&mut world, 1, None);
    assert!(is_accepted(&mut world, completion.clone()));
    (world, id, completion)
}

fn pinned(world: &mut World, at_ms: u64) -> Vec<u64> {
    world.run_at(at_ms, Op::Expire);
    world.run_at(at_ms, Op::Expire);
    assert_eq!(invariant::check_state(&world.state), []);
    (1..30).filter(|it| world.state.pins().contains_key(&cid(*it))).collect()
}

#[test]
fn content_stays_until_the_last_root_ends_and_a_manifest_goes_with_its_own() {
    let (mut world, base, first) = first_version();
    let (_, second) = build(&mut world, 2, Some(base));
    assert!(is_accepted(&mut world, second.clone()) && !is_accepted(&mut world, second));
    is_accepted(&mut world, first);
    assert_eq!(pinned(&mut world, 500), [1, 2, 10, 11, 20, 21]);
    assert_eq!(Vec::from_iter(world.state.layouts().iter().map(|it| it.1.roots.len())), [2]);
    assert_eq!(pinned(&mut world, 1_500), [2, 10, 20, 21]);
    let listed = BTreeSet::from_iter(world.state.content_parts(base, None).unwrap());
    assert_eq!(listed, [(cid(10), PART_BYTES), (cid(20), PART_BYTES)].into());
    assert!(world.state.needs_compaction(
        (base, world.state.layout(base).unwrap()),
        &cid(2),
        false
    ));
    assert!(pinned(&mut world, 2_500).is_empty());
}

#[test]
fn nothing_is_built_on_a_layout_that_has_ended() {
    let (mut world, base, _) = first_version();
    let (_, second) = build(&mut world, 2, Some(base));
    pinned(&mut world, 1_500);
    assert!(!is_accepted(&mut world, second) && !world.state.has_complete_layout(&cid(2)));
}

#[test]
fn a_lost_manifest_is_made_again_and_is_no_lost_content() {
    let (world, id, _) = first_version();
    let after_losing = |node| {
        let mut world = world.clone();
        world.set_liveness(node, Liveness::Lost);
        (world.state.has_readable_layout(&cid(1), &BTreeSet::new()), world.state.needs_rebuild(id))
    };
    assert_eq!([after_losing(2), after_losing(3)], [(false, true), (true, true)]);
}
