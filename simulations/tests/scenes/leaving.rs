//! Members that leave. A master is removed from Raft first, and stays a member for as long as its pins can't move.

use ipfs_kit_actors::api;
use ipfs_kit_core::ops::{
    Health, IndexFind, NodeLeave, NodeRequest, NodeRetire, Nothing, PinAdd, PinAddRequest, PinLs,
    PinLsRequest, TableQuery,
};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{client, story};
use ipfs_kit_simulations::world::HostId;

/// Longer than pins take to be replicated and a master to be removed from Raft, in virtual milliseconds.
const A_WHILE_MS: u64 = 20_000;
const WORKER: HostId = HostId(3);

#[test]
fn a_master_that_raft_has_dropped_still_serves_current_reads() {
    play_scene(33, async |stage| {
        story::gather(stage).await?;
        let (leading, leader) = stage.cluster.borrow().leader().expect("somebody leads");
        let host = [0, 1].map(HostId).into_iter().find(|host| *host != leading).unwrap();
        let leaving = stage.cluster.borrow().machine(host).handle().expect("it runs");
        // Every master and worker has a replica, so nobody can take over the one that leaves.
        let everywhere = PinAddRequest {
            replicas_min: Some(6),
            replicas_max: Some(6),
            ..PinAddRequest::of(story::add(stage, WORKER, 1).await?)
        };
        stage.during(leader.operate::<PinAdd>(everywhere)).await?.unwrap();
        stage.pass(A_WHILE_MS).await?;
        let node = leaving.node().expect("it has joined").to_string();
        stage.during(leader.operate::<NodeLeave>(NodeRequest { node })).await?.unwrap();
        stage.pass(A_WHILE_MS).await?;

        let later = story::add(stage, WORKER, 2).await?;
        let own = leaving.state(ClusterState::index).expect("its Raft runs");
        assert!(Some(own) < leader.state(ClusterState::index), "Raft has dropped it");
        let pins = stage.during(leaving.operate::<PinLs>(PinLsRequest::default())).await?.unwrap();
        assert!(pins.items.iter().any(|pin| pin.cid == later), "{pins:?}");
        let found =
            stage.during(leaving.operate::<IndexFind>(TableQuery::default())).await?.unwrap();
        assert!(found.items.iter().any(|record| record["root"] == later.to_string()));
        let health = stage.during(leaving.operate::<Health>(Nothing {})).await?.unwrap();
        assert!(health.ready, "{health:?}");
        Ok(())
    });
}

#[test]
fn a_new_leader_does_not_retire_a_worker_that_it_only_cannot_dial() {
    play_scene(15, async |stage| {
        story::gather(stage).await?;
        let (cluster, worker) = (stage.cluster.clone(), WORKER);
        let (old, leader) = cluster.borrow().leader().unwrap();
        let next = HostId((old.0 + 1) % 3);
        cluster.borrow().world.net.block(next, worker);
        cluster.borrow().world.net.block(worker, next);
        stage.pass(30_000).await?;
        leader.hand_over(cluster.borrow().machine(next).handle().unwrap().node().unwrap());
        stage.pass(3_000).await?;
        assert_eq!(cluster.borrow().leader().unwrap().0, next);
        let asked = client::ask(&cluster, next, "retire w1", |node| async move {
            api::run::<NodeRetire>(&*node, NodeRequest { node: "w1".into() }).await
        });
        let refused = stage.during(asked).await?.unwrap_err();
        assert!(refused.contains("is up"), "{refused}");
        Ok(())
    });
}
