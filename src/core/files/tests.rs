//! A root moves once per revision and only with its replicas, and no writer waits for ever.

use proptest::prelude::*;

use super::turns::{POSITION_MS, TURN_MS, Turns};
use super::*;
use crate::claim::Owner;
use crate::claim::Which;
use crate::command::{FilesSwap, Op, Outcome, Placed, PlacedClaim, Refusal};
use crate::constraint::Constraint;
use crate::fixture::{World, cid, pin_spec};
use crate::id::Cid;
use crate::id::NodeId;
use crate::level::Level;
use crate::pin::{PinSpec, ReplicaState, direct};
use crate::setting::Setting;
use crate::{invariant, query};

mod remote;

const OWNER: Owner = Owner::Cluster;

fn world() -> World {
    let mut world = World::with_workers(2);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    world
}

fn placed(spec: PinSpec) -> PlacedClaim {
    let placed = Placed { spec, holders: vec![NodeId(2), NodeId(3)] };
    PlacedClaim { placed, constraint: Constraint::default() }
}

fn stage(world: &mut World, root: u64) -> Outcome {
    let expires_ms = Some(world.state.clock_ms() + STAGED_MS);
    let spec = PinSpec { name: staged_claim(OWNER), expires_ms, ..pin_spec(root, 2, 2) };
    world.run(Op::StageFiles { owner: OWNER, claim: Box::new(placed(spec)) })
}

fn swap(world: &mut World, from: u64, root: u64, commit: u64) -> bool {
    let swap = FilesSwap { owner: OWNER, from, root: cid(root), commit };
    world.run(Op::SwapFiles(Box::new(swap))).index().is_some()
}

fn replicate(world: &mut World, root: u64) {
    stage(world, root);
    world.report(root, 2, ReplicaState::Pinned);
    world.report(root, 3, ReplicaState::Pinned);
}

#[test]
fn the_root_moves_only_when_it_has_its_minimum_replicas() {
    let old_cluster = stage(&mut World::with_workers(2), 1);
    assert!(matches!(old_cluster, Outcome::Refused(Refusal::Config { .. })));
    let mut world = world();
    assert!(!swap(&mut world, 0, 1, 7));
    stage(&mut world, 1);
    world.report(1, 2, ReplicaState::Pinned);
    assert!(!swap(&mut world, 0, 1, 7));
    world.report(1, 3, ReplicaState::Pinned);
    assert!(swap(&mut world, 0, 1, 7));
    assert_eq!(world.state.namespace(OWNER).unwrap().root(), Some(&cid(1)));
}

#[test]
fn users_neither_see_nor_remove_the_claims_of_a_namespace() {
    let mut world = world();
    replicate(&mut world, 1);
    assert!(swap(&mut world, 0, 1, 7));
    assert_eq!(query::pin_page(&world.state, &[].into(), &Default::default()).items, []);
    assert_eq!(world.state.user_pin_count(), 0);
    world.run(Op::Claim { owner: OWNER, claims: vec![placed(pin_spec(1, 1, 1))] });
    assert_eq!(world.state.pins()[&cid(1)].read().spec.name, "pin-1");
    world.run(Op::Release { cid: cid(1), owner: OWNER, which: Which::All });
    assert!(world.state.is_files_only(&cid(1)));
}

#[test]
fn adopting_a_removed_leecher_turns_its_namespace_into_a_pin() {
    let mut world = world();
    let node = world.join(crate::fixture::spec(9, crate::member::Role::Leecher));
    let (owner, expires_ms) = (Owner::Node(node), Some(world.state.clock_ms() + STAGED_MS));
    let spec = PinSpec { name: staged_claim(owner), expires_ms, ..pin_spec(1, 1, 2) };
    world.run(Op::StageFiles { owner, claim: Box::new(placed(spec)) });
    world.report(1, 2, ReplicaState::Pinned);
    world.run(Op::SwapFiles(Box::new(FilesSwap { owner, from: 0, root: cid(1), commit: 7 })));
    world.run(Op::Adopt { node });
    assert!(world.state.is_files_only(&cid(1)));
    world.run(Op::Remove { node });
    world.run(Op::Adopt { node });
    assert_eq!(world.state.namespace(owner).unwrap().root(), None);
    let claims = world.state.claims(&cid(1));
    assert_eq!((claims.len(), claims[0].owner, claims[0].expires_ms), (1, OWNER, None));
    assert!(!crate::pin::network::Announce::All.covers_claim(&claims[0]));
    assert_eq!(world.state.pins()[&cid(1)].read().pinned_on().count(), 1);
    assert_eq!(invariant::check_state(&world.state), []);
}

