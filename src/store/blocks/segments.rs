//! A segment's files: the data, the listing and leaf marks of a sealed one, the tombstones of a collected one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use super::dirs::Dir;
use super::format::USUAL_ENTRY_BYTES;
use super::{Inner, lock, read, write};
use crate::codec::Fields;
use crate::disk::{DiskError, DiskFile, Io, Open};
use crate::files::{FileError, RECORD_HEADER_BYTES, RecordFile, read_record, write_record};

pub(super) const DATA_SUFFIX: &str = ".seg";
pub(super) const LISTING_SUFFIX: &str = ".idx";
pub(super) const TOMBSTONES_SUFFIX: &str = ".del";
pub(super) const EXPECTED_SUFFIX: &str = ".expected";
const LEAVES_SUFFIX: &str = ".leaves";
/// The files that describe a segment.
pub(super) const OTHER_SUFFIXES: [&str; 3] = [LISTING_SUFFIX, TOMBSTONES_SUFFIX, LEAVES_SUFFIX];
const LISTING_HEAD_BYTES: usize = 12;
pub(super) const LISTING_ENTRIES_AT: u64 = (RECORD_HEADER_BYTES + LISTING_HEAD_BYTES) as u64;

const LISTING_MAGIC: [u8; 4] = *b"IKBI";
const TOMBSTONES_MAGIC: [u8; 4] = *b"IKBD";
const LEAVES_MAGIC: [u8; 4] = *b"IKBL";
const LENGTH_MAGIC: [u8; 4] = *b"IKBN";
const VERSION: u16 = 1;
/// Bounds do not follow the options: what was written under larger ones must stay readable.
const MAX_LISTING_FILE_BYTES: u64 = 256 << 20;
/// Of segments, which have two descriptors each, and of listings.
const MAX_OPEN_FILES: usize = 128;

pub(super) fn number_of(name: &str, suffix: &str) -> Option<u32> {
    let digits = name.strip_suffix(suffix).filter(|digits| digits.len() == 8)?;
    u32::from_str_radix(digits, 16).ok()
}

/// Records that segments exist, so that a start notices their loss. The names of their data files must be durable already.
pub(super) fn expect_segments(dir: &Dir, segments: &[u32]) -> Result<(), DiskError> {
    for segment in segments {
        dir.disk.open(&dir.path(*segment, EXPECTED_SUFFIX), Open::Create, Io::Buffered)?;
    }
    if segments.is_empty() { Ok(()) } else { dir.disk.sync_dir(&dir.root) }
}

/// What a whole copy of a segment has at least. An `.expected` file has this while its segment grows, and is empty afterwards.
#[derive(Debug, Clone, Copy)]
pub(super) struct Length {
    /// Bytes of valid frames, which an outdated copy lacks.
    pub(super) data: u64,
    /// Bytes of the file, with its preallocation.
    pub(super) file: u64,
}

impl Length {
    pub(super) fn of_data(data: u64) -> Self {
        Self { data, file: data }
    }

    pub(super) fn read(dir: &Dir, segment: u32, suffix: &str) -> Option<Self> {
        let record =
            read_record(&*dir.disk, &dir.path(segment, suffix), LENGTH_MAGIC, 16).ok()??;
        let mut fields = Fields::new(&record.payload);
        Some(Self { data: fields.u64()?, file: fields.u64()? })
    }

    pub(super) fn write(self, dir: &Dir, segment: u32, suffix: &str) -> Result<(), DiskError> {
        let payload = [self.data.to_le_bytes(), self.file.to_le_bytes()].concat();
        write_record(&*dir.disk, &dir.path(segment, suffix), LENGTH_MAGIC, VERSION, &payload)
    }
}

/// What a sealed segment says it holds.
#[derive(Debug)]
pub(super) struct ListingFile {
    pub(super) end: u64,
    pub(super) entries: Vec<u8>,
}

impl Inner {
    pub(super) fn open_file(
        &self,
        segment: u32,
        suffix: &str,
        how: Open,
        io: Io,
    ) -> Result<Arc<dyn DiskFile>, DiskError> {
        let dir = self.dirs.of(segment)?;
        dir.disk.open(&dir.path(segment, suffix), how, io)
    }

