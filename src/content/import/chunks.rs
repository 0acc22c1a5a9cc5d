//! Cutting a byte stream into the blocks of its leaves.
//!
//! A full chunk of fixed size is read straight to its place in a block and never copied. Once the last holder of the
//! block lets go, its memory comes back for another one, already mapped and initialised. Content-defined chunks are
//! copied out of a read-ahead buffer.

use std::io::{self, ErrorKind, Read};
use std::mem;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;

use super::rolling;
use crate::profile::{Boundaries, ImportParams, Layout, LeafFormat};
use crate::protobuf::number_field_len;
use crate::unixfs::{Attributes, Data, DataType};

/// Bytes of memory kept for reuse.
const SPARE_LEN_BYTES: usize = 16 * 1024 * 1024;
/// Smallest read-ahead buffer, so that small chunks do not cause small reads.
const READ_AHEAD_LEN_BYTES_MIN: usize = 64 * 1024;
/// Shorter files need no buffer for a whole chunk.
const SMALL_FILE_LEN_BYTES: usize = 32 * 1024;

/// A leaf whose identifier is still to be computed.
#[derive(Debug)]
pub(super) struct Leaf {
    pub(super) block: Bytes,
    pub(super) content_len_bytes: u64,
    /// The reader has ended and nothing is left. Otherwise another leaf follows, perhaps an empty one.
    pub(super) is_last: bool,
}

/// Cuts readers into leaves.
#[derive(Debug)]
pub(super) struct Chunker {
    /// How a leaf is wrapped; `None` for raw ones.
    wrap: Option<DataType>,
    cutter: Cutter,
}

#[derive(Debug)]
enum Cutter {
    /// Becomes `Fixed` at the first large file: setting up its buffers takes longer than importing a small one.
    SmallFiles {
        buffer: Vec<u8>,
        chunk_len_bytes: usize,
    },
    Fixed(FixedSize),
    Rabin {
        input: ReadAhead,
        min_len_bytes: usize,
        avg_len_bytes: usize,
    },
    Buzhash(ReadAhead),
}

impl Chunker {
    /// `params` must be valid.
    pub(super) fn new(params: &ImportParams) -> Self {
        let max_len_bytes = params.chunk_len_bytes;
        let wrap = match (params.leaf_format(), params.layout) {
            (LeafFormat::Raw, _) => None,
            // Kubo's balanced builder marks leaves as files, its trickle builder as raw.
            (LeafFormat::DagPb, Layout::Balanced) => Some(DataType::File),
            (LeafFormat::DagPb, Layout::Trickle) => Some(DataType::Raw),
        };
        let cutter = match params.boundaries {
            Boundaries::Fixed => Cutter::SmallFiles {
                buffer: vec![0; max_len_bytes.min(SMALL_FILE_LEN_BYTES)],
                chunk_len_bytes: max_len_bytes,
            },
            Boundaries::Rabin { min_len_bytes, avg_len_bytes } => {
                Cutter::Rabin { input: ReadAhead::new(max_len_bytes), min_len_bytes, avg_len_bytes }
            }
            Boundaries::Buzhash => Cutter::Buzhash(ReadAhead::new(max_len_bytes)),
        };
        Self { wrap, cutter }
    }

    /// The next leaf. The reader must stay the same until a leaf is the last.
    pub(super) fn next(&mut self, reader: &mut dyn Read) -> io::Result<Leaf> {
        match &mut self.cutter {
            Cutter::SmallFiles { buffer, chunk_len_bytes } => {
                let len = fill(reader, buffer)?;
                if len < buffer.len() {
                    let block = copied_block(self.wrap, &buffer[..len]);
                    return Ok(Leaf { block, content_len_bytes: len as u64, is_last: true });
                }
                let head = mem::take(buffer);
                self.cutter = Cutter::Fixed(FixedSize::new(self.wrap, *chunk_len_bytes));
                self.next(&mut head.as_slice().chain(reader))
            }
            Cutter::Fixed(fixed) => fixed.next(reader, self.wrap),
            Cutter::Rabin { input, min_len_bytes, avg_len_bytes } => {
                let (min, avg) = (*min_len_bytes, *avg_len_bytes);
                input.next(reader, self.wrap, |bytes| rolling::rabin(bytes, min, avg))
            }
            Cutter::Buzhash(input) => input.next(reader, self.wrap, rolling::buzhash),
        }
    }

    /// The leaf of a file that has no other one, with the file's attributes. They go elsewhere if such a
    /// leaf is not the root.
    pub(super) fn only(&self, leaf: Leaf, attributes: Attributes) -> Leaf {
        if attributes.is_empty() || self.wrap != Some(DataType::File) {
            return leaf;
        }
        // The content is followed by its length.
        let end = leaf.block.len() - number_field_len(leaf.content_len_bytes);
        let content = &leaf.block[end - leaf.content_len_bytes as usize..end];
        let message = Data::leaf(DataType::File, content).with_attributes(attributes);
        Leaf { block: message.encode_node().into(), ..leaf }
    }
}

