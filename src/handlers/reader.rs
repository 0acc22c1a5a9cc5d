//! Blocks for the gateway. What this node has is read without an actor's mailbox and without asking a master.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_actors::api::{Failure, Reach, ReadAhead, Reader};
use ipfs_kit_actors::content::ipfs::read::{Access, Blocks, Fetcher, Stored};
use ipfs_kit_actors::content::ipfs::stored_range;
use ipfs_kit_actors::content::scratch::new_visited;
use ipfs_kit_actors::content::tiers::Purpose;
use ipfs_kit_actors::content::tiers::memory::MemoryTier;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::{Cid, Codec, identity_data};
use ipfs_kit_content::deny::Denylist;
use ipfs_kit_content::private::Audience;
use ipfs_kit_content::read::Lookahead;
use ipfs_kit_content::walk::Visited;
use ipfs_kit_core::access::Secret;
use ipfs_kit_core::cache::figures::{LocalTier, Tier};
use ipfs_kit_core::cache::heat::Heat;
use ipfs_kit_core::cache::memory::Reason;
use ipfs_kit_core::error_code::Code;
use tokio::sync::{Mutex, Semaphore};

use crate::content::{read_failure, sources};
use crate::deny::denylist;
use crate::layouts::has_layouts;
use crate::refusals::stopping;
use crate::{Context, failure};

const _: () = assert!(ipfs_kit_actors::api::CHUNK_BYTES == ipfs_kit_store::blocks::CHUNK_BYTES);

/// Stored blocks that were verified a moment ago get half as much memory as the cache, and at least this.
const HOT_BYTES_MIN: u64 = 32 << 20;

/// Larger blocks are read from the store each time, which does not hash them again.
const HOT_BLOCK_BYTES_MAX: usize = 256 << 10;

/// Reads that wait for the disk at once. Each may hold a thread and a whole block.
const DISK_READS_MAX: usize = 6;

const WHOLE: Range<usize> = 0..usize::MAX;

#[derive(Clone)]
pub struct NodeReader {
    ctx: Arc<Context>,
    hot: Arc<MemoryTier>,
    disk_reads: Arc<Semaphore>,
    /// Public, except for a share.
    access: Access,
}

impl NodeReader {
    pub fn new(ctx: Arc<Context>) -> Self {
        let hot =
            MemoryTier::new(HOT_BYTES_MIN.max(ctx.tiers.held(LocalTier::Memory).max_bytes / 2));
        let disk_reads = Arc::new(Semaphore::new(DISK_READS_MAX));
        Self { ctx, hot: Arc::new(hot), disk_reads, access: Access::default() }
    }

    async fn read_disk(&self, cid: Cid, range: Range<usize>) -> Result<Option<Bytes>, Failure> {
        let parts = &self.ctx.parts;
        let Some(len) = self.stored_len(&cid) else { return Ok(None) };
        let _permit = self.disk_reads.acquire().await.map_err(|_| stopping())?;
        let (blocks, cid) = (parts.blocks.clone(), self.access.key(&cid));
        let detach = move |bytes: Bytes| {
            if bytes.len() < len { Bytes::copy_from_slice(&bytes) } else { bytes }
        };
        let read = move || stored_range(&blocks, cid, range).map(|bytes| bytes.map(detach));
        let read = work(&*parts.executor, WorkLane::Bulk, read).await;
        read.map_err(|_| stopping())?.map_err(|error| read_failure(&error.into()))
    }

    fn keep_hot(&self, cid: &Cid, block: &Bytes) {
        if block.len() <= HOT_BLOCK_BYTES_MAX {
            // The store's buffer may be larger than the block.
            let block = Bytes::copy_from_slice(block);
            self.hot.put(0, self.access.key(cid).into(), block, Heat::first(0), Reason::Read);
        }
    }

    async fn read_whole(&self, cid: Cid) -> Result<Option<Bytes>, Failure> {
        Ok(self.read_disk(cid, WHOLE).await?.inspect(|block| self.keep_hot(&cid, block)))
    }

    /// Where to look for a block below `root` that is not stored.
    async fn elsewhere(&self, root: Cid, cid: Cid, reach: Reach) -> Blocks {
        let (ipfs, tiers) = (self.ctx.ipfs.clone(), self.ctx.tiers.clone());
        let sources = match reach == Reach::Node || tiers.is_cached(&self.access.key(&cid)) {
            true => Shared::default(),
            false => sources(&self.ctx, self.access.key(&root).into()).await,
        };
        let farthest = match reach {
            Reach::Node => Tier::Disk,
            Reach::Cluster => Tier::Members,
            Reach::Anywhere => Tier::Remote,
        };
        let (purpose, access) = (Purpose::Read(Shared::default()), self.access.clone());
        Blocks { ipfs, sources, tiers, purpose, farthest, access }
    }
}

struct NodeReadAhead {
    reader: Arc<NodeReader>,
    root: Cid,
    reach: Reach,
    state: Mutex<(Lookahead, Option<Fetcher>)>,
}

