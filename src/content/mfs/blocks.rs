//! Where an edit reads blocks, and where new ones wait for the flush.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::{MfsError, Stat};
use crate::cid::{Block, Cid, CidBuilder, Codec, identity_data};
use crate::dag_pb::{self, FoundLink, PbLink};
use crate::import::EntryKind;
use crate::limits::{MAX_BLOCK_LEN_BYTES, MAX_LINKS_PER_NODE};
use crate::profile::ImportParams;
use crate::read::node::Node;
use crate::read::{BlockSource, ReadError};
use crate::unixfs::{Attributes, Data, MODE_BITS};

/// Superseded blocks are tolerated up to this size, so that a small tree is never pruned.
const SUPERSEDED_LEN_BYTES: usize = 4 * 1024 * 1024;

/// What a parent stores about a child.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Link {
    pub(super) cid: Cid,
    pub(super) tsize: u64,
}

impl Link {
    /// A link that was found in the block `parent`.
    pub(super) fn found(parent: Cid, link: &FoundLink<'_>) -> Result<Self, ReadError> {
        let cid = *link.cid.as_ref().map_err(|error| ReadError::link(parent, error))?;
        Ok(Self { cid, tsize: link.tsize.unwrap_or(0) })
    }

    /// Kubo always writes the name and the size, even if they are empty.
    pub(super) const fn named(self, name: &[u8]) -> PbLink<'_> {
        PbLink { cid: self.cid, name: Some(name), tsize: Some(self.tsize) }
    }
}

/// Copying a directory into itself doubles its size. Go cannot decode a size above `i64::MAX`, so the sum stops there.
fn cumulative_size(block: &[u8], tsizes: impl Iterator<Item = Option<u64>>) -> u64 {
    tsizes.flatten().fold(block.len() as u64, u64::saturating_add).min(i64::MAX.cast_unsigned())
}

/// Encodes and hashes a dag-pb node.
pub(super) fn encode(
    builder: CidBuilder,
    links: &[PbLink<'_>],
    message: &Data<'_>,
) -> Result<(Link, Bytes), MfsError> {
    let block = dag_pb::encode(links, Some(&message.encode()));
    if block.len() > MAX_BLOCK_LEN_BYTES || links.len() > MAX_LINKS_PER_NODE {
        return Err(MfsError::NodeTooLarge { len_bytes: block.len() });
    }
    let tsize = cumulative_size(&block, links.iter().map(|link| link.tsize));
    Ok((Link { cid: builder.cid(Codec::DagPb, &block), tsize }, block.into()))
}

/// The block from `source`, or from the CID itself.
pub(super) fn fetch(source: &dyn BlockSource, cid: Cid) -> Result<Bytes, MfsError> {
    if let Some(block) = identity_data(&cid) {
        return Ok(block);
    }
    let found = source.get(&cid).map_err(|source| ReadError::Source { cid, source })?;
    found.ok_or(MfsError::Missing { cid })
}

/// Describes the root block of an entry.
pub(super) fn describe(cid: Cid, block: &[u8]) -> Result<Stat, ReadError> {
    let node = Node::decode(cid, block)?;
    let kind = node.kind(cid)?;
    let Node::DagPb(node) = node else {
        let size_bytes = block.len() as u64;
        let attributes = Attributes::default();
        return Ok(Stat {
            cid,
            kind,
            size_bytes,
            dag_size_bytes: size_bytes,
            links: 0,
            attributes,
        });
    };
    let size_bytes = match kind {
        EntryKind::Directory => 0,
        EntryKind::File => node.content_len_bytes(cid)?,
        EntryKind::Symlink => node.data.data.map_or(0, <[u8]>::len) as u64,
    };
    let dag_size_bytes = cumulative_size(block, node.links.iter().map(|link| link.tsize));
    let mode = node.data.mode.map(|mode| mode & MODE_BITS);
    let attributes = Attributes { mode, mtime: node.data.mtime };
    Ok(Stat { cid, kind, size_bytes, dag_size_bytes, links: node.links.len(), attributes })
}

/// The blocks that edits have made since the last flush.
#[derive(Debug, Clone, Default)]
pub(super) struct Pending {
    blocks: BTreeMap<Cid, Bytes>,
    len_bytes: usize,
    /// `len_bytes` after the last pruning.
    live_len_bytes: usize,
}

impl Pending {
    /// Takes the blocks of an edit that led to `root`. Superseded blocks are dropped whenever the size has doubled.
    pub(super) fn extend(&mut self, added: BTreeMap<Cid, Bytes>, root: Cid) {
        self.len_bytes += added.values().map(Bytes::len).sum::<usize>();
        self.blocks.extend(added);
        if self.len_bytes > 2 * self.live_len_bytes + SUPERSEDED_LEN_BYTES
            && let Ok(live) = self.reachable(root)
        {
            self.len_bytes = live.iter().map(|block| block.data.len()).sum();
            self.live_len_bytes = self.len_bytes;
            self.blocks = live.into_iter().map(|block| (block.cid, block.data)).collect();
        }
    }

    /// The blocks below and including `root`, each once and after its children.
    pub(super) fn reachable(&self, root: Cid) -> Result<Vec<Block>, ReadError> {
        let mut ordered = Vec::new();
        let mut seen = BTreeSet::new();
        let mut stack = vec![(root, false)];
        while let Some((cid, children_done)) = stack.pop() {
            let Some(data) = self.blocks.get(&cid) else { continue };
            if children_done {
                ordered.push(Block { cid, data: data.clone() });
            } else if seen.insert(cid) {
                stack.push((cid, true));
                dag_pb::scan_strictly(data, |link| stack.push((link.cid, false)))
                    .map_err(|source| ReadError::DagPb { cid, source: Box::new(source) })?;
            }
        }
        Ok(ordered)
    }
}

/// The blocks that one edit sees. Its own are kept apart, so that a failure discards them.
pub(super) struct Blocks<'a> {
    pub(super) params: ImportParams,
    pub(super) source: &'a dyn BlockSource,
    pub(super) pending: &'a Pending,
    pub(super) added: BTreeMap<Cid, Bytes>,
}

impl Blocks<'_> {
    pub(super) fn get(&self, cid: Cid) -> Result<Bytes, MfsError> {
        match self.added.get(&cid).or_else(|| self.pending.blocks.get(&cid)) {
            Some(block) => Ok(block.clone()),
            None => fetch(self.source, cid),
        }
    }

    pub(super) fn stat(&self, cid: Cid) -> Result<Stat, MfsError> {
        Ok(describe(cid, &self.get(cid)?)?)
    }

    /// What `cid` is the root of. A raw block is a file, and is not read.
    pub(super) fn kind(&self, cid: Cid) -> Result<EntryKind, MfsError> {
        if Codec::of(&cid) == Some(Codec::Raw) {
            return Ok(EntryKind::File);
        }
        let block = self.get(cid)?;
        let kind = Node::decode(cid, &block)?.kind(cid)?;
        Ok(kind)
    }

    pub(super) fn add(
        &mut self,
        builder: CidBuilder,
        links: &[PbLink<'_>],
        message: &Data<'_>,
    ) -> Result<Link, MfsError> {
        let (link, block) = encode(builder, links, message)?;
        self.added.insert(link.cid, block);
        Ok(link)
    }
}
