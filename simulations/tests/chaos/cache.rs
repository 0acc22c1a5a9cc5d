//! The cache's tasks fail: readers get their bytes all the same, and the cache goes back to work.

use std::sync::Arc;

use ipfs_kit_actors::api::{self, AddOptions, Node};
use ipfs_kit_core::ops::{CacheStats, Nothing};
use ipfs_kit_simulations::content::Content;
use ipfs_kit_supervision::TaskInjection::{Hang, Panic};

use super::*;
use crate::injection::{failed, tree};
use crate::tasks::is_shown;

/// The tasks whose stories are told here.
pub const TRIED: &[&str] = &["prefetch", "write-cache"];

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
    for (name, how) in TRIED.iter().flat_map(|name| [(*name, Panic), (*name, Hang)]) {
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