    pub(super) fn segment_file(&self, segment: u32) -> Result<Arc<dyn DiskFile>, DiskError> {
        let open = || self.open_file(segment, DATA_SUFFIX, Open::Read, Io::Direct);
        self.handles.get(segment, open).inspect_err(|_| _ = self.probe_file(segment))
    }

    /// Every write to a segment's files goes through here, so that a failure takes its directory out of use.
    pub(super) fn change<T>(
        &self,
        segment: u32,
        change: impl FnOnce(&Dir) -> Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        let dir = self.dirs.of(segment)?;
        change(dir).inspect_err(|error| {
            if !self.dirs.fail_for(dir, error) {
                self.poison_if_final(error);
            }
        })
    }

    fn save_file(
        &self,
        segment: u32,
        suffix: &str,
        magic: [u8; 4],
        payload: &[u8],
    ) -> Result<(), DiskError> {
        self.change(segment, |dir| {
            write_record(&*dir.disk, &dir.path(segment, suffix), magic, VERSION, payload)
        })
    }

    fn read_file(
        &self,
        segment: u32,
        suffix: &str,
        magic: [u8; 4],
    ) -> Result<Option<RecordFile>, FileError> {
        let dir = self.dirs.of(segment)?;
        read_record(&*dir.disk, &dir.path(segment, suffix), magic, MAX_LISTING_FILE_BYTES)
    }

    /// Segment 4, end 8, entries. If that fails, the entries stay in memory.
    pub(super) fn save_listing(&self, segment: u32, end: u64) {
        let entries = read(&self.catalog).index.listing(segment);
        let payload = [&segment.to_le_bytes()[..], &end.to_le_bytes(), &entries].concat();
        match self.save_file(segment, LISTING_SUFFIX, LISTING_MAGIC, &payload) {
            Ok(()) => write(&self.catalog).index.release(segment),
            Err(error) => {
                tracing::warn!(%error, segment, "no listing; it will be scanned at start");
            }
        }
    }

    /// Without the file, the first garbage collection after a start reads the leaves again.
    pub(super) fn save_leaves(&self, segment: u32) {
        let mut catalog = write(&self.catalog);
        let stat = catalog.segments.get_mut(&segment);
        if stat.is_some_and(|stat| std::mem::take(&mut stat.has_unsaved_leaves)) {
            let payload = catalog.index.encode_leaves(segment);
            drop(catalog);
            if let Err(error) = self.save_file(segment, LEAVES_SUFFIX, LEAVES_MAGIC, &payload) {
                tracing::warn!(%error, segment, "leaf marks were not saved");
            }
        }
    }

    pub(super) fn load_leaves(&self, segment: u32) {
        match self.read_file(segment, LEAVES_SUFFIX, LEAVES_MAGIC) {
            Ok(Some(record)) if record.version == VERSION => {
                write(&self.catalog).index.decode_leaves(segment, &record.payload);
            }
            Ok(_) => {}
            Err(error) => tracing::warn!(%error, segment, "leaf marks are unusable"),
        }
    }

    /// From the length of a listing, which is not checked yet.
    pub(super) fn estimate_entries(&self, segment: u32) -> Option<usize> {
        let file = self.open_file(segment, LISTING_SUFFIX, Open::Read, Io::Buffered);
        Some(file.ok()?.len().ok()?.min(MAX_LISTING_FILE_BYTES) as usize / USUAL_ENTRY_BYTES)
    }

    /// The listing; `None` where it is absent, damaged or another segment's, so that the segment has
    /// to be scanned.
    pub(super) fn read_listing(&self, segment: u32) -> Result<Option<ListingFile>, DiskError> {
        let record = match self.read_file(segment, LISTING_SUFFIX, LISTING_MAGIC) {
            Ok(Some(record)) if record.version == VERSION => record,
            Ok(_) => return Ok(None),
            Err(FileError::Disk(error)) if !error.is_unreadable() => return Err(error),
            Err(error) => {
                tracing::warn!(%error, segment, "the listing is unusable; the segment is scanned");
                return Ok(None);
            }
        };
        let mut fields = Fields::new(&record.payload);
        let (Some(number), Some(end)) = (fields.u32(), fields.u64()) else { return Ok(None) };
        let mut entries = record.payload;
        entries.drain(..LISTING_HEAD_BYTES);
        Ok((number == segment).then_some(ListingFile { end, entries }))
    }

