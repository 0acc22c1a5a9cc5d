//! Users' claims: quotas, creation times, visibility, origins and removal.

use std::collections::BTreeSet;

use super::*;
use crate::command::{FilesSwap, Measured, Op, Outcome, Placed, PlacedClaim};
use crate::constraint::Constraint;
use crate::files;
use crate::fixture::{World, cid, pin_spec};
use crate::level::Level;
use crate::ops::{ClaimLsRequest, PinLsRequest};
use crate::pin::ReplicaState;
use crate::pin::network::{ORIGINS_KEY, origins};
use crate::query;
use crate::setting::Setting;

fn world_with(quota: Quota) -> (World, UserId) {
    let mut world = World::with_workers(1);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    let added = Accounts(world.state.records()).add_user("alice".into(), quota, 0);
    let (user, writes) = added.unwrap();
    world.run(Op::WriteRecords { table: TableId::ACCOUNTS, writes });
    (world, user.id)
}

/// Whether the claim was made; a refusal must be for the quota.
fn claim(world: &mut World, owner: Owner, spec: PinSpec) -> bool {
    let placed = Placed { spec, holders: vec![NodeId(2)] };
    let claims = vec![PlacedClaim { placed, constraint: Constraint::default() }];
    match world.run(Op::Claim { owner, claims }) {
        Outcome::Each { refused, .. } if refused.is_empty() => true,
        Outcome::Refused(Refusal::Quota { .. }) => false,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_quota_counts_measured_bytes_and_not_stated_ones() {
    let quota = Quota { bytes: Some(1000), unfinished_pins: Some(1), ..Quota::default() };
    let (mut world, user) = world_with(quota);
    let owner = Owner::User(user);
    assert!(claim(&mut world, owner, pin_spec(1, 1, 1)));
    assert!(!claim(&mut world, owner, pin_spec(2, 1, 1)), "the first one is unfinished");

    let sizes = vec![Measured { cid: cid(1), is_direct: false, size_bytes: 1000 }];
    world.run(Op::Measure { sizes });
    let used = QuotaUsage { pins: 1, bytes: 1000, ..QuotaUsage::default() };
    assert_eq!(world.state.quota_usage(user), used);
    assert_eq!(ClusterState::from_bytes(&world.state.to_bytes()).unwrap().quota_usage(user), used);
    assert!(!claim(&mut world, owner, pin_spec(2, 1, 1)));
    assert!(claim(&mut world, owner, pin_spec(1, 1, 1)), "an existing claim can be changed");

    world.run(Op::Release { cid: cid(1), owner, which: crate::claim::Which::Only });
    assert!(claim(&mut world, owner, pin_spec(2, 1, 1)));
    assert_eq!(world.state.quota_usage(user).bytes, 0, "a new root does not inherit a size");
    assert_eq!(world.state.broken_claims(), Vec::<String>::new());
}

#[test]
fn claims_of_one_millisecond_are_paged_without_gaps() {
    let (mut world, user) = world_with(Quota::default());
    for owner in [Owner::User(user), Owner::Cluster] {
        let names: Vec<String> = (0..7).map(|n| format!("pinning:{n}")).collect();
        for (n, name) in (0..).zip(&names) {
            claim(&mut world, owner, PinSpec { name: name.clone(), ..pin_spec(n / 3, 1, 1) });
        }
        let mut request =
            ClaimLsRequest { prefix: "pinning:".into(), limit: Some(2), ..Default::default() };
        let mut listed = Vec::new();
        while listed.len() < names.len() {
            let page = query::claims_by_time(&world.state, &BTreeSet::new(), owner, &request);
            assert_eq!(page.count as usize, names.len() - listed.len());
            request.before_ms = page.items.last().map(|own| own.claim.created_ms);
            listed.extend(page.items.into_iter().map(|own| own.claim.name));
        }
        listed.reverse();
        assert_eq!(listed, names);
    }
    assert_eq!(world.state.broken_claims(), Vec::<String>::new());
}

#[test]
fn a_shared_root_has_all_origins_and_shows_each_caller_its_own() {
    let (mut world, user) = world_with(Quota::default());
    let from = |peer: &str| PinSpec {
        name: peer.into(),
        metadata: [(ORIGINS_KEY.to_owned(), format!("/p2p/{peer}"))].into(),
        ..pin_spec(1, 1, 1)
    };
    claim(&mut world, Owner::Cluster, from("shared"));
    claim(&mut world, Owner::User(user), from("private"));
    let pin = world.state.pins()[&cid(1)].read();
    assert_eq!(origins(&pin.spec.metadata), ["/p2p/private", "/p2p/shared"]);
    let seen = |visibility| {
        let info = query::visible_pin(&world.state, &BTreeSet::new(), &pin, visibility)?;
        Some((info.name, info.claim_count, info.metadata[ORIGINS_KEY].clone()))
    };
    assert_eq!(seen(Visibility::Only(user)), Some(("private".into(), 1, "/p2p/private".into())));
    assert_eq!(seen(Visibility::Shared), Some(("shared".into(), 1, "/p2p/shared".into())));
    assert_eq!(seen(Visibility::Only(UserId(99))), None);

    world.run(Op::RemoveUser { user });
    assert_eq!(Accounts(world.state.records()).user(user), None);
    assert_eq!(origins(&world.state.pins()[&cid(1)].read().spec.metadata), ["/p2p/shared"]);
    assert_eq!(world.state.broken_claims(), Vec::<String>::new());
}

fn measure(world: &mut World, root: u64, is_direct: bool, size_bytes: u64) {
    world.run(Op::Measure { sizes: vec![Measured { cid: cid(root), is_direct, size_bytes }] });
}

#[test]
fn making_a_direct_pin_recursive_counts_as_an_unfinished_pin() {
    let (mut world, user) = world_with(Quota { unfinished_pins: Some(1), ..Quota::default() });
    let owner = Owner::User(user);
    for root in [1, 2] {
        let metadata = direct::marked(Default::default(), true);
        assert!(claim(&mut world, owner, PinSpec { metadata, ..pin_spec(root, 1, 1) }));
        measure(&mut world, root, true, 10);
    }
    assert!(claim(&mut world, owner, pin_spec(1, 1, 1)));
    assert!(!claim(&mut world, owner, pin_spec(2, 1, 1)));
    assert!(!claim(&mut world, owner, PinSpec { name: "other".into(), ..pin_spec(2, 1, 1) }));
}

/// Stages a root whose links state one byte, measures it, and commits it.
fn commit_files(world: &mut World, user: UserId, root: u64, size_bytes: u64) -> Outcome {
    let owner = Owner::User(user);
    let spec = PinSpec {
        name: files::staged_claim(owner),
        expires_ms: Some(world.state.clock_ms() + files::STAGED_MS),
        size_bytes: Some(1),
        ..pin_spec(root, 1, 1)
    };
    let placed = Placed { spec, holders: vec![NodeId(2)] };
    let claim = Box::new(PlacedClaim { placed, constraint: Constraint::default() });
    assert!(world.run(Op::StageFiles { owner, claim }).index().is_some());
    world.report(root, 2, ReplicaState::Pinned);
    measure(world, root, false, size_bytes);
    let from = world.state.namespace(owner).unwrap().revision();
    world.run(Op::SwapFiles(Box::new(FilesSwap { owner, from, root: cid(root), commit: root })))
}

#[test]
fn files_are_committed_by_their_measured_size() {
    let (mut world, user) = world_with(Quota { bytes: Some(100), ..Quota::default() });
    assert!(commit_files(&mut world, user, 1, 90).index().is_some());
    let refused = commit_files(&mut world, user, 2, 101);
    assert!(matches!(refused, Outcome::Refused(Refusal::Quota { .. })), "{refused:?}");
    assert!(commit_files(&mut world, user, 3, 50).index().is_some());
    assert_eq!(world.state.quota_usage(user).bytes, 50);
}

#[test]
fn a_user_lists_without_looking_at_the_pins_of_others() {
    let (mut world, user) = world_with(Quota::default());
    for root in 1..=6 {
        let owner = if root % 3 == 0 { Owner::User(user) } else { Owner::Cluster };
        claim(&mut world, owner, pin_spec(root, 1, 1));
    }
    let (visibility, away) = (Visibility::Only(user), BTreeSet::new());
    assert_eq!(world.state.pins_to_list(visibility, None).count(), 2);
    let request = PinLsRequest { limit: Some(1), ..Default::default() };
    let first = query::visible_page(&world.state, &away, &request, visibility);
    let request = PinLsRequest { after: first.next, ..request };
    let second = query::visible_page(&world.state, &away, &request, visibility);
    assert_eq!(second.next, None);
    let listed = first.items.into_iter().chain(second.items).map(|pin| pin.cid);
    assert_eq!(listed.collect::<BTreeSet<_>>(), BTreeSet::from([cid(3), cid(6)]));
}

#[test]
fn the_command_of_a_named_token_records_what_took_effect() {
    let (mut world, user) = world_with(Quota { pins: Some(2), ..Quota::default() });
    let author = Author { node: Some(NodeId(2)), user: Some("alice".into()), token: "ci".into() };
    let (owner, which) = (Owner::User(user), crate::claim::Which::Only);
    let placed = |root| Placed { spec: pin_spec(root, 1, 1), holders: vec![NodeId(2)] };
    let wanted = |root| PlacedClaim { placed: placed(root), constraint: Constraint::default() };
    let release = Op::Release { cid: cid(1), owner, which };
    let claim = Op::Claim { owner, claims: (1..=3_u64).map(wanted).collect() };
    // The third claim and the second release are refused.
    for op in [claim, release.clone(), release] {
        world.run(op.attributed_to(author.clone()));
    }
    let loaded = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
    let entries: Vec<_> = loaded.activity().entries().collect();
    let said: Vec<_> =
        entries.iter().map(|it| format!("{} {}", it.operation, it.request)).collect();
    let (one, two) = (cid(1), cid(2));
    let added = format!(r#"pins.add {{"count":2,"cids":["{one}","{two}"]}}"#);
    assert_eq!(said, [added, format!(r#"pin.rm {{"cid":"{one}"}}"#)]);
    assert_eq!(
        (entries[0].user.as_deref(), entries[0].token.as_deref()),
        (Some("alice"), Some("ci"))
    );

    let mut full = loaded.activity().clone();
    (0..activity::ENTRIES_MAX).for_each(|_| full.push(full.0[1].clone()));
    assert_eq!(full.entries().count(), activity::ENTRIES_MAX);
    assert!(full.entries().all(|entry| entry.operation == "pin.rm"));
}
