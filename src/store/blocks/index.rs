//! Which blocks there are, where, and what each segment holds of value.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Bound;

use roaring::RoaringTreemap;

use super::format::{RECORD_UNIT_BYTES, position};
use super::upload::Uploads;
use super::{Key, Place};

/// Where a block's record stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Slot {
    pub(super) segment: u32,
    pub(super) unit: u32,
    pub(super) len: u32,
    /// The last garbage collection that must keep the block.
    pub(super) epoch: u16,
    /// A codec under which the block has no links; 0 if none is known.
    pub(super) leaf_codec: u16,
}

impl Slot {
    pub(super) fn position(&self) -> u64 {
        position(self.segment, self.offset())
    }

    pub(super) fn offset(&self) -> u64 {
        u64::from(self.unit) * RECORD_UNIT_BYTES
    }

    pub(super) fn place(&self) -> Place {
        Place { segment: self.segment, offset: self.offset() }
    }

    pub(super) fn is_at(&self, segment: u32, unit: u32) -> bool {
        (self.segment, self.unit) == (segment, unit)
    }
}

/// The map from key to slot, small enough to be replaced by one on disk.
pub(super) trait BlockIndex: Send + Sync + fmt::Debug {
    fn get(&self, key: &Key) -> Option<Slot>;
    /// Returns the slot that was replaced.
    fn insert(&mut self, key: Key, slot: Slot) -> Option<Slot>;
    fn remove(&mut self, key: &Key) -> Option<Slot>;
    /// Up to `limit` blocks behind `after`, in an order that stays the same.
    fn page(&self, after: Option<&Key>, limit: usize) -> Vec<(Key, Slot)>;
    fn len(&self) -> u64;
}

/// An ordered map in memory, about 70 bytes a block; SHA2-256, which nearly all blocks use, without
/// the room that longer digests need. Ordered, so that iteration is the same in every run.
#[derive(Debug, Default)]
pub(super) struct MemoryIndex {
    sha2_256: BTreeMap<[u8; 32], Slot>,
    other: BTreeMap<Key, Slot>,
}

impl BlockIndex for MemoryIndex {
    fn get(&self, key: &Key) -> Option<Slot> {
        match key.as_sha2_256() {
            Some(digest) => self.sha2_256.get(digest).copied(),
            None => self.other.get(key).copied(),
        }
    }

    fn insert(&mut self, key: Key, slot: Slot) -> Option<Slot> {
        match key.as_sha2_256() {
            Some(digest) => self.sha2_256.insert(*digest, slot),
            None => self.other.insert(key, slot),
        }
    }

    fn remove(&mut self, key: &Key) -> Option<Slot> {
        match key.as_sha2_256() {
            Some(digest) => self.sha2_256.remove(digest),
            None => self.other.remove(key),
        }
    }

    fn page(&self, after: Option<&Key>, limit: usize) -> Vec<(Key, Slot)> {
        let mut page = Vec::new();
        let digest = after.map(Key::as_sha2_256);
        let common = match digest {
            None => Some(Bound::Unbounded),
            Some(Some(digest)) => Some(Bound::Excluded(*digest)),
            Some(None) => None,
        };
        if let Some(start) = common {
            let rest = self.sha2_256.range((start, Bound::Unbounded)).take(limit);
            page.extend(rest.map(|(digest, slot)| (Key::from_sha2_256(*digest), *slot)));
        }
        let start = match (after, digest) {
            (Some(key), Some(None)) => Bound::Excluded(*key),
            _ => Bound::Unbounded,
        };
        let rest = self.other.range((start, Bound::Unbounded)).take(limit - page.len());
        page.extend(rest.map(|(key, slot)| (*key, *slot)));
        page
    }

    fn len(&self) -> u64 {
        (self.sha2_256.len() + self.other.len()) as u64
    }
}

/// Figures of one segment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct SegmentStat {
    /// On disk, with framing.
    pub(super) bytes: u64,
    /// Payload of the blocks that the index finds here.
    pub(super) live_bytes: u64,
    /// Records that are marked as deleted.
    pub(super) tombstones: usize,
    /// No more frames are added.
    pub(super) sealed: bool,
}

