//! Reads of stored files that are in the page cache. They pass no actor's mailbox and never wait.
//!
//! At the first block that is not at hand, and at any error, the general reader takes over.

use std::ops::Range;

use bytes::Bytes;
use ipfs_kit_actors::content::ipfs::read::{Blocks, Error, FileReader, Stored};
use ipfs_kit_actors::content::tiers::Purpose;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::read::{BlockRange, Cursor, FileCursor, Resolved, Resolver, Step};
use ipfs_kit_store::blocks::CHUNK_BYTES;

/// Small enough to stay in the CPU's cache until it is sent.
const PIECE_BYTES: usize = 16 * CHUNK_BYTES;

fn whole(store: &Stored, cid: Cid) -> Option<Bytes> {
    store.get_cached(cid, 0..usize::MAX)
}

/// Adds a block to the statistics of the read.
fn count(blocks: &Blocks, len_bytes: u64) {
    if let Purpose::Read(figures) = &blocks.purpose {
        figures.write(|figures| figures.store.add(len_bytes));
    }
}

/// What the names below a root lead to, with the last block on the way.
pub(crate) fn follow_cached(
    store: &Stored,
    blocks: &Blocks,
    root: Cid,
    names: &str,
) -> Option<(Resolved, Option<(Cid, Bytes)>)> {
    let (mut resolver, mut last, mut sizes) = (Resolver::new(root, names).ok()?, None, Vec::new());
    loop {
        let cid = match resolver.step().ok()? {
            Step::Data(resolved) => {
                sizes.into_iter().for_each(|size| count(blocks, size));
                return Some((resolved, last));
            }
            Step::Done => return None,
            Step::Need(cids) => *cids.first()?,
        };
        let block = whole(store, cid)?;
        sizes.push(block.len() as u64);
        last = Some((cid, block.clone()));
        resolver.provide(cid, block).ok()?;
    }
}

/// A range of a file.
pub(crate) struct FileBytes {
    store: Stored,
    blocks: Blocks,
    file: Cid,
    cursor: FileCursor,
    /// What is left of the current leaf.
    leaf: BlockRange,
    /// What is left of the range.
    rest: Range<u64>,
    /// A block that need not be read again.
    known: Option<(Cid, Bytes)>,
    general: Option<FileReader>,
}

impl FileBytes {
    pub(super) fn new(
        store: Stored,
        blocks: Blocks,
        file: Cid,
        range: Range<u64>,
        known: Option<(Cid, Bytes)>,
    ) -> Self {
        let cursor = FileCursor::with_look_ahead(file, range.clone(), 1);
        let leaf = cursor.origin();
        Self { store, blocks, file, cursor, leaf, rest: range, known, general: None }
    }

    /// The next piece, or `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        if let Some(general) = &mut self.general {
            return general.next(None).await;
        }
        match self.read_warm() {
            Some(Step::Data(piece)) => {
                self.rest.start += piece.len() as u64;
                if !self.rest.is_empty() {
                    // This thread also drives the connections between members.
                    tokio::task::yield_now().await;
                }
                return Ok(Some(piece));
            }
            Some(Step::Done) => return Ok(None),
            Some(Step::Need(_)) | None => {}
        }
        let general = FileReader::new(self.file, self.rest.clone(), self.blocks.clone());
        self.general.insert(general).next(self.known.take()).await
    }

    fn read_warm(&mut self) -> Option<Step<Bytes>> {
        while self.leaf.range.is_empty() {
            let cid = match self.cursor.step().ok()? {
                Step::Need(cids) => *cids.first()?,
                step => return Some(step),
            };
            match self.cursor.take_leaf_if(|cid, len| self.store.size(*cid) == Some(len)) {
                Some(leaf) => self.leaf = leaf,
                None => {
                    let known = self.known.as_ref().filter(|(known, _)| *known == cid);
                    let block = known.map(|(_, block)| block.clone());
                    let counted = |block: &Bytes| count(&self.blocks, block.len() as u64);
                    let block = block.or_else(|| whole(&self.store, cid).inspect(counted))?;
                    self.cursor.provide(cid, block).ok()?;
                }
            }
        }
        let BlockRange { cid, range } = &mut self.leaf;
        let end = (range.start + 1).next_multiple_of(PIECE_BYTES).min(range.end);
        let piece = self.store.get_cached(*cid, range.start..end)?;
        if end == range.end {
            count(&self.blocks, self.store.size(*cid).unwrap_or_default());
        }
        range.start = end;
        Some(Step::Data(piece))
    }
}
