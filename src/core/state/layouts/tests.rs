//! What a layout needs before it replaces anything, and what remains of it afterwards.

use super::*;
use crate::command::{Op, Outcome};
use crate::constraint::Constraint;
use crate::fixture::{World, cid, pin_spec, spec};
use crate::id::Audience;
use crate::invariant;
use crate::layout::locator::Locator;
use crate::layout::{Check, LAYOUT_KEY};
use crate::level::Level;
use crate::member::{Liveness, MemberSpec, Role};
use crate::ops::{BuildLimit, OfferedPart, PartPlace, PinStatusKind};
use crate::pin::ReplicaReport;
use crate::remote::evidence::CHECK_TTL_MS;
use crate::remote::locator::BlockKey;
use crate::setting::Setting;

/// The lists of a group, and their holders.
const SHARDS: [(u64, u64); 3] = [(11, 2), (12, 3), (13, 4)];

/// A raw block would be whole without its parts.
fn root() -> Cid {
    Cid::from_bytes(&[&[1, 0x70], &cid(1).as_bytes()[2..]].concat()).unwrap()
}

fn report_root(world: &mut World) {
    let (node, state) = (NodeId(2), ReplicaState::Pinned);
    let granted = world.state.pins()[&root()].read().replicas[&node].granted;
    world.run(Op::Report { node, items: vec![ReplicaReport { cid: root(), granted, state }] });
}

fn claim(world: &mut World, name: &str, code: Option<&str>) {
    let metadata = code.iter().map(|code| (LAYOUT_KEY.to_owned(), (*code).to_owned())).collect();
    let spec = PinSpec { name: name.to_owned(), metadata, cid: root(), ..pin_spec(1, 1, 1) };
    let claim = PlacedClaim {
        placed: Placed { spec, holders: vec![NodeId(2)] },
        constraint: Constraint::default(),
    };
    world.run(Op::Claim { owner: Owner::Cluster, claims: vec![claim] });
}

fn is_accepted(world: &mut World, op: LayoutOp) -> bool {
    let outcome = world.run(op.into());
    assert_eq!(invariant::check_state(&world.state), []);
    !matches!(outcome, Outcome::Refused(_))
}

fn group(id: LayoutId, part_bytes_max: u64) -> LayoutOp {
    let part = |(list, holder)| PlacedPart {
        list: cid(list),
        size_bytes: 10,
        holders: vec![NodeId(holder)],
    };
    LayoutOp::Add(
        id,
        NewGroup {
            origin: NodeId(2),
            part_bytes_max,
            parts: SHARDS.map(part).into(),
            is_removal: false,
        },
    )
}

fn completion(id: LayoutId) -> LayoutOp {
    let size = ReplicaSize {
        block_bytes: 20,
        content_bytes_min: 0,
        content_bytes_max: 20,
        kind: ContentKind::File,
    };
    LayoutOp::Complete(
        id,
        LayoutContent { root: root(), size, groups: 1, manifest: cid(11), base: None },
    )
}

fn check(world: &World) -> Check {
    Check { index: world.state.index(), at_ms: world.state.clock_ms() }
}

fn releases(world: &mut World, check: Check) -> bool {
    is_accepted(world, LayoutOp::Release(root(), check))
}

fn is_split(world: &World) -> bool {
    layout::is_split(&world.state.pins()[&root()].read().spec.metadata)
}

/// A replicated pin whose claim asks for 2+1, with the data shards stored and the parity assigned.
fn converting() -> (World, LayoutId) {
    let mut world = World::with_workers(0);
    for n in 2..6 {
        world.join(MemberSpec { zone: n.to_string(), ..spec(n, Role::Worker) });
    }
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    claim(&mut world, "a", None);
    report_root(&mut world);
    claim(&mut world, "a", Some("2+1"));
    let id = world.state.layouts().of(&root()).next().unwrap().0;
    assert!(is_accepted(&mut world, group(id, 64)));
    for (list, holder) in &SHARDS[..2] {
        world.report(*list, *holder, ReplicaState::Pinned);
    }
    (world, id)
}

fn complete() -> (World, LayoutId) {
    let (mut world, id) = converting();
    world.report(13, 4, ReplicaState::Pinned);
    assert!(is_accepted(&mut world, completion(id)));
    (world, id)
}

