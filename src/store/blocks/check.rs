//! Checking what is stored: every living block against its key, in the order in which they stand on the disk.

use super::format::RECORD_UNIT_BYTES;
use super::index::{Page, Slot};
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
        Checker { store: self.clone() }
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
        let inner = &self.store.inner;
        let first_from = |from: u32| {
            read(&inner.catalog).segments.range(from..).next().map(|(number, _)| *number)
        };
        let Some(segment) = first_from(from.segment) else { return Ok(checked) };
        inner.probe_file(segment);
        inner.detach_failed();
        let start = if segment == from.segment { from.offset } else { 0 };
        let has_begun = |page: &&Page| u64::from(page.first_unit) * RECORD_UNIT_BYTES <= start;
        let begun = read(&inner.catalog).index.pages(segment).take_while(has_begun).count();
        let mut window: Vec<(Key, Slot)> = Vec::new();
        for nth in begun.saturating_sub(1).. {
            let mut records = inner.records(segment, nth)?;
            records.retain(|(_, slot)| inner.is_written(slot));
            if records.is_empty() {
                break;
            }
            for record in records.into_iter().filter(|(_, slot)| slot.offset() >= start) {
                if let Some(((_, first), last)) = window.first().zip(window.last())
                    && end_of(&record) > first.offset() + WINDOW_BYTES
                {
                    self.check_window(&window, &mut checked)?;
                    if end_of(last) >= start.saturating_add(max_bytes) {
                        return Ok(Checked { next: Some(record.1.place()), ..checked });
                    }
                    window.clear();
                }
                window.push(record);
            }
        }
        self.check_window(&window, &mut checked)?;
        let next = segment.checked_add(1).and_then(first_from);
        Ok(Checked { next: next.map(|segment| Place { segment, offset: 0 }), ..checked })
    }

    /// Checks blocks that stand close together with one reading. Whatever is wrong with one is looked at again by
    /// itself: it may have been moved meanwhile.
    fn check_window(&self, window: &[(Key, Slot)], checked: &mut Checked) -> Result<(), DiskError> {
        let inner = &self.store.inner;
        let living: Vec<_> = window.iter().filter(|(_, slot)| slot.is_live).collect();
        let (Some((_, first)), Some(last)) = (living.first(), living.last()) else { return Ok(()) };
        let begin = first.offset();
        let file = inner.segment_file(first.segment);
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
