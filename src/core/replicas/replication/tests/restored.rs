//! After a restore the planner waits for the former workers.

use super::*;
use crate::cluster::restored::NEXT_WAIT_MS;
use crate::id::ClusterId;

/// Root 1 was on workers 2 and 3. Worker 2 has returned, and a new worker has joined.
fn restored() -> (Cluster, NodeId) {
    let mut world = World::with_workers(2);
    world.pin(1, (2, 2), &[2, 3]);
    world.state.restore(ClusterId([1; 16]), 5, &spec(50, Role::Master), 0).unwrap();
    world.run_at(1_000_000, Op::Expire);
    assert_eq!(world.join(spec(2, Role::Worker)), NodeId(2), "it has its former number");
    let new = world.join(spec(60, Role::Worker));
    let mut cluster = Cluster::of(world);
    cluster.step(Input::Tick);
    assert_eq!(cluster.proposals, []);
    (cluster, new)
}

fn holders(cluster: &Cluster) -> Vec<NodeId> {
    cluster.world.state.pins()[&cid(1)].read().replicas.keys().copied().collect()
}

#[test]
fn nothing_is_copied_if_the_former_workers_return() {
    let (mut cluster, _) = restored();
    assert_eq!(cluster.world.join(spec(3, Role::Worker)), NodeId(3));
    cluster.pass(2 * NEXT_WAIT_MS);
    assert_eq!(holders(&cluster), [NodeId(2), NodeId(3)]);
}

#[test]
fn a_worker_that_does_not_return_is_replaced_after_a_while() {
    let (mut cluster, new) = restored();
    cluster.pass(NEXT_WAIT_MS / 2);
    assert_eq!(holders(&cluster), [NodeId(2), NodeId(3)]);
    cluster.pass(NEXT_WAIT_MS);
    assert_eq!(holders(&cluster), [NodeId(2), new]);
}
