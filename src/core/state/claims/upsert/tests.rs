//! A source touches only its own claims, and a replacement is one step.

use proptest::prelude::*;

use super::*;
use crate::claim::{Filter, Which};
use crate::command::Op;
use crate::fixture::{World, cid, pin_spec, spec};
use crate::id::Audience;
use crate::level::Level;
use crate::member::{Liveness, Role};
use crate::pin::{ReplicaReport, ReplicaState, direct};
use crate::private::put_audience;
use crate::records::TableId;
use crate::setting::Setting;

const OWNER: Owner = Owner::Cluster;

fn raise(world: &mut World) {
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
}

fn world() -> World {
    let mut world = World::with_workers(1);
    raise(&mut world);
    world
}

fn upsert(root: u64, source: Source, name: &str) -> Upsert {
    let spec = PinSpec { name: name.into(), ..pin_spec(root, 1, 1) };
    let placed = Placed { spec, holders: vec![NodeId(2)] };
    Upsert { source, claim: PlacedClaim { placed, constraint: Default::default() }, replaces: None }
}

fn replacing(old: u64, new: Upsert) -> Upsert {
    let (source, name) = (new.source, new.claim.placed.spec.name.clone());
    let old = Predecessor { cid: cid(old), source, name, expected: None, has_successor: false };
    Upsert { replaces: Some(Box::new(old)), ..new }
}

/// Whether it took effect. The state goes through a checkpoint afterwards.
fn run(world: &mut World, upsert: Upsert) -> bool {
    let outcome = world.run(Op::Upsert(OWNER, vec![upsert]));
    world.state = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
    outcome.index().is_some()
}

fn sources(world: &World, root: u64) -> Vec<Source> {
    world.state.claims(&cid(root)).iter().map(|claim| claim.source).collect()
}

fn of_source(source: Source) -> Which {
    Which::Matching(Filter { source: Some(source), name: None, id: None, only_direct: false })
}

#[test]
fn an_api_renames_and_removes_only_its_own_claim() {
    let mut world = world();
    run(&mut world, upsert(1, Source::Native, "kubo:a"));
    for name in ["kubo:a", "kubo:b", "kubo:a"] {
        assert!(run(&mut world, upsert(1, Source::Kubo, name)));
        assert_eq!(sources(&world, 1), [Source::Native, Source::Kubo]);
        assert_eq!(world.state.claims(&cid(1))[1].name, name);
    }
    let mut shallow = upsert(1, Source::Kubo, "kubo:c");
    shallow.claim.placed.spec.metadata = direct::marked(Default::default(), true);
    assert!(!run(&mut world, shallow));
    for (which, left) in
        [(of_source(Source::Kubo), Source::Native), (Which::Named("kubo:a".into()), Source::Kubo)]
    {
        let mut world = world.clone();
        world.run(Op::Release { cid: cid(1), owner: OWNER, which });
        assert_eq!(sources(&world, 1), [left]);
    }
}

#[test]
fn replaced_roots_stay_until_the_last_successor_has_its_replicas() {
    let (mut world, site) = (world(), |root| upsert(root, Source::Native, "site"));
    run(&mut world, site(1));
    world.report(1, 2, ReplicaState::Pinned);
    assert!(run(&mut world, replacing(1, site(2))));
    assert!(!run(&mut world, replacing(1, site(4))), "only one replacement succeeds");
    assert!(run(&mut world, replacing(2, site(3))));
    let all = |world: &World| [1, 2, 3, 4].map(|root| sources(world, root)).concat();
    assert_eq!(all(&world), [Source::Replaced, Source::Replaced, Source::Native]);

    let mut expired = world.clone();
    expired.state.clock_ms += REPLACED_TTL_MS;
    expired.run(Op::Expire);
    world.report(3, 2, ReplicaState::Pinned);
    for world in [world, expired] {
        assert_eq!(all(&world), [Source::Native]);
        assert!(world.state.claims.replaced.is_empty());
    }
}

