//! Which roots are copied to a remote, and which return after a restore.

use super::*;
use crate::fixture::spec;
use crate::id::{Audience, ClusterId, NodeId};
use crate::member::Role;
use crate::remote::catalog::{CatalogStep, StoredCopy};
use crate::remote::objects::Marker;
use crate::remote::op::{FilesStep, RemoteOp};
use crate::remote::{Remote, RemoteKind, RemotePolicy, prefix};
use crate::state::ClusterState;

fn remote() -> Remote {
    Remote {
        name: "a".into(),
        kind: RemoteKind::S3,
        url: "s3://bucket".into(),
        endpoint: None,
        region: None,
        service_did: None,
        prefix: prefix("a", [1; 8]),
        policy: RemotePolicy { is_default: true, ..RemotePolicy::of(RemoteKind::S3) },
    }
}

fn run(world: &mut World, op: RemoteOp) {
    assert!(world.run(Op::Remote(Box::new(op))).index().is_some());
    assert_eq!(invariant::check_state(&world.state), []);
    let loaded = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
    assert_eq!(loaded.remotes(), world.state.remotes());
}

fn write(world: &mut World, root: u64) {
    replicate(world, root);
    assert!(swap(world, root - 1, root, root));
}

/// Takes the steps that are due, and returns the roots that then name the remote.
fn drive(world: &mut World) -> Vec<u64> {
    while let Some(step) = world.state.files_steps(&remote(), |_| false).pop() {
        run(world, RemoteOp::Files(remote().prefix, step));
    }
    let catalog = world.state.remotes().get("a").unwrap();
    (1..10).filter(|n| catalog.roots().any(|root| *root == cid(*n))).collect()
}

fn store(world: &mut World, root: u64) {
    let copy = StoredCopy { root: cid(root), packs: Vec::new(), handle: String::new() };
    run(world, RemoteOp::Step(remote().prefix, CatalogStep::Store(vec![copy])));
}

/// Root 1 is pending.
fn covered() -> World {
    let mut world = world();
    run(&mut world, RemoteOp::Add(remote()));
    write(&mut world, 1);
    assert!(drive(&mut world).is_empty(), "a default from before an upgrade covers nothing");
    run(&mut world, RemoteOp::Files(remote().prefix, FilesStep::Cover));
    assert_eq!(drive(&mut world), [1]);
    world
}

#[test]
fn a_busy_namespace_keeps_each_copy_until_the_next_is_stored() {
    let mut world = covered();
    (2..=8).for_each(|root| write(&mut world, root));
    assert_eq!(drive(&mut world), [1]);
    store(&mut world, 1);
    assert_eq!(drive(&mut world), [1, 8]);
    store(&mut world, 8);
    assert_eq!(drive(&mut world), [8]);
    assert!(!world.state.pins().contains_key(&cid(1)));
    run(&mut world, RemoteOp::Detach(remote().prefix, vec![cid(8)]));
    run(&mut world, RemoteOp::Remove(remote().prefix));
    assert_eq!(world.state.claim_count(&cid(8)), 1);
}

#[test]
fn a_restored_namespace_gets_its_newest_copy_unless_it_has_changed() {
    let marker = |n| Marker { namespace: key(OWNER), epoch: 1, revision: n, root: cid(n) };
    for newest in [1, 2, 5] {
        let mut world = covered();
        store(&mut world, 1);
        write(&mut world, 2);
        let (_, left) =
            world.state.restore(ClusterId([8; 16]), 2, &spec(9, Role::Master), 0).unwrap();
        assert_eq!((left.files[0].revision, left.files[0].copied_revision), (2, Some(1)));
        assert!(!world.state.may_adopt_files(&Marker { namespace: "u1".into(), ..marker(5) }));
        for n in [newest, 7] {
            run(&mut world, RemoteOp::Files(remote().prefix, FilesStep::Adopt(marker(n))));
        }
        assert_eq!(world.state.namespace(OWNER).unwrap().root(), Some(&cid(newest)));
        assert_eq!(world.state.is_files_only(&cid(2)), newest != 1, "a newer root becomes a pin");
    }
}

#[test]
fn a_second_recovery_keeps_what_was_written_since_the_first() {
    let marker = Marker { namespace: key(OWNER), epoch: 1, revision: 9, root: cid(9) };
    let mut world = covered();
    world.state.go_on_with(NodeId::FIRST, 0).unwrap();
    assert!(world.state.may_adopt_files(&marker));
    write(&mut world, 2);
    world.state.go_on_with(NodeId::FIRST, 0).unwrap();
    assert!(!world.state.may_adopt_files(&marker));
}

#[test]
fn an_older_public_copy_does_not_replace_private_files() {
    let marker = |revision, audience| Marker {
        namespace: key(OWNER),
        epoch: 1,
        revision,
        root: cid(revision).for_audience(audience),
    };
    let (mut world, private) = (covered(), Some(Audience::CLUSTER));
    world.state.restore(ClusterId([8; 16]), 2, &spec(9, Role::Master), 0).unwrap();
    run(&mut world, RemoteOp::Files(remote().prefix, FilesStep::Adopt(marker(5, private))));
    run(&mut world, RemoteOp::Step(remote().prefix, CatalogStep::Reconcile));
    world.state.restore(ClusterId([9; 16]), 3, &spec(9, Role::Master), 0).unwrap();
    let markers = [marker(4, None), marker(4, private), marker(6, None)];
    assert_eq!(markers.map(|it| world.state.may_adopt_files(&it)), [false, true, true]);
}