/// The index with the figures that follow from it.
#[derive(Debug)]
pub(super) struct Catalog {
    pub(super) index: Box<dyn BlockIndex>,
    pub(super) segments: BTreeMap<u32, SegmentStat>,
    /// Blocks whose only copy is known to be damaged. They count as absent until they are put again.
    pub(super) damaged: BTreeMap<Key, Place>,
    /// Those of them that the running collection has marked. They stay known when their segment is deleted.
    pub(super) damaged_in_use: BTreeSet<Key>,
    pub(super) block_bytes: u64,
    /// Of all segments and of what is buffered for them.
    pub(super) used_bytes: u64,
    /// The part of them that a compaction has copied, and is about to free. It takes no room from puts.
    pub(super) copied_bytes: u64,
    /// What removals have written beyond the limits, less what was freed since.
    pub(super) excess_bytes: u64,
    /// Number of the latest garbage collection. It wraps around, which at worst keeps garbage for one more.
    pub(super) epoch: u16,
    pub(super) collecting: bool,
    pub(super) uploads: Uploads,
    /// Their blocks when the running collection began. It may never see the root of one that has ended since.
    pub(super) uploaded: RoaringTreemap,
    /// Roots that were leased since the collector last asked.
    pub(super) new_roots: Vec<Key>,
}

impl Catalog {
    pub(super) fn new() -> Self {
        Self {
            index: Box::new(MemoryIndex::default()),
            segments: BTreeMap::new(),
            damaged: BTreeMap::new(),
            damaged_in_use: BTreeSet::new(),
            block_bytes: 0,
            used_bytes: 0,
            copied_bytes: 0,
            excess_bytes: 0,
            epoch: 0,
            collecting: false,
            uploads: Uploads::default(),
            uploaded: RoaringTreemap::new(),
            new_roots: Vec::new(),
        }
    }

    /// Makes `slot` the block's place; an older copy becomes garbage.
    pub(super) fn insert(&mut self, key: Key, slot: Slot) {
        let replaced = self.index.insert(key, slot);
        if let Some(from) = self.damaged.remove(&key).or(replaced.map(|old| old.place())) {
            self.uploads.moved(position(from.segment, from.offset), slot.position());
        }
        self.segments.entry(slot.segment).or_default().live_bytes += u64::from(slot.len);
        self.block_bytes += u64::from(slot.len);
        if let Some(old) = replaced {
            self.forget(old);
        }
    }

    pub(super) fn remove(&mut self, key: &Key) {
        if let Some(old) = self.index.remove(key) {
            self.forget(old);
        }
    }

    fn forget(&mut self, old: Slot) {
        self.block_bytes -= u64::from(old.len);
        if let Some(stat) = self.segments.get_mut(&old.segment) {
            stat.live_bytes -= u64::from(old.len);
        }
    }

    /// Whether the block is there; if so, the running collection keeps it.
    pub(super) fn protect(&mut self, key: &Key) -> bool {
        let Some(slot) = self.index.get(key) else {
            self.note_damage_in_use(key);
            return false;
        };
        if slot.epoch != self.epoch {
            self.index.insert(*key, Slot { epoch: self.epoch, ..slot });
        }
        true
    }

    /// What counts against `storage.max`.
    pub(super) fn counted_bytes(&self) -> u64 {
        self.used_bytes.saturating_sub(self.copied_bytes)
    }

    /// Whether the running collection keeps a block.
    pub(super) fn is_kept(&self, slot: Slot) -> bool {
        slot.epoch == self.epoch || self.uploaded.contains(slot.position())
    }

    fn note_damage_in_use(&mut self, key: &Key) {
        if self.collecting && self.damaged.contains_key(key) {
            self.damaged_in_use.insert(*key);
        }
    }

    /// After marking: forgets the damaged blocks that nothing needs and whose segments are gone.
    pub(super) fn forget_unused_damage(&mut self) {
        self.damaged.retain(|key, place| {
            self.segments.contains_key(&place.segment) || self.damaged_in_use.contains(key)
        });
    }

    /// Counts the only copy as absent until the block is put again.
    pub(super) fn mark_damaged(&mut self, key: &Key, slot: Slot) {
        if self.index.get(key).is_some_and(|now| now.is_at(slot.segment, slot.unit)) {
            self.remove(key);
            self.damaged.insert(*key, slot.place());
            if self.is_kept(slot) {
                self.note_damage_in_use(key);
            }
        }
    }
}
