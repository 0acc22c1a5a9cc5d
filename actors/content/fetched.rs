//! What every way to fetch a DAG shares: what came of it, and how what is here already is left out.

use std::ops::AddAssign;

use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::links::links;
use ipfs_kit_content::private;
use ipfs_kit_content::walk::{DagWalk, LeafMemory, WalkError};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_store::blocks::{BlockStore, GetError, PutError, VerifiedBlock};

use crate::causes::with_causes;
use crate::content::base::Base;

/// Blocks that are looked at together.
const BATCH_BLOCKS: usize = 256;

/// Leaves that a walk remembers; beyond it a leaf that is linked often is looked up often.
pub(crate) const LEAVES: LeafMemory = LeafMemory::First(1_000_000);

/// What a transfer brought.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Transferred {
    /// Blocks that came over the network.
    pub blocks: u64,
    /// Their bytes.
    pub bytes: u64,
}

impl AddAssign for Transferred {
    fn add_assign(&mut self, more: Self) {
        self.blocks += more.blocks;
        self.bytes += more.bytes;
    }
}

/// Why a DAG is not whole here. Everything that came is kept; asking again goes on from there.
#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    /// No source has a block, or none answers.
    #[error("no source has {} ({last})", private::public(.cid))]
    NotFound {
        /// The first block that is missing.
        cid: Cid,
        /// The last failure.
        last: String,
    },
    /// The store can't take it.
    #[error("{}{reason}", ReplicaState::NOT_STORED)]
    Store {
        /// Whether space is the reason.
        full: bool,
        /// Why.
        reason: String,
    },
    /// The DAG itself breaks the rules; no source can have a better one.
    #[error("the content is not valid: {reason}")]
    Invalid {
        /// How.
        reason: String,
    },
    /// The node is stopping.
    #[error("the node is stopping")]
    Stopping,
}

impl TransferError {
    /// Why the DAG below `root` is not here, for whoever knows what `root` is. Very many may say the same, so it is short.
    pub fn reason(&self, root: &Cid) -> String {
        match self {
            Self::NotFound { cid, last } if cid == root => last.clone(),
            other => other.to_string(),
        }
    }
}

/// Walks over what is here, and keeps it from a collection under way; what is not stays outstanding in the walk until it has come.
pub(crate) fn walk_present(
    walk: &mut DagWalk,
    blocks: &BlockStore,
    room: usize,
    missing: &mut Vec<Cid>,
) -> Result<(), TransferError> {
    walk_changed(walk, &mut Base::default(), blocks, room, missing)
}

/// [`walk_present`], without what `base` covers.
pub(crate) fn walk_changed(
    walk: &mut DagWalk,
    base: &mut Base,
    blocks: &BlockStore,
    room: usize,
    missing: &mut Vec<Cid>,
) -> Result<(), TransferError> {
    while missing.len() < room {
        let named = walk.next(BATCH_BLOCKS);
        if named.is_empty() {
            break;
        }
        for cid in named {
            if base.covers(&cid) {
                walk.skip(&cid).map_err(invalid)?;
                continue;
            }
            if Codec::of(&cid) == Some(Codec::Raw) {
                if blocks.keep(cid).map_err(unreadable)? {
                    walk.visited(&cid, None).map_err(invalid)?;
                } else {
                    missing.push(cid);
                }
                continue;
            }
            if !blocks.keep(cid).map_err(unreadable)? {
                missing.push(cid);
                continue;
            }
            match blocks.get(cid) {
                Ok(Some(bytes)) => {
                    base.visit(blocks, &cid, &bytes);
                    walk.visited(&cid, Some(&bytes)).map_err(invalid)?;
                }
                // A decayed block counts as absent; a good copy takes its place.
                Ok(None) | Err(GetError::Corrupt { .. }) => missing.push(cid),
                Err(GetError::Disk(error)) => return Err(unreadable(error)),
            }
        }
    }
    Ok(())
}

/// A block whose bytes were just checked against its CID, with a note if it has no links.
pub fn checked_block(cid: Cid, data: Bytes) -> VerifiedBlock {
    let is_leaf = links(&cid, &data).is_ok_and(|links| links.is_empty());
    let block = VerifiedBlock::already_checked(cid, data);
    if is_leaf { block.leaf_under(ipfs_kit_content::private::codec(&cid)) } else { block }
}

pub(crate) fn put(blocks: &BlockStore, verified: &[VerifiedBlock]) -> Result<(), TransferError> {
    blocks.put_verified(verified).map(drop).map_err(not_stored)
}

/// Makes what was put durable. Writes are buffered, so a full disk may show only now.
pub(crate) fn sync(blocks: &BlockStore) -> Result<(), TransferError> {
    blocks.sync().map_err(not_stored)
}

fn unreadable(error: ipfs_kit_store::disk::DiskError) -> TransferError {
    TransferError::Store { full: false, reason: error.to_string() }
}

fn not_stored(error: PutError) -> TransferError {
    TransferError::Store { full: is_full(&error), reason: error.to_string() }
}

/// The code of a request whose blocks were not stored.
pub fn put_code(error: &PutError) -> Code {
    match error {
        PutError::Quota { .. } => Code::Quota,
        _ if error.is_full() => Code::Full,
        _ => Code::Store,
    }
}

/// Whether space is what is missing.
pub fn is_full(error: &PutError) -> bool {
    error.is_full()
}

pub(crate) fn invalid(error: WalkError) -> TransferError {
    TransferError::Invalid { reason: with_causes(&error) }
}

#[cfg(test)]
mod tests;
