//! Who has just joined can use the cluster at once.

use std::time::Duration;

use ipfs_kit_actors::api::AddOptions;
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{LEECHER, MEMBERS, WORKERS, client, story};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;

/// How long a node may take to start, in virtual milliseconds.
const START_MS: u64 = 5_000;
/// How long no master tells the newcomer who else is there.
const UNTOLD: Duration = Duration::from_millis(500);

#[test]
fn a_newcomer_reads_before_it_was_told_who_is_there() {
    play_scene(31, async |stage| {
        story::found(stage).await?;
        for host in (1..MEMBERS.len()).map(HostId).filter(|host| *host != LEECHER) {
            story::welcome(stage, host).await?;
        }
        let cid = story::add(stage, WORKERS[0], 0).await?;
        stage.cluster.borrow().world.net.lose_requests(story::is_feed);
        story::welcome(stage, LEECHER).await?;
        let runs = |cluster: &Cluster| {
            cluster.machine(LEECHER).handle().map(drop).ok_or_else(|| "it starts".to_owned())
        };
        stage.until("the newcomer runs", START_MS, runs).await?;
        let cluster = stage.cluster.clone();
        tokio::task::spawn_local(async move {
            tokio::time::sleep(UNTOLD).await;
            cluster.borrow().world.net.lose_requests(|_| false);
        });
        client::read_back(stage, LEECHER, &cid).await
    });
}

#[test]
fn a_restarted_master_reads_from_a_worker_that_joined_while_it_was_down() {
    play_scene(32, async |stage| {
        story::found(stage).await?;
        let (cluster, ledger, master) = (stage.cluster.clone(), stage.ledger.clone(), HostId(2));
        for host in [HostId(1), master] {
            story::welcome(stage, host).await?;
        }
        stage.pass(10_000).await?;
        cluster.borrow_mut().crash(master, Outage::Process);
        story::welcome(stage, WORKERS[0]).await?;
        stage.pass(2_000).await?;
        let options =
            AddOptions { replicas_min: Some(1), replicas_max: Some(1), ..AddOptions::default() };
        let content = Content::of_crumbs(stage.seed, 0, 4);
        let adding = client::add(&cluster, &ledger, WORKERS[0], content, options);
        let client::Added::Acknowledged(cid) = stage.during(adding).await? else { panic!() };
        cluster.borrow_mut().start(master);
        while cluster.borrow().machine(master).handle().is_none() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        assert_eq!(stage.during(client::read(&cluster, &ledger, master, &cid)).await?, Ok(()));
        Ok(())
    });
}
