//! Looking into this node's cache, and changing what is in it. Long work goes in steps, and ends after the next one
//! when nobody waits for it any more.

use std::sync::Arc;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::ipfs::read::Blocks;
use ipfs_kit_actors::content::tiers::placing::{PlaceError, Placing};
use ipfs_kit_actors::content::tiers::{Purpose, Tiers};
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::cache::figures::{Amount, CacheFigures, LocalTier};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    self, CacheEvictRequest, CacheList, CacheLsRequest, CachePlaceRequest, Handles, Nothing,
};

use crate::content::{blocks_of, read_failure, unstored_blocks};
use crate::private::{access, locate};
use crate::refusals::{DISK_FAILED, stopping, walk_failure};
use crate::{Caller, Context, Privacy, failure};

/// Blocks of one step.
const STEP_BLOCKS: usize = 16;

/// Leaves that a walk remembers; beyond it a leaf that is linked often is read often.
const LEAVES: LeafMemory = LeafMemory::First(1_000_000);

async fn on_tiers<T: Send + 'static>(
    ctx: &Context,
    job: impl FnOnce(&Tiers) -> Result<T, PlaceError> + Send + 'static,
) -> Result<T, Failure> {
    let tiers = Arc::clone(&ctx.tiers);
    let done = work(&*ctx.executor, WorkLane::Bulk, move || job(&tiers)).await;
    done.map_err(|_| stopping())?.map_err(|error| place_failure(&error))
}

impl Handles<ops::CacheStats, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<CacheFigures, Failure> {
        Ok(self.tiers.figures())
    }
}

impl Handles<ops::CacheLs, Caller> for Context {
    async fn handle(&self, request: CacheLsRequest, _: Caller) -> Result<CacheList, Failure> {
        let limit = request.limit.unwrap_or(limits::PAGE_MAX).min(limits::PAGE_MAX);
        on_tiers(self, move |tiers| Ok(tiers.list(request.tier, limit))).await
    }
}

impl Handles<ops::CacheEvict, Caller> for Context {
    async fn handle(&self, request: CacheEvictRequest, caller: Caller) -> Result<Amount, Failure> {
        if request.all == request.cid.is_some() {
            return Err(failure(
                Code::Usage,
                "nothing to evict was specified, or both cid and all were".into(),
            )
            .hint("give either cid or all"));
        }
        let root = request.cid.map(|cid| cached_root(self, &cid, caller));
        on_tiers(self, move |tiers| tiers.evict(root.as_ref(), request.tier)).await
    }
}

impl Handles<ops::CacheWarm, Caller> for Context {
    async fn handle(&self, request: CachePlaceRequest, caller: Caller) -> Result<Amount, Failure> {
        let broken = |error| walk_failure(&error);
        // The blocks are cached under the CIDs of the walk, so only a private walk may read private ones.
        let found = locate(self, &request.cid, caller).await?;
        let privacy = if found.is_private() { Privacy::Any } else { Privacy::Public };
        let root = found.to_cid();
        let mut walk = DagWalk::new([root], LEAVES).map_err(broken)?;
        let blocks = Blocks {
            purpose: Purpose::Warm,
            ..blocks_of(self, found, Caller { privacy, ..caller }).await
        };
        let mut placing = Placing::new(request.to.unwrap_or(LocalTier::Disk));
        let mut dag = unstored_blocks(self, blocks, root);
        while !walk.is_done() {
            let mut found = Vec::new();
            for _ in 0..STEP_BLOCKS {
                let Some(cid) = walk.next(1).pop() else { break };
                let block = match Cid::from(&cid).is_raw() && self.blocks.has(cid) {
                    true => None,
                    false => Some(dag.block(cid).await.map_err(|error| read_failure(&error))?),
                };
                walk.visited(&cid, block.as_deref()).map_err(broken)?;
                found.extend(block.map(|block| (cid, block)));
            }
            found.retain(|(cid, _)| !self.blocks.has(cid));
            let put = move |tiers: &Tiers| {
                for (cid, block) in found {
                    placing.put(tiers, cid.into(), block)?;
                }
                Ok(placing)
            };
            placing = on_tiers(self, put).await?;
        }
        on_tiers(self, move |tiers| placing.arrived(tiers)).await
    }
}

impl Handles<ops::CacheMove, Caller> for Context {
    async fn handle(&self, request: CachePlaceRequest, caller: Caller) -> Result<Amount, Failure> {
        let root = cached_root(self, &request.cid, caller);
        let mut cached = Vec::from_iter(on_tiers(self, move |tiers| tiers.below(&root)).await?);
        if cached.is_empty() {
            return Err(failure(Code::NotFound, format!("{} is not in the cache", request.cid))
                .hint(format!("fetch it: `cache.warm {}`", request.cid)));
        }
        let to = request.to.unwrap_or(LocalTier::Disk);
        // Those that are there already come first, so that the others don't displace them.
        cached.sort_by_cached_key(|cid| !self.tiers.has(to, cid));
        let mut placing = Placing::new(to);
        for step in cached.chunks(STEP_BLOCKS) {
            let step = step.to_vec();
            let copy = move |tiers: &Tiers| {
                step.into_iter().try_for_each(|cid| placing.copy(tiers, cid))?;
                Ok(placing)
            };
            placing = on_tiers(self, copy).await?;
        }
        on_tiers(self, move |tiers| placing.drop_sources(tiers)).await
    }
}

fn cached_root(ctx: &Context, cid: &Cid, caller: Caller) -> Cid {
    cid.for_audience(access(ctx, cid, caller).audience())
}

fn place_failure(error: &PlaceError) -> Failure {
    let message = error.to_string();
    match error {
        PlaceError::TooLarge { tier, .. } => failure(Code::Full, message)
            .hint(format!("raise {}, or cache only part of the DAG", tier.setting())),
        PlaceError::Displaced(_) => failure(Code::Full, message).hint(
            "`cache.stats` shows the capacity; evict something, or try again under \
                 less read load",
        ),
        PlaceError::NoRoom => {
            failure(Code::Full, message).hint("free space on the disk, or lower storage.reserve")
        }
        PlaceError::Unverified(_) | PlaceError::Disk(_) => {
            failure(Code::Store, message).hint(DISK_FAILED)
        }
        PlaceError::Walk(error) => walk_failure(error),
    }
}
