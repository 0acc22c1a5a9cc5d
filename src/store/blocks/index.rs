//! The part of the block index that is in memory.
//!
//! Keys and places stay in the segments' listings, which are read in pages. A table of fingerprints says which entries
//! may be a key's, so a lookup of an absent key nearly never reads a page. Only the whole key counts as a match.

mod page;
mod table;

use std::collections::{BTreeMap, VecDeque};

pub(super) use self::page::{Extent, Page, Slot};
use self::page::{RECORDS, USUAL_BYTES};
use self::table::Table;
pub(super) use self::table::Unsorted;
use super::Key;
use super::format::Entry;
use super::key::fingerprint;

/// The pages that one lookup has read, which the cache may not have kept.
pub(super) type Loaded = [(Extent, Vec<u8>)];

/// A lookup that fails with an [`Extent`] has to be repeated with that page.
#[derive(Debug, Default)]
pub(super) struct Index {
    /// Of the live records.
    table: Table,
    pages: Vec<Page>,
    free: Vec<u32>,
    by_segment: BTreeMap<u32, Vec<u32>>,
    /// Pages that are both on disk and in memory, the oldest first.
    cached: VecDeque<u32>,
    cached_max: usize,
    last_marked: u32,
}

impl Index {
    pub(super) fn new(cache_bytes: usize) -> Self {
        Self { cached_max: cache_bytes / USUAL_BYTES, ..Self::default() }
    }