#[test]
fn replicas_are_released_only_for_a_complete_layout_with_a_fresh_check() {
    let (mut world, id) = converting();
    let early = check(&world);
    assert!(!is_accepted(&mut world, completion(id)) && !releases(&mut world, early));
    world.report(13, 4, ReplicaState::Pinned);
    assert!(is_accepted(&mut world, completion(id)) && !releases(&mut world, early));

    let (fresh, mut late, mut lost) = (check(&world), world.clone(), world.clone());
    late.run_at(fresh.at_ms + CHECK_TTL_MS + 1, Op::Expire);
    lost.set_liveness(4, Liveness::Lost);
    assert!(!releases(&mut late, fresh) && !releases(&mut lost, fresh) && !is_split(&world));
    assert!(releases(&mut world, fresh) && is_split(&world));
}

#[test]
fn another_claim_keeps_its_replicas() {
    let (mut world, _) = complete();
    claim(&mut world, "b", None);
    let fresh = check(&world);
    assert!(!releases(&mut world, fresh) && !is_split(&world));
}

#[test]
fn a_layout_stays_until_the_replicas_are_whole_again_and_then_leaves_nothing() {
    let (mut world, id) = complete();
    let fresh = check(&world);
    assert!(releases(&mut world, fresh));
    claim(&mut world, "a", None);
    let fresh = check(&world);
    assert!(!is_split(&world) && !releases(&mut world, fresh) && world.state.layout(id).is_ok());

    report_root(&mut world);
    let fresh = check(&world);
    assert!(releases(&mut world, fresh));
    world.run_at(1_000, Op::Expire);
    assert!(world.state.layouts().is_empty());
    assert_eq!(Vec::from_iter(world.state.pins().keys()), [root()]);
}

#[test]
fn an_automatic_layout_weakens_no_claim() {
    let (mut world, _) = converting();
    let converts = |world: &mut World, code: &str| {
        let revision = world.state.pins()[&root()].read().revision;
        is_accepted(world, LayoutOp::Convert(root(), revision, code.parse().unwrap()))
    };
    assert!(!converts(&mut world, "3+1"), "its only claim has chosen");
    claim(&mut world, "b", None);
    let mut declined = world.clone();
    claim(&mut declined, "c", Some(layout::WHOLE));
    assert!(!converts(&mut declined, "3+1"));
    assert!(
        converts(&mut world, "spread")
            && converts(&mut world, "3+1")
            && !converts(&mut world, "2+2")
    );
    assert_eq!(
        Vec::from_iter(world.state.schemes_of(&root()).iter().map(|it| it.code.to_string())),
        ["2+1", "3+1"]
    );
}

#[test]
fn a_new_claim_shares_an_automatic_layout_only_while_that_is_as_safe_as_its_replicas() {
    let (mut world, _) = complete();
    claim(&mut world, "a", None);
    let revision = world.state.pins()[&root()].read().revision;
    assert!(is_accepted(&mut world, LayoutOp::Convert(root(), revision, "2+1".parse().unwrap())));
    let shares = |replicas, constraint: &Constraint, away: &[u64]| {
        let wish = Scheme::new(layout::Code::NONE, (1, replicas), constraint.clone());
        world
            .state
            .automatic_code(&root(), &wish, &away.iter().copied().map(NodeId).collect(), false)
            .is_some()
    };
    let (anywhere, elsewhere) =
        (Constraint::default(), Constraint { zones: ["5".into()].into(), ..Constraint::default() });
    assert!(shares(2, &anywhere, &[]) && shares(1, &anywhere, &[2]));
    assert!(
        !shares(3, &anywhere, &[]) && !shares(2, &anywhere, &[2]) && !shares(1, &elsewhere, &[])
    );
}

#[test]
fn a_discarded_build_keeps_its_reason_and_no_part() {
    let (mut world, id) = converting();
    let full = BuildFailure { limit: Some(BuildLimit::Space), reason: "full".into() };
    assert_eq!(BuildFailure::from(String::from(full.clone())), full);
    assert!(is_accepted(&mut world, LayoutOp::Discard(id, full.clone())));
    world.run_at(1_000, Op::Expire);
    let phases = Vec::from_iter(world.state.layouts().iter().map(|it| it.1.phase.clone()));
    assert_eq!((phases, world.state.pins().len()), (vec![Phase::Building(Some(full.clone()))], 1));
    let (mut world, id) = complete();
    assert!(!is_accepted(&mut world, LayoutOp::Discard(id, full)));
}

