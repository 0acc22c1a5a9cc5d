//! Heads change by compare-and-swap, and no change falls between a shard's segments and its tail.

use super::schedule::{LARGE_TAIL, Schedule};
use super::*;
use crate::command::{Op, Outcome, Placed, PlacedClaim, Refusal, Swap};
use crate::fixture::{World, cid, pin_spec};
use crate::id::NodeId;
use crate::level::Level;
use crate::member::Liveness;
use crate::pin::{PinSpec, ReplicaState};
use crate::setting::Setting;
use crate::state::ClusterState;
use crate::{limits, query};

const SHARD: ShardId = ShardId::FIRST;
const MANIFEST: u64 = u64::MAX;

fn world() -> World {
    let mut world = World::with_workers(2);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    world
}

/// Numbers of roots of the one shard.
fn roots(count: usize) -> Vec<u64> {
    (0..).filter(|n| ShardId::of(&cid(*n)) == SHARD).take(count).collect()
}

fn swap(state: &ClusterState, manifest: u64) -> Op {
    let spec = PinSpec { metadata: unlisted(), ..pin_spec(manifest, 1, 1) };
    let placed = Placed { spec, holders: vec![NodeId(2)] };
    Op::Swap(Box::new(Swap {
        shard: SHARD,
        from: state.shard_head(SHARD).clone(),
        manifest: Some(PlacedClaim { placed, constraint: Default::default() }),
        version: state.index(),
        pending: 0,
    }))
}

#[test]
fn of_two_compactors_one_wins_and_what_ended_meanwhile_stays_in_the_tail() {
    let (mut world, root) = (world(), roots(1)[0]);
    world.pin(root, (1, 1), &[2]);
    let (one, other) = (swap(&world.state, MANIFEST), swap(&world.state, MANIFEST - 1));
    let ended = world.run(Op::Unpin { cid: cid(root) }).index().unwrap();
    world.run(one);
    assert_eq!(world.run(other), Outcome::Refused(Refusal::StaleShard));
    let state = &world.state;
    assert_eq!(state.tail(SHARD, state.shard_head(SHARD).version).ended, [(cid(root), ended)]);
    assert_eq!(state.pins().keys().collect::<Vec<_>>(), [cid(MANIFEST)]);
    assert_eq!(query::pin_page(state, &[].into(), &Default::default()).items, []);
    assert_eq!(state.user_pin_count(), 0);
    world.run(swap(&world.state, MANIFEST - 1));
    assert_eq!(world.state.pins().keys().collect::<Vec<_>>(), [cid(MANIFEST - 1)]);
}

#[test]
fn after_more_ends_than_are_remembered_the_tail_is_the_whole_shard() {
    let (mut world, roots) = (world(), roots(limits::INDEX_ENDED_MAX + 2));
    roots.iter().for_each(|root| world.pin(*root, (1, 1), &[]));
    let flushed = world.state.index();
    world.run(swap(&world.state, MANIFEST));
    roots[1..].iter().for_each(|root| drop(world.run(Op::Unpin { cid: cid(*root) })));
    let tail = world.state.tail(SHARD, flushed);
    assert_eq!((tail.is_whole, tail.roots.len(), tail.ended.len()), (true, 1, 0));
}

#[test]
fn masters_agree_on_versions_whether_or_not_they_restarted_before_the_level() {
    let mut world = World::with_workers(2);
    (0..20).for_each(|root| world.pin(root, (1, 1), &[2]));
    world.run_at(5_000, Op::Unpin { cid: cid(3) });
    world.report(4, 2, ReplicaState::Pinned);
    let mut restarted = world.clone();
    restarted.state = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
    for world in [&mut world, &mut restarted] {
        world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
        world.pin(30, (1, 1), &[2]);
    }
    let saved = world.state.to_bytes();
    assert_eq!(restarted.state.to_bytes(), saved);
    assert_eq!(ClusterState::from_bytes(&saved).unwrap().to_bytes(), saved);
}

#[test]
fn each_copy_keeps_the_time_of_its_own_report() {
    let mut world = world();
    world.pin(1, (2, 2), &[2, 3]);
    for (at_ms, holder) in [(5_000, 3), (9_000, 2)] {
        world.run_at(at_ms, Op::Expire);
        world.report(1, holder, ReplicaState::Pinned);
    }
    let (pin, stamp) = (world.state.pins()[&cid(1)].read(), world.state.stamp(&cid(1)));
    let times = [1, 2, 3].map(|node| stamp.verified_ms(&pin, NodeId(node)));
    assert_eq!(times, [None, Some(9_000), Some(5_000)]);
}

#[test]
fn a_shard_is_flushed_by_age_by_size_and_when_its_segments_are_lost() {
    let (mut world, mut schedule) = (world(), Schedule::default());
    let mut looks = |world: &World, times: [u64; 2]| {
        times.map(|now_ms| schedule.due(&world.state, now_ms, 100) == [SHARD])
    };
    assert_eq!(looks(&world, [0, 100]), [false, false]);
    world.pin(roots(1)[0], (1, 1), &[]);
    assert_eq!(looks(&world, [200, 300]), [false, true]);
    roots(LARGE_TAIL as usize).iter().for_each(|root| world.pin(*root, (1, 2), &[]));
    assert_eq!(looks(&world, [301, 302]), [false, true]);
    assert_eq!(looks(&world, [303, 304]), [false, false], "a failed flush is not repeated at once");
    world.run(swap(&world.state, MANIFEST));
    world.report(MANIFEST, 2, ReplicaState::Pinned);
    assert_eq!(looks(&world, [500, 600]), [false, false]);
    world.set_liveness(2, Liveness::Lost);
    assert_eq!(looks(&world, [700, 800]), [false, true]);
}