/// Chunks of one length.
#[derive(Debug)]
struct FixedSize {
    chunk_len_bytes: usize,
    /// Where content starts in the block of a full chunk.
    content_start: usize,
    /// The block of a full chunk, but for its content.
    template: Vec<u8>,
    current: Buffer,
    spares: Arc<Spares>,
}

impl FixedSize {
    fn new(wrap: Option<DataType>, chunk_len_bytes: usize) -> Self {
        let zeros = vec![0; chunk_len_bytes];
        let (template, content_start) = match wrap {
            None => (zeros, 0),
            Some(data_type) => {
                let block = Data::leaf(data_type, &zeros).encode_node();
                // The size of the content follows it.
                let end = block.len() - number_field_len(chunk_len_bytes as u64);
                (block, end - chunk_len_bytes)
            }
        };
        let limit = (SPARE_LEN_BYTES / template.len()).max(1);
        let spares = Arc::new(Spares { free: Mutex::default(), limit });
        let current = spares.take(&template);
        Self { chunk_len_bytes, content_start, template, current, spares }
    }

    fn next(&mut self, reader: &mut dyn Read, wrap: Option<DataType>) -> io::Result<Leaf> {
        let content = self.content_start..self.content_start + self.chunk_len_bytes;
        let len = fill(reader, &mut self.current.bytes[content.clone()])?;
        let is_last = len < self.chunk_len_bytes;
        let block = if is_last {
            copied_block(wrap, &self.current.bytes[content.start..content.start + len])
        } else {
            let next = self.spares.take(&self.template);
            Bytes::from_owner(mem::replace(&mut self.current, next))
        };
        Ok(Leaf { block, content_len_bytes: len as u64, is_last })
    }
}

/// Input that is read but not cut yet. A boundary is searched only in a chunk of the maximum length or in the end of
/// the file, so the sizes of the reads cannot affect it.
#[derive(Debug)]
struct ReadAhead {
    max_len_bytes: usize,
    /// Holds at least two chunks, so that a refill moves fewer bytes than it reads.
    bytes: Vec<u8>,
    start: usize,
    end: usize,
    has_ended: bool,
}

impl ReadAhead {
    fn new(max_len_bytes: usize) -> Self {
        let bytes = vec![0; (2 * max_len_bytes).max(READ_AHEAD_LEN_BYTES_MIN)];
        Self { max_len_bytes, bytes, start: 0, end: 0, has_ended: false }
    }

    fn next(
        &mut self,
        reader: &mut dyn Read,
        wrap: Option<DataType>,
        boundary: impl FnOnce(&[u8]) -> usize,
    ) -> io::Result<Leaf> {
        if !self.has_ended && self.end - self.start < self.max_len_bytes {
            self.bytes.copy_within(self.start..self.end, 0);
            self.end -= mem::take(&mut self.start);
            self.end += fill(reader, &mut self.bytes[self.end..])?;
            self.has_ended = self.end < self.bytes.len();
        }
        let longest = &self.bytes[self.start..self.end.min(self.start + self.max_len_bytes)];
        let len = boundary(longest);
        let block = copied_block(wrap, &longest[..len]);
        self.start += len;
        let is_last = self.has_ended && self.start == self.end;
        if is_last {
            // The next call brings another file.
            self.has_ended = false;
        }
        Ok(Leaf { block, content_len_bytes: len as u64, is_last })
    }
}

fn copied_block(wrap: Option<DataType>, content: &[u8]) -> Bytes {
    match wrap {
        None => Bytes::copy_from_slice(content),
        Some(data_type) => Data::leaf(data_type, content).encode_node().into(),
    }
}

/// Reads until `chunk` is full or the reader ends.
fn fill(reader: &mut dyn Read, chunk: &mut [u8]) -> io::Result<usize> {
    let mut len = 0;
    while len < chunk.len() {
        match reader.read(&mut chunk[len..]) {
            Ok(0) => break,
            Ok(read) => len += read,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(len)
}

/// Memory that waits for its next block.
#[derive(Debug)]
struct Spares {
    free: Mutex<Vec<Vec<u8>>>,
    limit: usize,
}

impl Spares {
    fn take(self: &Arc<Self>, template: &[u8]) -> Buffer {
        // A list of buffers is whole whatever panicked beside it.
        let free = self.free.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let bytes = free.unwrap_or_else(|| template.to_vec());
        Buffer { bytes, spares: Arc::clone(self) }
    }

    fn put(&self, bytes: Vec<u8>) {
        let mut free = self.free.lock().unwrap_or_else(PoisonError::into_inner);
        if free.len() < self.limit {
            free.push(bytes);
        }
    }
}

/// A block's memory, which goes back when it is dropped.
#[derive(Debug)]
struct Buffer {
    bytes: Vec<u8>,
    spares: Arc<Spares>,
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.spares.put(mem::take(&mut self.bytes));
    }
}
