//! Bytes of blocks and files that a response has yet to send, within the limit of [`crate::buffers`].

use std::ops::Range;

use bytes::Bytes;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::read::{BlockRange, Cursor, Extent, FileCursor, Step};
use ipfs_kit_interface::CHUNK_BYTES;

use crate::refusal::Refusal;
use crate::source::Source;

/// A cursor lists all the links in its range, so a stored file is read through one cursor for each window of this size.
const WINDOW_BYTES: u64 = 32 << 20;

/// Bytes of one block.
pub enum Span {
    Held(Bytes),
    /// They are read from the store piece by piece.
    Stored(BlockRange),
}

impl Span {
    pub const EMPTY: Self = Self::Held(Bytes::new());

    /// Keeps `bytes`, which lie at `origin`, unless memory is short and the store has them.
    pub fn of(source: &Source, origin: BlockRange, bytes: Bytes) -> Self {
        match source.reader.stored_len(&origin.cid) {
            Some(len) if len > CHUNK_BYTES && !source.buffers.can_hold(len) => Self::Stored(origin),
            len => Self::Held(source.buffers.reserve(len.unwrap_or(bytes.len())).hold(bytes)),
        }
    }

    pub fn len(&self) -> usize {
        match self {
            Self::Held(bytes) => bytes.len(),
            Self::Stored(stored) => stored.range.len(),
        }
    }

    /// The next piece, or `None` at the end.
    pub async fn next(&mut self, source: &Source) -> Result<Option<Bytes>, Refusal> {
        let BlockRange { cid, range } = match self {
            Self::Held(bytes) => return Ok(Some(std::mem::take(bytes)).filter(|it| !it.is_empty())),
            Self::Stored(stored) if stored.range.is_empty() => return Ok(None),
            Self::Stored(stored) => stored,
        };
        let reserved = source.buffers.reserve_piece();
        let end = (range.start + 1).next_multiple_of(reserved.len_bytes).min(range.end);
        let piece = match source.stored_range(*cid, range.start..end).await? {
            Some(piece) => reserved.hold(piece),
            // It was collected or is corrupt, and another member may have it.
            None => {
                let block = Box::pin(source.block(*cid)).await?;
                source.buffers.reserve(block.len()).hold(block.slice(range.clone()))
            }
        };
        range.start += piece.len();
        Ok(Some(piece))
    }
}

/// A range of a file.
pub struct FileBytes {
    file: Cid,
    cursor: Option<FileCursor>,
    /// What the cursor has not given out yet.
    rest: Range<u64>,
    span: Span,
}

impl FileBytes {
    pub fn new(file: Cid, range: Range<u64>) -> Self {
        Self { file, cursor: None, rest: range, span: Span::EMPTY }
    }

    /// The next piece, or `None` at the end.
    pub async fn next(&mut self, source: &mut Source) -> Result<Option<Bytes>, Refusal> {
        loop {
            if let Some(piece) = self.span.next(source).await? {
                source.last = None;
                return Ok(Some(piece));
            }
            let Range { start, mut end } = self.rest;
            if source.ahead.is_none() {
                end = end.min((start - start % WINDOW_BYTES).saturating_add(WINDOW_BYTES));
            }
            let cursor = self
                .cursor
                .get_or_insert_with(|| FileCursor::with_look_ahead(self.file, start..end, 1));
            let is_stored =
                |cid: &Cid, len| source.large_leaf(cid).is_some_and(|it| it as u64 == len);
            match cursor.step()? {
                Step::Data(bytes) => {
                    self.span = Span::of(source, cursor.origin(), bytes);
                    if matches!(self.span, Span::Stored(_)) {
                        cursor.forget_origin();
                    }
                }
                Step::Done if start >= self.rest.end.min(cursor.size_bytes().unwrap_or(0)) => {
                    return Ok(None);
                }
                Step::Done => self.cursor = None,
                Step::Need(cids) => match (cursor.take_leaf_if(is_stored), cids[0]) {
                    (Some(leaf), _) => self.span = Span::Stored(leaf),
                    (None, cid)
                        if source.ahead.is_none()
                            && cid != self.file
                            && source.reader.stored_len(&cid).is_none() =>
                    {
                        source.read_ahead(self.file, Extent::bytes(&self.rest), false);
                        self.cursor = None;
                    }
                    (None, cid) => cursor.provide(cid, source.block(cid).await?)?,
                },
            }
            self.rest.start += self.span.len() as u64;
        }
    }
}
