//! Marking the stored blocks below roots, with as few reads as possible.

use std::collections::BTreeSet;

use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::walk::{DagWalk, LeafMemory, WalkError};
use ipfs_kit_core::id;
use ipfs_kit_store::blocks::{BlockStore, GcError, GcSession, GetError};

/// Nodes that are remembered between roots; about 40 MB. Others are read for each root above them.
const WHOLE_MAX: usize = 500_000;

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
    /// Not everything: it is being fetched, was never whole, or a leaf has decayed.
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
    whole: BTreeSet<id::Cid>,
    pub(super) read_bytes: u64,
}

impl Marker {
    pub(super) fn begin(blocks: &BlockStore) -> Result<Self, GcError> {
        Ok(Self {
            session: blocks.begin_gc()?,
            blocks: blocks.clone(),
            whole: BTreeSet::new(),
            read_bytes: 0,
        })
    }

    /// Marks what is stored below a root. `on_block` may not see the blocks of earlier, whole roots again.
    pub(super) fn mark(
        &mut self,
        root: Cid,
        mut on_block: impl FnMut(&Cid),
    ) -> Result<Below, MarkError> {
        // Marking a leaf again costs no more than remembering it.
        let mut walk = match DagWalk::new([root], LeafMemory::First(0)) {
            // It may be a pin from before such ones were refused.
            Err(WalkError::Links { source }) => {
                tracing::debug!(%root, reason = %source, "not walked");
                on_block(&root);
                self.session.mark(root);
                return Ok(Below::Whole);
            }
            walk => walk?,
        };
        let (mut below, mut parents) = (Below::Whole, Vec::new());
        while let Some(cid) = walk.next(1).pop() {
            on_block(&cid);
            below = below.max(self.visit(&mut walk, cid, &mut parents)?);
            parents.truncate(WHOLE_MAX - self.whole.len());
        }
        if below == Below::Whole {
            self.whole.extend(parents);
        }
        Ok(below)
    }

    fn visit(
        &mut self,
        walk: &mut DagWalk,
        cid: Cid,
        parents: &mut Vec<id::Cid>,
    ) -> Result<Below, MarkError> {
        let is_stored = self.session.mark(cid);
        if matches!(Codec::of(&cid), Some(Codec::Raw) | None) {
            walk.skip(&cid)?;
            return Ok(if is_stored { Below::Whole } else { Below::Gaps });
        }
        if self.session.is_leaf(cid, cid.codec()) || self.whole.contains(&cid.into()) {
            walk.skip(&cid)?;
            walk.forget(&cid);
            return Ok(Below::Whole);
        }
        let bytes = match self.blocks.get(cid) {
            Ok(Some(bytes)) => bytes,
            Ok(None) => return Ok(walk.missing(&cid).map(|()| Below::Gaps)?),
            Err(GetError::Corrupt { .. }) => {
                return Ok(walk.missing(&cid).map(|()| Below::Hidden)?);
            }
            Err(error) => return Err(error.into()),
        };
        self.read_bytes += bytes.len() as u64;
        let (is_repeat, links_before) = (walk.is_repeat(&cid), walk.totals().links);
        match walk.visited(&cid, Some(&bytes)) {
            Ok(()) if is_repeat => {}
            Ok(()) if walk.totals().links > links_before => parents.push(cid.into()),
            Ok(()) => {
                self.session.note_leaf(cid, cid.codec());
                walk.forget(&cid);
            }
            // Nothing can be below it, and one wrong pin must not keep everything.
            Err(WalkError::Links { source }) => {
                tracing::debug!(%cid, reason = %source, "not walked");
                walk.skip(&cid)?;
            }
            Err(error) => return Err(error.into()),
        }
        Ok(Below::Whole)
    }
}

#[cfg(test)]
mod tests;
