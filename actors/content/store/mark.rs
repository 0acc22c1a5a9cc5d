//! Marking the stored blocks below roots, with as few reads as possible.

use std::collections::BTreeMap;

use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::links::links;
use ipfs_kit_content::walk::{DagWalk, LeafMemory, WalkError};
use ipfs_kit_store::blocks::{BlockStore, GcError, GcSession, GetError, Stored};
use roaring::RoaringTreemap;

/// What reading a node and beginning a walk cost, in index lookups.
const READ_COST: u64 = 32;
const ROOT_COST: u64 = 16;

/// Positions in the store, by codec.
type Nodes = BTreeMap<u64, RoaringTreemap>;

/// Why a root can't be marked; then nothing is swept.
#[derive(Debug, thiserror::Error)]
pub(super) enum MarkError {
    #[error(transparent)]
    Walk(#[from] WalkError),
    #[error(transparent)]
    Read(#[from] GetError),
}

/// What is here below a root.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Below {
    /// Everything.
    Whole,
    /// Not everything: it is being fetched, was never whole, or a leaf is corrupt.
    Gaps,
    /// More than can be told: a block is damaged that links to others, which may well be here.
    Hidden,
}

/// The mark phase of one garbage collection.
pub(super) struct Marker {
    pub(super) session: GcSession,
    pub(super) blocks: BlockStore,
    /// The nodes with links below roots that were whole. Those of other roots are walked again, so that every root above
    /// a gap is found.
    whole: Nodes,
    pub(super) read_bytes: u64,
    pub(super) marked_bytes: u64,
    /// The work so far, in index lookups.
    pub(super) cost: u64,
}

impl Marker {
    pub(super) fn begin(blocks: &BlockStore) -> Result<Self, GcError> {
        Ok(Self {
            session: blocks.begin_gc()?,
            blocks: blocks.clone(),
            whole: Nodes::new(),
            marked_bytes: 0,
            cost: 0,
            read_bytes: 0,
        })
    }

    /// Marks what is stored below a root. `on_block` may not see the blocks of earlier, whole roots again.
    pub(super) fn mark(
        &mut self,
        root: Cid,
        mut on_block: impl FnMut(&Cid),
    ) -> Result<Below, MarkError> {
        self.cost += ROOT_COST;
        // Marking a leaf again costs no more than remembering it.
        let mut walk = match DagWalk::new([root], LeafMemory::First(0)) {
            // It may be a pin from before such ones were refused.
            Err(WalkError::Links { source }) => {
                tracing::debug!(%root, reason = %source, "not walked");
                on_block(&root);
                self.keep(&root)?;
                return Ok(Below::Whole);
            }
            walk => walk?,
        };
        let (mut below, mut parents) = (Below::Whole, Nodes::new());
        while let Some(cid) = walk.next(1).pop() {
            on_block(&cid);
            below = below.max(self.visit(&mut walk, cid, &mut parents, &mut on_block)?);
            // `parents` remembers it in much less memory.
            walk.forget(&cid);
        }
        for (codec, nodes) in parents.into_iter().filter(|_| below == Below::Whole) {
            self.whole.entry(codec).or_default().extend(nodes);
        }
        Ok(below)
    }

    fn keep(&mut self, cid: &Cid) -> Result<Option<Stored>, GetError> {
        let stored = self.session.mark(cid)?;
        self.marked_bytes += stored.filter(|it| !it.was_marked).map_or(0, |it| it.len_bytes);
        self.cost += 1;
        Ok(stored)
    }

    fn visit(
        &mut self,
        walk: &mut DagWalk,
        cid: Cid,
        parents: &mut Nodes,
        on_block: &mut impl FnMut(&Cid),
    ) -> Result<Below, MarkError> {
        let stored = self.keep(&cid)?;
        let is_in = |nodes: &Nodes| {
            nodes.get(&cid.codec()).zip(stored).is_some_and(|(all, it)| all.contains(it.position))
        };
        if is_leaf(&cid, stored) || !walk.is_repeat(&cid) && (is_in(&self.whole) || is_in(parents))
        {
            walk.skip(&cid)?;
            return Ok(if stored.is_some() { Below::Whole } else { Below::Gaps });
        }
        let bytes = match self.blocks.get(cid) {
            Ok(Some(bytes)) => bytes,
            Ok(None) if self.blocks.dir_failure().is_none() => {
                return Ok(walk.missing(&cid).map(|()| Below::Gaps)?);
            }
            // A failed disk may come back with it.
            Ok(None) | Err(GetError::Corrupt { .. }) => {
                return Ok(walk.missing(&cid).map(|()| Below::Hidden)?);
            }
            Err(error) => return Err(error.into()),
        };
        self.read_bytes += bytes.len() as u64;
        self.cost += READ_COST;
        let children = links(&cid, &bytes);
        if children.as_ref().is_ok_and(Vec::is_empty) {
            self.session.note_leaf(cid, cid.codec());
        } else {
            parents.entry(cid.codec()).or_default().extend(stored.map(|it| it.position));
        }
        let visited = match children {
            Ok(children) if self.keep_leaves(&children, on_block)? => walk.skip(&cid),
            _ => walk.visited(&cid, Some(&bytes)),
        };
        match visited {
            // Nothing can be below it, and one wrong pin must not keep everything.
            Err(WalkError::Links { source }) => {
                tracing::debug!(%cid, reason = %source, "not walked");
                walk.skip(&cid)?;
            }
            other => other?,
        }
        Ok(Below::Whole)
    }

    /// Whether all of them are stored leaves. Most blocks are marked here, which is much cheaper than through the walk.
    fn keep_leaves(
        &mut self,
        cids: &[Cid],
        on_block: &mut impl FnMut(&Cid),
    ) -> Result<bool, GetError> {
        for cid in cids {
            on_block(cid);
            if !self.keep(cid)?.is_some_and(|stored| is_leaf(cid, Some(stored))) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn is_leaf(cid: &Cid, stored: Option<Stored>) -> bool {
    matches!(Codec::of(cid), Some(Codec::Raw | Codec::Cbor | Codec::Json) | None)
        || stored.is_some_and(|it| it.is_leaf(cid.codec()))
}

#[cfg(test)]
mod tests;
