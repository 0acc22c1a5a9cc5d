//! One node of a file in editable form, and the way to and from its block.

use bytes::Bytes;

use super::MfsError;
use super::blocks::{Link, encode, fetch};
use crate::cid::{Block, Cid, CidBuilder, CidFormat, Codec, is_inlined};
use crate::import::{BlockSink, EntryKind};
use crate::limits::MAX_FILE_DEPTH;
use crate::read::node::Node;
use crate::read::{BlockSource, Flaw, ReadError};
use crate::unixfs::{Data, DataType, Mtime};

/// A child of a file node.
#[derive(Debug, Clone, Copy)]
pub(super) struct Part {
    pub(super) link: Link,
    pub(super) size_bytes: u64,
}

impl Part {
    pub(super) fn is_raw(&self) -> bool {
        Codec::of(&self.link.cid) == Some(Codec::Raw)
    }
}

/// A node of a file: its own content, followed by that of its parts.
#[derive(Debug, Clone)]
pub(super) struct FileNode {
    pub(super) builder: CidBuilder,
    /// `None` for a raw block.
    pub(super) data_type: Option<DataType>,
    /// Absent and empty content are encoded differently.
    pub(super) content: Option<Vec<u8>>,
    pub(super) parts: Vec<Part>,
    pub(super) mode: Option<u32>,
    pub(super) mtime: Option<Mtime>,
}

impl FileNode {
    pub(super) const fn empty(builder: CidBuilder) -> Self {
        let data_type = Some(DataType::File);
        Self { builder, data_type, content: None, parts: Vec::new(), mode: None, mtime: None }
    }

    /// A new leaf. Kubo's trickle builder gives dag-pb leaves the type `Raw`.
    pub(super) fn leaf(builder: CidBuilder, raw: bool, content: Vec<u8>) -> Self {
        let data_type = (!raw).then_some(DataType::Raw);
        Self { data_type, content: Some(content), ..Self::empty(builder) }
    }

    pub(super) fn decode(cid: Cid, block: &[u8]) -> Result<Self, ReadError> {
        let builder = CidBuilder::like(&cid);
        let node = Node::decode(cid, block)?;
        if node.kind(cid)? != EntryKind::File {
            return Err(ReadError::Malformed { cid, flaw: Flaw::WrongType });
        }
        let Node::DagPb(node) = node else { return Ok(Self::leaf(builder, true, block.to_vec())) };
        node.content_len_bytes(cid)?;
        if node.links.len() != node.data.blocksizes.len() {
            return Err(ReadError::Malformed { cid, flaw: Flaw::BlockSizes });
        }
        let mut parts = Vec::with_capacity(node.links.len());
        for (link, size_bytes) in node.links.iter().zip(&node.data.blocksizes) {
            parts.push(Part { link: Link::found(cid, link)?, size_bytes: *size_bytes });
        }
        let Data { data_type, data, mode, mtime, .. } = node.data;
        let content = data.map(<[u8]>::to_vec);
        Ok(Self { builder, data_type: Some(data_type), content, parts, mode, mtime })
    }

    pub(super) fn own_len_bytes(&self) -> u64 {
        self.content.as_ref().map_or(0, Vec::len) as u64
    }

    pub(super) fn size_bytes(&self) -> u64 {
        let sizes = self.parts.iter().map(|part| part.size_bytes);
        sizes.fold(self.own_len_bytes(), u64::saturating_add)
    }

    /// Updates the modification time if the node has one.
    pub(super) fn touch(&mut self, now: Option<Mtime>) {
        self.mtime = self.mtime.map(|earlier| now.unwrap_or(earlier));
    }

    /// The node without content. As in Kubo, the first leaf with content remains as an empty one, and so does everything
    /// before it. `depth` counts the nodes above.
    pub(super) fn truncated(mut self, io: &mut FileIo<'_>, depth: usize) -> Result<Self, MfsError> {
        self.content = self.content.take().map(|_| Vec::new());
        if self.parts.is_empty() && self.data_type.is_some() {
            // Kubo builds a new node here, which has the default format.
            self.builder = CidBuilder::new(CidFormat::V0);
            self.touch(io.now);
        }
        if let Some(index) = self.parts.iter().position(|part| part.size_bytes > 0) {
            let part = self.parts[index];
            let child = if part.is_raw() {
                Self::leaf(CidBuilder::like(&part.link.cid), true, Vec::new())
            } else {
                io.load(part, depth + 1)?.truncated(io, depth + 1)?
            };
            self.parts.truncate(index);
            self.parts.push(io.save(child)?);
        }
        Ok(self)
    }
}

/// The source and sink of one call of a writer.
pub(super) struct FileIo<'a> {
    pub(super) source: &'a dyn BlockSource,
    pub(super) sink: &'a dyn BlockSink,
    /// The last saved leaf and the nodes saved since. The next phase of a write starts from these, so a writer never
    /// depends on the source for its own blocks.
    pub(super) recent: &'a mut Vec<Block>,
    pub(super) now: Option<Mtime>,
}

impl FileIo<'_> {
    /// Reads a part that has `depth` nodes above it.
    pub(super) fn load(&self, part: Part, depth: usize) -> Result<FileNode, MfsError> {
        let cid = part.link.cid;
        if depth > MAX_FILE_DEPTH {
            return Err(ReadError::Malformed { cid, flaw: Flaw::TooDeep }.into());
        }
        let block = match self.recent.iter().find(|block| block.cid == cid) {
            Some(block) => block.data.clone(),
            None => fetch(self.source, cid)?,
        };
        let node = FileNode::decode(cid, &block)?;
        let (declared_bytes, actual_bytes) = (part.size_bytes, node.size_bytes());
        if declared_bytes != actual_bytes {
            return Err(ReadError::SizeMismatch { cid, declared_bytes, actual_bytes }.into());
        }
        Ok(node)
    }

    /// Gives a node to the sink.
    pub(super) fn save(&mut self, node: FileNode) -> Result<Part, MfsError> {
        let size_bytes = node.size_bytes();
        if node.parts.is_empty() {
            self.recent.clear();
        }
        let (link, data) = if let Some(data_type) = node.data_type {
            let message = Data {
                data: node.content.as_deref(),
                filesize: Some(size_bytes),
                blocksizes: node.parts.iter().map(|part| part.size_bytes).collect(),
                mode: node.mode,
                mtime: node.mtime,
                ..Data::new(data_type)
            };
            let links: Vec<_> = node.parts.iter().map(|part| part.link.named(&[])).collect();
            encode(node.builder, &links, &message)?
        } else {
            let data = Bytes::from(node.content.unwrap_or_default());
            (Link { cid: node.builder.cid(Codec::Raw, &data), tsize: size_bytes }, data)
        };
        if !is_inlined(&link.cid) {
            let block = Block { cid: link.cid, data };
            self.sink.put(block.clone())?;
            self.recent.push(block);
        }
        Ok(Part { link, size_bytes })
    }
}
