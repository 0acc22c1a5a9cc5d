//! Which large blocks were read lately, and which of them were checked against their hash.
//!
//! Most are read once: sent to another member, or as part of a file that nobody asks for again. Those go
//! past the disk's cache, which they would fill, and whose filling costs more than the reading. What is
//! read a second time goes through it. The idea is 2Q's: Johnson and Shasha, VLDB 1994.
//!
//! Hashing takes longer than reading from the cache. A block that was hashed need not be again while nobody
//! has written to its file.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::{Key, Place};
use crate::disk::FileVersion;

/// Ranges of a block are read in whole chunks of this size, counted from its start.
pub const CHUNK_BYTES: usize = 16 << 10;
/// Reads that are remembered: 16 GiB of blocks of 1 MiB.
const MAX_PLACES: usize = 16_384;

#[derive(Debug, Default)]
pub(super) struct Recent {
    places: BTreeMap<Place, Known>,
    order: VecDeque<Place>,
}

#[derive(Debug, Default)]
struct Known {
    /// The version of the file in which the block had its hash.
    hashed: Option<FileVersion>,
    chunks: Option<Arc<Chunks>>,
}

/// The checksum of each chunk of a verified block.
#[derive(Debug)]
pub(super) struct Chunks {
    pub(super) key: Key,
    pub(super) checksums: Box<[u32]>,
}

/// What is remembered of a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Seen {
    /// It was not read lately; it was from now on.
    First,
    /// It was, and had its hash in this version of the file, if it was checked.
    Again(Option<FileVersion>),
}

impl Recent {
    /// Remembers that the block at this place is read.
    pub(super) fn see(&mut self, place: Place) -> Seen {
        if let Some(known) = self.places.get(&place) {
            return Seen::Again(known.hashed);
        }
        self.places.insert(place, Known::default());
        self.order.push_back(place);
        if self.order.len() > MAX_PLACES
            && let Some(oldest) = self.order.pop_front()
        {
            self.places.remove(&oldest);
        }
        Seen::First
    }

    /// The block had its hash, in a file that had this version before it was read.
    pub(super) fn hashed(&mut self, place: Place, version: FileVersion) {
        if let Some(known) = self.places.get_mut(&place) {
            known.hashed = Some(version);
        }
    }

    /// The checksums of the block with this key, and the version of the file in which it had its hash.
    pub(super) fn chunks(
        &self,
        place: Place,
        key: &Key,
    ) -> Option<(Arc<Chunks>, Option<FileVersion>)> {
        let known = self.places.get(&place)?;
        let chunks = known.chunks.as_ref().filter(|chunks| chunks.key == *key)?;
        Some((Arc::clone(chunks), known.hashed))
    }

    pub(super) fn set_chunks(&mut self, place: Place, chunks: Chunks) {
        if let Some(known) = self.places.get_mut(&place) {
            known.chunks = Some(Arc::new(chunks));
        }
    }
}

#[cfg(test)]
mod tests;
