//! Which blocks a partial CAR has, depth first: those of a path, then one block, one entity or a whole DAG.

use std::ops::Range;

use super::node::Node;
use super::path::Terminal;
use super::shard::{Place, Shard, Target};
use super::{Flaw, ReadError};
use crate::cid::{Cid, Codec};
use crate::hash::IDENTITY;
use crate::links::links;
use crate::unixfs::DataType;
use crate::walk::{Frontier, Visited};

/// Levels that have links left, at about 200 bytes each.
const DEPTH_MAX: usize = 250_000;

/// The flag of a block that was selected with all that is below it.
const WHOLE: u64 = 1;
/// The flag of a shard. Each entry has one place, so no shard comes twice. A few that did would unfold without end.
const SHARD: u64 = 2;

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
pub(super) enum Below {
    Nothing,
    All,
    Entity(ByteSpan),
    /// These bytes of the part of a file that the block stands for.
    Bytes(Range<u64>),
    Shards(Place),
}

impl From<Scope> for Below {
    fn from(scope: Scope) -> Self {
        match scope {
            Scope::Block => Self::Nothing,
            Scope::Entity(span) => Self::Entity(span),
            Scope::All => Self::All,
        }
    }
}

/// The blocks of a request, in order. Ask for [`Selection::needed`], and hand it to [`Selection::visit`].
#[derive(Debug)]
pub struct Selection {
    /// As it came from the frontier.
    next: Option<((Cid, Below), Option<usize>)>,
    frontier: Frontier<Vec<(Cid, Below)>>,
    visited: Visited,
    has_duplicates: bool,
}

impl Selection {
    /// Selects the blocks of a path, and `scope` at its end.
    pub fn new(path: &Terminal, scope: Scope, has_duplicates: bool, visited: Visited) -> Self {
        let passed = path.passed.iter().map(|cid| (*cid, Below::Nothing));
        let mut frontier = Frontier::default();
        // Only the last of these has links to follow, so none is dropped, and their parent is never read.
        frontier.push(
            (path.cid, Below::Nothing),
            passed.chain([(path.cid, scope.into())]).collect(),
            None,
        );
        Self { next: frontier.pop(), frontier, visited, has_duplicates }
    }

    /// The next block; `None` at the end.
    pub fn needed(&self) -> Option<Cid> {
        self.next.as_ref().map(|((cid, _), _)| *cid)
    }

    /// Takes the needed block, and says whether it belongs in the CAR.
    ///
    /// # Errors
    /// What is wrong with the block, [`ReadError::TooManyBlocks`] or [`ReadError::Scratch`].
    pub fn visit(&mut self, block: &[u8]) -> Result<bool, ReadError> {
        let Some(((cid, below), rest)) = self.next.take() else { return Ok(false) };
        let is_selected = rest.is_none() && self.select(cid, &below)?;
        self.frontier.push((cid, below.clone()), children(cid, block, below)?, rest);
        if self.frontier.depth() > DEPTH_MAX {
            return Err(ReadError::TooManyBlocks);
        }
        self.next = self.frontier.pop();
        while let Some(((cid, Below::All), None)) = &self.next
            && !self.has_duplicates
            && self.visited.get(cid)?.is_some_and(|flags| flags & WHOLE != 0)
        {
            self.next = self.frontier.pop();
        }
        // An inline block is part of the link to it.
        Ok(is_selected && cid.hash().code() != IDENTITY)
    }

    /// Records a visit, and returns `false` for an unwanted duplicate.
    fn select(&mut self, cid: Cid, below: &Below) -> Result<bool, ReadError> {
        let flags = match below {
            Below::Shards(_) => SHARD,
            _ if self.has_duplicates => return Ok(true),
            Below::All => WHOLE,
            _ if Codec::of(&cid) == Some(Codec::Raw) => WHOLE,
            _ => 0,
        };
        let before = self.visited.get(&cid)?;
        let known = before.unwrap_or(0);
        if known & flags & SHARD != 0 {
            return Err(ReadError::Malformed { cid, flaw: Flaw::ShardPlace });
        }
        self.visited.set(&cid, known | flags)?;
        Ok(self.has_duplicates || before.is_none())
    }
}

pub(super) fn children(
    cid: Cid,
    block: &[u8],
    below: Below,
) -> Result<Vec<(Cid, Below)>, ReadError> {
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
