//! Whatever was kept and is lost is counted, and nothing else is.

use super::*;
use crate::claim::REQUEST_PREFIX;
use crate::command::{FilesSwap, Op, Placed, PlacedClaim};
use crate::constraint::Constraint;
use crate::files;
use crate::fixture::{World, cid, pin_spec};
use crate::level::Level;
use crate::ops::{ClaimLsRequest, PinInfo, PinStatusKind};
use crate::pin::{PinSpec, ReplicaState};
use crate::query::{claims_by_time, pin_info};
use crate::remote::catalog::{CatalogStep, PackFiles, PackState, StoredCopy};
use crate::remote::objects::PackId;
use crate::remote::op::RemoteOp;
use crate::remote::{self, Remote, RemoteKind, RemotePolicy, marks};
use crate::setting::Setting;

const PACK: PackId = PackId(1);

/// The count needs no particular cluster version. This one archives as soon as a copy is stored.
fn world() -> World {
    let level: Level = serde_json::from_str("12").unwrap();
    let mut world = World::with_workers(3);
    world.run(Op::Set { setting: Setting::Level(level) });
    world
}

fn run(world: &mut World, op: Op) {
    let outcome = world.run(op);
    assert!(outcome.index().is_some(), "{outcome:?}");
}

fn nodes<T: FromIterator<NodeId>>(numbers: &[u64]) -> T {
    numbers.iter().copied().map(NodeId).collect()
}

fn summary(world: &World, away: &[u64]) -> PinSummary {
    pin_summary(&world.state, &nodes(away), Visibility::All)
}

fn info(world: &World, root: u64) -> PinInfo {
    pin_info(&world.state, &BTreeSet::new(), &world.state.pins()[&cid(root)].read())
}

fn reassign(world: &mut World, root: u64, add: &[u64], remove: &[u64]) {
    let revision = info(world, root).revision;
    run(world, Op::Reassign { cid: cid(root), revision, add: nodes(add), remove: nodes(remove) });
}

fn placed(spec: PinSpec, holders: &[u64]) -> PlacedClaim {
    PlacedClaim {
        placed: Placed { spec, holders: nodes(holders) },
        constraint: Constraint::default(),
    }
}

fn stage(world: &mut World, root: u64, holders: &[u64]) {
    let (owner, count) = (Owner::Cluster, holders.len() as u16);
    let expires_ms = Some(world.state.clock_ms() + files::STAGED_MS);
    let spec =
        PinSpec { name: files::staged_claim(owner), expires_ms, ..pin_spec(root, count, count) };
    run(world, Op::StageFiles { owner, claim: Box::new(placed(spec, holders)) });
}

/// Roots are numbered like their revisions.
fn commit(world: &mut World, root: u64, holders: &[u64]) {
    stage(world, root, holders);
    for node in holders {
        world.report(root, *node, ReplicaState::Pinned);
    }
    let swap = FilesSwap { owner: Owner::Cluster, from: root - 1, root: cid(root), commit: root };
    run(world, Op::SwapFiles(Box::new(swap)));
}

#[test]
fn only_the_current_root_of_a_namespace_counts() {
    let mut world = world();
    commit(&mut world, 1, &[4]);
    commit(&mut world, 2, &[2, 3]);
    stage(&mut world, 3, &[4]);
    assert_eq!(summary(&world, &[4]), PinSummary::default());
    assert_eq!(
        summary(&world, &[2]).warnings(),
        ["the mutable files of the cluster are under-replicated"]
    );
    assert_eq!(
        summary(&world, &[2, 3]).warnings(),
        ["the mutable files of the cluster are unavailable"]
    );
    let seen_by = |visibility| pin_summary(&world.state, &nodes(&[2, 3]), visibility).at_risk();
    assert_eq!([Visibility::Shared, Visibility::Only(UserId(1))].map(seen_by), [1, 0]);
}

#[test]
fn a_row_leads_to_its_owner() {
    for owner in [Owner::Cluster, Owner::Node(NodeId(7)), Owner::User(UserId(12))] {
        assert_eq!(owner_of(&files::key(owner)), owner);
    }
}

