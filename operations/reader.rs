//! Blocks for the gateway. What this node has is read without an actor's mailbox and without asking a master.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_actors::api::{Failure, Reach, Reader};
use ipfs_kit_actors::content::ipfs::read::Blocks;
use ipfs_kit_actors::content::ipfs::stored;
use ipfs_kit_actors::content::tiers::Purpose;
use ipfs_kit_actors::content::tiers::memory::MemoryTier;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::{Cid, identity_data};
use ipfs_kit_content::deny::Denylist;
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::cache::heat::Heat;
use ipfs_kit_core::cache::memory::Reason;

use super::Operations;
use super::content::read_failure;
use super::refusals::stopping;

/// Memory for stored blocks that were verified a moment ago.
const HOT_BYTES: u64 = 64 << 20;
/// Larger blocks are read from the store each time, which does not hash them again.
const HOT_BLOCK_BYTES_MAX: usize = 256 << 10;

pub(super) struct NodeReader {
    operations: Arc<Operations>,
    hot: MemoryTier,
}

impl NodeReader {
    pub(super) fn new(operations: Arc<Operations>) -> Self {
        Self { operations, hot: MemoryTier::new(HOT_BYTES) }
    }

    async fn read_stored(&self, cid: Cid) -> Result<Option<Bytes>, Failure> {
        let parts = &self.operations.parts;
        if !parts.blocks.has(cid) {
            return Ok(None);
        }
        let blocks = parts.blocks.clone();
        let read = work(&*parts.executor, WorkLane::Bulk, move || stored(&blocks, cid)).await;
        let block = read.map_err(|_| stopping())?.map_err(|error| read_failure(&error.into()))?;
        if let Some(block) = block.as_ref().filter(|block| block.len() <= HOT_BLOCK_BYTES_MAX) {
            self.hot.put(0, cid.into(), block.clone(), Heat::first(0), Reason::Read);
        }
        Ok(block)
    }

    async fn search(
        &self,
        root: Cid,
        cids: Vec<Cid>,
        reach: Reach,
    ) -> Result<Vec<(Cid, Bytes)>, Failure> {
        let parts = &self.operations.parts;
        let (ipfs, tiers) = (parts.ipfs.clone(), parts.tiers.clone());
        let purpose = Purpose::Read(Shared::default());
        let mut blocks = Blocks { ipfs, sources: Vec::new(), tiers, purpose, farthest: Tier::Disk };
        let is_cached = cids.first().is_some_and(|cid| parts.tiers.is_cached(cid));
        if reach > Reach::Node {
            blocks.farthest = if reach == Reach::Cluster { Tier::Members } else { Tier::Remote };
            if !is_cached {
                blocks.sources = self.operations.sources(root.into()).await;
            }
        }
        blocks.find(cids).await.map_err(|error| read_failure(&error))
    }
}

impl Reader for NodeReader {
    fn at_hand(&self, cid: &Cid) -> Option<Bytes> {
        // A block that was collected is not served from memory either.
        let hot = || self.hot.get(0, &cid.into()).filter(|_| self.operations.parts.blocks.has(cid));
        identity_data(cid).or_else(hot)
    }

    fn find(
        &self,
        root: Cid,
        cids: Vec<Cid>,
        reach: Reach,
    ) -> BoxFuture<'_, Result<Vec<(Cid, Bytes)>, Failure>> {
        Box::pin(async move {
            let Some(first) = cids.first().copied() else { return Ok(Vec::new()) };
            match self.read_stored(first).await? {
                Some(block) => Ok(vec![(first, block)]),
                None => self.search(root, cids, reach).await,
            }
        })
    }

    fn denylist(&self) -> Result<Arc<Denylist>, Failure> {
        self.operations.denylist()
    }
}
