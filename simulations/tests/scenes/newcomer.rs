//! Who has just joined can use the cluster at once.

use std::time::Duration;

use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{LEECHER, MEMBERS, WORKERS, client, story};
use ipfs_kit_simulations::world::HostId;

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
