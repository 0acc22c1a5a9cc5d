//! How many bytes the files below a root have, counted where all of it is here.

use bytes::Bytes;
use ipfs_kit_content::cid;
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::private::{self, Audience};
use ipfs_kit_content::read::{BlockSource, Resolved, SourceError, directory, stat};
use ipfs_kit_core::pin::ContentKind;
use ipfs_kit_store::blocks::BlockStore;

use crate::content::ipfs::read::{Access, Stored};

/// A budget for a million entries. A few blocks can unfold into any number.
pub const FULL_BUDGET: Budget = Budget { entries: 1_000_000, reads: u64::MAX, read_bytes: 4 << 30 };

/// Where counting stops.
#[derive(Clone, Copy)]
pub struct Budget {
    pub entries: usize,
    pub reads: u64,
    pub read_bytes: u64,
}

#[derive(Clone, Copy)]
pub struct FileBytes {
    pub kind: ContentKind,
    /// Of the files that were counted.
    pub bytes: u64,
    /// If those are not all, the size in the root's links.
    pub bytes_max: Option<u64>,
}

/// `None` if the root block is missing, or is not UnixFS. Blocks.
pub fn count(blocks: &BlockStore, root: cid::Cid, budget: Budget) -> Option<FileBytes> {
    if cid::Codec::of(&root) == Some(cid::Codec::Raw) {
        let bytes = blocks.size(root)?;
        return Some(FileBytes { kind: ContentKind::File, bytes, bytes_max: None });
    }
    let blocks = Stored::new(blocks, &Access::within(Audience::of(&root)));
    let counting = Counting { blocks, budget, reads: 0.into(), read_bytes: 0.into() };
    let (root, mut bytes) = (stat(&counting, private::public(&root)).ok()?, 0);
    let bytes_max = counting.add_files(&root, &mut bytes).is_none().then_some(root.dag_size_bytes);
    Some(FileBytes { kind: kind_of(root.kind), bytes, bytes_max })
}

pub fn kind_of(kind: EntryKind) -> ContentKind {
    match kind {
        EntryKind::File => ContentKind::File,
        EntryKind::Directory => ContentKind::Directory,
        EntryKind::Symlink => ContentKind::Symlink,
    }
}

struct Counting {
    blocks: Stored,
    budget: Budget,
    reads: std::cell::Cell<u64>,
    read_bytes: std::cell::Cell<u64>,
}

impl BlockSource for Counting {
    fn get(&self, cid: &cid::Cid) -> Result<Option<Bytes>, SourceError> {
        let block = self.blocks.get(*cid).map_err(SourceError::new)?;
        let read_bytes = self.read_bytes.get() + block.as_ref().map_or(0, Bytes::len) as u64;
        self.read_bytes.set(read_bytes);
        self.reads.set(self.reads.get() + 1);
        Ok(block)
    }
}

impl Counting {
    /// `None` if something is not here or not valid, or if there is too much of it.
    fn add_files(&self, root: &Resolved, bytes: &mut u64) -> Option<()> {
        let mut entries = 0;
        let mut directories = Vec::new();
        *bytes = own_bytes(root, &mut directories);
        while let Some(next) = directories.pop() {
            for entry in directory(self, next) {
                let entry = entry.ok()?;
                entries += 1;
                if entries > self.budget.entries
                    || self.reads.get() > self.budget.reads
                    || self.read_bytes.get() > self.budget.read_bytes
                {
                    return None;
                }
                let root = entry.cid.ok()?;
                let more = match entry.kind {
                    // A raw block is all of the file.
                    Some(_) => self.blocks.size(root)?,
                    None => own_bytes(&stat(self, root).ok()?, &mut directories),
                };
                *bytes = bytes.checked_add(more)?;
            }
        }
        Some(())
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