#[test]
fn a_recursive_claim_makes_the_holders_of_a_direct_pin_fetch_again() {
    let mut world = world();
    let root: Cid = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn".parse().unwrap();
    let claim = |world: &mut World, name: &str, is_direct| {
        let metadata = direct::marked(Default::default(), is_direct);
        let spec = PinSpec { cid: root.clone(), name: name.into(), metadata, ..pin_spec(1, 1, 2) };
        world.run(Op::Claim { owner: OWNER, claims: vec![placed(spec)] });
        let pin = world.state.pins()[&root].read();
        (direct::is_direct(&pin.spec.metadata), pin.replicas[&NodeId(2)].granted)
    };
    let (is_direct, first) = claim(&mut world, "one", true);
    assert!(is_direct);
    assert_eq!(claim(&mut world, "two", true), (true, first));
    let (is_direct, second) = claim(&mut world, "three", false);
    assert!(!is_direct && second > first);
    // Refused: the recursive claim stays until it is removed.
    assert_eq!(claim(&mut world, "three", true), (false, second));
    let which = Which::Named("three".into());
    world.run(Op::Release { cid: root.clone(), owner: OWNER, which });
    assert_eq!(claim(&mut world, "three", true), (true, second));
    assert_eq!(invariant::check_state(&world.state), []);
}

#[test]
fn a_direct_claim_does_not_replace_the_only_recursive_one() {
    let mut world = world();
    let mut claim = |is_direct| -> Outcome {
        let metadata = direct::marked(Default::default(), is_direct);
        let spec = PinSpec { metadata, ..pin_spec(1, 1, 2) };
        world.run(Op::Claim { owner: Owner::Cluster, claims: vec![placed(spec)] })
    };
    claim(false);
    let refused = format!("{:?}", claim(true));
    assert!(refused.contains("already pinned recursively"), "{refused}");
    assert!(!direct::is_direct(&world.state.pins()[&cid(1)].read().spec.metadata));
}

#[test]
fn a_member_that_stops_asking_blocks_the_others_only_for_a_while() {
    let (mut turns, [holder, gone, next]) = (Turns::default(), [1, 2, 3].map(NodeId));
    assert!(turns.ask(0, holder));
    assert!(!turns.ask(TURN_MS - 1, gone));
    assert!(!turns.ask(TURN_MS, next));
    assert!(turns.ask(TURN_MS + POSITION_MS, next));
}

proptest! {
    /// Writers commit on revisions that may be stale, and roots recur.
    #[test]
    fn each_revision_is_taken_once_and_the_current_root_stays_claimed(
        commits in prop::collection::vec((0u64..3, 1u64..8), 1..50),
    ) {
        let mut world = world();
        for (commit, (behind, root)) in (1u64..).zip(commits) {
            let before = world.state.namespace(OWNER).unwrap();
            let from = before.revision().saturating_sub(behind);
            let is_current = from == before.revision();
            replicate(&mut world, root);
            prop_assert_eq!(swap(&mut world, from, root, commit), is_current);
            prop_assert!(!swap(&mut world, from, root, commit));
            let after = world.state.namespace(OWNER).unwrap();
            let verdict = if is_current { Verdict::Applied } else { Verdict::Superseded };
            prop_assert_eq!(after.verdict(from, commit), verdict);
            prop_assert_eq!(after.verdict(after.revision(), commit), Verdict::Unknown);
            prop_assert!(after.revisions.len() <= HISTORY_MAX);
            for root in (1..8).map(cid) {
                let claims = world.state.claims(&root);
                let claim = claims.iter().find(|claim| claim.name == root_claim(OWNER));
                let is_permanent = claim.map(|claim| claim.expires_ms.is_none());
                let is_retained = after.retained().any(|kept| *kept == root);
                prop_assert_eq!(is_permanent, is_retained.then(|| after.root() == Some(&root)));
            }
            prop_assert!(world.state.broken_claims().is_empty());
        }
    }

    /// However eagerly the others ask, none of them gets two turns while a member waits.
    #[test]
    fn turns_are_exclusive_and_in_order(steps in prop::collection::vec(0u64..4, 1..200)) {
        let (mut turns, mut holder, mut queue) = (Turns::default(), None, Vec::new());
        for node in steps.into_iter().map(NodeId) {
            if holder == Some(node) {
                turns.release(node);
                holder = None;
                continue;
            }
            if !queue.contains(&node) {
                queue.push(node);
            }
            let is_due = holder.is_none() && queue[0] == node;
            prop_assert_eq!(turns.ask(0, node), is_due);
            if is_due {
                holder = Some(queue.remove(0));
            }
        }
    }
}
