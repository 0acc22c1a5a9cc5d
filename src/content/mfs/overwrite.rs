//! Replacing bytes inside a file. The shape of the DAG stays the same.

use super::MfsError;
use super::file::{FileIo, FileNode};

/// A node on the path to the write position.
#[derive(Debug)]
struct OpenNode {
    node: FileNode,
    /// The offsets in the file of its first byte and of the byte after its last.
    start: u64,
    end: u64,
    /// Its index among the parts of its parent.
    index: usize,
}

/// The path from the root to the write position.
#[derive(Debug)]
pub(super) struct Overwriter {
    root: OpenNode,
    below: Vec<OpenNode>,
    position: u64,
}

impl Overwriter {
    pub(super) fn new(root: FileNode, position: u64) -> Self {
        let end = root.size_bytes();
        Self { root: OpenNode { node: root, start: 0, end, index: 0 }, below: Vec::new(), position }
    }

    pub(super) const fn is_at_end(&self) -> bool {
        self.position >= self.root.end
    }

    /// Writes the start of `data` into one node, and returns how many bytes fit. The position must be before the end.
    /// After [`MfsError::Missing`] nothing was written.
    pub(super) fn write(&mut self, io: &mut FileIo<'_>, data: &[u8]) -> Result<usize, MfsError> {
        let position = self.position;
        while self.below.last().is_some_and(|open| open.end <= position) {
            self.close_last(io)?;
        }
        loop {
            let depth = self.below.len() + 1;
            let OpenNode { node, start, .. } = self.last();
            let mut part_start = *start + node.own_len_bytes();
            if position < part_start {
                node.touch(io.now);
                let rest =
                    &mut node.content.get_or_insert_default()[(position - *start) as usize..];
                let len = rest.len().min(data.len());
                rest[..len].copy_from_slice(&data[..len]);
                self.position += len as u64;
                return Ok(len);
            }
            // The sizes of the parts add up to the node's, so one of them has the position.
            let mut index = 0;
            while part_start + node.parts[index].size_bytes <= position {
                part_start += node.parts[index].size_bytes;
                index += 1;
            }
            let part = node.parts[index];
            let end = part_start + part.size_bytes;
            self.below.push(OpenNode {
                node: io.load(part, depth)?,
                start: part_start,
                end,
                index,
            });
        }
    }

    /// Saves every node but the root, and returns that.
    pub(super) fn finish(&mut self, io: &mut FileIo<'_>) -> Result<FileNode, MfsError> {
        while !self.below.is_empty() {
            self.close_last(io)?;
        }
        Ok(self.root.node.clone())
    }

    fn last(&mut self) -> &mut OpenNode {
        self.below.last_mut().unwrap_or(&mut self.root)
    }

    fn close_last(&mut self, io: &mut FileIo<'_>) -> Result<(), MfsError> {
        if let Some(closed) = self.below.pop() {
            // Kubo keeps the size in the link, even if a new time changed the length of the block.
            let cid = io.save(closed.node)?.link.cid;
            self.last().node.parts[closed.index].link.cid = cid;
        }
        Ok(())
    }
}
