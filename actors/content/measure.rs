//! Measuring stored DAGs for the leader. One that is too large for a request is continued by the next.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::ops::{PinSizeList, PinnedRoot, ReplicaSize, SIZES_MAX, SizesRequest};
use ipfs_kit_core::pin::{ContentKind, direct};
use ipfs_kit_store::blocks::BlockStore;
use roaring::RoaringTreemap;
use tokio::time::Instant;

use crate::content::file_bytes::{self, Budget, FileBytes};
use crate::ports::{Executor, WorkLane, work};
use crate::shared::Shared;

#[cfg(test)]
mod tests;

/// How long one request begins further jobs.
const TURN: Duration = Duration::from_secs(2);
/// The work of one job, in index lookups.
const JOB_COST: usize = 32_768;
/// What reading a block counts as.
const READ_COST: usize = 256;
/// For the sum of a directory's files, which cannot be continued by another job.
const FILES_BUDGET: Budget = Budget { entries: 100_000, reads: 1024, read_bytes: 256 << 20 };

/// Clones share the count that is in progress.
#[derive(Clone)]
pub struct Measurer {
    blocks: BlockStore,
    executor: Arc<dyn Executor>,
    begun: Shared<Option<Count>>,
}

struct Count {
    root: PinnedRoot,
    files: Option<FileBytes>,
    walk: DagWalk,
    /// Positions by codec. They take much less memory than the walk's digests.
    counted: BTreeMap<u64, RoaringTreemap>,
    block_bytes: u64,
}

impl Measurer {
    pub fn new(blocks: BlockStore, executor: Arc<dyn Executor>) -> Self {
        Self { blocks, executor, begun: Shared::default() }
    }

    /// It fetches nothing.
    pub async fn measure(&self, request: SizesRequest) -> PinSizeList {
        let roots: Arc<[PinnedRoot]> = request.roots.into_iter().take(SIZES_MAX).collect();
        let (until, mut items) = (Instant::now() + TURN, Vec::new());
        while items.len() < roots.len() && Instant::now() < until {
            let (this, roots, done) = (self.clone(), Arc::clone(&roots), items.len());
            let job = move || measure_some(&this.blocks, &this.begun, &roots[done..], JOB_COST);
            let Ok(sizes) = work(&*self.executor, WorkLane::Bulk, job).await else { break };
            items.extend(sizes);
        }
        PinSizeList { items }
    }
}

fn measure_some(
    blocks: &BlockStore,
    begun: &Shared<Option<Count>>,
    roots: &[PinnedRoot],
    mut budget: usize,
) -> Vec<Option<ReplicaSize>> {
    let mut sizes = Vec::new();
    for root in roots {
        let count = begun.write(|begun| begun.take_if(|count| count.root == *root));
        let count = count.or_else(|| Count::new(blocks, root));
        match count.and_then(|count| count.advance(blocks, &mut budget)) {
            Some(count) if !count.walk.is_done() => {
                begun.write(|begun| *begun = Some(count));
                break;
            }
            count => sizes.push(count.map(|count| count.size())),
        }
    }
    sizes
}

impl Count {
    fn new(blocks: &BlockStore, root: &PinnedRoot) -> Option<Self> {
        let scope = direct::scope(&root.cid, root.is_direct);
        let is_partial = root.is_direct && !root.cid.is_raw();
        Some(Self {
            root: root.clone(),
            files: if is_partial { None } else { file_bytes::count(blocks, scope, FILES_BUDGET) },
            walk: DagWalk::new([scope], LeafMemory::First(65_536)).ok()?,
            counted: BTreeMap::new(),
            block_bytes: 0,
        })
    }

    /// `None` if a block is missing or unreadable.
    fn advance(mut self, blocks: &BlockStore, budget: &mut usize) -> Option<Self> {
        while *budget > 0
            && let Some(cid) = self.walk.next(1).pop()
        {
            *budget = budget.saturating_sub(self.visit(blocks, cid)?);
        }
        Some(self)
    }

    /// Returns its cost.
    fn visit(&mut self, blocks: &BlockStore, cid: Cid) -> Option<usize> {
        let stored = blocks.locate(cid).ok()??;
        let is_new = self.counted.entry(cid.codec()).or_default().insert(stored.position);
        self.block_bytes += if is_new { stored.len_bytes } else { 0 };
        if Codec::of(&cid) == Some(Codec::Raw) {
            return self.walk.skip(&cid).ok().map(|()| 1);
        }
        let links_before = self.walk.totals().links;
        let is_read = self.walk.is_repeat(&cid) || is_new && !stored.is_leaf(cid.codec());
        match is_read {
            true => self.walk.visited(&cid, Some(&blocks.get(cid).ok()??)).ok()?,
            false => self.walk.skip(&cid).ok()?,
        }
        if self.walk.totals().links == links_before {
            self.walk.forget(&cid);
        }
        Some(if is_read { READ_COST } else { 1 })
    }

    fn size(&self) -> ReplicaSize {
        let block_bytes = self.block_bytes;
        let (kind, content_bytes_min, content_bytes_max) = match self.files {
            None => (ContentKind::Unknown, block_bytes, block_bytes),
            Some(FileBytes { kind, bytes, bytes_max }) => {
                (kind, bytes, bytes_max.map_or(bytes, |max| max.max(block_bytes)))
            }
        };
        ReplicaSize { block_bytes, content_bytes_min, content_bytes_max, kind }
    }
}
