//! Whom a secret admits, and in whose place.

use super::*;
use crate::fixture::{World, cid, spec};
use crate::level::Level;
use crate::pin::ReplicaState;
use crate::setting::Setting;

fn world() -> World {
    let mut world = World::with_workers(2);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    world
}

/// A worker with an empty volume, and the name and address of member `n`.
fn wiped(n: u64) -> MemberSpec {
    MemberSpec { key: PeerKey([9; 32]), ..spec(n, Role::Worker) }
}

#[test]
fn a_name_is_taken_only_from_a_member_that_is_gone() {
    let mut world = world();
    let elsewhere = MemberSpec { addrs: vec!["10.0.0.9:1".into()], ..wiped(2) };
    let plan =
        |world: &World, spec, is_away| world.state.plan_admission(&spec, Role::Worker, |_| is_away);
    assert!(plan(&world, wiped(2), false).is_err());
    assert!(plan(&world, elsewhere.clone(), true).is_err());
    assert!(plan(&world, wiped(1), true).unwrap_err().contains("is a master"));
    world.set_liveness(2, Liveness::Lost);
    let op = plan(&world, elsewhere, false).unwrap();
    world.set_liveness(2, Liveness::Alive);
    assert_eq!(world.run(Op::Member(op)), Outcome::Refused(Refusal::StaleDecision));
}

#[test]
fn a_replaced_member_keeps_the_last_replica_and_only_it_may_return() {
    let mut world = world();
    world.pin(1, (1, 1), &[2]);
    world.report(1, 2, ReplicaState::Pinned);
    let op = world.state.plan_admission(&wiped(2), Role::Worker, |_| true).unwrap();
    assert!(matches!(world.run(Op::Member(op)), Outcome::Admitted { node: NodeId(4), .. }));
    let revision = world.state.pins()[&cid(1)].read().revision;
    world.run(Op::Reassign { cid: cid(1), revision, add: Vec::new(), remove: vec![NodeId(2)] });
    assert_eq!(world.state.holding_count(NodeId(2)), 1);

    world.run(Op::Unpin { cid: cid(1) });
    world.run(Op::Member(MemberOp::Retire(Box::new(world.state.members[&NodeId(3)].clone()))));
    world.run(Op::Member(MemberOp::RemoveRetired(NodeId(2))));
    world.run(Op::Remove { node: NodeId(3) });
    let [retired, removed] = [2, 3].map(|n| {
        let spec = MemberSpec { name: format!("back-{n}"), ..spec(n, Role::Worker) };
        world.run(Op::Member(MemberOp::Admit { spec, replaces: None }))
    });
    assert!(matches!(retired, Outcome::Admitted { node: NodeId(5), .. }));
    assert_eq!(removed, Outcome::Refused(Refusal::RemovedIdentity));
}

#[test]
fn a_volume_that_returns_gets_its_place_back_once_its_replacement_is_lost() {
    let mut world = world();
    world.run(Op::Member(world.state.plan_admission(&wiped(2), Role::Worker, |_| true).unwrap()));
    world.run(Op::Member(MemberOp::Retire(Box::new(world.state.members[&NodeId(2)].clone()))));
    world.set_liveness(2, Liveness::Alive);
    assert!(world.state.is_retired(NodeId(2)));
    world.set_liveness(4, Liveness::Lost);
    assert_eq!(world.state.members[&NodeId(2)].spec, spec(2, Role::Worker));
    assert!(world.state.is_retired(NodeId(4)));
    assert_eq!(
        world.run(Op::Member(MemberOp::RemoveRetired(NodeId(2)))),
        Outcome::Refused(Refusal::StaleDecision)
    );
}