/// Root 1 has a public replica. Returns the request for its private pin.
fn before_a_private_pin() -> (World, Upsert) {
    let (mut world, mut private) = (world(), upsert(1, Source::Native, "site"));
    let writes = vec![put_audience(Audience::CLUSTER)];
    world.run(Op::WriteRecords { table: TableId::PRIVATE, writes });
    run(&mut world, private.clone());
    world.report(1, 2, ReplicaState::Pinned);
    private.claim.placed.spec.cid = cid(1).for_audience(Some(Audience::CLUSTER));
    (world, private)
}

fn release(world: &mut World, cid: &Cid, owner: Owner, which: Which) -> bool {
    world.run(Op::Release { cid: cid.clone(), owner, which }).index().is_some()
}

#[test]
fn a_public_claim_stays_until_its_private_pin_has_copied_the_content() {
    for is_replaced in [true, false] {
        let (mut world, private) = before_a_private_pin();
        let root = private.claim.placed.spec.cid.clone();
        assert!(run(&mut world, if is_replaced { replacing(1, private) } else { private }));
        assert_eq!(release(&mut world, &cid(1), OWNER, Which::Only), !is_replaced);
        world.state = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
        world.state.clock_ms += 2 * REPLACED_TTL_MS;
        world.run(Op::Expire);
        assert_eq!(sources(&world, 1), [Source::Replaced]);
        assert_eq!(world.state.broken_claims(), Vec::<String>::new());

        for removed in [&root, &cid(1)] {
            let mut world = world.clone();
            assert!(release(&mut world, removed, OWNER, Which::All));
            assert_eq!(sources(&world, 1), []);
        }
    }
}

#[test]
fn a_replaced_public_claim_ends_when_the_holder_of_the_private_pin_returns() {
    let (mut world, private) = before_a_private_pin();
    let (root, node) = (private.claim.placed.spec.cid.clone(), NodeId(2));
    run(&mut world, private);
    let granted = world.state.pins()[&root].read().replicas[&node].granted;
    let items = vec![ReplicaReport { cid: root, granted, state: ReplicaState::Pinned }];
    world.run(Op::Report { node, items });
    world.set_liveness(2, Liveness::Lost);
    assert!(release(&mut world, &cid(1), OWNER, Which::Only));
    assert_eq!(sources(&world, 1), [Source::Replaced]);
    world.set_liveness(2, Liveness::Alive);
    assert_eq!(sources(&world, 1), []);
}

#[test]
fn a_private_pin_of_the_cluster_keeps_no_claim_of_a_leecher() {
    let (mut world, private) = before_a_private_pin();
    let leecher = Owner::Node(world.join(spec(7, Role::Leecher)));
    run(&mut world, private);
    world.run(Op::Upsert(leecher, vec![upsert(1, Source::Native, "own")]));
    assert!(release(&mut world, &cid(1), leecher, Which::Only));
    assert_eq!(sources(&world, 1), [Source::Native]);
}

#[test]
fn a_change_that_was_based_on_other_options_is_refused() {
    let mut world = world();
    run(&mut world, upsert(1, Source::Native, ""));
    let mut change = replacing(1, upsert(1, Source::Native, ""));
    change.claim.placed.spec.replicas_max = 2;
    change.replaces.as_mut().unwrap().expected = Some((&world.state.claims(&cid(1))[0]).into());
    assert_eq!([run(&mut world, change.clone()), run(&mut world, change)], [true, false]);
    assert_eq!(world.state.claims(&cid(1))[0].replicas_max, 2);
}

#[test]
fn the_last_step_of_an_update_needs_its_successor_and_does_not_change_it() {
    let (mut world, site) = (world(), |root| upsert(root, Source::Native, "site"));
    run(&mut world, site(1));
    let mut last = replacing(1, site(2));
    last.claim.placed.spec.expires_ms = Some(1 << 40);
    last.replaces.as_mut().unwrap().has_successor = true;
    assert!(!run(&mut world, last.clone()));
    run(&mut world, site(2));
    world.report(2, 2, ReplicaState::Pinned);
    assert!(run(&mut world, last));
    assert_eq!((sources(&world, 1).len(), world.state.claims(&cid(2))[0].expires_ms), (0, None));
}