#[test]
fn a_new_holder_does_not_make_lost_content_available_until_it_has_it() {
    let mut world = world();
    commit(&mut world, 1, &[2]);
    for root in [7, 8, 9] {
        world.pin(root, (1, 1), &[2]);
    }
    world.report(7, 2, ReplicaState::Pinned);
    world.report(8, 2, ReplicaState::failed("missing"));
    run(&mut world, Op::Remove { node: NodeId(2) });
    for root in [1, 7, 8, 9] {
        reassign(&mut world, root, &[3], &[2]);
    }
    assert_eq!([7, 8, 9].map(|root| info(&world, root).unavailable), [true, true, false]);
    assert_eq!((summary(&world, &[]).unavailable, summary(&world, &[]).at_risk()), (2, 3));
    let loaded = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
    assert_eq!(pin_summary(&loaded, &BTreeSet::new(), Visibility::All).unavailable_files.count, 1);
    for root in [1, 7, 8] {
        world.report(root, 3, ReplicaState::Pinned);
    }
    assert_eq!(summary(&world, &[]).at_risk(), 0);
}

fn step(world: &mut World, name: &str, step: CatalogStep) {
    run(world, Op::Remote(Box::new(RemoteOp::Step(remote::prefix(name, [1; 8]), step))));
}

/// Pin 1 has copies on the remotes `a` and `b`, and no replica.
fn archived(constraint: Constraint) -> World {
    let mut world = world();
    for name in ["a", "b"] {
        let remote = Remote {
            name: name.into(),
            kind: RemoteKind::S3,
            url: "s3://bucket/path".into(),
            endpoint: None,
            region: None,
            service_did: None,
            prefix: remote::prefix(name, [1; 8]),
            policy: RemotePolicy::of(RemoteKind::S3),
        };
        run(&mut world, Op::Remote(Box::new(RemoteOp::Add(remote))));
    }
    let marks = [(marks::REMOTE_KEY, "a,b"), (marks::ARCHIVE_KEY, marks::DEFAULT_REPLICAS)];
    let metadata = marks.map(|(key, value)| (key.into(), value.into())).into();
    let spec = PinSpec { name: format!("{REQUEST_PREFIX}1"), metadata, ..pin_spec(1, 1, 1) };
    let claims = vec![PlacedClaim { constraint, ..placed(spec, &[2]) }];
    run(&mut world, Op::Claim { owner: Owner::Cluster, claims });
    world.report(1, 2, ReplicaState::Pinned);
    for name in ["a", "b"] {
        let files = PackFiles { bytes: 9, index_bytes: 1, index_hash: [0; 32], blobs: Vec::new() };
        let copy = StoredCopy { root: cid(1), packs: vec![(PACK, 9)], handle: String::new() };
        step(&mut world, name, CatalogStep::Begin(PACK, files.clone()));
        step(&mut world, name, CatalogStep::Finish(PACK, files));
        step(&mut world, name, CatalogStep::Store(vec![copy]));
    }
    assert_eq!(info(&world, 1).replicas_max, 0);
    run(&mut world, Op::Remove { node: NodeId(2) });
    reassign(&mut world, 1, &[], &[2]);
    world
}

#[test]
fn an_archive_is_unavailable_while_all_its_copies_are_damaged() {
    for constraint in
        [Constraint::default(), Constraint { nodes: nodes(&[2]), ..Constraint::default() }]
    {
        let mut world = archived(constraint);
        let marks = [
            ("a", PackState::Damaged, 0),
            ("b", PackState::Damaged, 1),
            ("a", PackState::Stored, 0),
        ];
        for (name, state, lost) in marks {
            step(&mut world, name, CatalogStep::Mark(vec![PACK], state));
            let (all, pin) = (summary(&world, &[]), info(&world, 1));
            assert_eq!(
                (all.unavailable, all.by_status.failed, all.by_status.total()),
                (lost, lost, 1)
            );
            assert_eq!([pin.unavailable, pin.status == PinStatusKind::Failed], [lost == 1; 2]);
            let (prefix, statuses) = (REQUEST_PREFIX.into(), vec![PinStatusKind::Failed]);
            let request = ClaimLsRequest { prefix, statuses, ..ClaimLsRequest::default() };
            assert_eq!(
                claims_by_time(&world.state, &BTreeSet::new(), Owner::Cluster, &request).count,
                lost
            );
        }
    }
}
