//! Walking whole DAGs: for transfer, garbage collection and the question whether all is here.
//!
//! A [`DagWalk`] names blocks, depth first, and is told what became of each. It holds the CIDs still to
//! come, packed, and a digest of every node it has seen, so that shared parts are walked once. If too many are
//! still to come, it drops them, and later names their parents [again](DagWalk::is_repeat).

use std::collections::BTreeSet;

use self::frontier::CidStack;
pub use self::frontier::{Frontier, Stack};
pub use self::visited::{ScratchError, Visited};
use crate::cid::{Cid, Codec, identity_data};
use crate::hash::SHA2_256;
use crate::limits::MAX_WALK_IN_FLIGHT;
use crate::links::{LinksError, check_followable, links};

mod frontier;
#[cfg(test)]
mod tests;
mod visited;

/// How far a walk remembers leaves, which are blocks without links, and many.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeafMemory {
    /// Every leaf is named once; about 45 bytes of memory for each.
    All,
    /// The first so many distinct raw blocks, and as many other leaves, are named once,
    /// later ones as often as they are linked.
    First(usize),
}

/// What a walk has seen so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct WalkTotals {
    /// Nodes with possible links that were visited.
    pub nodes: u64,
    /// Raw blocks that were visited.
    pub leaves: u64,
    /// Links of the visited nodes, to blocks that are not inside their CIDs.
    pub links: u64,
    /// Bytes of the visited blocks, of those whose bytes were given.
    pub bytes: u64,
    /// Blocks that were skipped.
    pub skipped: u64,
    /// Blocks that were reported missing.
    pub missing: u64,
}

/// Why a walk cannot take an answer.
#[derive(Debug, thiserror::Error)]
pub enum WalkError {
    /// The block was not asked for, or was answered before. The walk is unharmed.
    #[error("block {cid} was not requested")]
    NotRequested {
        /// The block.
        cid: Cid,
    },
    /// A node was answered without its bytes. The walk is unharmed and still waits for the answer.
    #[error("block {cid} may have links, so its bytes are needed")]
    BytesNeeded {
        /// The block.
        cid: Cid,
    },
    /// The links of a node cannot be read or followed. The walk is unharmed and still waits for an answer,
    /// which can only be [`DagWalk::skip`] or [`DagWalk::missing`].
    #[error("links cannot be read")]
    Links {
        /// What is wrong with it.
        #[source]
        source: Box<LinksError>,
    },
}

/// The walk. Every block that [`next`](Self::next) names must be answered with one of
/// [`visited`](Self::visited), [`skip`](Self::skip) or [`missing`](Self::missing).
#[derive(Debug)]
pub struct DagWalk {
    roots: CidStack,
    frontier: Frontier<CidStack>,
    /// The node that is named again, and how many of its last links are still to come.
    repeat: Option<(Cid, usize)>,
    in_flight: BTreeSet<Cid>,
    seen_nodes: BTreeSet<[u8; 32]>,
    seen_leaves: BTreeSet<[u8; 32]>,
    /// How many visited nodes have turned out to be leaves, as those of CIDv0 files do.
    linkless: usize,
    leaf_limit: usize,
    totals: WalkTotals,
}

impl DagWalk {
    /// A walk over everything below `roots`, the first of them first.
    ///
    /// # Errors
    /// [`WalkError::Links`] if one can't be followed.
    pub fn new(
        roots: impl IntoIterator<Item = Cid>,
        leaves: LeafMemory,
    ) -> Result<Self, WalkError> {
        let leaf_limit = match leaves {
            LeafMemory::All => usize::MAX,
            LeafMemory::First(limit) => limit,
        };
        let mut walk = Self {
            roots: CidStack::default(),
            frontier: Frontier::default(),
            repeat: None,
            in_flight: BTreeSet::new(),
            seen_nodes: BTreeSet::new(),
            seen_leaves: BTreeSet::new(),
            linkless: 0,
            leaf_limit,
            totals: WalkTotals::default(),
        };
        walk.roots.push_all(&stored(roots.into_iter().collect())?);
        Ok(walk)
    }

    /// Adds a root, to be walked after the current one; what the walk knows already is not walked again. So roots
    /// without number, such as all pins, can be fed one by one.
    ///
    /// # Errors
    /// [`WalkError::Links`].
    pub fn add_root(&mut self, root: Cid) -> Result<(), WalkError> {
        self.roots.push_all(&stored(vec![root])?);
        Ok(())
    }

    /// Names up to `max` blocks to look at next, in depth-first order as far as answers are known. Fewer
    /// or none while too many answers are outstanding, or when all that was left is known already; then
    /// the walk is done. With `max` 1 and an answer after each call,
    /// parents come before children and in the order of the links.
    pub fn next(&mut self, max: usize) -> Vec<Cid> {
        let room = MAX_WALK_IN_FLIGHT - self.in_flight.len();
        let mut named = Vec::new();
        while named.len() < max.min(room) {
            let next =
                if self.frontier.is_empty() { self.roots.pop() } else { self.frontier.pop_link() };
            let cid = match next {
                Some(cid) if self.is_new(&cid) => cid,
                Some(_) => continue,
                // One at a time, or their links would be dropped again.
                None if self.repeat.is_some() => break,
                None => {
                    self.repeat = self.frontier.pop_dropped();
                    let Some((parent, _)) = self.repeat else { break };
                    parent
                }
            };
            self.in_flight.insert(cid);
            named.push(cid);
        }
        named
    }

