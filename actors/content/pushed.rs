//! The blocks of a small write: reading them on the node that took it, and storing them on a holder.

use std::collections::BTreeMap;

use ipfs_kit_content::cid::{Cid, verify};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::limits::{PUSH_BLOCKS_MAX, PUSH_BYTES_MAX};
use ipfs_kit_core::ops::PushedBlocks;
use ipfs_kit_store::blocks::BlockStore;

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

/// Stores the pushed blocks below `root`, if the DAG is complete with them. The caller guards `root` and `earlier`, which
/// must be complete, and syncs. It blocks, and gives up rather than read much.
pub(crate) fn store(
    blocks: &BlockStore,
    root: Cid,
    earlier: Option<Cid>,
    pushed: PushedBlocks,
) -> Option<()> {
    let mut pushed: BTreeMap<_, _> =
        pushed.0.into_iter().map(|(cid, block)| (cid.to_cid(), block)).collect();
    let mut base = earlier.map(|earlier| Base::new(root, earlier)).unwrap_or_default();
    let mut walk = DagWalk::new([root], LeafMemory::All).ok()?;
    let (mut new, mut reads, mut read_bytes) = (Vec::new(), PUSH_BLOCKS_MAX, 4 * PUSH_BYTES_MAX);
    while let Some(cid) = walk.next(1).pop() {
        if base.covers(&cid) {
            walk.skip(&cid).ok()?;
            continue;
        }
        let block = if let Some(block) = pushed.remove(&cid) {
            verify(&cid, &block).ok()?;
            new.push(checked_block(cid, block.clone()));
            block
        } else {
            let block = blocks.keep(cid).ok()?.then(|| blocks.get(cid))?.ok()??;
            (reads, read_bytes) = (reads.checked_sub(1)?, read_bytes.checked_sub(block.len())?);
            block
        };
        base.visit(blocks, &cid, &block);
        walk.visited(&cid, Some(&block)).ok()?;
    }
    // A block that is here already is not written again, so it must be read to find damage.
    new.iter().for_each(|block| drop(blocks.get(*block.key())));
    blocks.put_verified(&new).ok().map(drop)
}
