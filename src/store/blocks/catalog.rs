//! Which blocks there are, where, and what each segment holds of value.

use std::collections::{BTreeMap, BTreeSet};

use roaring::RoaringTreemap;

use super::format::{Entry, RECORD_UNIT_BYTES, entries, position, record_bytes};
use super::index::{Index, Slot, Unsorted};
use super::upload::Uploads;
use super::{Key, Place};

/// Figures of one segment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct SegmentStat {
    /// On disk, with framing.
    pub(super) bytes: u64,
    /// The durable part of them, until it is sealed.
    pub(super) synced_bytes: u64,
    /// Payload of the blocks that the index finds here.
    pub(super) live_bytes: u64,
    /// The same with their headers and keys.
    pub(super) live_record_bytes: u64,
    /// Records that are not live, whether or not they have a tombstone yet.
    pub(super) dead: usize,
    /// The length of the listing's entries.
    pub(super) listing_bytes: usize,
    pub(super) has_unsaved_leaves: bool,
    /// Records that are marked as deleted.
    pub(super) tombstones: usize,
    /// No more frames are added.
    pub(super) sealed: bool,
}

impl SegmentStat {
    fn add(&mut self, entry: Entry<'_>, is_live: bool) {
        self.listing_bytes += entry.encoded_len();
        if is_live {
            self.live_bytes += u64::from(entry.len);
            self.live_record_bytes += record_bytes(entry.key.len(), entry.len as usize);
        } else {
            self.dead += 1;
        }
    }
}

/// The index with the figures that follow from it.
#[derive(Debug, Default)]
pub(super) struct Catalog {
    pub(super) index: Index,
    pub(super) segments: BTreeMap<u32, SegmentStat>,
    /// Blocks whose only copy is known to be damaged. They count as absent until they are put again.
    pub(super) damaged: BTreeMap<Key, Place>,
    /// Those of them that the running collection has marked. They stay known when their segment is deleted.
    pub(super) damaged_in_use: BTreeSet<Key>,
    pub(super) blocks: u64,
    pub(super) block_bytes: u64,
    /// Of all segments and of what is buffered for them.
    pub(super) used_bytes: u64,
    /// The part of them that a compaction has copied, and is about to free. It takes no room from puts.
    pub(super) copied_bytes: u64,
    /// What removals have written beyond the limits, less what was freed since.
    pub(super) excess_bytes: u64,
    pub(super) collecting: bool,
    pub(super) uploads: Uploads,
    /// Their blocks when the running collection began. It may never see the root of one that has ended since.
    pub(super) uploaded: RoaringTreemap,
    /// Roots that were leased since the collector last asked.
    pub(super) new_roots: Vec<Key>,
}

impl Catalog {
    /// Adds a segment while the store is opened.
    pub(super) fn load(
        &mut self,
        (segment, mut stat): (u32, SegmentStat),
        listing: &[u8],
        tombstones: &BTreeSet<u32>,
        unsorted: &mut Unsorted,
    ) {
        let valid = entries(listing).take_while(|entry| Key::is_valid(entry.key));
        let counted = valid.map(|entry| {
            let is_live = !tombstones.contains(&entry.unit);
            stat.add(entry, is_live);
            self.blocks += u64::from(is_live);
            (entry, is_live)
        });
        self.index.load(segment, counted, unsorted);
        self.block_bytes += stat.live_bytes;
        self.used_bytes += stat.bytes;
        self.segments.insert(segment, SegmentStat { tombstones: tombstones.len(), ..stat });
    }

    /// Adds a record, and returns its position. The block must have no other, apart from the one that it `replaces`.
    pub(super) fn insert(
        &mut self,
        key: &Key,
        (segment, entry): (u32, Entry<'_>),
        leaf_bits: u8,
        replaces: Option<Slot>,
    ) -> u64 {
        let record = self.index.push(segment, entry);
        self.index.set_leaf(record, leaf_bits);
        let stat = self.segments.entry(segment).or_default();
        stat.add(entry, true);
        stat.has_unsaved_leaves |= leaf_bits != 0;
        self.blocks += 1;
        self.block_bytes += u64::from(entry.len);
        let to = position(segment, u64::from(entry.unit) * RECORD_UNIT_BYTES);
        if let Some(from) = self.damaged.remove(key).or(replaces.map(|old| old.place())) {
            self.uploads.moved(position(from.segment, from.offset), to);
        }
        if let Some(old) = replaces {
            self.remove(key, old);
        }
        to
    }

    /// It does nothing if the record is no longer live.
    pub(super) fn remove(&mut self, key: &Key, slot: Slot) {
        if let Some((stat, _)) = self.segments.get_mut(&slot.segment).zip(self.index.mark_of(slot))
        {
            key.with_bytes(|key| {
                self.index.remove(key, slot.record);
                stat.live_record_bytes -= record_bytes(key.len(), slot.len as usize);
            });
            stat.live_bytes -= u64::from(slot.len);
            stat.dead += 1;
            self.blocks -= 1;
            self.block_bytes -= u64::from(slot.len);
        }
    }

    /// Undoes [`Catalog::remove`]. The block must have no live record.
    pub(super) fn revive(&mut self, key: &Key, slot: Slot) {
        let Some(stat) = self.segments.get_mut(&slot.segment) else { return };
        key.with_bytes(|key| {
            self.index.revive(key, slot.record);
            stat.live_record_bytes += record_bytes(key.len(), slot.len as usize);
        });
        stat.live_bytes += u64::from(slot.len);
        stat.dead -= 1;
        self.blocks += 1;
        self.block_bytes += u64::from(slot.len);
        self.damaged.remove(key);
    }

    /// Their blocks count as absent from now on.
    pub(super) fn lose_segments(&mut self, segments: &[u32]) {
        self.blocks -= self.index.lose_segments(segments);
        for stat in segments.iter().filter_map(|segment| self.segments.remove(segment)) {
            self.block_bytes -= stat.live_bytes;
            self.used_bytes = self.used_bytes.saturating_sub(stat.bytes);
        }
    }

    /// The running garbage collection keeps the block, if it is stored.
    pub(super) fn protect(&mut self, key: &Key) {
        self.index.mark_candidates(key);
        self.note_damage_in_use(key);
    }

    pub(super) fn segment(&self, segment: u32) -> SegmentStat {
        self.segments.get(&segment).copied().unwrap_or_default()
    }

    /// What counts against `storage.max`.
    pub(super) fn counted_bytes(&self) -> u64 {
        self.used_bytes.saturating_sub(self.copied_bytes)
    }

    /// Whether the running collection keeps a block.
    pub(super) fn is_kept(&self, slot: Slot) -> bool {
        slot.is_marked || self.uploaded.contains(slot.position())
    }

    pub(super) fn note_damage_in_use(&mut self, key: &Key) {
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
        if let Some(is_marked) = self.index.mark_of(slot) {
            self.remove(key, slot);
            self.damaged.insert(*key, slot.place());
            if self.is_kept(Slot { is_marked, ..slot }) {
                self.note_damage_in_use(key);
            }
        }
    }
}
