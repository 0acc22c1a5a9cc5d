//! Receipts, fences and the outbox.

use super::*;
use crate::claim::{Owner, Source};
use crate::command::{Entry, Placed, PlacedClaim, Upsert};
use crate::fixture::{World, cid, pin_spec};
use crate::id::Incarnation;
use crate::level::Level;
use crate::setting::Setting;
use crate::state::Standing;

const NODE: NodeId = NodeId(2);

fn world() -> World {
    let mut world = World::with_workers(1);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    world
}

fn request(incarnation: u64, seq: u64) -> RequestId {
    RequestId { node: NODE, incarnation: Incarnation(incarnation), seq }
}

fn apply(world: &mut World, request: RequestId, op: Op) {
    let entry = Entry { stamped_ms: 0, commands: vec![Command { request, op }] };
    world.state.apply(world.state.index() + 1, &entry, Standing::Normal);
}

/// Claims root 1, and is refused for root 2.
fn claims() -> Op {
    let upsert = |spec| {
        let placed = Placed { spec, holders: vec![NODE] };
        let claim = PlacedClaim { placed, constraint: Default::default() };
        Upsert { source: Source::Native, claim, replaces: None }
    };
    Op::Upsert(Owner::Cluster, vec![upsert(pin_spec(1, 1, 1)), upsert(pin_spec(2, 2, 1))])
}

#[test]
fn a_receipt_names_the_accepted_roots_until_its_member_is_removed() {
    let (mut world, offer) = (world(), request(1, 1).into_offer());
    apply(&mut world, offer, claims());
    apply(&mut world, request(2, 1), Op::Unpin { cid: cid(1) });
    assert_eq!(receipt(world.state.records(), offer).roots, Some(vec![cid(1)]));
    assert_eq!(receipt(world.state.records(), request(2, 1).into_offer()).roots, None);
    world.run(Op::Remove { node: NODE });
    assert_eq!(world.state.records().head(TableId::OFFERS).bytes, 0);
}

#[test]
fn an_offer_that_comes_after_its_fence_has_no_effect() {
    let (mut world, offer) = (world(), request(1, 1).into_offer());
    apply(&mut world, offer, fence(NODE));
    apply(&mut world, offer, claims());
    assert_eq!(receipt(world.state.records(), offer).roots, None);
    assert!(world.state.pins().is_empty());
}

#[test]
fn an_offer_that_is_wholly_refused_changes_nothing() {
    let (mut world, Op::Upsert(owner, upserts)) = (world(), claims()) else { unreachable!() };
    let (hash, refused) = (world.state.hash(), vec![upserts[1].clone(); 2]);
    apply(&mut world, request(1, 1).into_offer(), Op::Upsert(owner, refused));
    assert_eq!(world.state.hash(), hash);
}

#[test]
fn many_offers_do_not_make_later_requests_too_old() {
    let mut world = world();
    for seq in 1..=limits::DEDUP_WINDOW + 1 {
        apply(&mut world, request(1, seq).into_offer(), fence(NODE));
    }
    apply(&mut world, request(1, limits::DEDUP_WINDOW + 2), claims());
    assert!(world.state.pins().contains_key(&cid(1)));
}

#[test]
fn the_outbox_accepts_only_what_the_receipt_names_and_only_for_its_epoch() {
    let [outbox, restored] = [1, 2].map(|epoch| Outbox::new(ClusterId([7; 16]), epoch, NODE));
    for (roots, expected) in [(None, [false, false]), (Some(vec![cid(2)]), [false, true])] {
        let (mut world, offer, table) = (world(), request(1, 1).into_offer(), TableId::OFFERS);
        let writes = [("a", 1), ("b", 2)].map(|(key, n)| outbox.add(offer, key, Some(&cid(n))));
        world.run(Op::WriteRecords { table, writes: writes.into() });
        let unsent = request(1, 2).into_offer();
        world.run(Op::WriteRecords { table, writes: vec![outbox.add(unsent, "c", None)] });
        assert_eq!(restored.pending(world.state.records()), Some(offer));
        let writes = outbox.resolve(world.state.records(), offer, &Receipt { roots });
        world.run(Op::WriteRecords { table, writes });
        let records = world.state.records();
        assert_eq!(outbox.pending(records), Some(unsent));
        assert!(!outbox.is_accepted(records, "c"));
        assert_eq!(["a", "b"].map(|key| outbox.is_accepted(records, key)), expected);
        assert!(!restored.is_accepted(records, "b"));
    }
}
