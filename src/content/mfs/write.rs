//! Streamed writes to one file: truncate, fill a gap, overwrite, append.

use std::mem;

use super::append::Appender;
use super::blocks::Link;
use super::file::{FileIo, FileNode};
use super::overwrite::Overwriter;
use super::{MfsError, MfsPath, WriteOptions};
use crate::cid::{Block, Cid, CidBuilder, Version};
use crate::import::BlockSink;
use crate::limits::MAX_WRITE_GAP_BYTES;
use crate::profile::ImportParams;
use crate::read::BlockSource;
use crate::unixfs::{MODE_BITS, Mtime};

/// The leaf size with which Kubo fills a gap.
const GAP_LEAF_LEN_BYTES: u64 = 4096;

/// A write in progress. It is `Send`, and holds one chunk and one path of file nodes.
///
/// After [`MfsError::Missing`], repeat the call with the same data. After any other error, drop the writer.
#[derive(Debug)]
pub struct FileWriter {
    path: MfsPath,
    base: Option<Cid>,
    file: OpenFile,
    recent: Vec<Block>,
    /// Bytes that the count still allows.
    remaining_bytes: u64,
    /// Bytes of the current call's data that were written before a block was missing.
    written_len_bytes: usize,
}

/// A complete file whose blocks are in the sink, for [`super::Tree::finish_write`].
#[derive(Debug, Clone)]
pub struct WrittenFile {
    pub(super) path: MfsPath,
    pub(super) options: WriteOptions,
    /// The file that the write started from.
    pub(super) base: Option<Cid>,
    pub(super) link: Link,
}

#[derive(Debug)]
struct OpenFile {
    options: WriteOptions,
    params: ImportParams,
    /// The format of the file before the write, which new nodes get.
    builder: CidBuilder,
    raw_leaves: bool,
    phase: Phase,
}

/// A phase is replaced only when the next has all its blocks, so a missing block loses nothing.
#[derive(Debug)]
enum Phase {
    Truncate(FileNode),
    Seek(FileNode),
    Overwrite(Overwriter),
    /// The position is at the end of the file, and nothing was appended yet.
    End(FileNode),
    /// The appender, and the content of the next leaf.
    Append(Appender, Vec<u8>),
}

impl FileWriter {
    pub(super) fn new(
        path: MfsPath,
        options: WriteOptions,
        params: ImportParams,
        base: Option<Cid>,
        root: FileNode,
    ) -> Result<Self, MfsError> {
        let size_bytes = if options.truncate { 0 } else { root.size_bytes() };
        let gap_bytes = options.offset.saturating_sub(size_bytes);
        if gap_bytes > MAX_WRITE_GAP_BYTES {
            return Err(MfsError::GapTooLarge { gap_bytes, limit_bytes: MAX_WRITE_GAP_BYTES });
        }
        let builder = root.builder;
        let raw_leaves = options.raw_leaves.unwrap_or(builder.format.version == Version::V1);
        let truncates = options.truncate && root.size_bytes() > 0;
        let phase = if truncates { Phase::Truncate(root) } else { Phase::Seek(root) };
        let options = WriteOptions { now: options.now.map(Mtime::normalized), ..options };
        Ok(Self {
            path,
            base,
            file: OpenFile { options, params, builder, raw_leaves, phase },
            recent: Vec::new(),
            remaining_bytes: options.count.unwrap_or(u64::MAX),
            written_len_bytes: 0,
        })
    }

    /// Takes the next bytes. How the data is divided into calls does not affect the CID.
    ///
    /// # Errors
    /// [`MfsError::Missing`], [`MfsError::Read`], [`MfsError::Sink`], [`MfsError::NodeTooLarge`].
    pub fn write(
        &mut self,
        data: &[u8],
        source: &dyn BlockSource,
        sink: &dyn BlockSink,
    ) -> Result<(), MfsError> {
        let data = &data[..self.remaining_bytes.min(data.len() as u64) as usize];
        let mut io = FileIo { source, sink, recent: &mut self.recent, now: self.file.options.now };
        while self.written_len_bytes < data.len() {
            self.written_len_bytes += self.file.step(&mut io, &data[self.written_len_bytes..])?;
        }
        self.written_len_bytes = 0;
        self.remaining_bytes -= data.len() as u64;
        Ok(())
    }

