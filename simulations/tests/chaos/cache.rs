//! The cache's tasks fail: readers get their bytes all the same, and the cache goes back to work.

use std::sync::Arc;

use ipfs_kit_actors::api::{self, AddOptions, Node};
use ipfs_kit_core::id::Audience;
use ipfs_kit_core::ops::{CacheLs, CacheLsRequest, CacheStats, Nothing, PinAdd, PinAddRequest};
use ipfs_kit_simulations::content::Content;
use ipfs_kit_supervision::TaskInjection::{Hang, Panic};

use super::*;
use crate::injection::{failed, tree};
use crate::tasks::is_shown;

/// The tasks whose stories are told here.
pub const TRIED: &[&str] = &["evict", "prefetch", "write-cache"];

/// Reads a new folder through the leecher; how many prefetched bytes it has used so far.
async fn read_folder(stage: &mut Stage, number: u64) -> Result<u64, Broken> {
    let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
    let content = Content::of_crumbs(stage.seed, number, 20);
    let adding = client::add(&cluster, &ledger, WORKER, content, AddOptions::default());
    let client::Added::Acknowledged(cid) = stage.during(adding).await? else {
        return Err(failed("the folder was not added".to_owned()));
    };
    client::read_back(stage, LEECHER, &cid).await?;
    stage.pass(10_000).await?;
    let stats =
        |node: Arc<dyn Node>| async move { api::run::<CacheStats>(&*node, Nothing {}).await };
    let figures = stage.during(client::ask(&cluster, LEECHER, "stats", stats)).await?;
    let figures = figures.map_err(failed)?;
    assert_eq!((figures.unwritten_blocks, figures.skipped_blocks), (0, 0));
    Ok(figures.prefetch.iter().map(|pattern| pattern.used_bytes).sum())
}

#[test]
fn the_cache_writes_and_prefetches_again_after_a_failure() {
    for (name, how) in
        ["prefetch", "write-cache"].into_iter().flat_map(|it| [(it, Panic), (it, Hang)])
    {
        play_scene(81, async |stage| {
            begin(stage).await?;
            let path = ActorPath::parse("/node/role/cache").expect("a path");
            let tree = tree(&stage.cluster.borrow(), LEECHER).map_err(failed)?;
            tree.inject_task(&path, name, how);
            let before = read_folder(stage, 1).await?;
            is_shown(stage, &tree, &path, name).await?;
            assert!(read_folder(stage, 2).await? > before);
            Ok(())
        });
    }
}

/// Reads a new tree through the leecher, and makes it private; whether the leecher then still has its root.
async fn stays_cached(stage: &mut Stage, number: u64) -> Result<bool, Broken> {
    let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
    let content = Content::small(stage.seed, number);
    let adding = client::add(&cluster, &ledger, WORKER, content, AddOptions::default());
    let client::Added::Acknowledged(cid) = stage.during(adding).await? else {
        return Err(failed("the tree was not added".to_owned()));
    };
    client::read_back(stage, LEECHER, &cid).await?;
    ledger.borrow_mut().begin(&cid);
    ledger.borrow_mut().expect_crowd([cid.for_audience(Some(Audience::CLUSTER))]);
    let request = PinAddRequest { private: Some(true), ..PinAddRequest::of(cid.clone()) };
    let pin = |node: Arc<dyn Node>| async move { api::run::<PinAdd>(&*node, request).await };
    stage.during(client::ask(&cluster, WORKER, "make it private", pin)).await?.map_err(failed)?;
    stage.pass(10_000).await?;
    let request = CacheLsRequest { tier: None, limit: None };
    let list = |node: Arc<dyn Node>| async move { api::run::<CacheLs>(&*node, request).await };
    let cached = stage.during(client::ask(&cluster, LEECHER, "list its cache", list)).await?;
    Ok(cached.map_err(failed)?.items.iter().any(|block| block.cid == cid))
}

#[test]
fn the_cache_evicts_again_after_a_failure() {
    for how in [Panic, Hang] {
        play_scene(82, async |stage| {
            begin(stage).await?;
            let path = ActorPath::parse("/node/role/cache").expect("a path");
            let tree = tree(&stage.cluster.borrow(), LEECHER).map_err(failed)?;
            tree.inject_task(&path, "evict", how);
            stays_cached(stage, 1).await?;
            is_shown(stage, &tree, &path, "evict").await?;
            assert!(!stays_cached(stage, 2).await?);
            Ok(())
        });
    }
}
