//! A worker that joins late gets its share, although the leader fails in the middle of the run.

use ipfs_kit_core::ops::{
    CidRequest, ClusterConfigSet, ClusterRebalancePlan, ClusterRebalanceStart, ConfigSetRequest,
    Nothing, PinExplain, PlacementReason,
};
use ipfs_kit_core::rebalance::rows::{RebalanceRun, RebalanceState};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::convergence::REST_MS;
use ipfs_kit_simulations::scenarios::{LEECHER, MEMBERS, WORKERS, client, story};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;

const TREES: u64 = 12;

fn bandwidth(value: &str) -> ConfigSetRequest {
    let values = [("rebalance.bandwidth".to_owned(), value.to_owned())].into();
    ConfigSetRequest { values, base: None }
}

fn latest_run(cluster: &Cluster) -> Result<RebalanceRun, String> {
    let (_, leader) = cluster.leader().ok_or("nobody leads")?;
    leader.state(ClusterState::rebalance_run).flatten().ok_or_else(|| "there is no run".to_owned())
}

#[test]
fn a_run_goes_on_under_the_next_leader() {
    play_scene(43, async |stage| {
        story::found(stage).await?;
        for host in (1..MEMBERS.len()).map(HostId).filter(|host| *host != WORKERS[2]) {
            story::welcome(stage, host).await?;
        }
        stage.pass(5_000).await?;
        let mut trees = Vec::new();
        for number in 0..TREES {
            trees.push(story::add(stage, WORKERS[0], number).await?);
        }
        story::welcome(stage, WORKERS[2]).await?;
        stage.until("rest before", REST_MS, at_rest).await?;

        let (first, leader) = stage.cluster.borrow().leader().expect("somebody leads");
        let plan = stage.during(leader.operate::<ClusterRebalancePlan>(Nothing {})).await?.unwrap();
        assert!(plan.total.replicas > 2, "{plan:?}");
        // The first move uses up the budget.
        stage.during(leader.operate::<ClusterConfigSet>(bandwidth("1B"))).await?.unwrap();
        stage.during(leader.operate::<ClusterRebalanceStart>(Nothing {})).await?.unwrap();
        let has_moved = |cluster: &Cluster| match latest_run(cluster)? {
            run if run.moved_replicas > 0 => Ok(run),
            run => Err(format!("{run:?}")),
        };
        assert!(stage.until("a replica has moved", REST_MS, has_moved).await?.is_running());
        drop(leader);
        stage.cluster.borrow_mut().crash(first, Outage::Process);
        let next = |cluster: &Cluster| cluster.leader().ok_or_else(|| "nobody leads".to_owned());
        let (_, leader) = stage.until("another leader", REST_MS, next).await?;
        stage.cluster.borrow_mut().start(first);
        stage.during(leader.operate::<ClusterConfigSet>(bandwidth("none"))).await?.unwrap();
        stage.until("rest after", REST_MS, at_rest).await?;

        let run = latest_run(&stage.cluster.borrow()).unwrap();
        assert_eq!((run.number, run.state), (1, RebalanceState::Finished));
        let after =
            stage.during(leader.operate::<ClusterRebalancePlan>(Nothing {})).await?.unwrap();
        assert_eq!(after.total.replicas, 0, "{after:?}");
        assert!(
            after.members.iter().all(|it| it.share_bytes.is_none() || it.bytes > 0),
            "{after:?}"
        );
        let request = CidRequest { cid: trees[0].clone() };
        let members = stage.during(leader.operate::<PinExplain>(request)).await?.unwrap().members;
        let holders = members.iter().filter(|it| it.reason == PlacementReason::Holds).count();
        assert_eq!((members.len(), holders), (MEMBERS.len(), 2));
        for tree in &trees {
            client::read_back(stage, LEECHER, tree).await?;
        }
        Ok(())
    });
}