    /// Whether an outstanding node was visited before, and is named again only for its links. Callers that count or
    /// write blocks must leave it out.
    pub fn is_repeat(&self, cid: &Cid) -> bool {
        self.repeat.as_ref().is_some_and(|(parent, _)| parent == cid)
    }

    /// Frees the memory of an answered node that was skipped or has no links. It is named again wherever it is linked.
    pub fn forget(&mut self, cid: &Cid) {
        self.seen_nodes.remove(&key(cid));
    }

    /// Tells that a block is here. A raw block needs no bytes; if they are given they are counted.
    ///
    /// # Errors
    /// See [`WalkError`].
    pub fn visited(&mut self, cid: &Cid, block: Option<&[u8]>) -> Result<(), WalkError> {
        if !self.in_flight.contains(cid) {
            return Err(WalkError::NotRequested { cid: *cid });
        }
        if Codec::of(cid) == Some(Codec::Raw) {
            self.totals.leaves += 1;
        } else {
            let block = block.ok_or(WalkError::BytesNeeded { cid: *cid })?;
            let links = stored(links(cid, block).map_err(unreadable)?)?;
            if let Some((_, rest)) = self.repeat.take_if(|(parent, _)| parent == cid) {
                self.frontier.push(*cid, links, Some(rest));
                return self.answer(cid);
            }
            self.totals.links += links.len() as u64;
            self.totals.nodes += 1;
            self.linkless += usize::from(links.is_empty());
            if links.is_empty() && self.linkless > self.leaf_limit {
                self.forget(cid);
            }
            self.frontier.push(*cid, links, None);
        }
        self.in_flight.remove(cid);
        self.totals.bytes += block.map_or(0, <[u8]>::len) as u64;
        Ok(())
    }

    /// Tells that nothing below this block needs a visit, as when a whole sub-DAG is known to be here.
    ///
    /// # Errors
    /// [`WalkError::NotRequested`].
    pub fn skip(&mut self, cid: &Cid) -> Result<(), WalkError> {
        self.answer(cid)?;
        self.totals.skipped += 1;
        Ok(())
    }

    /// Tells that a block is not here. The walk goes on beside it.
    ///
    /// # Errors
    /// [`WalkError::NotRequested`].
    pub fn missing(&mut self, cid: &Cid) -> Result<(), WalkError> {
        self.answer(cid)?;
        self.totals.missing += 1;
        Ok(())
    }

    /// Whether everything is answered and nothing is still to come.
    pub fn is_done(&self) -> bool {
        self.roots.is_empty() && self.frontier.is_empty() && self.in_flight.is_empty()
    }

    /// Whether the walk is done and nothing was missing.
    pub fn is_complete(&self) -> bool {
        self.is_done() && self.totals.missing == 0
    }

    /// The blocks named and not yet answered.
    pub fn outstanding(&self) -> impl Iterator<Item = &Cid> {
        self.in_flight.iter()
    }

    /// What the walk has seen so far.
    pub const fn totals(&self) -> WalkTotals {
        self.totals
    }

    fn answer(&mut self, cid: &Cid) -> Result<(), WalkError> {
        self.repeat.take_if(|(parent, _)| parent == cid);
        if self.in_flight.remove(cid) { Ok(()) } else { Err(WalkError::NotRequested { cid: *cid }) }
    }

    /// Whether `cid` is to be named, noting that it was.
    fn is_new(&mut self, cid: &Cid) -> bool {
        if Codec::of(cid) != Some(Codec::Raw) {
            return self.seen_nodes.insert(key(cid));
        }
        let key = key(cid);
        if self.seen_leaves.len() < self.leaf_limit {
            self.seen_leaves.insert(key)
        } else {
            // Past the limit a leaf may come again, but not while its first answer is outstanding.
            !self.seen_leaves.contains(&key) && !self.in_flight.contains(cid)
        }
    }
}

/// The blocks that these links need from a store, in order.
fn stored(direct: Vec<Cid>) -> Result<Vec<Cid>, WalkError> {
    let mut children = Vec::with_capacity(direct.len());
    // A block inside its CID has nothing to fetch: its links stand in its place. Each is shorter
    // than the CID it is in, so this ends.
    let mut levels = vec![direct.into_iter()];
    while let Some(level) = levels.last_mut() {
        match level.next() {
            None => drop(levels.pop()),
            Some(child) => match identity_data(&child) {
                None => {
                    check_followable(&child).map_err(unreadable)?;
                    children.push(child);
                }
                Some(data) => {
                    levels.push(links(&child, &data).map_err(unreadable)?.into_iter());
                }
            },
        }
    }
    Ok(children)
}

fn unreadable(source: LinksError) -> WalkError {
    WalkError::Links { source: Box::new(source) }
}

/// What tells blocks apart: the codec, since it decides the links, and the multihash. The version is no
/// part of it.
///
/// Raw blocks and dag-pb nodes are kept apart by the caller; whatever is not one of these with a plain
/// SHA2-256 gets a digest of its own, so that a small key is enough.
fn key(cid: &Cid) -> [u8; 32] {
    let hash = cid.hash();
    let is_common = matches!(Codec::of(cid), Some(Codec::Raw | Codec::DagPb));
    match <[u8; 32]>::try_from(hash.digest()) {
        Ok(digest) if is_common && hash.code() == SHA2_256 => digest,
        _ => *blake3::hash(&cid.to_bytes()).as_bytes(),
    }
}
