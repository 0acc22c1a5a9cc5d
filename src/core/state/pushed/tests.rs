//! Receipts count only while their holders keep the content.

use super::*;
use crate::claim::Source;
use crate::command::{FilesSwap, PlacedClaim, Upsert};
use crate::fixture::{World, cid, pin_spec};
use crate::level::Level;
use crate::pin::PinSpec;
use crate::setting::Setting;
use crate::{files, invariant};

fn world() -> World {
    let mut world = World::with_workers(3);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    world
}

fn claim(spec: PinSpec) -> PlacedClaim {
    let holders = [2, 3, 4].map(NodeId).into();
    PlacedClaim { placed: Placed { spec, holders }, constraint: Default::default() }
}

/// As planned now, with receipts of two of its three holders.
fn planned(world: &World, write: PushedWrite) -> Op {
    let receipts = vec![NodeId(2), NodeId(3)];
    Op::Pushed(Box::new(Pushed { after: world.state.index(), receipts, author: None, write }))
}

fn pin(world: &World) -> Op {
    let upsert = Upsert { source: Source::Native, claim: claim(pin_spec(1, 2, 3)), replaces: None };
    planned(world, PushedWrite::Pin(Owner::Cluster, upsert))
}

#[test]
fn a_pin_appears_with_its_replicas_in_one_change() {
    let mut world = world();
    world.pin(9, (1, 1), &[2]);
    let op = pin(&world);
    // An assignment from before the push may end.
    world.run(Op::Unpin { cid: cid(9) });
    let before = world.state.hash();
    let applied = world.run_at(0, op);
    let [Change::Pin(edit)] = &applied.changes[..] else { panic!("{applied:?}") };
    let pin = edit.new.as_ref().unwrap().read();
    assert_eq!(Vec::from_iter(pin.pinned_on()), [NodeId(2), NodeId(3)]);
    assert_eq!(pin.replicas[&NodeId(4)].state, ReplicaState::Assigned);
    assert_eq!(edit.fold(before), world.state.hash());
    assert_eq!(invariant::check_state(&world.state), []);
}

#[test]
fn nothing_is_pinned_if_a_holder_may_have_deleted_it_meanwhile() {
    let events: [fn(&mut World); 4] = [
        |world| drop(world.run(Op::VoidReceipts { through: world.state.index() })),
        |world| drop(world.set_liveness(3, Liveness::Draining)),
        |world| world.pin(1, (1, 1), &[2]),
        |world| {
            world.pin(1, (1, 1), &[2]);
            world.run(Op::Unpin { cid: cid(1) });
        },
    ];
    for (at, event) in events.into_iter().enumerate() {
        let mut world = world();
        let op = pin(&world);
        event(&mut world);
        world.state = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
        let applied = world.run_at(0, op);
        assert!(
            matches!(applied.outcomes[0].1, Outcome::Done { .. }) && applied.changes.is_empty(),
            "{at}"
        );
    }
}

#[test]
fn later_receipts_cannot_be_voided_in_advance() {
    let mut world = world();
    world.run(Op::VoidReceipts { through: u64::MAX });
    assert!(matches!(world.run(pin(&world)), Outcome::Each { .. }));
}

#[test]
fn one_of_two_roots_for_a_revision_is_committed() {
    let (mut world, owner) = (world(), Owner::Cluster);
    let ops = [1, 2].map(|root| {
        let spec = PinSpec {
            name: files::staged_claim(owner),
            expires_ms: Some(9),
            ..pin_spec(root, 2, 3)
        };
        planned(
            &world,
            PushedWrite::Files(
                claim(spec),
                FilesSwap { owner, from: 0, root: cid(root), commit: root },
            ),
        )
    });
    assert!(matches!(ops.map(|op| world.run(op)), [Outcome::Each { .. }, Outcome::Done { .. }]));
    assert_eq!(world.state.namespace(owner).unwrap().root(), Some(&cid(1)));
    assert_eq!((world.state.pins().len(), world.state.next_expiry_ms()), (1, None));
}