#[test]
fn an_offered_shard_displaces_only_what_is_incomplete() {
    let (mut world, _) = converting();
    let holders = |world: &World| {
        Vec::from_iter(world.state.pins()[&cid(13)].read().replicas.keys().map(|it| it.0))
    };
    assert!(is_accepted(&mut world, LayoutOp::Hold(NodeId(2), vec![cid(13)])));
    assert_eq!(holders(&world), [4], "that domain has a complete shard");
    assert!(is_accepted(&mut world, LayoutOp::Hold(NodeId(5), vec![cid(11), cid(13)])));
    assert_eq!(holders(&world), [5]);
    assert_eq!(
        world.state.offered_part(&cid(11), 1),
        OfferedPart::Pending,
        "a build may be discarded"
    );
    let (world, _) = complete();
    let offered = [1, world.state.index()].map(|known| world.state.offered_part(&cid(11), known));
    assert_eq!(offered, [OfferedPart::Kept, OfferedPart::Unclaimed]);
}

#[test]
fn golden_manifest() {
    let LayoutOp::Complete(_, LayoutContent { root, size, .. }) = completion(LayoutId(0)) else {
        panic!()
    };
    let (code, groups) = ("2+1".parse().unwrap(), vec![vec![(cid(11), 300)]]);
    let manifest =
        crate::ops::LayoutManifest { root, size, code, replicas: 2, part_bytes_max: 64, groups };
    assert_eq!(
        hex::encode(crate::codec::seal(crate::codec::Kind::Record, &manifest)),
        concat!(
            "080224017012201a0d12016999e47689dae5744d2b8c1903faf7ca2886a658150083100ef2c8ee1400140103322b310240",
            "01012401551220384ee28c1ed29088b3790964efc1f477ff0f5a6fc92ab56b444219332ced4db5fb2c01"
        )
    );
}

#[test]
fn a_later_builder_must_cut_alike() {
    let (mut world, id) = converting();
    assert!(is_accepted(&mut world, group(id, 64)) && !is_accepted(&mut world, group(id, 128)));
    assert_eq!(world.state.layout(id).unwrap().groups.len(), 1);
}

#[test]
fn tolerance_counts_down_with_the_holders_that_are_away() {
    let (world, id) = complete();
    let tolerance = |away: &[u64]| {
        world
            .state
            .tolerance(world.state.layout(id).unwrap(), &away.iter().copied().map(NodeId).collect())
    };
    assert_eq!([tolerance(&[5]), tolerance(&[2]), tolerance(&[2, 4])], [Some(1), Some(0), None]);
}

#[test]
fn an_import_that_nobody_claims_ends_at_its_deadline() {
    let ((mut world, _), id) = (converting(), LayoutId::random([1; 8]));
    let scheme = Scheme::new("2+1".parse().unwrap(), (1, 1), Constraint::default());
    assert!(
        is_accepted(&mut world, LayoutOp::Begin(id, scheme, 5_000))
            && is_accepted(&mut world, group(id, 64))
    );
    world.run_at(4_000, Op::Expire);
    assert_eq!(world.state.claim_count(&cid(11)), 2);
    world.run_at(6_000, Op::Expire);
    assert_eq!(world.state.claim_count(&cid(11)), 1, "the other layout keeps the part");
    assert!(!is_accepted(&mut world, LayoutOp::Renew(id, 5_000)));
}

#[test]
fn a_request_from_before_the_upgrade_gets_its_layout() {
    let mut world = World::with_workers(3);
    world.run(Op::Set { setting: Setting::Level(serde_json::from_str("16").unwrap()) });
    claim(&mut world, "a", Some("spread"));
    report_root(&mut world);
    assert!(world.state.layouts().is_empty());
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    assert_eq!(invariant::check_state(&world.state), []);
    assert_eq!((world.state.layouts().of(&root()).count(), is_split(&world)), (1, false));
}

