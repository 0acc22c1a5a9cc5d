//! Claims, copies and packs through the real commands.

use super::catalog::{
    Catalog, CatalogStep, LatestBackup, PackFiles, PackState, SizeClass, StoredCopy,
};
use super::evidence::PackCheck;
use super::objects::PackId;
use super::op::RemoteOp;
use super::*;
use crate::claim::{Owner, Which};
use crate::command::{Op, Outcome, Placed, PlacedClaim};
use crate::constraint::Constraint;
use crate::fixture::{World, cid, pin_spec, spec};
use crate::id::{ClusterId, NodeId};
use crate::invariant::check_state;
use crate::level::Level;
use crate::member::Role;
use crate::ops::{BlockLocation, PinAddRequest};
use crate::pin::ReplicaState;
use crate::setting::Setting;
use crate::state::ClusterState;

mod encryption;
mod release;

const GRACE_MS: u64 = 10_000;
const PACK_BYTES: u32 = 8192;

fn remote(name: &str) -> Remote {
    let policy = RemotePolicy {
        grace_ms: GRACE_MS,
        pack_bytes: PACK_BYTES.into(),
        ..RemotePolicy::of(RemoteKind::S3)
    };
    Remote {
        name: name.into(),
        kind: RemoteKind::S3,
        url: "s3://bucket/path".into(),
        endpoint: None,
        region: None,
        service_did: None,
        prefix: prefix(name, [1; 8]),
        policy,
    }
}

fn world() -> World {
    world_at(Level::KNOWN)
}

fn world_at(level: Level) -> World {
    let mut world = World::with_workers(2);
    world.run(Op::Set { setting: Setting::Level(level) });
    for name in ["a", "b"] {
        assert!(run(&mut world, RemoteOp::Add(remote(name))));
    }
    world
}

/// Whether it took effect. The state must be sound afterwards, and read back as it is.
fn run(world: &mut World, op: RemoteOp) -> bool {
    let outcome = world.run(Op::Remote(Box::new(op)));
    assert_eq!(check_state(&world.state), []);
    let loaded = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
    assert_eq!(loaded.remotes(), world.state.remotes());
    matches!(outcome, Outcome::Done { .. })
}

fn step(world: &mut World, step: CatalogStep) {
    assert!(run(world, RemoteOp::Step(remote("a").prefix, step)));
}

fn catalog(world: &World) -> &Catalog {
    world.state.remotes().get("a").unwrap()
}

fn claim(world: &mut World, n: u64, name: &str, marks: &[(&str, &str)]) -> Outcome {
    let mut spec = pin_spec(n, 1, 2);
    spec.name = name.into();
    spec.metadata = marks.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
    let placed = Placed { spec, holders: vec![NodeId(2)] };
    let claims = vec![PlacedClaim { placed, constraint: Constraint::default() }];
    world.run(Op::Claim { owner: Owner::Cluster, claims })
}

/// Pins `n` with the remote `a`, and gives it a replica.
fn pin(world: &mut World, n: u64) {
    claim(world, n, "", &[(marks::REMOTE_KEY, "a")]);
    world.report(n, 2, ReplicaState::Pinned);
}

fn unpin(world: &mut World, n: u64) {
    world.run(Op::Release { cid: cid(n), owner: Owner::Cluster, which: Which::All });
}

fn files() -> PackFiles {
    PackFiles { bytes: PACK_BYTES.into(), index_bytes: 1, index_hash: [0; 32], blobs: Vec::new() }
}

fn upload(world: &mut World, pack: u64) {
    step(world, CatalogStep::Begin(PackId(pack), files()));
    step(world, CatalogStep::Finish(PackId(pack), files()));
}

fn store(world: &mut World, n: u64, pack: u64, bytes: u32) {
    let (extension, handle) = (catalog(world).extension(&cid(n)), String::new());
    let copy = StoredCopy { root: cid(n), packs: vec![(PackId(pack), bytes)], handle };
    match extension {
        None => step(world, CatalogStep::Store(vec![copy])),
        Some(_) => step(world, CatalogStep::StoreExtended(vec![copy], vec![extension])),
    };
}

