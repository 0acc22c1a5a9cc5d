//! How many bytes the files below a root have, counted where all of it is here.

use bytes::Bytes;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::cid;
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::read::{BlockSource, Resolved, SourceError, directory, stat};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::pin::ContentKind;
use ipfs_kit_store::blocks::BlockStore;

use crate::Context;
use crate::content::kind_of;

/// Entries that are counted; beyond them the size stays unknown. A few blocks can unfold into any number.
const ENTRIES_MAX: usize = 1_000_000;

/// Bytes of blocks that are read for it.
const READ_BYTES_MAX: u64 = 4 << 30;

/// What a root that is here is, and the bytes of its files, where known. What is no file and no folder can be
/// kept as well.
pub async fn kind_and_size(ctx: &Context, root: &Cid) -> (ContentKind, Option<u64>) {
    let (blocks, root) = (ctx.blocks.clone(), root.to_cid());
    let job = move || {
        let counting = Counting { blocks, read_bytes: 0.into() };
        let root = stat(&counting, root).ok()?;
        Some((kind_of(root.kind), counting.content_bytes(root)))
    };
    let looked = work(&*ctx.executor, WorkLane::Bulk, job).await;
    looked.ok().flatten().unwrap_or((ContentKind::Unknown, None))
}

struct Counting {
    blocks: BlockStore,
    read_bytes: std::cell::Cell<u64>,
}

impl BlockSource for Counting {
    fn get(&self, cid: &cid::Cid) -> Result<Option<Bytes>, SourceError> {
        let block = self.blocks.get(*cid).map_err(SourceError::new)?;
        let read_bytes = self.read_bytes.get() + block.as_ref().map_or(0, Bytes::len) as u64;
        self.read_bytes.set(read_bytes);
        Ok(block)
    }
}

impl Counting {
    /// `None` if something is not here or not valid, or if there is too much of it.
    fn content_bytes(&self, root: Resolved) -> Option<u64> {
        let mut entries = 0;
        let mut directories = Vec::new();
        let mut bytes = own_bytes(&root, &mut directories);
        while let Some(next) = directories.pop() {
            for entry in directory(self, next) {
                let entry = entry.ok()?;
                entries += 1;
                if entries > ENTRIES_MAX || self.read_bytes.get() > READ_BYTES_MAX {
                    return None;
                }
                let root = entry.cid.ok()?;
                let more = match entry.kind {
                    // A raw block is all of the file.
                    Some(_) => self.blocks.size(root)?,
                    None => own_bytes(&stat(self, root).ok()?, &mut directories),
                };
                bytes = bytes.checked_add(more)?;
            }
        }
        Some(bytes)
    }
}

/// The bytes of a file; a directory is noted.
fn own_bytes(resolved: &Resolved, directories: &mut Vec<cid::Cid>) -> u64 {
    match resolved.kind {
        EntryKind::File => return resolved.size_bytes,
        EntryKind::Directory => directories.push(resolved.cid),
        EntryKind::Symlink => {}
    }
    0
}