#[test]
fn the_locator_frees_the_entries_of_an_ended_layout() {
    let (mut world, _) = complete();
    let (mut locator, block) = (Locator::default(), cid(99).to_cid());
    let follow = |locator: &mut Locator, world: &World| {
        locator.follow(world.state.layouts(), |it| world.state.pins().contains_key(it));
    };
    follow(&mut locator, &world);
    let place = PartPlace(locator.unread[0], 0, 0);
    locator.insert([(BlockKey::of(&block), place)]);
    assert_eq!((Vec::from_iter(locator.find(&block)), locator.purge()), (vec![place], false));

    claim(&mut world, "a", None);
    let fresh = check(&world);
    assert!(releases(&mut world, fresh));
    world.run_at(1_000, Op::Expire);
    follow(&mut locator, &world);
    assert_eq!((locator.find(&block).count(), locator.entries()), (0, 1));
    while locator.purge() {}
    assert_eq!(locator.entries(), 0);
}

#[test]
fn the_locator_queues_a_group_that_is_made_again_only_if_it_has_not_read_it() {
    for is_read in [false, true] {
        let (mut world, id) = converting();
        let (mut locator, successor) = (Locator::default(), LayoutId(u64::MAX));
        locator.follow(world.state.layouts(), |_| true);
        let number = locator.unread.pop_front().unwrap();
        if is_read {
            locator.note_read(number);
        }
        let scheme = world.state.layouts().get(id).unwrap().scheme.clone();
        assert!(is_accepted(&mut world, LayoutOp::Begin(successor, scheme, 5_000)));
        assert!(is_accepted(&mut world, group(successor, 64)));
        locator.follow(world.state.layouts(), |_| true);
        assert_eq!(
            (locator.unread.is_empty(), locator.lists(number).is_some()),
            (is_read, is_read)
        );
    }
}

#[test]
fn an_unread_group_that_is_lost_may_have_only_its_root() {
    let (mut world, _) = complete();
    let lists = SHARDS.map(|(list, _)| cid(list));
    let may_have = |world: &World| {
        [root(), cid(99), cid(99).for_audience(Some(Audience::of_user(1)))]
            .map(|block| world.state.may_be_in(&[block], [&lists[..]].into_iter()))
    };
    assert!(!world.state.may_be_in(&[root()], [].into_iter()));
    world.set_liveness(2, Liveness::Lost);
    assert_eq!(may_have(&world), [true, true, false]);
    world.set_liveness(3, Liveness::Lost);
    assert_eq!(may_have(&world), [true, false, false]);
}

#[test]
fn parts_use_the_reserve_for_removals_only_until_their_layout_is_complete() {
    let (mut world, id) = converting();
    let LayoutOp::Add(_, group) = group(id, 64) else { panic!() };
    assert!(is_accepted(&mut world, LayoutOp::Add(id, NewGroup { is_removal: true, ..group })));
    let is_marked = |world: &World| {
        world.state.pins()[&cid(13)].read().spec.metadata.contains_key(layout::REMOVAL_KEY)
    };
    world.report(13, 4, ReplicaState::Pinned);
    assert!(is_marked(&world) && is_accepted(&mut world, completion(id)) && !is_marked(&world));
}

#[test]
fn failed_replicas_neither_fail_a_conversion_nor_outlive_it() {
    let (mut world, _) = complete();
    let pin = |world: &World| world.state.pins()[&root()].read();
    let (node, state) = (NodeId(3), ReplicaState::failed("broken"));
    let revision = pin(&world).revision;
    world.run(Op::Reassign { cid: root(), revision, add: vec![node], remove: Vec::new() });
    let granted = pin(&world).replicas[&node].granted;
    world.run(Op::Report { node, items: vec![ReplicaReport { cid: root(), granted, state }] });
    let claim = world.state.claims(&root()).remove(0);
    let spec =
        PinSpec { name: claim.name, metadata: claim.metadata, cid: root(), ..pin_spec(1, 2, 2) };
    let placed = Placed { spec, holders: Vec::new() };
    world.run(Op::Claim {
        owner: Owner::Cluster,
        claims: vec![PlacedClaim { placed, constraint: Constraint::default() }],
    });
    assert_eq!(
        crate::query::pin_status(&world.state, &[].into(), &pin(&world)),
        (PinStatusKind::Pinned, 1)
    );
    let fresh = check(&world);
    assert!(releases(&mut world, fresh));
    assert_eq!(pin(&world).replicas[&node].state, ReplicaState::Assigned);
}
