//! Following a path through blocks of any codec: names in directories, keys of maps, positions in lists, and links.

use bytes::Bytes;

use super::node::Node;
use super::resolve::look_up;
use super::shard::Place;
use super::shard_cache::ShardCache;
use super::{Flaw, ReadError};
use crate::cid::{Cid, Codec};
use crate::import::EntryKind;
use crate::ipld::{self, Found, Ipld};
use crate::name;

/// Where a path ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Terminal {
    /// The last block.
    pub cid: Cid,
    /// Its bytes.
    pub block: Bytes,
    /// Whether the path ends at a value inside that block.
    pub is_inside: bool,
    /// The block that the root and each name lead to. Shards are not among them.
    pub roots: Vec<Cid>,
    /// All blocks before the last one, in the order in which they were read.
    pub passed: Vec<Cid>,
}

/// Follows a path, block by block.
#[derive(Debug)]
pub struct PathWalk<'a> {
    names: &'a [Vec<u8>],
    cid: Cid,
    /// Set while `cid` is a shard below a HAMT's root.
    place: Option<Place>,
    /// One more than names were followed.
    roots: Vec<Cid>,
    passed: Vec<Cid>,
}

impl<'a> PathWalk<'a> {
    /// A walk that begins at `root`.
    pub fn new(root: Cid, names: &'a [Vec<u8>]) -> Self {
        Self { names, cid: root, place: None, roots: vec![root], passed: Vec::new() }
    }

    /// The block that [`PathWalk::visit`] takes next.
    pub fn needed(&self) -> Cid {
        self.cid
    }

    /// Takes the needed block; `None` if another one is needed.
    ///
    /// # Errors
    /// [`ReadError::NotFound`], or what is wrong with the block.
    pub fn visit(&mut self, block: Bytes) -> Result<Option<Terminal>, ReadError> {
        self.visit_with(block, None)
    }

    /// The same, for callers that walk the same directories often.
    ///
    /// # Errors
    /// As [`PathWalk::visit`].
    pub fn visit_with(
        &mut self,
        block: Bytes,
        cache: Option<&ShardCache>,
    ) -> Result<Option<Terminal>, ReadError> {
        let (cid, rest) = (self.cid, &self.names[self.roots.len() - 1..]);
        let Some(name) = rest.first() else { return Ok(Some(self.end(block, false))) };
        let next = match Codec::of(&cid) {
            codec if self.place.is_some() && codec != Some(Codec::DagPb) => {
                return Err(ReadError::Malformed { cid, flaw: Flaw::WrongType });
            }
            Some(Codec::DagPb) => {
                let found = self.look_up(&block, name, cache)?;
                let (next, place) = found.ok_or_else(|| self.not_found(1))?;
                self.place = place;
                next
            }
            Some(codec @ (Codec::DagCbor | Codec::DagJson | Codec::DagJose)) => {
                let value = ipld::decode_lossy(codec, &block)
                    .map_err(|e| ReadError::undecodable(cid, &e))?;
                let keys: Vec<String> =
                    rest.iter().map(|key| String::from_utf8_lossy(key).into()).collect();
                let (next, followed) = match ipld::follow(&value, &keys) {
                    Found::Value(Ipld::Link(next)) => (*next, keys.len()),
                    Found::Link { cid: next, followed } if followed > 0 => (next, followed),
                    // A block that is only a link has no keys, and a chain of them would have no limit.
                    Found::Link { .. } => return Err(self.not_found(1)),
                    Found::Nothing { followed } => return Err(self.not_found(followed)),
                    Found::Value(_) => {
                        self.roots.extend(keys.iter().map(|_| cid));
                        return Ok(Some(self.end(block, true)));
                    }
                };
                self.roots.extend((1..followed).map(|_| cid));
                next
            }
            Some(Codec::Raw | Codec::Cbor | Codec::Json) | None => return Err(self.not_found(1)),
        };
        self.passed.push(cid);
        self.roots.extend(self.place.is_none().then_some(next));
        self.cid = next;
        Ok(None)
    }

    fn look_up(
        &self,
        block: &[u8],
        name: &[u8],
        cache: Option<&ShardCache>,
    ) -> Result<Option<(Cid, Option<Place>)>, ReadError> {
        let Self { cid, place, .. } = *self;
        if let Some(found) = cache.and_then(|cache| cache.look_up(&cid, block, place, name)) {
            return Ok(Some(found));
        }
        let node = Node::decode(cid, block)?;
        let is_directory = place.is_some() || node.kind(cid)? == EntryKind::Directory;
        let found = if is_directory { look_up(cid, &node, place, name)? } else { None };
        if let (Some(cache), Node::DagPb(node), Some(_)) = (cache, &node, &found) {
            cache.insert(cid, block, node, place);
        }
        Ok(found)
    }

    fn end(&mut self, block: Bytes, is_inside: bool) -> Terminal {
        let (roots, passed) = (self.roots.clone(), std::mem::take(&mut self.passed));
        Terminal { cid: self.cid, block, is_inside, roots, passed }
    }

    /// The name that is so many further on does not exist.
    fn not_found(&self, further: usize) -> ReadError {
        let names = self.names.iter().take(self.roots.len() - 1 + further);
        ReadError::NotFound {
            path: names.map(|name| name::text(name)).collect::<Vec<_>>().join("/"),
        }
    }
}
