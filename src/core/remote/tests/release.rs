//! Nothing is released for a remote copy without a fresh check of all its packs.

use super::*;
use crate::remote::evidence::CHECK_TTL_MS;
use crate::replicas::replication::{Effect, Input, Planner};

fn holders(world: &World) -> usize {
    world.state.pins()[&cid(1)].read().replicas.len()
}

fn store_on(world: &mut World, name: &str, packs: &[u64]) {
    let adopt = packs.iter().map(|id| CatalogStep::Adopt(PackId(*id), files()));
    let packs = packs.iter().map(|id| (PackId(*id), 100)).collect();
    let copy = StoredCopy { root: cid(1), packs, handle: String::new() };
    for step in adopt.chain([CatalogStep::Store(vec![copy])]) {
        assert!(run(world, RemoteOp::Step(remote(name).prefix, step)));
    }
}

fn claim_archived(world: &mut World, remotes: &str) {
    claim(world, 1, "", &[(marks::REMOTE_KEY, remotes), (marks::ARCHIVE_KEY, "default")]);
}

/// For each way to get there: pin 1 has a replica that its copy in packs 1 and 2 is to replace.
fn awaiting(level: Level) -> [World; 3] {
    let mut world = world_at(level);
    pin(&mut world, 1);
    store_on(&mut world, "a", &[1, 2]);
    let mut worlds = [world.clone(), world.clone(), world];
    let [archived, claimed, unpinned] = &mut worlds;
    archive(archived, 1);
    claim_archived(claimed, "a");
    claim(unpinned, 1, "other", &[]);
    claim_archived(unpinned, "a");
    commit_release(unpinned, &[1, 2]);
    unpinned.run(Op::Release {
        cid: cid(1),
        owner: Owner::Cluster,
        which: Which::Named("other".into()),
    });
    worlds
}

fn commit_release(world: &mut World, packs: &[u64]) {
    for op in world.state.release_commands(vec![cid(1)], check(world, packs)) {
        world.run(op);
    }
}

#[test]
fn the_leader_releases_the_last_replica_only_after_a_check_at_every_cluster_version() {
    let levels = ["11", "12", "13"].map(|level| serde_json::from_str(level).unwrap());
    for mut world in levels.into_iter().flat_map(awaiting) {
        let (now_ms, mut effects) = (wait(&mut world, 60_000), Vec::new());
        Planner::default().step(now_ms, &world.state, Input::BecameLeader, &mut effects);
        for effect in effects {
            if let Effect::Propose(Op::Reassign { remove, .. }) = effect {
                assert_eq!(remove, []);
            }
        }
        assert_eq!(catalog(&world).unchecked(SizeClass::Small).count(), 1);
        commit_release(&mut world, &[1]);
        assert_eq!(holders(&world), 1);
        commit_release(&mut world, &[1, 2]);
        assert_eq!(holders(&world), 0);
        assert_eq!(catalog(&world).unchecked(SizeClass::Small).count(), 0);
    }
}

#[test]
fn apply_ignores_a_check_that_is_missing_partial_or_stale() {
    for mut world in awaiting(Level::KNOWN) {
        let overtaken = check(&world, &[1, 2]);
        let revision = world.state.pins()[&cid(1)].read().revision;
        world.run(Op::Reassign { cid: cid(1), revision, add: Vec::new(), remove: vec![NodeId(2)] });
        run(&mut world, RemoteOp::Release(vec![cid(1)], overtaken));
        release(&mut world, &[2]);
        let expired = check(&world, &[1, 2]);
        wait(&mut world, CHECK_TTL_MS + 1);
        run(&mut world, RemoteOp::Release(vec![cid(1)], expired));
        assert_eq!(holders(&world), 1);
        release(&mut world, &[1, 2]);
        assert_eq!(holders(&world), 0);
    }
}

#[test]
fn a_copy_is_given_up_only_for_another_that_was_checked() {
    let mut moved = archived();
    claim_archived(&mut moved, "a,b");
    store_on(&mut moved, "b", &[2]);
    let (mut removed, prefix) = (moved.clone(), remote("a").prefix);

    claim_archived(&mut moved, "b");
    release(&mut moved, &[1]);
    assert!(catalog(&moved).can_serve(&cid(1)));
    release(&mut moved, &[2]);
    assert!(catalog(&moved).copies().is_empty());

    assert!(!run(&mut removed, RemoteOp::Detach(prefix.clone(), vec![cid(1)])));
    for (pack, is_detached) in [(1, false), (2, true)] {
        let op = RemoteOp::DetachChecked(prefix.clone(), vec![cid(1)], check(&removed, &[pack]));
        assert_eq!(run(&mut removed, op), is_detached);
    }
}
