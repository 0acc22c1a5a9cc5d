//! Finds blocks that are missing below a held root. The record of a root outlives its blocks if files of the store
//! are deleted, so the record alone does not prove that the content exists.

use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_store::blocks::{BlockStore, GetError};
use ipfs_kit_store::disk::DiskError;

/// Blocks that the walk names at once.
const WALK_BATCH: usize = 512;

/// Leaves that the walk remembers; beyond that, a leaf is looked up once for each link to it.
const LEAVES: LeafMemory = LeafMemory::First(1_000_000);

/// The first missing or corrupt block at or below `root`. The search ends without a finding once it has read
/// `read_bytes_max`; raw leaves are looked up in the index and cost no read. It blocks the thread.
pub fn first_missing(
    blocks: &BlockStore,
    root: Cid,
    read_bytes_max: u64,
) -> Result<Option<Cid>, DiskError> {
    walk_until_missing(blocks, root, read_bytes_max, |_| {})
}

/// [`first_missing`], which also reports each block that it passes.
pub(crate) fn walk_until_missing(
    blocks: &BlockStore,
    root: Cid,
    read_bytes_max: u64,
    mut on_block: impl FnMut(Cid),
) -> Result<Option<Cid>, DiskError> {
    // As in garbage collection, nothing is below a block whose links cannot be decoded.
    let Ok(mut walk) = DagWalk::new([root], LEAVES) else { return Ok(None) };
    let mut read_bytes = 0;
    loop {
        let named = walk.next(WALK_BATCH);
        if named.is_empty() {
            return Ok(None);
        }
        for cid in named {
            if blocks.locate(cid)?.is_none() {
                return Ok(Some(cid));
            }
            on_block(cid);
            let bytes = if Codec::of(&cid) == Some(Codec::Raw) {
                None
            } else if read_bytes >= read_bytes_max {
                return Ok(None);
            } else {
                match blocks.get(cid) {
                    Ok(Some(bytes)) => Some(bytes),
                    Ok(None) | Err(GetError::Corrupt { .. }) => return Ok(Some(cid)),
                    Err(GetError::Disk(error)) => return Err(error),
                }
            };
            read_bytes += bytes.as_ref().map_or(0, |bytes| bytes.len() as u64);
            if walk.visited(&cid, bytes.as_deref()).is_err() && walk.skip(&cid).is_err() {
                return Ok(None);
            }
        }
    }
}
