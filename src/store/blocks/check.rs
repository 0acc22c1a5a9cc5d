//! Checking what is stored: every living block against its key, in the order in which they stand on the disk.

use super::format::{Listing, listings};
use super::index::Slot;
use super::reading::{Proof, record_len};
use super::{BlockStore, GetError, Key, Place, read};
use crate::disk::DiskError;

/// What is read at once, unless a block is larger.
const WINDOW_BYTES: u64 = 1 << 20;

/// A segment file, as far as it is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentLength {
    /// Its number; newer ones have larger ones.
    pub number: u32,
    /// With framing and garbage.
    pub bytes: u64,
}

/// What a check found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Checked {
    /// Where to go on; `None`: nothing is stored behind this.
    pub next: Option<Place>,
    /// Blocks that are what their keys say.
    pub blocks: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Blocks that are not, or that the disk can't read. They count as absent from now on.
    pub damaged: Vec<(Key, Place)>,
}

/// Checks a store piece by piece.
#[derive(Debug)]
pub struct Checker {
    store: BlockStore,
    /// What the segment at work holds.
    listing: Option<(u32, Vec<u8>)>,
}

impl BlockStore {
    /// The segment files, the oldest first.
    #[must_use]
    pub fn segments(&self) -> Vec<SegmentLength> {
        let catalog = read(&self.inner.catalog);
        let segments = catalog.segments.iter();
        segments
            .map(|(number, stat)| SegmentLength { number: *number, bytes: stat.bytes })
            .collect()
    }

    /// A check of everything that has reached the disk.
    #[must_use]
    pub fn checker(&self) -> Checker {
        Checker { store: self.clone(), listing: None }
    }
}

impl Checker {
    /// Checks the blocks from a place on, up to the end of its segment or until it has looked at `max_bytes`; at least
    /// one block. The bytes go past the disk's cache, which is the readers'.
    ///
    /// # Errors
    /// The disk's, when it can't be asked; what was checked before is checked again then.
    pub fn check(&mut self, from: Place, max_bytes: u64) -> Result<Checked, DiskError> {
        let mut checked = Checked::default();
        let segments = self.store.segments();
        let mut ahead = segments.iter().map(|s| s.number).filter(|number| *number >= from.segment);
        let Some(segment) = ahead.next() else { return Ok(checked) };
        let start = if segment == from.segment { from.offset } else { 0 };
        let listing = self.listing_of(segment)?;
        let slots = listings(&listing).map_while(|entry| entry).map(|entry| {
            let Listing { key, unit, len } = entry;
            (key, Slot { segment, unit, len, epoch: 0, leaf_codec: 0 })
        });
        let mut slots = slots.skip_while(|(_, slot)| slot.offset() < start).peekable();
        let mut looked = start;
        while let Some(first) = slots.next_if(|_| looked < start.saturating_add(max_bytes)) {
            let window_end = first.1.offset() + WINDOW_BYTES;
            let mut window = vec![first];
            while let Some(next) = slots.next_if(|next| end_of(next) <= window_end) {
                window.push(next);
            }
            looked = window.last().map_or(looked, end_of);
            self.check_window(&window, &mut checked)?;
        }
        let next = slots.peek().map(|(_, slot)| slot.place());
        drop(slots);
        self.listing = next.map(|_| (segment, listing));
        checked.next = next.or_else(|| ahead.next().map(|segment| Place { segment, offset: 0 }));
        Ok(checked)
    }

    /// What a segment holds. One that was collected meanwhile holds nothing.
    fn listing_of(&mut self, segment: u32) -> Result<Vec<u8>, DiskError> {
        match self.listing.take() {
            Some((known, listing)) if known == segment => Ok(listing),
            _ => match self.store.inner.listing_of(segment) {
                Err(error) if error.is_not_found() => Ok(Vec::new()),
                listing => listing,
            },
        }
    }

    /// Checks blocks that stand close together with one reading. Whatever is wrong with one is looked at again by
    /// itself: it may have been moved meanwhile.
    fn check_window(&self, window: &[(Key, Slot)], checked: &mut Checked) -> Result<(), DiskError> {
        let inner = &self.store.inner;
        let is_living = |(key, slot): &&(Key, Slot)| {
            let now = read(&inner.catalog).index.get(key);
            now.is_some_and(|now| now.is_at(slot.segment, slot.unit))
        };
        let living: Vec<_> = window.iter().filter(is_living).collect();
        let (Some((_, first)), Some(last)) = (living.first(), living.last()) else { return Ok(()) };
        let begin = first.offset();
        let path = inner.segment_path(first.segment);
        let file = inner.handles.get(&*inner.disk, first.segment, &path);
        let bytes = file.and_then(|file| file.read_once(begin, (end_of(last) - begin) as usize));
        for (key, slot) in living {
            let record = bytes.as_ref().ok().and_then(|bytes| {
                let at = (slot.offset() - begin) as usize;
                let end = at + record_len(key, slot);
                (end <= bytes.len()).then(|| bytes.slice(at..end))
            });
            let data = record.and_then(|record| inner.data_of(record, key, slot, Proof::Hash));
            let found = if data.is_some() { Ok(data) } else { self.store.get(key) };
            match found {
                Ok(Some(data)) => {
                    checked.blocks += 1;
                    checked.bytes += data.len() as u64;
                }
                Ok(None) => {}
                Err(GetError::Corrupt { place, .. }) => checked.damaged.push((*key, place)),
                Err(GetError::Disk(error)) => return Err(error),
            }
        }
        Ok(())
    }
}

fn end_of((key, slot): &(Key, Slot)) -> u64 {
    slot.offset() + record_len(key, slot) as u64
}
