//! The blocks of a small write: reading them on the node that took it, and storing them on a holder.

use std::collections::BTreeMap;

use ipfs_kit_content::cid::{Cid, verify};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::limits::{PUSH_BLOCKS_MAX, PUSH_BYTES_MAX};
use ipfs_kit_core::ops::PushedBlocks;
use ipfs_kit_store::blocks::{BlockStore, GetError};

use crate::content::base::Base;
use crate::content::fetched::checked_block;

/// The blocks below a root, if they are all stored and few enough to push. It blocks.
pub fn read(blocks: &BlockStore, root: Cid) -> Option<PushedBlocks> {
    let (mut walk, mut found) =
        (DagWalk::new([root], LeafMemory::All).ok()?, PushedBlocks::default());
    while let Some(cid) = walk.next(1).pop().filter(|_| found.is_small()) {
        let block = blocks.get(cid).ok()??;
        walk.visited(&cid, Some(&block)).ok()?;
        found.0.push((cid.into(), block));
    }
    found.is_small().then_some(found)
}

/// Pushes that share one sync. Its methods block.
pub(crate) struct Batch(BlockStore);

impl Batch {
    pub(crate) fn new(blocks: &BlockStore) -> Self {
        // The sync of an upload also checks that the files of the blocks that it has found still exist.
        Self(blocks.for_upload())
    }

    /// Whether all that it has stored is durable.
    pub(crate) fn sync(self) -> bool {
        self.0.sync().is_ok()
    }

    /// Stores the pushed blocks below `root`, if the DAG is complete with them. The caller guards `root` and `earlier`,
    /// which must be complete. It gives up rather than read much.
    pub(crate) fn store(
        &self,
        root: Cid,
        earlier: Option<Cid>,
        pushed: PushedBlocks,
    ) -> Option<()> {
        let blocks = &self.0;
        // A damaged or lost block may be below any held root.
        let earlier = earlier.filter(|_| blocks.is_intact());
        let mut pushed: BTreeMap<_, _> =
            pushed.0.into_iter().map(|(cid, block)| (cid.to_cid(), block)).collect();
        let mut base = earlier.map(|earlier| Base::new(root, earlier)).unwrap_or_default();
        let mut walk = DagWalk::new([root], LeafMemory::All).ok()?;
        let (mut all, mut reads, mut read_bytes) =
            (Vec::new(), PUSH_BLOCKS_MAX, 4 * PUSH_BYTES_MAX);
        while let Some(cid) = walk.next(1).pop() {
            if base.covers(&cid) {
                walk.skip(&cid).ok()?;
                continue;
            }
            let block = if let Some(block) = pushed.remove(&cid) {
                verify(&cid, &block).ok()?;
                // A stored block is not written again, unless a read has found it corrupt.
                if let Err(GetError::Disk(_)) = blocks.get(cid) {
                    return None;
                }
                block
            } else {
                let block = blocks.keep(cid).ok()?.then(|| blocks.get(cid))?.ok()??;
                (reads, read_bytes) = (reads.checked_sub(1)?, read_bytes.checked_sub(block.len())?);
                block
            };
            base.visit(blocks, &cid, &block);
            walk.visited(&cid, Some(&block)).ok()?;
            all.push(checked_block(cid, block));
        }
        blocks.put_verified(&all).ok().map(drop)
    }
}

#[cfg(test)]
mod tests;
