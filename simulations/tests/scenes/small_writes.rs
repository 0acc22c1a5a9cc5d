//! What a small add or file write costs, and what keeps its blocks between the receipts and the commit.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::{self, AddOptions, Node};
use ipfs_kit_core::ops::{FilesWrite, FilesWriteOptions, Nothing, StoreGc};
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::runner::{play_scene, play_scene_with};
use ipfs_kit_simulations::scenarios::{LEECHER, MEMBERS, WORKERS, client, convergence, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::net::{Conditions, Outage};
use tokio::time::Instant;

const ONE_WAY_MS: u64 = 50;

fn set_delay(stage: &Stage, ms: u64) {
    let conditions = Conditions { delay_min_ms: ms, delay_max_ms: ms, ..Conditions::healthy() };
    stage.cluster.borrow().world.net.set_conditions(conditions);
}

/// Writes one after the other through a worker. Returns the time that the slowest took, in milliseconds.
async fn write(
    stage: &mut Stage,
    is_add: bool,
    numbers: std::ops::Range<u64>,
) -> Result<u64, Broken> {
    let (cluster, ledger, seed) = (stage.cluster.clone(), stage.ledger.clone(), stage.seed);
    let all = async {
        let mut slowest_ms = 0;
        for number in numbers {
            let begun = Instant::now();
            if is_add {
                let content = Content::of_size(seed, number, 4_096);
                let added =
                    client::add(&cluster, &ledger, WORKERS[0], content, AddOptions::default())
                        .await;
                assert!(matches!(added, client::Added::Acknowledged(_)));
            } else {
                let path = format!("/a/b/{number}");
                let options =
                    FilesWriteOptions { path, create: true, parents: true, ..Default::default() };
                let bytes =
                    stream::iter([Ok(Bytes::from(number.to_le_bytes().repeat(512)))]).boxed();
                let write = |node: Arc<dyn Node>| async move {
                    api::open::<FilesWrite>(&*node, (options, bytes)).await
                };
                client::ask(&cluster, WORKERS[0], "write", write).await.expect("a write");
            }
            slowest_ms = slowest_ms.max(begun.elapsed().as_millis() as u64);
        }
        slowest_ms
    };
    stage.during(all).await
}

/// Log entries, and the syncs of all machines.
fn counts(stage: &Stage) -> [u64; 2] {
    let cluster = stage.cluster.borrow();
    let syncs = cluster.machines().iter().map(|it| cluster.world.host(it.host).disk.sim().syncs());
    [stage.checkers().newest(), syncs.sum()]
}

#[test]
fn a_small_write_takes_one_entry_ten_syncs_and_four_round_trips() {
    for is_add in [true, false] {
        play_scene_with(&MEMBERS[..5], 1, async |stage| {
            stage.cluster.borrow_mut().profile.raft = Default::default();
            story::gather(stage).await?;
            set_delay(stage, 0);
            write(stage, is_add, 0..5).await?;
            stage.pass(10_000).await?;
            let (before, begun_ms) = (counts(stage), stage.now_ms());
            write(stage, is_add, 10..110).await?;
            // The sizes of all new pins are committed once a second, and each holder may measure some.
            let measurements = 2 * ((stage.now_ms() - begun_ms) / 1_000 + 2);
            stage.pass(10_000).await?;
            let [entries, syncs] = [0, 1].map(|at| counts(stage)[at] - before[at]);
            assert!(
                (100..=100 + measurements).contains(&entries),
                "add: {is_add}, {entries} entries"
            );
            assert!(syncs <= 1_000, "add: {is_add}, {syncs} syncs");
            set_delay(stage, ONE_WAY_MS);
            let round_trips = write(stage, is_add, 200..220).await? / (2 * ONE_WAY_MS);
            assert_eq!(round_trips, if is_add { 3 } else { 4 });
            Ok(())
        });
    }
}

/// The holders never hear of the commit, and nobody has a lease.
#[test]
fn a_receipt_keeps_its_blocks_through_a_power_loss_and_garbage_collection() {
    play_scene(2, async |stage| {
        story::gather(stage).await?;
        // So that the workers restart with a saved view, which lacks the pin.
        stage.pass(10_000).await?;
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        set_delay(stage, ONE_WAY_MS);
        let (leader, _) = cluster.borrow().leader().unwrap();
        let adding =
            client::add(&cluster, &ledger, leader, Content::small(2, 0), AddOptions::default());
        let client::Added::Acknowledged(root) = stage.during(adding).await? else { panic!() };
        let holders = || {
            let holds =
                |host| cluster.borrow().machine(host).handle().unwrap().blocks().has(root.to_cid());
            Vec::from_iter(WORKERS.into_iter().filter(|host| holds(*host)))
        };
        let before = holders();
        assert!(before.len() >= 2, "{before:?}");
        for worker in WORKERS {
            let has_heard = cluster
                .borrow()
                .machine(worker)
                .handle()
                .unwrap()
                .view(|it| it.pins().contains_key(&root));
            assert_eq!(has_heard, Some(false));
            cluster.borrow_mut().crash(worker, Outage::Power);
            for other in cluster.borrow().machines() {
                cluster.borrow().world.net.block(other.host, worker);
            }
            cluster.borrow_mut().start(worker);
        }
        // Between two periodic collections, which would refuse a third as busy.
        stage.pass(25_000).await?;
        for host in WORKERS.into_iter().chain([leader]) {
            let handle = cluster.borrow().machine(host).handle().unwrap();
            stage.during(handle.operate::<StoreGc>(Nothing {})).await?.unwrap();
        }
        assert_eq!(holders(), before);
        cluster.borrow().world.net.heal();
        stage.until("rest", convergence::REST_MS, at_rest).await?;
        client::read_back(stage, LEECHER, &root).await
    });
}

#[test]
fn a_push_that_is_never_committed_is_released() {
    play_scene(3, async |stage| {
        story::gather(stage).await?;
        let root = story::abandon_push(stage).await?;
        let is_released = |cluster: &Cluster| {
            let holder = cluster.running().into_iter().find(|(_, it)| it.held().contains(&root));
            holder.map_or(Ok(()), |(host, _)| Err(format!("{host} holds it")))
        };
        stage.until("the release", 30_000, is_released).await
    });
}
