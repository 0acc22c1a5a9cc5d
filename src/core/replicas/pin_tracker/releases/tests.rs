//! When a holder deletes a replica without asking.

use super::super::{Config, Held, PinTracker};
use super::*;
use crate::cluster::follow::Scope;
use crate::fixture::{World, cid};
use crate::pin::ReplicaState::{Assigned, Pinned};

#[test]
fn a_replica_is_unneeded_without_a_pin_or_if_it_and_enough_others_counted() {
    for (own, other, is_unpinned, expected) in [
        (Pinned, Pinned, false, true),
        (Assigned, Pinned, false, false),
        (Pinned, Assigned, false, false),
        (Assigned, Assigned, true, true),
    ] {
        let (mut world, holder) = (World::with_workers(2), NodeId(2));
        world.pin(1, (1, 2), &[2, 3]);
        world.report(1, 2, own);
        world.report(1, 3, other);
        let view = View::of(&world.state, Scope::MembersOnly);
        let before = &world.state.pins()[&cid(1)];
        let mut after = before.read();
        let granted = after.replicas[&holder].granted;
        after.replicas.remove(&holder);
        let after = (!is_unpinned).then(|| SharedPin::from(&after));
        let mut tracker = PinTracker::new(Config::default(), 1);
        let restored = Input::Restored { complete: vec![Held { cid: cid(1), granted }] };
        let changes = [Some(before), after.as_ref()]
            .map(|pin| read_change(&view, holder, 99, true, cid(1), pin));
        tracker.step(0, [restored].into_iter().chain(changes), &mut Vec::new());
        assert!(!tracker.is_complete(&cid(1)));
        assert_eq!(tracker.is_unneeded(&cid(1)), expected);
    }
}