impl NodeReadAhead {
    async fn fetcher(&self, cid: Cid) -> Result<Fetcher, Failure> {
        let (denylist, store) =
            (self.reader.denylist()?, Stored::new(&self.reader.ctx.blocks, &self.reader.access));
        let mut fetcher = Fetcher::new(self.reader.elsewhere(self.root, cid, self.reach).await);
        fetcher.excluded = Box::new(move |cid| {
            denylist.denies(cid) || (Codec::of(cid) == Some(Codec::Raw) && store.has(*cid))
        });
        Ok(fetcher)
    }
}

impl ReadAhead for NodeReadAhead {
    fn block(&self, cid: Cid) -> BoxFuture<'_, Result<Bytes, Failure>> {
        Box::pin(async move {
            let (ahead, fetcher) = &mut *self.state.lock().await;
            let stored = match self.reader.at_hand(&cid) {
                None => self.reader.read_whole(cid).await?,
                block => block,
            };
            if let Some(block) = stored {
                ahead.pass(cid, &block);
                return Ok(block);
            }
            let fetcher = match fetcher {
                Some(fetcher) => fetcher,
                None => fetcher.insert(Box::pin(self.fetcher(cid)).await?),
            };
            fetcher.block(ahead, cid).await.map_err(|error| read_failure(&error))
        })
    }
}

impl Reader for NodeReader {
    fn at_hand(&self, cid: &Cid) -> Option<Bytes> {
        let (store, cid) = (&self.ctx.blocks, &self.access.key(cid));
        // A block that was collected is not served from memory either.
        let hot = || self.hot.get(0, &cid.into()).filter(|_| store.has_cached(cid));
        let cached = || store.get_cached(cid, WHOLE).inspect(|block| self.keep_hot(cid, block));
        identity_data(cid).or_else(hot).or_else(cached)
    }

    fn note_read(&self, root: &Cid) {
        self.ctx.note_read(&self.access.key(root));
    }

    fn new_visited(&self) -> Visited {
        new_visited(&self.ctx.blocks)
    }

    fn stored_len(&self, cid: &Cid) -> Option<usize> {
        self.ctx.blocks.size(self.access.key(cid)).map(|len| len as usize)
    }

    fn stored_for_peer(&self, cid: &Cid) -> Option<Bytes> {
        let read = self.ctx.blocks.get_unverified(self.access.key(cid));
        read.inspect_err(|error| tracing::error!(%error, "a block can't be served")).ok()?
    }

    fn has_parts(&self) -> bool {
        has_layouts(&self.ctx)
    }

    fn part_sizes(&self, mut cids: Vec<Cid>) -> BoxFuture<'_, Vec<(Cid, u64)>> {
        cids.retain(|cid| Audience::of(cid).is_none());
        Box::pin(async move { self.ctx.outside.remotes.part_sizes(&cids).await })
    }

    fn part_blocks(&self, mut cids: Vec<Cid>) -> BoxFuture<'_, Vec<(Cid, Bytes)>> {
        cids.retain(|cid| Audience::of(cid).is_none());
        Box::pin(async move { self.ctx.outside.remotes.part_blocks(&cids).await.blocks })
    }

    fn stored_range(
        &self,
        cid: Cid,
        range: Range<usize>,
    ) -> BoxFuture<'_, Result<Option<Bytes>, Failure>> {
        Box::pin(async move {
            match self.ctx.blocks.get_cached(self.access.key(&cid), range.clone()) {
                Some(bytes) => Ok(Some(bytes)),
                None => self.read_disk(cid, range).await,
            }
        })
    }

    fn find(
        &self,
        root: Cid,
        names: Vec<Vec<u8>>,
        cids: Vec<Cid>,
        reach: Reach,
    ) -> BoxFuture<'_, Result<Vec<(Cid, Bytes)>, Failure>> {
        Box::pin(async move {
            let Some(first) = cids.first().copied() else { return Ok(Vec::new()) };
            if let Some(block) = self.read_whole(first).await? {
                return Ok(vec![(first, block)]);
            }
            let blocks = self.elsewhere(root, first, reach).await;
            blocks
                .find_on(cids, Some((root.into(), names)), Some(self.denylist()?))
                .await
                .map_err(|error| read_failure(&error))
        })
    }

    fn read_ahead(
        self: Arc<Self>,
        root: Cid,
        ahead: Lookahead,
        reach: Reach,
    ) -> Arc<dyn ReadAhead> {
        Arc::new(NodeReadAhead { reader: self, root, reach, state: Mutex::new((ahead, None)) })
    }

    fn shared(&self, secret: &Secret) -> Result<(Cid, Arc<dyn Reader>), Failure> {
        let now_ms = self.ctx.clock.wall_ms();
        let share =
            self.ctx.privacy(|privacy| privacy.verify(secret, now_ms)).ok_or_else(|| {
                failure(Code::NotFound, "this link is unknown, has expired or was revoked".into())
            })?;
        if !self.ctx.is_trusted(self.ctx.local_caller()) {
            let message = "a leecher serves no shares; use the gateway of a master or worker";
            return Err(failure(Code::NotFound, message.into()));
        }
        let reader = Self { access: Access::within(share.cid.audience()), ..self.clone() };
        Ok((share.cid.public().to_cid(), Arc::new(reader)))
    }

    fn denylist(&self) -> Result<Arc<Denylist>, Failure> {
        denylist(&self.ctx)
    }
}