fn mark(world: &mut World, pack: u64, state: PackState) -> PackState {
    step(world, CatalogStep::Mark(vec![PackId(pack)], state));
    catalog(world).packs()[&PackId(pack)].state
}

fn archive(world: &mut World, n: u64) {
    assert!(run(world, RemoteOp::Archive(remote("a").prefix, cid(n))));
}

fn check(world: &World, packs: &[u64]) -> PackCheck {
    let packs = packs.iter().copied().map(PackId).collect();
    PackCheck { index: world.state.index(), at_ms: world.state.clock_ms(), packs }
}

/// Releases what these packs replace of pins 1 and 2.
fn release(world: &mut World, packs: &[u64]) {
    let check = check(world, packs);
    assert!(run(world, RemoteOp::Release(vec![cid(1), cid(2)], check)));
}

fn replicas(world: &World, n: u64) -> (u16, u16) {
    let spec = world.state.pins()[&cid(n)].read().spec;
    (spec.replicas_min, spec.replicas_max)
}

fn wait(world: &mut World, ms: u64) -> u64 {
    world.run_at(world.state.clock_ms() + ms, Op::Expire);
    world.state.clock_ms()
}

/// Pin 1 is archived in pack 1, and has no replica left.
fn archived() -> World {
    let mut world = world();
    pin(&mut world, 1);
    upload(&mut world, 1);
    store(&mut world, 1, 1, PACK_BYTES);
    archive(&mut world, 1);
    release(&mut world, &[1]);
    assert_eq!(world.state.pins()[&cid(1)].read().replicas.len(), 0);
    world
}

#[test]
fn a_pin_is_due_from_its_first_replica_until_it_is_stored() {
    let mut world = world();
    let due = |world: &World| catalog(world).due(SizeClass::Small).cloned().collect::<Vec<_>>();
    claim(&mut world, 1, "", &[(marks::REMOTE_KEY, "a")]);
    assert_eq!(due(&world), []);
    world.report(1, 2, ReplicaState::Pinned);
    assert_eq!(due(&world), [cid(1)]);
    assert_eq!(catalog(&world).due(SizeClass::Large).count(), 0);
    upload(&mut world, 1);
    store(&mut world, 1, 1, 100);
    assert_eq!(due(&world), []);
    mark(&mut world, 1, PackState::Damaged);
    assert_eq!(due(&world), [cid(1)]);
}