    /// Ends the data, and gives the remaining blocks to `sink`. Do not write afterwards.
    ///
    /// # Errors
    /// As [`Self::write`].
    pub fn finish(
        &mut self,
        source: &dyn BlockSource,
        sink: &dyn BlockSink,
    ) -> Result<WrittenFile, MfsError> {
        let options = self.file.options;
        let mut io = FileIo { source, sink, recent: &mut self.recent, now: options.now };
        let root = self.file.finish(&mut io)?;
        let is_plain = root.own_len_bytes() == 0
            && root.mtime.is_none()
            && root.mode.unwrap_or(0) & MODE_BITS == 0;
        let link = match root.parts.first().copied() {
            // A file of one raw leaf is that leaf, as it is after `add`.
            Some(only)
                if root.parts.len() == 1 && only.is_raw() && is_plain && self.file.raw_leaves =>
            {
                Link { cid: only.link.cid, tsize: only.size_bytes }
            }
            _ => io.save(root)?.link,
        };
        Ok(WrittenFile { path: self.path.clone(), options, base: self.base, link })
    }
}

impl WrittenFile {
    /// The file's new root.
    pub const fn cid(&self) -> Cid {
        self.link.cid
    }
}

impl OpenFile {
    /// Writes the start of `data` and returns its length, or enters the next phase and returns 0.
    fn step(&mut self, io: &mut FileIo<'_>, data: &[u8]) -> Result<usize, MfsError> {
        self.phase = match &mut self.phase {
            Phase::Truncate(root) => Phase::Seek(root.clone().truncated(io, 0)?),
            Phase::Seek(root) => {
                let root = root.clone();
                self.seek(io, root)?
            }
            Phase::Overwrite(overwriter) => {
                if !overwriter.is_at_end() {
                    return overwriter.write(io, data);
                }
                Phase::End(overwriter.finish(io)?)
            }
            Phase::End(root) => {
                let root = root.clone();
                Phase::Append(self.appender(io, root)?, Vec::new())
            }
            Phase::Append(appender, chunk) => {
                let len = data.len().min(self.params.chunk_len_bytes - chunk.len());
                chunk.extend_from_slice(&data[..len]);
                if chunk.len() == self.params.chunk_len_bytes {
                    let leaf = appender.save_leaf(io, mem::take(chunk))?;
                    appender.push(io, leaf)?;
                }
                return Ok(len);
            }
        };
        Ok(0)
    }

    fn appender(&self, io: &mut FileIo<'_>, root: FileNode) -> Result<Appender, MfsError> {
        Appender::new(io, root, self.builder, self.raw_leaves, self.params.max_links_per_node)
    }

    /// Goes to the offset, and appends zeros if that is past the end.
    fn seek(&self, io: &mut FileIo<'_>, root: FileNode) -> Result<Phase, MfsError> {
        let gap_bytes = self.options.offset.saturating_sub(root.size_bytes());
        if gap_bytes == 0 {
            return Ok(Phase::Overwrite(Overwriter::new(root, self.options.offset)));
        }
        let mut appender = self.appender(io, root)?;
        let full = (GAP_LEAF_LEN_BYTES, gap_bytes / GAP_LEAF_LEN_BYTES);
        for (len_bytes, count) in [full, (gap_bytes % GAP_LEAF_LEN_BYTES, 1)] {
            if len_bytes > 0 && count > 0 {
                let leaf = appender.save_leaf(io, vec![0; len_bytes as usize])?;
                (0..count).try_for_each(|_| appender.push(io, leaf))?;
            }
        }
        appender.finish(io).map(Phase::End)
    }

    /// Saves every node but the root, and returns that.
    fn finish(&mut self, io: &mut FileIo<'_>) -> Result<FileNode, MfsError> {
        loop {
            match &mut self.phase {
                // A write without data still truncates and fills the gap.
                Phase::Truncate(_) | Phase::Seek(_) => {
                    self.step(io, &[])?;
                }
                Phase::Overwrite(overwriter) => return overwriter.finish(io),
                Phase::End(root) => return Ok(root.clone()),
                Phase::Append(appender, chunk) => {
                    if !chunk.is_empty() {
                        let leaf = appender.save_leaf(io, mem::take(chunk))?;
                        appender.push(io, leaf)?;
                    }
                    return appender.finish(io);
                }
            }
        }
    }
}