#[test]
fn changing_a_stored_claim_leaves_the_others_of_its_source() {
    let mut world = World::with_workers(1);
    let claims = ["kubo:a", "kubo:b"].map(|name| upsert(1, Source::Kubo, name).claim).into();
    world.run(Op::Claim { owner: OWNER, claims });
    raise(&mut world);
    assert!(run(&mut world, replacing(1, upsert(1, Source::Kubo, "kubo:b"))));
    assert_eq!(sources(&world, 1), [Source::Kubo; 2]);
}

#[test]
fn stored_claims_get_the_source_that_keeps_their_data() {
    let cases = [
        ("kubo", false, Source::Kubo),
        ("kubota", false, Source::Native),
        ("ipfs-cluster:site", true, Source::IpfsCluster),
        ("pinning:00ff", false, Source::PinningService),
        ("pinning-replaced:00ff", true, Source::Replaced),
        ("kubo:a (follow 0123456789abcdef)", false, Source::Follow),
        ("a (follow me)", false, Source::Native),
        ("task 1, batch", true, Source::TaskBatch),
        ("task 2, batch", false, Source::Native),
        ("task 1 for ten ms", true, Source::Task),
        ("task log for 5 ms, 2 copies", true, Source::Task),
        ("recovered (n2)", false, Source::Recovered),
        ("recovered (nas)", false, Source::Native),
        ("task list.txt", true, Source::Native),
    ];
    let mut world = World::with_workers(1);
    for (own_root, (name, expires, _)) in (1..).zip(cases) {
        for root in [0, own_root] {
            let mut claim = upsert(root, Source::Native, name).claim;
            claim.placed.spec.expires_ms = expires.then_some(1 << 40);
            world.run(Op::Claim { owner: OWNER, claims: vec![claim] });
        }
    }
    world.state = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
    raise(&mut world);
    assert_eq!(sources(&world, 0), cases.map(|case| case.2));
    assert_eq!(
        sources(&world, 0),
        (1..20).flat_map(|root| sources(&world, root)).collect::<Vec<_>>()
    );
}

proptest! {
    #[test]
    fn a_master_that_loads_checkpoints_agrees_with_one_that_does_not(
        steps in prop::collection::vec((0..5_u8, 0..3_u64, 0..3_u64, 0..3_usize, 0..3_usize), 1..30),
    ) {
        let (mut running, mut loading) = (world(), world());
        for (action, root, old, source, name) in steps {
            let name = ["kubo", "kubo:a", "pinning:a"][name];
            let source = [Source::Native, Source::Kubo, Source::PinningService][source].or_native(name, false);
            for world in [&mut running, &mut loading] {
                match action {
                    0 => drop(world.run(Op::Release { cid: cid(root), owner: OWNER, which: of_source(source) })),
                    1 => drop(world.run(Op::Upsert(OWNER, vec![replacing(old, upsert(root, source, name))]))),
                    2 if world.state.claim_count(&cid(root)) > 0 => drop(world.report(root, 2, ReplicaState::Pinned)),
                    _ => drop(world.run(Op::Upsert(OWNER, vec![upsert(root, source, name)]))),
                }
            }
            loading.state = ClusterState::from_bytes(&loading.state.to_bytes()).unwrap();
            prop_assert_eq!(running.state.claims(&cid(root)), loading.state.claims(&cid(root)));
            prop_assert_eq!(running.state.to_bytes(), loading.state.to_bytes());
            prop_assert_eq!(running.state.broken_claims(), Vec::<String>::new());
        }
    }
}

#[test]
fn the_next_pin_completes_a_rename_that_an_earlier_version_left_unfinished() {
    let mut world = World::with_workers(1);
    for name in ["ipfs-clusters", "ipfs-cluster:first", "ipfs-cluster:left"] {
        world.run(Op::Claim { owner: OWNER, claims: vec![upsert(1, Source::Native, name).claim] });
    }
    raise(&mut world);
    assert_eq!(world.state.claim_count(&cid(1)), 3);
    run(&mut world, upsert(1, Source::IpfsCluster, "ipfs-cluster:first"));
    let names = world.state.claims(&cid(1)).into_iter().map(|claim| claim.name);
    assert!(names.eq(["ipfs-clusters", "ipfs-cluster:first"]));
}
