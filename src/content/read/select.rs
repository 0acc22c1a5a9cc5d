//! Which blocks a partial CAR has, depth first: those of a path, then one block, one entity or a whole DAG.

use std::collections::BTreeSet;
use std::ops::Range;

use super::node::Node;
use super::path::Terminal;
use super::shard::{Place, Shard, Target};
use super::{Flaw, ReadError};
use crate::cid::{Cid, Codec};
use crate::hash::IDENTITY;
use crate::links::links;
use crate::unixfs::DataType;

/// Blocks that are remembered so that none is sent twice, at about 30 bytes each.
const SEEN_MAX: usize = 4_000_000;
/// Links that wait for their turn, at about 200 bytes each.
const PENDING_MAX: usize = 250_000;

/// What is selected at the end of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Its block.
    Block,
    /// What is needed to read it: a file or the bytes of it, all shards of a directory, otherwise its block.
    Entity(ByteSpan),
    /// Everything that it links to.
    All,
}

/// Bytes of a file, both ends included. A negative number counts from the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ByteSpan {
    /// The first byte.
    pub from: i64,
    /// The last byte.
    pub to: i64,
}

impl ByteSpan {
    /// A whole file.
    pub const WHOLE: Self = Self { from: 0, to: -1 };

    fn of(self, size_bytes: u64) -> Range<u64> {
        let at = |offset: i64| u64::try_from(offset).ok().or(size_bytes.checked_add_signed(offset));
        at(self.from).unwrap_or(0)
            ..at(self.to).map_or(0, |last| last.saturating_add(1).min(size_bytes))
    }
}

/// What to select below a block.
#[derive(Clone, Debug)]
enum Below {
    Nothing,
    All,
    Entity(ByteSpan),
    /// These bytes of the part of a file that the block stands for.
    Bytes(Range<u64>),
    Shards(Place),
}

/// The blocks of a request, in order. Ask for [`Selection::upcoming`], and hand the first to [`Selection::visit`].
#[derive(Debug)]
pub struct Selection {
    /// The next one last.
    pending: Vec<(Cid, Below)>,
    /// Blocks that were selected, and those with all that is below them; `None` if duplicates are wanted.
    seen: Option<(BTreeSet<u128>, BTreeSet<u128>)>,
    /// Each entry has one place, so no shard comes twice. A few that did would unfold without end.
    shards: BTreeSet<u128>,
}

fn fingerprint(cid: &Cid) -> u128 {
    let digest = blake3::hash(&cid.to_bytes());
    digest.as_bytes().first_chunk().copied().map_or(0, u128::from_le_bytes)
}

impl Selection {
    /// Selects the blocks of a path, and `scope` at its end.
    pub fn new(path: &Terminal, scope: Scope, has_duplicates: bool) -> Self {
        let below = match scope {
            Scope::Block => Below::Nothing,
            Scope::Entity(span) => Below::Entity(span),
            Scope::All => Below::All,
        };
        let passed = path.passed.iter().rev().map(|cid| (*cid, Below::Nothing));
        let pending = [(path.cid, below)].into_iter().chain(passed).collect();
        Self { pending, seen: (!has_duplicates).then(Default::default), shards: BTreeSet::new() }
    }

    /// The blocks that come next, as far as they are known. It is empty at the end.
    pub fn upcoming(&self) -> impl Iterator<Item = Cid> {
        self.pending.iter().rev().map(|(cid, _)| *cid)
    }

    /// Takes the first of the upcoming blocks, and says whether it belongs in the CAR.
    ///
    /// # Errors
    /// What is wrong with the block, or [`ReadError::TooManyBlocks`].
    pub fn visit(&mut self, block: &[u8]) -> Result<bool, ReadError> {
        let Some((cid, below)) = self.pending.pop() else { return Ok(false) };
        if matches!(below, Below::Shards(_)) && !self.shards.insert(fingerprint(&cid)) {
            return Err(ReadError::Malformed { cid, flaw: Flaw::ShardPlace });
        }
        // An inline block is part of the link to it.
        let mut is_selected = cid.hash().code() != IDENTITY;
        if let Some((selected, whole)) = &mut self.seen {
            is_selected &= selected.insert(fingerprint(&cid));
            if matches!(below, Below::All) && Codec::of(&cid) != Some(Codec::Raw) {
                whole.insert(fingerprint(&cid));
            }
        }
        let children = children(cid, block, below)?;
        self.pending.extend(children.into_iter().rev());
        let Some((selected, whole)) = &self.seen else { return self.within(0, is_selected) };
        let is_done = |(cid, below): &mut (Cid, Below)| {
            let done = if Codec::of(cid) == Some(Codec::Raw) { selected } else { whole };
            matches!(below, Below::All) && done.contains(&fingerprint(cid))
        };
        while self.pending.pop_if(is_done).is_some() {}
        self.within(selected.len() + whole.len(), is_selected)
    }

    fn within(&self, seen: usize, is_selected: bool) -> Result<bool, ReadError> {
        let fits = seen + self.shards.len() <= SEEN_MAX && self.pending.len() <= PENDING_MAX;
        if fits { Ok(is_selected) } else { Err(ReadError::TooManyBlocks) }
    }
}

fn children(cid: Cid, block: &[u8], below: Below) -> Result<Vec<(Cid, Below)>, ReadError> {
    if let Below::All = below {
        let all = links(&cid, block).map_err(|error| ReadError::undecodable(cid, &error))?;
        return Ok(all.into_iter().map(|cid| (cid, Below::All)).collect());
    }
    let node = match (Node::decode(cid, block), &below) {
        (_, Below::Nothing) | (Ok(Node::Raw(_)), _) | (Err(_), Below::Entity(_)) => {
            return Ok(Vec::new());
        }
        (Ok(Node::DagPb(node)), _) => node,
        (Err(error), _) => return Err(error),
    };
    let linked = |link: &Result<Cid, _>| link.clone().map_err(|error| ReadError::link(cid, &error));
    let shards = |place| {
        let below = Shard::decode(cid, &node, place)?.links.into_iter().filter_map(|link| {
            let Target::Shard(place) = link.target else { return None };
            Some(linked(&link.cid).map(|cid| (cid, Below::Shards(place))))
        });
        below.collect()
    };
    let wanted = match (below, node.data.data_type) {
        (Below::Shards(place), _) => return shards(Some(place)),
        (Below::Entity(_), DataType::HamtShard) => return shards(None),
        (Below::Entity(span), DataType::File | DataType::Raw) => {
            span.of(node.content_len_bytes(cid)?)
        }
        (Below::Bytes(range), DataType::File | DataType::Raw) => range,
        _ => return Ok(Vec::new()),
    };
    if node.links.len() != node.data.blocksizes.len() {
        return Err(ReadError::Malformed { cid, flaw: Flaw::BlockSizes });
    }
    let (mut parts, mut start) = (Vec::new(), node.data.data.map_or(0, <[u8]>::len) as u64);
    for (link, size_bytes) in node.links.iter().zip(&node.data.blocksizes) {
        let end = start.saturating_add(*size_bytes);
        if wanted.start <= start && end <= wanted.end {
            parts.push((linked(&link.cid)?, Below::All));
        } else if wanted.start.max(start) < wanted.end.min(end) {
            let range = wanted.start.saturating_sub(start)..wanted.end.min(end) - start;
            parts.push((linked(&link.cid)?, Below::Bytes(range)));
        }
        start = end;
    }
    Ok(parts)
}
