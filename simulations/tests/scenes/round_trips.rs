//! Round trips in sequence, counted as virtual time on a network with a fixed delay.

use std::sync::Arc;

use futures_util::TryStreamExt;
use ipfs_kit_actors::api::{self, AddOptions, ByteRange, Failure, Node, Reach};
use ipfs_kit_content::read::{Extent, Lookahead};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, CidRequest, RefsOptions};
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{LEECHER, WORKERS, client, story};
use ipfs_kit_simulations::world::net::Conditions;
use tokio::time::Instant;

const ONE_WAY_MS: u64 = 50;
/// Of the tree, with its directories.
const BLOCKS: usize = 5_551;

type Read =
    fn(Arc<dyn Node>, Cid) -> futures_util::future::LocalBoxFuture<'static, Result<usize, Failure>>;

/// Each with its limit, and the least number of bytes or blocks that it gets.
const READS: [(&str, u64, usize, Read); 6] = [
    ("cat", 2, 4_096, |node, root| {
        Box::pin(async move {
            let file = node.cat(format!("{root}/07/7/0777"), ByteRange::default()).await?;
            Ok(file.bytes.try_collect::<Vec<_>>().await?.concat().len())
        })
    }),
    ("get", 15, BLOCKS, |node, root| {
        Box::pin(
            async move { Ok(node.walk(root.to_string()).try_collect::<Vec<_>>().await?.len()) },
        )
    }),
    ("export", 15, 5_000 * 4_096, |node, root| {
        Box::pin(
            async move { Ok(node.export_car(root).try_collect::<Vec<_>>().await?.concat().len()) },
        )
    }),
    ("stat", 15, BLOCKS, |node, cid| {
        Box::pin(async move {
            Ok(api::run::<ops::DagStat>(&*node, CidRequest { cid }).await?.blocks as usize)
        })
    }),
    ("refs", 15, BLOCKS - 1, |node, root| {
        Box::pin(async move {
            let options =
                RefsOptions { path: root.to_string(), recursive: true, ..RefsOptions::default() };
            Ok(api::open::<ops::Refs>(&*node, options).await?.try_collect::<Vec<_>>().await?.len())
        })
    }),
    ("gateway", 15, BLOCKS, |node, root| {
        Box::pin(async move {
            let root = root.to_cid();
            let ahead =
                node.reader()?.read_ahead(root, Lookahead::new(root, Extent::ALL), Reach::Cluster);
            let mut walk = DagWalk::new([root], LeafMemory::All).expect("a valid root");
            while let Some(cid) = walk.next(1).pop() {
                walk.visited(&cid, Some(&ahead.block(cid).await?)).expect("a valid block");
            }
            Ok((walk.totals().nodes + walk.totals().leaves) as usize)
        })
    }),
];

#[test]
fn cold_reads_of_a_tree_of_small_files() {
    play_scene(1, async |stage| {
        story::gather(stage).await?;
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        let adding = client::add(
            &cluster,
            &ledger,
            WORKERS[0],
            Content::of_tree(stage.seed, 0),
            AddOptions::default(),
        );
        let client::Added::Acknowledged(root) = stage.during(adding).await? else { panic!() };
        let conditions = Conditions {
            delay_min_ms: ONE_WAY_MS,
            delay_max_ms: ONE_WAY_MS,
            ..Conditions::healthy()
        };
        cluster.borrow().world.net.set_conditions(conditions);
        // The first read opens the connections.
        for (name, limit, least, read) in
            [("dial", u64::MAX, 0, READS[0].3)].into_iter().chain(READS)
        {
            stage.pass(5_000).await?;
            let root = root.clone();
            let timed = |node: Arc<dyn Node>| async move {
                node.call("cache.evict".into(), r#"{"all":true}"#.into()).await?;
                let begun = Instant::now();
                Ok((read(node, root).await?, begun.elapsed().as_millis() as u64 / (2 * ONE_WAY_MS)))
            };
            let (got, round_trips) =
                stage.during(client::ask(&cluster, LEECHER, name, timed)).await?.unwrap();
            assert!(
                got >= least && (2..=limit).contains(&round_trips),
                "{name}: {got} in {round_trips} round trips"
            );
        }
        Ok(())
    });
}