#[test]
fn a_claim_cannot_name_an_unknown_remote() {
    let outcome = claim(&mut world(), 1, "", &[(marks::REMOTE_KEY, "a,c")]);
    assert!(matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
}

#[test]
fn replicas_go_only_with_a_copy_whose_packs_were_read_back() {
    let mut world = world();
    pin(&mut world, 1);
    archive(&mut world, 1);
    step(&mut world, CatalogStep::Begin(PackId(1), files()));
    store(&mut world, 1, 1, 100);
    store(&mut world, 1, 2, 100);
    release(&mut world, &[1, 2]);
    assert_eq!(replicas(&world, 1), (1, 2));
    step(&mut world, CatalogStep::Finish(PackId(1), files()));
    store(&mut world, 1, 1, 100);
    release(&mut world, &[1, 2]);
    assert_eq!(replicas(&world, 1), (0, 0));
    assert!(run(&mut world, RemoteOp::Restore(cid(1))));
    assert_eq!(replicas(&world, 1), (1, 2));
}

#[test]
fn a_damaged_copy_does_not_take_the_place_of_replicas() {
    let mut world = world();
    pin(&mut world, 1);
    upload(&mut world, 1);
    store(&mut world, 1, 1, 100);
    mark(&mut world, 1, PackState::Damaged);
    archive(&mut world, 1);
    release(&mut world, &[1]);
    assert_eq!(replicas(&world, 1), (1, 2));
    mark(&mut world, 1, PackState::Stored);
    release(&mut world, &[1, 2]);
    assert_eq!(replicas(&world, 1), (0, 0));
}

#[test]
fn another_claim_neither_loses_replicas_nor_takes_the_copy_away() {
    let mut world = archived();
    claim(&mut world, 1, "other", &[]);
    world.report(1, 2, ReplicaState::Pinned);
    assert_eq!(replicas(&world, 1), (1, 2));
    assert!(catalog(&world).can_serve(&cid(1)));
    assert!(!run(&mut world, RemoteOp::Detach(remote("a").prefix, vec![cid(1)])));
}

#[test]
fn a_copy_that_is_no_longer_named_stays_until_there_are_replicas() {
    let mut world = archived();
    claim(&mut world, 1, "", &[]);
    assert!(catalog(&world).can_serve(&cid(1)));
    assert!(!run(&mut world, RemoteOp::Detach(remote("a").prefix, vec![cid(1)])));
    assert!(!run(&mut world, RemoteOp::Remove(remote("a").prefix)));
    world.report(1, 2, ReplicaState::Pinned);
    assert!(catalog(&world).copies().is_empty());
    assert!(run(&mut world, RemoteOp::Remove(remote("a").prefix)));
}

#[test]
fn a_pack_is_deleted_only_after_being_unused_for_the_grace_period() {
    let mut world = archived();
    wait(&mut world, 2 * GRACE_MS);
    assert_eq!(mark(&mut world, 1, PackState::Deleting), PackState::Stored);
    unpin(&mut world, 1);
    wait(&mut world, GRACE_MS - 1);
    assert_eq!(mark(&mut world, 1, PackState::Deleting), PackState::Stored);
    wait(&mut world, 1);
    assert_eq!(mark(&mut world, 1, PackState::Deleting), PackState::Deleting);
    // An upload that counted on the pack has to begin again.
    pin(&mut world, 2);
    store(&mut world, 2, 1, 100);
    assert!(catalog(&world).is_due(&cid(2)));
    step(&mut world, CatalogStep::Forget(vec![PackId(1)]));
    assert!(catalog(&world).packs().is_empty());
}

#[test]
fn a_pack_that_the_latest_backup_uses_waits_for_the_next() {
    let mut world = archived();
    let back_up = |world: &mut World| {
        let (at_ms, fingerprint) = (world.state.clock_ms(), world.state.fingerprint());
        step(world, CatalogStep::BackUp(LatestBackup { at_ms, fingerprint }));
    };
    let needs_backup = |world: &World, now_ms| {
        upkeep::needs_backup(catalog(world), world.state.fingerprint(), now_ms)
    };
    back_up(&mut world);
    assert!(!needs_backup(&world, u64::MAX), "nothing has changed");
    unpin(&mut world, 1);
    let now_ms = wait(&mut world, GRACE_MS);
    assert_eq!(upkeep::expired(catalog(&world), now_ms).count(), 0);
    assert!(needs_backup(&world, now_ms));
    back_up(&mut world);
    assert_eq!(upkeep::expired(catalog(&world), now_ms).collect::<Vec<_>>(), [PackId(1)]);
}

#[test]
fn metrics_have_the_backlog_and_an_old_backup_is_due_only_after_a_change() {
    let mut world = world();
    let every_ms = remote("a").policy.backup_every_ms.unwrap();
    let (at_ms, fingerprint) = (world.state.clock_ms(), world.state.fingerprint());
    let after = |world: &World, ms: u64| {
        let it = upkeep::metrics(catalog(world), world.state.fingerprint(), at_ms + ms);
        (it.pending_pins, it.backup_age_ms, it.backup_due)
    };
    assert_eq!(after(&world, 0), (0, None, true));
    step(&mut world, CatalogStep::BackUp(LatestBackup { at_ms, fingerprint }));
    assert_eq!(after(&world, every_ms), (0, Some(every_ms), false));
    pin(&mut world, 1);
    assert_eq!(after(&world, 1), (1, Some(1), false));
    upload(&mut world, 1);
    store(&mut world, 1, 1, PACK_BYTES);
    assert_eq!(after(&world, every_ms), (0, Some(every_ms), true));
}

#[test]
fn a_pack_is_rewritten_when_less_than_half_is_used() {
    let mut world = world();
    upload(&mut world, 1);
    for (n, bytes) in [(1, 1000), (2, 7000)] {
        pin(&mut world, n);
        store(&mut world, n, 1, bytes);
    }
    let now_ms = wait(&mut world, GRACE_MS);
    assert_eq!(upkeep::sparse(catalog(&world), now_ms).count(), 0);
    unpin(&mut world, 2);
    assert_eq!(upkeep::sparse(catalog(&world), now_ms).collect::<Vec<_>>(), [PackId(1)]);
    mark(&mut world, 1, PackState::Sparse);
    assert!(catalog(&world).is_due(&cid(1)) && catalog(&world).can_serve(&cid(1)));
    upload(&mut world, 2);
    store(&mut world, 1, 2, 1000);
    assert_eq!(catalog(&world).used_bytes(PackId(1)), None);
}

#[test]
fn a_restored_cluster_deletes_nothing_until_it_is_reconciled() {
    let mut world = archived();
    step(&mut world, CatalogStep::Begin(PackId(2), files()));
    unpin(&mut world, 1);
    world.state.restore(ClusterId([8; 16]), 2, &spec(9, Role::Master), 0).unwrap();
    assert!(!catalog(&world).packs().contains_key(&PackId(2)), "it may be complete and in use");
    wait(&mut world, GRACE_MS);
    assert_eq!(mark(&mut world, 1, PackState::Deleting), PackState::Stored);
    step(&mut world, CatalogStep::Reconcile);
    wait(&mut world, GRACE_MS);
    assert_eq!(mark(&mut world, 1, PackState::Deleting), PackState::Deleting);
}

#[test]
fn the_policy_spares_a_pin_that_was_read() {
    let mut world = world();
    let mut archiving = remote("a");
    archiving.policy.archive_after_ms = Some(5_000);
    assert!(run(&mut world, RemoteOp::Set(archiving.clone())));
    upload(&mut world, 1);
    for n in [1, 2] {
        pin(&mut world, n);
        store(&mut world, n, 1, 100);
    }
    let now_ms = wait(&mut world, 5_000);
    let (unread, _) = world.state.unread_page(&archiving, None, now_ms);
    assert_eq!(unread.len(), 2);
    step(&mut world, CatalogStep::Read(vec![cid(2)]));
    assert!(run(&mut world, RemoteOp::ArchiveUnread(archiving.prefix, unread)));
    release(&mut world, &[1]);
    assert_eq!([replicas(&world, 1), replicas(&world, 2)], [(0, 0), (1, 2)]);
}

#[test]
fn a_listed_pin_with_a_copy_is_a_request_to_pin() {
    let world = archived();
    let pin = world.state.pins()[&cid(1)].read();
    let info = crate::query::pin_info(&world.state, &std::collections::BTreeSet::new(), &pin);
    let mut line = serde_json::to_value(info).unwrap();
    assert_eq!(line["remotes"][0]["remote"], "a");
    let request: PinAddRequest = serde_json::from_value(line.clone()).unwrap();
    assert_eq!(request.metadata, pin.spec.metadata);
    line["remotes"] = serde_json::json!(["a"]);
    assert!(serde_json::from_value::<PinAddRequest>(line).is_err());
}

/// Pin 1 is to be archived on `a`, and also names the pinning service whose prefix is returned.
fn archiving_with_a_service() -> (World, String) {
    let (mut world, kind) = (world(), RemoteKind::Pinning);
    let (url, policy) = ("https://pins.example".into(), RemotePolicy::of(kind));
    assert!(run(&mut world, RemoteOp::Add(Remote { kind, url, policy, ..remote("p") })));
    claim(&mut world, 1, "", &[(marks::REMOTE_KEY, "a,p")]);
    world.report(1, 2, ReplicaState::Pinned);
    archive(&mut world, 1);
    (world, remote("p").prefix)
}

#[test]
fn replicas_stay_until_a_pinning_service_has_its_copy_or_is_removed() {
    for is_removed in [false, true] {
        let (mut world, service) = archiving_with_a_service();
        upload(&mut world, 1);
        store(&mut world, 1, 1, 100);
        let register = CatalogStep::Register(vec![cid(1)]);
        assert!(run(&mut world, RemoteOp::Step(service.clone(), register)));
        release(&mut world, &[1]);
        assert_eq!(replicas(&world, 1), (1, 2));
        let copy = StoredCopy { root: cid(1), packs: Vec::new(), handle: "request".into() };
        let op = match is_removed {
            true => RemoteOp::Detach(service, vec![cid(1)]),
            false => RemoteOp::Step(service, CatalogStep::Store(vec![copy])),
        };
        assert!(run(&mut world, op));
        release(&mut world, &[1, 2]);
        assert_eq!(replicas(&world, 1), (0, 0));
    }
}

#[test]
fn a_claim_with_only_a_pinning_service_left_is_not_archived() {
    let (mut world, _) = archiving_with_a_service();
    assert!(run(&mut world, RemoteOp::Detach(remote("a").prefix, vec![cid(1)])));
    assert!(!marks::is_archived(&world.state.pins()[&cid(1)].read().spec.metadata));
}

#[test]
fn the_last_replica_stays_if_the_copy_is_found_damaged_before_it_is_released() {
    let mut world = world();
    pin(&mut world, 1);
    upload(&mut world, 1);
    store(&mut world, 1, 1, 100);
    archive(&mut world, 1);
    mark(&mut world, 1, PackState::Damaged);
    let revision = world.state.pins()[&cid(1)].read().revision;
    world.run(Op::Reassign { cid: cid(1), revision, add: Vec::new(), remove: vec![NodeId(2)] });
    assert_eq!(world.state.pins()[&cid(1)].read().replicas.len(), 1);
    upload(&mut world, 2);
    store(&mut world, 1, 2, 100);
    release(&mut world, &[1, 2]);
    assert_eq!(replicas(&world, 1), (0, 0));
}

#[test]
fn a_restored_cluster_archives_nothing_until_it_is_reconciled() {
    let mut world = world();
    let mut archiving = remote("a");
    archiving.policy.archive_after_ms = Some(5_000);
    assert!(run(&mut world, RemoteOp::Set(archiving.clone())));
    pin(&mut world, 1);
    upload(&mut world, 1);
    store(&mut world, 1, 1, 100);
    world.state.restore(ClusterId([8; 16]), 2, &spec(9, Role::Master), 0).unwrap();
    let now_ms = wait(&mut world, 5_000);
    assert_eq!(world.state.unread_page(&archiving, None, now_ms).0, []);
    assert!(!run(&mut world, RemoteOp::Archive(archiving.prefix.clone(), cid(1))));
    step(&mut world, CatalogStep::Reconcile);
    assert_eq!(world.state.unread_page(&archiving, None, now_ms).0, [cid(1)]);
}

#[test]
fn a_remote_is_not_removed_while_a_claim_names_it() {
    let mut world = world();
    claim(&mut world, 1, "", &[(marks::REMOTE_KEY, "a")]);
    assert!(!run(&mut world, RemoteOp::Remove(remote("a").prefix)));
    assert!(run(&mut world, RemoteOp::Detach(remote("a").prefix, vec![cid(1)])));
    assert!(run(&mut world, RemoteOp::Remove(remote("a").prefix)));
}

#[test]
fn a_new_remote_knows_the_pins_that_named_it_before() {
    let mut world = World::with_workers(2);
    pin(&mut world, 1);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    assert!(run(&mut world, RemoteOp::Add(remote("a"))));
    assert!(catalog(&world).is_due(&cid(1)));
}

#[test]
fn a_remote_has_no_place_for_a_secret() {
    for endpoint in ["https://key:secret@host", "https://host/?token=secret", "host", "https://"] {
        let rule = Remote { endpoint: Some(endpoint.into()), ..remote("a") }.check().unwrap_err();
        assert!(!rule.contains("secret"), "{rule}");
    }
    for url in ["s3://", "s3://key:secret@bucket", "s3://bucket/../other", "bucket"] {
        assert!(Remote { url: url.into(), ..remote("a") }.check().is_err(), "{url}");
    }
}

#[test]
fn only_close_blocks_of_one_pack_share_a_request() {
    let at = |pack, offset, len| (BlockLocation { pack, offset, len }, ());
    let blocks = vec![
        at(0, 5_000, 10),
        at(1, 0, 10),
        at(0, 100, 10),
        at(0, 1 << 20, 7 << 20),
        at(0, 8 << 20, 2 << 20),
    ];
    let merged: Vec<_> = ranges::merge(blocks).into_iter().map(|it| (it.range, ())).collect();
    assert_eq!(
        merged,
        [at(0, 100, 4_910), at(0, 1 << 20, 7 << 20), at(0, 8 << 20, 2 << 20), at(1, 0, 10)]
    );
}

#[test]
fn an_adopted_claim_keeps_its_remote_and_is_not_archived() {
    let archived = [(marks::REMOTE_KEY, "a"), (marks::ARCHIVE_KEY, "1..2")];
    for own in [&archived[..], &[]] {
        let (mut world, node) = (world(), NodeId(9));
        let mut spec = pin_spec(1, 1, 2);
        claim(&mut world, 1, &spec.name, own);
        marks::toggle(&mut spec.metadata, "a", true);
        let placed = Placed { spec, holders: Vec::new() };
        let claims = vec![PlacedClaim { placed, constraint: Constraint::default() }];
        world.run(Op::Claim { owner: Owner::Node(node), claims });
        world.run(Op::Adopt { node });
        assert!(
            world.state.claims(&cid(1)).iter().any(|it| it.has_remote("a") && !it.is_archived())
        );
    }
}

#[test]
fn a_root_that_is_adopted_from_a_bucket_is_due_although_an_older_claim_has_no_replica() {
    let mut world = world();
    claim(&mut world, 1, "older", &[]);
    let archived = [(marks::REMOTE_KEY, "a"), (marks::ARCHIVE_KEY, marks::DEFAULT_REPLICAS)];
    claim(&mut world, 1, crate::claim::RECOVERED, &archived);
    assert!(catalog(&world).is_due(&cid(1)));
}

#[test]
fn superseded_packs_may_be_needed_only_by_pins_that_no_member_has() {
    let mut world = world();
    upload(&mut world, 1);
    mark(&mut world, 1, PackState::Sparse);
    pin(&mut world, 1);
    claim(&mut world, 2, "nobody has it", &[(marks::REMOTE_KEY, "a")]);
    assert!(catalog(&world).is_superseded(PackId(1)) && !catalog(&world).may_need_superseded());
    let archived = [(marks::REMOTE_KEY, "a"), (marks::ARCHIVE_KEY, marks::DEFAULT_REPLICAS)];
    claim(&mut world, 3, crate::claim::RECOVERED, &archived);
    assert!(catalog(&world).may_need_superseded());
    upload(&mut world, 2);
    mark(&mut world, 2, PackState::Damaged);
    assert!(catalog(&world).is_superseded(PackId(2)));
    store(&mut world, 3, 1, 10);
    assert!(!catalog(&world).is_superseded(PackId(1)) && !catalog(&world).may_need_superseded());
}

#[test]
fn a_root_is_recorded_again_only_when_it_is_wanted_for_longer() {
    let mut world = world();
    upload(&mut world, 1);
    for (seconds, is_due) in
        [(Some(90), false), (Some(60), false), (Some(99), true), (None, true), (None, false)]
    {
        let mut spec = pin_spec(1, 1, 2);
        spec.expires_ms = seconds.map(|it| world.state.clock_ms() + it * 1000);
        marks::toggle(&mut spec.metadata, "a", true);
        let placed = Placed { spec, holders: vec![NodeId(2)] };
        let claims = vec![PlacedClaim { placed, constraint: Constraint::default() }];
        world.run(Op::Claim { owner: Owner::Cluster, claims });
        world.report(1, 2, ReplicaState::Pinned);
        // An upload that began before the change.
        let copy = StoredCopy { root: cid(1), packs: vec![(PackId(1), 10)], handle: String::new() };
        step(&mut world, CatalogStep::Store(vec![copy]));
        let found = (catalog(&world).is_due(&cid(1)), catalog(&world).needs_record(&cid(1)));
        assert_eq!(found, (is_due, is_due), "{seconds:?}");
        store(&mut world, 1, 1, 10);
    }
}
