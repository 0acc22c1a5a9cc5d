//! Answers wants whose blocks were stored after they arrived.
//!
//! The source does not report new blocks, so the blocks that each peer waits for are looked up again periodically.

use std::collections::BTreeSet;
use std::ops::Bound;

use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::content::bitswap::{Action, Entry};

use super::Behaviour;

/// Blocks that are watched for one peer. It gets further ones when it asks again.
const PEER_BLOCKS_MAX: usize = 256;
/// A recheck takes no further peer after so many lookups.
const LOOKUPS_MAX: usize = 2_048;

/// The blocks that one peer wants and the source lacked.
#[derive(Debug, Default)]
pub(super) struct Missing(BTreeSet<Cid>);

impl Missing {
    /// Applies a wantlist, whose entries have the sizes of the blocks that the source has.
    pub(super) fn update(&mut self, full: bool, entries: &[(Entry, Option<u64>)]) {
        if full {
            self.0.clear();
        }
        for (entry, size) in entries {
            if entry.action == Action::Cancel || size.is_some() {
                self.0.remove(&entry.cid);
            } else if self.0.len() < PEER_BLOCKS_MAX {
                self.0.insert(entry.cid);
            }
        }
    }
}

impl Behaviour {
    /// Looks up a limited number of the blocks that peers wait for, and serves those that are now stored. Call it
    /// periodically; each call continues with the next peers.
    pub fn recheck_missing(&mut self) {
        let Some(source) = self.source.clone() else { return };
        let start = self.recheck_from.take().map_or(Bound::Unbounded, Bound::Included);
        let (mut lookups, mut found) = (0, Vec::new());
        for (id, peer) in self.peers.range_mut((start, Bound::Unbounded)) {
            if lookups >= LOOKUPS_MAX {
                self.recheck_from = Some(*id);
                break;
            }
            lookups += peer.missing.0.len();
            peer.missing.0.retain(|cid| {
                let is_stored = source.size(cid).is_some();
                if is_stored {
                    found.push(*cid);
                }
                !is_stored
            });
        }
        self.stored(found);
    }
}