    /// Segment 4, then the unit of each deleted record.
    pub(super) fn write_tombstones(
        &self,
        segment: u32,
        units: &BTreeSet<u32>,
    ) -> Result<(), DiskError> {
        let mut payload = Vec::with_capacity(4 + units.len() * 4);
        payload.extend_from_slice(&segment.to_le_bytes());
        units.iter().for_each(|unit| payload.extend_from_slice(&unit.to_le_bytes()));
        self.save_file(segment, TOMBSTONES_SUFFIX, TOMBSTONES_MAGIC, &payload)
    }

    /// The deleted records of a segment, or `None` where the file that names them is damaged: then they
    /// are back, as garbage for the next collection.
    pub(super) fn read_tombstones(&self, segment: u32) -> Result<Option<BTreeSet<u32>>, DiskError> {
        let record = match self.read_file(segment, TOMBSTONES_SUFFIX, TOMBSTONES_MAGIC) {
            Ok(Some(record)) => record,
            Ok(None) => return Ok(Some(BTreeSet::new())),
            Err(FileError::Disk(error)) => return Err(error),
            Err(error) => {
                tracing::warn!(%error, segment, "deleted blocks are back until the next collection");
                return Ok(None);
            }
        };
        let mut fields = Fields::new(&record.payload);
        let own = record.version == VERSION && fields.u32() == Some(segment);
        Ok(own.then(|| std::iter::from_fn(|| fields.u32()).collect()))
    }

    /// Deletes a segment, durably, and then what described it.
    pub(super) fn remove_segment(&self, segment: u32) -> Result<(), DiskError> {
        self.change(segment, |dir| {
            let remove = |suffix| match dir.disk.remove(&dir.path(segment, suffix)) {
                Err(error) if error.is_not_found() => Ok(()),
                removed => removed,
            };
            for suffix in [EXPECTED_SUFFIX, DATA_SUFFIX] {
                remove(suffix)?;
                dir.disk.sync_dir(&dir.root)?;
            }
            OTHER_SUFFIXES.into_iter().try_for_each(remove)
        })?;
        self.forget_segment(segment);
        Ok(())
    }

    pub(super) fn forget_segment(&self, segment: u32) {
        self.dirs.forget(segment);
        self.handles.remove(segment);
        self.listings.remove(segment);
        lock(&self.untouched).forget(segment);
    }
}

/// Open segment files, the least recently used closed when there are too many.
#[derive(Debug, Default)]
pub(super) struct Handles {
    open: Mutex<OpenFiles>,
}

#[derive(Debug, Default)]
struct OpenFiles {
    files: BTreeMap<u32, (Arc<dyn DiskFile>, u64)>,
    clock: u64,
}

impl Handles {
    pub(super) fn insert(&self, segment: u32, file: Arc<dyn DiskFile>) {
        let mut open = lock(&self.open);
        open.clock += 1;
        let now = open.clock;
        open.files.insert(segment, (file, now));
        if open.files.len() > MAX_OPEN_FILES {
            let oldest = open.files.iter().min_by_key(|(_, (_, used))| *used).map(|(n, _)| *n);
            oldest.map(|oldest| open.files.remove(&oldest));
        }
    }

    pub(super) fn already_open(&self, segment: u32) -> Option<Arc<dyn DiskFile>> {
        let mut open = lock(&self.open);
        open.clock += 1;
        let now = open.clock;
        let (file, used) = open.files.get_mut(&segment)?;
        *used = now;
        Some(Arc::clone(file))
    }

    pub(super) fn get(
        &self,
        segment: u32,
        open: impl FnOnce() -> Result<Arc<dyn DiskFile>, DiskError>,
    ) -> Result<Arc<dyn DiskFile>, DiskError> {
        if let Some(file) = self.already_open(segment) {
            return Ok(file);
        }
        let file = open()?;
        self.insert(segment, Arc::clone(&file));
        Ok(file)
    }

    pub(super) fn remove(&self, segment: u32) {
        lock(&self.open).files.remove(&segment);
    }
}
