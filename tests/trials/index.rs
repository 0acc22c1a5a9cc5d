//! The index under trial: somebody has it written all the time, so that every kill hits a flush or a compaction.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Result, ensure};
use ipfs_kit_client::{Client, Error};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    FlushRequest, IndexFind, IndexFlush, IndexRebuild, IndexStatsShow, IndexVerify, Nothing,
    ShardsRequest, TableQuery,
};
use tokio::time::Instant;

use crate::rest::{LOOK, all_pins};
use crate::rng::Rng;
use crate::users::World;

/// How long requests without an answer may go on changing the pins that are compared.
const AGREED_WITHIN: Duration = Duration::from_secs(30);
/// The smallest chunk of any profile.
const CHUNK_BYTES: u64 = 256 << 10;

/// Flushes, compacts and rebuilds until it is over; how many of those were done, and how many broke off.
pub async fn churn(world: World, master: Client, mut rng: Rng) -> (u64, u64) {
    let (mut done, mut broken, mut was_done) = (0, 0, true);
    while !world.over.load(Ordering::Relaxed) {
        let result = match rng.within(0..=3) {
            0 => master.run::<IndexRebuild>(&ShardsRequest::default()).await,
            how => master.run::<IndexFlush>(&FlushRequest { shard: None, compact: how == 1 }).await,
        };
        done += u64::from(result.is_ok());
        broken += u64::from(was_done && result.is_err());
        was_done = result.is_ok();
        if !was_done {
            tokio::time::sleep(LOOK).await;
        }
    }
    (done, broken)
}

/// The segments that the kills have left are whole, and the index has exactly the pins.
pub async fn verify(master: &Client) -> Result<()> {
    master.run::<IndexVerify>(&ShardsRequest::default()).await?;
    let until = Instant::now() + AGREED_WITHIN;
    loop {
        master.run::<IndexFlush>(&FlushRequest::default()).await?;
        let query = TableQuery { limit: Some(limits::PAGE_MAX), ..TableQuery::default() };
        let page = master.run::<IndexFind>(&query).await?;
        let found: BTreeSet<_> =
            page.items.iter().filter_map(|it| it["root"].as_str()?.parse().ok()).collect();
        let pinned: BTreeSet<_> = all_pins(master).await?.into_iter().map(|pin| pin.cid).collect();
        let (differ, undescribed) = (&found ^ &pinned, page.undescribed);
        if differ.is_empty() && undescribed == 0 {
            return Ok(());
        }
        ensure!(
            Instant::now() < until,
            "the index differs by {differ:?}, with {undescribed} undescribed"
        );
        tokio::time::sleep(LOOK).await;
    }
}

/// How many blocks the index's own pins have at most.
pub async fn blocks_max(node: &Client) -> Result<u64, Error> {
    let shards = match node.run::<IndexStatsShow>(&Nothing {}).await {
        // The program before an upgrade.
        Err(error) if error.code() == Code::UnknownOperation => return Ok(0),
        stats => stats?.items.into_iter().filter(|shard| shard.segments > 0),
    };
    // The folder, its manifest, and of each segment its root and its last chunk.
    Ok(shards.map(|shard| 2 + 2 * shard.segments + shard.stored_bytes / CHUNK_BYTES).sum())
}
