//! A state that goes on without its log is whole.

use super::*;
use crate::command::{Op, Placed, PlacedClaim};
use crate::constraint::Constraint;
use crate::fixture::{World, cid, pin_spec, spec};
use crate::state::ClusterState;

/// Every hash and index that is kept beside the rows is what reading them anew comes to.
fn is_sound(state: &ClusterState) {
    let read = ClusterState::from_bytes(&state.to_bytes()).unwrap();
    assert_eq!((read.hash(), read.index()), (state.hash(), state.index()));
    for member in state.members().keys() {
        assert_eq!(read.holding_count(*member), state.holding_count(*member));
    }
}

fn claim(n: u64, owner: Owner, constraint: Constraint) -> Op {
    let placed = Placed { spec: pin_spec(n, 1, 2), holders: vec![NodeId(2)] };
    Op::Claim { owner, claims: vec![PlacedClaim { placed, constraint }] }
}

#[test]
fn one_master_goes_on_and_what_the_others_hold_still_counts() {
    let mut world = World::with_workers(1);
    let others = [world.join(spec(8, Role::Master)), world.join(spec(9, Role::Master))];
    world.pin(1, (1, 2), &[2, others[0].0]);
    let before = world.state.clone();
    let state = &mut world.state;
    state.go_on_with(others[1], 0).unwrap();
    is_sound(state);
    assert_eq!((state.epoch(), state.index()), (before.epoch() + 1, before.index() + 1));
    let role = |node: NodeId| (state.members()[&node].spec.role, state.members()[&node].raft);
    assert_eq!(role(others[1]), (Role::Master, RaftStanding::Voter));
    for other in [NodeId(1), NodeId(2), others[0]] {
        assert_eq!(role(other), (Role::Worker, RaftStanding::None));
    }
    assert_eq!(state.pins()[&cid(1)], before.pins()[&cid(1)]);
    assert!(state.tokens().is_empty(), "tokens of the old history admit nobody");
    assert!(state.go_on_with(NodeId(77), 0).is_err());
    let mut rival = before;
    rival.go_on_with(others[0], 5_000).unwrap();
    assert!(rival.epoch() > state.epoch(), "a second recovery is another history");
}

#[test]
fn a_new_cluster_has_the_claims_of_the_backup_and_names_what_it_left_behind() {
    let mut world = World::with_workers(1);
    let leecher = world.join(spec(5, Role::Leecher));
    let at_w1 = Constraint { nodes: [NodeId(2)].into(), ..Constraint::default() };
    world.run(claim(1, Owner::Node(leecher), Constraint::default()));
    world.run(claim(1, Owner::Cluster, Constraint::default()));
    world.run(claim(2, Owner::Cluster, at_w1));
    let before = world.state.clone();
    let state = &mut world.state;
    let cluster = ClusterId([1; 16]);
    let (node, left) = state.restore(cluster, 4, &spec(50, Role::Master), 1_000_000).unwrap();
    is_sound(state);
    assert_eq!((state.cluster(), state.epoch()), (Some(cluster), 4));
    assert!(node.0 > before.members().keys().last().unwrap().0, "no number is used twice");
    assert_eq!(state.members().keys().copied().collect::<Vec<_>>(), [node]);
    for n in [1, 2] {
        assert_eq!(state.claims(&cid(n)), before.claims(&cid(n)));
        assert_eq!(state.pins()[&cid(n)].read().pinned_on().count(), 0);
    }
    assert_eq!(left.members.len(), 3);
    assert_eq!(left.owners, BTreeMap::from([(leecher, 1)]));
    assert_eq!((left.bound, left.bound_count), (vec![cid(2)], 1));
}

#[test]
fn task_numbers_of_a_new_epoch_are_above_all_that_were_given_out() {
    let backup = World::with_workers(1).state;
    let last_after = |epoch| {
        let mut state = backup.clone();
        state.restore(ClusterId([1; 16]), epoch, &spec(50, Role::Master), 0).unwrap();
        state.tasks.last.0
    };
    let (now_ms, day_ms) = (1_800_000_000_000, 86_400_000);
    assert!(last_after(2) >= 1_000_000_000, "also with a wrong clock");
    assert_eq!(last_after(now_ms + day_ms) - last_after(now_ms), day_ms);
    let mut recovered = backup.clone();
    recovered.go_on_with(NodeId(1), now_ms).unwrap();
    assert_eq!(recovered.tasks.last.0, now_ms);
}

#[test]
fn a_member_gets_its_number_back_also_after_two_restores() {
    let mut world = World::with_workers(1);
    world.pin(1, (1, 1), &[2]);
    for (epoch, master) in [(4, 50), (5, 51)] {
        world
            .state
            .restore(ClusterId([epoch as u8; 16]), epoch, &spec(master, Role::Master), 0)
            .unwrap();
    }
    assert!(world.state.restored().unwrap().holds_back(&world.state.pins()[&cid(1)].read()));
    assert_eq!(world.join(spec(2, Role::Worker)), NodeId(2));
}

#[test]
fn a_standalone_restore_keeps_the_latest_files_beyond_an_expiring_pin_of_their_root() {
    let mut world = World::with_workers(0);
    let spec = crate::pin::PinSpec { expires_ms: Some(1_000_000), ..pin_spec(1, 1, 1) };
    let placed = Placed { spec, holders: vec![NodeId::FIRST] };
    let claims = vec![PlacedClaim { placed, constraint: Constraint::default() }];
    world.run(Op::Claim { owner: Owner::Cluster, claims });
    let state = &mut world.state;
    assert!(state.claims(&cid(1))[0].expires_ms.is_some());
    for root in [cid(1), cid(2)] {
        state.pin_recovered(&root, Owner::Cluster, 0);
        assert_eq!(state.claims(&root).iter().map(|it| it.expires_ms).collect::<Vec<_>>(), [None]);
        assert_eq!(state.pins().get(&root).unwrap().read().spec.expires_ms, None);
    }
    is_sound(state);
}
