//! The cache's tasks fail: readers get their bytes all the same, and the cache goes back to work.

use std::sync::Arc;

use ipfs_kit_actors::api::{self, AddOptions, Node};
use ipfs_kit_core::ops::{CacheEvict, CacheEvictRequest, CacheStats, Nothing};
use ipfs_kit_simulations::content::Content;
use ipfs_kit_supervision::TaskInjection::{Hang, Panic};

use super::*;
use crate::injection::{failed, tree};
use crate::tasks::is_shown;

/// The tasks whose stories are told here.
pub const TRIED: &[&str] = &["prefetch", "prune", "write-cache"];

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

/// Has the leecher cache and evict more blocks than it remembers without pruning.
async fn overflow(stage: &mut Stage, number: u64) -> Result<(), Broken> {
    let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
    let content = Content::of_crumbs(stage.seed, number, 1_100);
    let adding = client::add(&cluster, &ledger, WORKER, content, AddOptions::default());
    let client::Added::Acknowledged(cid) = stage.during(adding).await? else {
        return Err(failed("the folder was not added".to_owned()));
    };
    client::read_back(stage, LEECHER, &cid).await?;
    let request = CacheEvictRequest { all: true, ..CacheEvictRequest::default() };
    let evict = |node: Arc<dyn Node>| async move { api::run::<CacheEvict>(&*node, request).await };
    stage.during(client::ask(&cluster, LEECHER, "evict", evict)).await?.map_err(failed).map(drop)
}

#[test]
fn the_cache_prunes_again_after_a_failure() {
    for how in [Panic, Hang] {
        play_scene(82, async |stage| {
            begin(stage).await?;
            let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
            let private = AddOptions { private: Some(true), ..AddOptions::default() };
            let content = Content::small(stage.seed, 1);
            stage.during(client::add(&cluster, &ledger, WORKER, content, private)).await?;
            let path = ActorPath::parse("/node/role/cache").expect("a path");
            let tree = tree(&cluster.borrow(), LEECHER).map_err(failed)?;
            tree.inject_task(&path, "prune", how);
            overflow(stage, 2).await?;
            is_shown(stage, &tree, &path, "prune").await?;
            stage.pass(10_000).await?;
            tree.inject_task(&path, "prune", Panic);
            overflow(stage, 3).await?;
            stage.pass(10_000).await?;
            assert!(!tree.waits_for_task(&path, "prune"));
            Ok(())
        });
    }
}