    fn read<'a>(
        &'a self,
        record: u32,
        loaded: &'a Loaded,
    ) -> Result<Option<(&'a [u8], Slot)>, Extent> {
        let page = &self.pages[(record / RECORDS) as usize];
        let bytes = match page.bytes.is_empty() {
            true => &loaded.iter().find(|(it, _)| *it == page.extent).ok_or(page.extent)?.1,
            false => &page.bytes,
        };
        Ok(page.slot(bytes, record % RECORDS))
    }

    fn read_all(
        &self,
        records: impl Iterator<Item = u32>,
        loaded: &Loaded,
    ) -> Result<Vec<(Key, Slot)>, Extent> {
        let parse = |(key, slot)| Some((Key::from_bytes(key)?, slot));
        records.filter_map(|it| self.read(it, loaded).map(|it| parse(it?)).transpose()).collect()
    }

    pub(super) fn get(&self, key: &Key, loaded: &Loaded) -> Result<Option<Slot>, Extent> {
        key.with_bytes(|key| {
            for record in self.table.get(fingerprint(key)) {
                if let Some((_, slot)) = self.read(record, loaded)?.filter(|(it, _)| *it == key) {
                    return Ok(Some(slot));
                }
            }
            Ok(None)
        })
    }

    /// [`Index::get`], which first tries the record after the last one that was marked. Walks mostly meet blocks in the
    /// order in which they were written, and the table costs several cache misses.
    pub(super) fn get_in_sequence(
        &self,
        key: &Key,
        loaded: &Loaded,
    ) -> Result<Option<Slot>, Extent> {
        let next = self.last_marked + 1;
        let page = self.pages.get((next / RECORDS) as usize);
        match page.and_then(|page| page.slot(&page.bytes, next % RECORDS)) {
            Some((found, slot)) if slot.is_live && key.with_bytes(|key| key == found) => {
                Ok(Some(slot))
            }
            _ => self.get(key, loaded),
        }
    }

    /// The live records that share the lowest fingerprint from `from` on, by key and then by age.
    pub(super) fn group(&self, from: u64, loaded: &Loaded) -> Result<Vec<(Key, Slot)>, Extent> {
        let records = self.table.next(from).into_iter().flat_map(|it| self.table.get(it));
        let mut group = self.read_all(records, loaded)?;
        group.sort_unstable_by_key(|(key, slot)| (*key, slot.position()));
        Ok(group)
    }

    /// All records in one of a segment's pages, live or not; none if there is no such page.
    pub(super) fn records(
        &self,
        segment: u32,
        nth: usize,
        loaded: &Loaded,
    ) -> Result<Vec<(Key, Slot)>, Extent> {
        let records = self.numbers(segment).get(nth).map(|it| it * RECORDS..(it + 1) * RECORDS);
        self.read_all(records.unwrap_or_default(), loaded)
    }

    fn numbers(&self, segment: u32) -> &[u32] {
        self.by_segment.get(&segment).map_or(&[], Vec::as_slice)
    }

    pub(super) fn pages(&self, segment: u32) -> impl ExactSizeIterator<Item = &Page> {
        self.numbers(segment).iter().map(|page| &self.pages[*page as usize])
    }

    /// The segment's last page, or a new one for a record at `unit` if that is full.
    fn open_page(&mut self, segment: u32, unit: u32) -> &mut Page {
        let numbers = self.by_segment.entry(segment).or_default();
        let last = numbers.last().map(|page| &self.pages[*page as usize]);
        let (extent, count) =
            last.map_or((Extent::default(), RECORDS), |it| (it.extent, it.count.into()));
        if count < RECORDS {
            return &mut self.pages[extent.page as usize];
        }
        let page = self.free.pop().unwrap_or_else(|| {
            assert!(self.pages.len() < (u32::MAX / RECORDS) as usize, "over 4 billion blocks");
            self.pages.push(Page::default());
            self.pages.len() as u32 - 1
        });
        self.pages[page as usize] = Page {
            extent: Extent { page, segment, offset: extent.offset + extent.len, len: 0, crc: 0 },
            bytes: Vec::with_capacity(USUAL_BYTES),
            first_ordinal: numbers.len() as u32 * RECORDS,
            first_unit: unit,
            ..Page::default()
        };
        numbers.push(page);
        &mut self.pages[page as usize]
    }

    /// Appends a live record, and returns its number.
    pub(super) fn push(&mut self, segment: u32, entry: Entry<'_>) -> u32 {
        let record = self.open_page(segment, entry.unit).push(entry, true);
        self.table.insert(fingerprint(entry.key), record);
        record
    }

    /// Adds a segment's entries, and whether each is live. They are found only after [`Index::finish_loading`].
    pub(super) fn load<'a>(
        &mut self,
        segment: u32,
        entries: impl Iterator<Item = (Entry<'a>, bool)>,
        unsorted: &mut Unsorted,
    ) {
        let mut entries = entries.peekable();
        while let Some((first, _)) = entries.peek() {
            let page = self.open_page(segment, first.unit);
            for (entry, is_live) in entries.by_ref().take(RECORDS as usize) {
                let record = page.push(entry, is_live);
                if is_live {
                    unsorted.push(fingerprint(entry.key), record);
                }
            }
        }
    }

    /// Returns the fingerprints under which a key may have several records.
    pub(super) fn finish_loading(&mut self, unsorted: Unsorted) -> Vec<u64> {
        let repeated;
        (self.table, repeated) = unsorted.sort();
        repeated
    }

    /// The listing of a segment that has no listing file.
    pub(super) fn listing(&self, segment: u32) -> Vec<u8> {
        Vec::from_iter(self.pages(segment).map(|page| page.bytes.as_slice())).concat()
    }

    /// The listing is on disk now, so its pages may leave memory.
    pub(super) fn release(&mut self, segment: u32) {
        for number in self.numbers(segment).to_vec() {
            let page = &mut self.pages[number as usize];
            let bytes = std::mem::take(&mut page.bytes);
            (page.extent.crc, page.is_on_disk) = (crc32c::crc32c(&bytes), true);
            let extent = page.extent;
            self.cache(extent, bytes);
        }
    }

    /// Keeps a segment's pages in memory in place of a damaged file. `false` if `listing` differs from what it had.
    pub(super) fn restore(&mut self, segment: u32, listing: &[u8]) -> bool {
        self.numbers(segment).to_vec().into_iter().fold(true, |is_same, number| {
            let page = &mut self.pages[number as usize];
            let Some(bytes) = page.extent.within(listing) else { return false };
            (page.bytes, page.is_on_disk) = (bytes.to_vec(), false);
            is_same
        })
    }

    /// A page, if it is in memory.
    pub(super) fn bytes(&self, extent: Extent) -> Option<&[u8]> {
        let page = &self.pages[extent.page as usize];
        (page.extent == extent && !page.bytes.is_empty()).then_some(&page.bytes)
    }

    pub(super) fn cache(&mut self, extent: Extent, bytes: Vec<u8>) {
        let page = &mut self.pages[extent.page as usize];
        if page.extent == extent && page.bytes.is_empty() {
            page.bytes = bytes;
            self.cached.push_back(extent.page);
        }
        if self.cached.len() > self.cached_max
            && let Some(oldest) = self.cached.pop_front().map(|it| &mut self.pages[it as usize])
            && oldest.is_on_disk
        {
            oldest.bytes = Vec::new();
        }
    }

    /// Whether a record that was looked up earlier is live now, and if so, whether it is marked.
    pub(super) fn mark_of(&self, slot: Slot) -> Option<bool> {
        let (page, bit) = (&self.pages[(slot.record / RECORDS) as usize], bit_of(slot.record));
        (page.extent.segment == slot.segment && page.live & bit != 0)
            .then_some(page.marked & bit != 0)
    }

    /// The record must be live.
    pub(super) fn remove(&mut self, key: &[u8], record: u32) {
        self.pages[(record / RECORDS) as usize].live &= !bit_of(record);
        self.table.remove(fingerprint(key), record);
    }

    /// The record must not be live. It counts as marked.
    pub(super) fn revive(&mut self, key: &[u8], record: u32) {
        self.pages[(record / RECORDS) as usize].live |= bit_of(record);
        self.table.insert(fingerprint(key), record);
        self.mark(record);
    }

    /// Removes segments whose listings cannot be read, and returns how many live records they had.
    pub(super) fn lose_segments(&mut self, segments: &[u32]) -> u64 {
        let (mut is_lost, mut live) = (vec![false; self.pages.len()], 0);
        for segment in segments {
            for page in self.pages(*segment) {
                is_lost[page.extent.page as usize] = true;
                live += u64::from(page.live.count_ones());
            }
            self.remove_segment(*segment);
        }
        self.table.retain(|record| !is_lost[(record / RECORDS) as usize]);
        live
    }

    /// None of its records may be live.
    pub(super) fn remove_segment(&mut self, segment: u32) {
        for number in self.by_segment.remove(&segment).unwrap_or_default() {
            self.pages[number as usize] = Page::default();
            self.free.push(number);
        }
    }

    pub(super) fn mark(&mut self, record: u32) {
        self.last_marked = record;
        self.pages[(record / RECORDS) as usize].marked |= bit_of(record);
    }

    /// Marks every record that may be a key's, which needs no page.
    pub(super) fn mark_candidates(&mut self, key: &Key) {
        for record in self.table.get(key.with_bytes(fingerprint)) {
            self.pages[(record / RECORDS) as usize].marked |= bit_of(record);
        }
    }

    pub(super) fn mark_all_but(&mut self, record: Option<u32>) {
        for (number, page) in (0..).zip(&mut self.pages) {
            page.marked |= !record.filter(|it| it / RECORDS == number).map_or(0, bit_of);
        }
    }

    pub(super) fn clear_marks(&mut self) {
        self.pages.iter_mut().for_each(|page| page.marked = 0);
    }

    pub(super) fn set_leaf(&mut self, record: u32, leaf_bits: u8) {
        for (at, mask) in self.pages[(record / RECORDS) as usize].leaves.iter_mut().enumerate() {
            *mask |= bit_of(record) * u64::from(leaf_bits >> at & 1);
        }
    }

    /// For each page of a segment: its checksum 4, then a mask of 8 for each codec.
    pub(super) fn encode_leaves(&self, segment: u32) -> Vec<u8> {
        let mut bytes = Vec::new();
        for page in self.pages(segment) {
            bytes.extend(page.extent.crc.to_le_bytes());
            bytes.extend(page.leaves.iter().flat_map(|mask| mask.to_le_bytes()));
        }
        bytes
    }

    /// It stops at a page with another checksum, because a wrong mark would hide a block's links.
    pub(super) fn decode_leaves(&mut self, segment: u32, bytes: &[u8]) {
        let mut fields = crate::codec::Fields::new(bytes);
        for number in self.by_segment.get(&segment).into_iter().flatten() {
            let page = &mut self.pages[*number as usize];
            if !page.is_on_disk || fields.u32() != Some(page.extent.crc) {
                return;
            }
            page.leaves.fill_with(|| fields.u64().unwrap_or(0));
        }
    }

    #[cfg(test)]
    pub(super) fn heap_bytes(&self) -> usize {
        let pages = self.pages.iter().map(|page| page.bytes.capacity() + size_of::<u32>());
        self.table.heap_bytes() + pages.sum::<usize>() + self.pages.capacity() * size_of::<Page>()
    }
}

fn bit_of(record: u32) -> u64 {
    1 << (record % RECORDS)
}
