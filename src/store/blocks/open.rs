//! Opening a store: listings where there are any, a scan where there are none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, RwLock};

use super::catalog::{Catalog, SegmentStat};
use super::dirs::{Dir, DirSpec};
use super::format::{MAX_FRAME_BYTES, position};
use super::index::{Index, Unsorted};
use super::lease::Leases;
use super::loss::Losses;
use super::missing::MISSING_SUFFIX;
use super::registry::{DirProblem, Registry};
use super::scan::{Bad, Scan, scan};
use super::segments::{
    DATA_SUFFIX, EXPECTED_SUFFIX, Handles, LISTING_SUFFIX, Length, ListingFile, OTHER_SUFFIXES,
    TOMBSTONES_SUFFIX, expect_segments, number_of,
};
use super::unpinned::Unpinned;
use super::writer::{Flusher, Frame, OpenSegment, Writer};
use super::{BlockStoreOptions, Inner, Key, OpenError, Place, lock, read, write};
use crate::disk::{
    ALIGN_BYTES, AlignedBuf, Disk, DiskError, DiskErrorKind, DiskFile, Io, Open, align_up,
    create_dir_durable, join,
};
use crate::files::TEMPORARY;
use crate::wal::CutTail;

/// How many findings of each sort a report lists.
const MAX_FINDINGS: usize = 1000;
/// How much of a growing segment is written again at once.
const REWRITE_BYTES: usize = 1 << 20;
/// What an offset in units of eight bytes reaches.
const MAX_SEGMENT_BYTES: u64 = 32 << 30;

/// A place that holds no valid block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Finding {
    /// Where.
    pub place: Place,
    /// Which block stood there, if its header is whole.
    pub key: Option<Key>,
}

/// What opening a store found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OpenReport {
    /// Blocks in the index.
    pub blocks: u64,
    /// Segments.
    pub segments: usize,
    /// Segments that had to be scanned.
    pub scanned: usize,
    /// Damage in data that had been synced: these blocks are lost here and must be fetched again.
    pub damaged: Vec<Finding>,
    /// Damage behind the last known sync: writes that a crash interrupted, not acknowledged unless
    /// the very last sync decayed.
    pub cut: Vec<Finding>,
    /// Segments whose list of deleted blocks is damaged: these blocks are back, as garbage for the next
    /// collection.
    pub undeleted: Vec<u32>,
    /// Where the end of the lease log was cut off: a change of a lease that a crash interrupted, or
    /// the last one, which has decayed.
    pub leases_cut: Option<CutTail>,
}

/// The files of one segment number.
#[derive(Debug, Clone, Copy, Default)]
struct Files {
    data: bool,
    listing: bool,
    tombstones: bool,
    is_growing: bool,
}

impl Inner {
    pub(super) fn open(
        disk: Arc<dyn Disk>,
        dir: &str,
        dirs: Option<&[DirSpec]>,
        options: BlockStoreOptions,
    ) -> Result<(Self, OpenReport), OpenError> {
        check_options(&options)?;
        create_dir_durable(&*disk, dir)?;
        let (leases, leases_cut) =
            Leases::open(Arc::clone(&disk), &join(dir, "leases"), options.identity)?;
        let first = Frame::new(1, 1, 0, AlignedBuf::with_capacity(options.frame_bytes));
        let (registry, dirs) = Registry::open(&disk, dir, dirs, options.identity)?;
        // A disk may have been removed or replaced.
        let checked = if registry.is_some() { usize::MAX } else { 0 };
        let mut inner = Self {
            dirs,
            registry: registry.map(Mutex::new),
            losses: Losses { checked: checked.into(), ..Losses::default() },
            compacting: Mutex::default(),
            drain_failure: Mutex::default(),
            unpinned: Unpinned::open(&*disk, dir)?,
            disk,
            dir: dir.to_owned(),
            options,
            catalog: RwLock::default(),
            listings: Handles::default(),
            rebuilding: Mutex::default(),
            creating_scratch: Mutex::default(),
            handles: Handles::default(),
            recent: Mutex::default(),
            untouched: Mutex::default(),
            writer: Mutex::new(Writer::new(first)),
            flusher: Mutex::new(Flusher::default()),
            behind: OnceLock::new(),
            synced_sequence: Mutex::new(0),
            allocated: Mutex::new((0, 0)),
            written_to: AtomicU64::new(0),
            poisoned: OnceLock::new(),
            trouble: Mutex::new(None),
            gc_failures: Mutex::default(),
            leases: Mutex::new(leases),
            neighbour: OnceLock::new(),
        };
        inner.load_missing()?;
        // Again without any directory or segment that fails on the way.
        loop {
            let failed = inner.dirs.failed_count();
            let report = inner.load();
            if inner.dirs.failed_count() == failed {
                inner.losses.detached = failed.into();
                return Ok((inner, OpenReport { leases_cut, ..report? }));
            }
        }
    }

    /// Takes a directory out of use if that explains the error.
    fn note_failure(&self, dir: &Dir, error: &OpenError) {
        if let OpenError::Disk(error) = error {
            self.dirs.fail_for(dir, error);
        }
    }

    fn list_segments(&self) -> Result<BTreeMap<u32, Files>, OpenError> {
        self.dirs.clear();
        let mut all = BTreeMap::new();
        for (at, dir) in self.dirs.all.iter().enumerate().filter(|(_, dir)| !dir.has_failed()) {
            let mut files =
                self.remove_litter(dir).inspect_err(|error| self.note_failure(dir, error))?;
            if let Some(other) = files.keys().find_map(|segment| self.dirs.find(*segment)) {
                return Err(DirProblem::Copy(other.spec.path.clone()).of(dir));
            }
            files.keys().for_each(|segment| self.dirs.assign(*segment, at));
            // A disk that was absent comes back with the segment that was growing then.
            if let Some(last) = files.values_mut().next_back() {
                last.is_growing = !last.listing && !last.tombstones;
            }
            all.append(&mut files);
        }
        Ok(all)
    }

    fn load(&mut self) -> Result<OpenReport, OpenError> {
        let index = Index::new(self.options.index_cache_bytes);
        self.catalog = RwLock::new(Catalog { index, ..Catalog::default() });
        let (mut report, files) = (OpenReport::default(), self.list_segments()?);
        let mut next =
            files.keys().chain(read(&self.dirs.missing).keys()).max().map_or(1, |last| last + 1);
        if let Some(mut registry) = self.registry.as_ref().map(lock) {
            registry.reserve(next - 1)?;
            next = registry.unused_from;
        }
        let listed = files.keys().filter_map(|segment| self.estimate_entries(*segment)).sum();
        let (mut open, mut unsorted) = (None, Unsorted::with_capacity(listed));
        for (&segment, files) in &files {
            let dir = self.dirs.of(segment)?;
            let loaded = match files.is_growing {
                true => self.load_growing(segment, &mut unsorted, &mut report),
                false => {
                    self.load_sealed(segment, *files, &mut unsorted, &mut report).map(|()| None)
                }
            };
            open = loaded.inspect_err(|error| self.note_failure(dir, error))?;
            dir.used_bytes.fetch_add(read(&self.catalog).segment(segment).bytes, Ordering::Relaxed);
        }
        self.disk.sync_dir(&self.dir)?;
        let (segment, base) = open.as_ref().map_or((next, 0), |open| (open.number, open.end));
        let buffer = AlignedBuf::with_capacity(self.options.frame_bytes);
        self.writer = Mutex::new(Writer::new(Frame::new(1, segment, base, buffer)));
        self.written_to = AtomicU64::new(position(segment, base));
        self.flusher = Mutex::new(Flusher { open });
        self.finish_index(unsorted)?;
        // The store would be read-only from the start.
        if let Some(cause) = self.poisoned.get() {
            let error = DiskError::new("open", &self.dir, std::io::Error::other(cause.clone()));
            return Err(error.with_kind(DiskErrorKind::Sync).into());
        }
        report.blocks = read(&self.catalog).blocks;
        report.segments = read(&self.catalog).segments.len();
        Ok(report)
    }

    /// Leaves each block with its newest copy. An interrupted compaction or a repair has left older ones.
    fn finish_index(&self, unsorted: Unsorted) -> Result<(), DiskError> {
        let repeated = write(&self.catalog).index.finish_loading(unsorted);
        for fingerprint in repeated {
            let (mut catalog, group) =
                self.look(write, |index, loaded| index.group(fingerprint, loaded))?;
            for pair in group.windows(2).filter(|pair| pair[0].0 == pair[1].0) {
                catalog.remove(&pair[0].0, pair[0].1);
            }
        }
        let damaged = Vec::from_iter(read(&self.catalog).damaged.keys().copied());
        for key in damaged {
            if self.find(&key)?.is_some() {
                write(&self.catalog).damaged.remove(&key);
            }
        }
        Ok(())
    }

    /// Removes what describes no segment any more, and unfinished files. The segments that remain are expected from now on.
    fn remove_litter(&self, dir: &Dir) -> Result<BTreeMap<u32, Files>, OpenError> {
        let names: Vec<_> = dir.disk.list(&dir.root)?.into_iter().map(|entry| entry.name).collect();
        let mut files: BTreeMap<u32, Files> = BTreeMap::new();
        for name in &names {
            if let Some(number) = number_of(name, DATA_SUFFIX) {
                // A partial copy is left alone, so that the rest can follow.
                files.entry(number).or_default().data =
                    !read(&self.dirs.missing).contains_key(&number);
            } else if let Some(number) = number_of(name, LISTING_SUFFIX) {
                files.entry(number).or_default().listing = true;
            } else if let Some(number) = number_of(name, TOMBSTONES_SUFFIX) {
                files.entry(number).or_default().tombstones = true;
            } else if name.ends_with(TEMPORARY) {
                dir.disk.remove(&join(&dir.root, name))?;
            }
        }
        files.retain(|_, found| found.data);
        for name in &names {
            let mut suffixes = OTHER_SUFFIXES.iter().chain([&EXPECTED_SUFFIX]);
            let orphan = suffixes
                .find_map(|suffix| number_of(name, suffix))
                .filter(|it| !files.contains_key(it));
            let number = orphan.or(number_of(name, MISSING_SUFFIX));
            if number.is_some_and(|it| !read(&self.dirs.missing).contains_key(&it)) {
                dir.disk.remove(&join(&dir.root, name))?;
            }
        }
        // Before a number can be used again, its old tombstones must be gone for good.
        dir.disk.sync_dir(&dir.root)?;
        let expected =
            BTreeSet::from_iter(names.iter().filter_map(|it| number_of(it, EXPECTED_SUFFIX)));
        match expect_segments(
            dir,
            &Vec::from_iter(files.keys().copied().filter(|it| !expected.contains(it))),
        ) {
            Err(error) if !error.is_full() => Err(error.into()),
            _ => Ok(files),
        }
    }

    fn load_sealed(
        &self,
        segment: u32,
        files: Files,
        unsorted: &mut Unsorted,
        report: &mut OpenReport,
    ) -> Result<(), OpenError> {
        let tombstones = self.read_tombstones(segment)?.unwrap_or_else(|| {
            report.undeleted.push(segment);
            BTreeSet::new()
        });
        let mut listing = if files.listing { self.read_listing(segment)? } else { None };
        let file_bytes = self.open_file(segment, DATA_SUFFIX, Open::Read, Io::Buffered)?.len()?;
        // A longer file is a copy from before it was sealed, which may have more blocks or fewer.
        let wanted = listing.take_if(|it| it.end != file_bytes).map_or(0, |it| it.end);
        let is_listed = listing.is_some();
        let ListingFile { end, entries } = match listing {
            Some(listing) => listing,
            None => {
                report.scanned += 1;
                let found = self.scan_segment(segment)?;
                // The last frame of a partial copy is cut.
                let end = found.end.min(file_bytes);
                if end < wanted {
                    self.leave_out(self.dirs.of(segment)?, segment, Some(Length::of_data(wanted)));
                    return Ok(());
                }
                self.note_damage(&found.bad, &mut report.damaged);
                ListingFile { end, entries: found.good }
            }
        };
        let stat = SegmentStat { bytes: end, sealed: true, ..SegmentStat::default() };
        write(&self.catalog).load((segment, stat), &entries, &tombstones, unsorted);
        if is_listed {
            write(&self.catalog).index.release(segment);
        } else {
            self.save_listing(segment, end);
        }
        self.load_leaves(segment);
        Ok(())
    }

    /// The segment that was growing when the store was closed. It goes on if it ends cleanly;
    /// otherwise it is sealed where it is, so that nothing that may have been synced is overwritten.
    fn load_growing(
        &self,
        segment: u32,
        unsorted: &mut Unsorted,
        report: &mut OpenReport,
    ) -> Result<Option<OpenSegment>, OpenError> {
        let (dir, file) = (
            self.dirs.of(segment)?,
            self.open_file(segment, DATA_SUFFIX, Open::Write, Io::Direct)?,
        );
        let (expected, file_bytes) = (Length::read(dir, segment, EXPECTED_SUFFIX), file.len()?);
        if expected.is_some_and(|it| file_bytes < it.file) {
            self.leave_out(dir, segment, expected);
            return Ok(None);
        }
        report.scanned += 1;
        let found = self.scan_segment(segment)?;
        let (damaged, torn): (Vec<&Bad>, Vec<&Bad>) =
            found.bad.iter().partition(|bad| bad.place.offset < found.synced_end);
        self.note_damage(&damaged, &mut report.damaged);
        let torn = torn.iter().map(|bad| Finding { place: bad.place, key: bad.key });
        report.cut.extend(torn.take(MAX_FINDINGS));
        let clean = found.bad.is_empty() && !found.garbage;
        if found.end == 0 {
            if clean {
                // A creation that a crash interrupted.
                self.remove_segment(segment)?;
                return Ok(None);
            }
            tracing::warn!(segment, "the newest segment holds no valid block");
        }
        rewrite(&*file, found.synced_end.min(found.end), found.end)?;
        let stat =
            SegmentStat { bytes: found.end, synced_bytes: found.end, ..SegmentStat::default() };
        write(&self.catalog).load((segment, stat), &found.good, &BTreeSet::new(), unsorted);
        let mut open = OpenSegment {
            number: segment,
            file,
            end: found.end,
            synced_end: found.end,
            file_bytes,
        };
        let room = found.end + self.options.frame_bytes as u64 <= self.options.segment_bytes;
        // With a registry, the numbers after it may be those of an absent disk.
        if clean && room && self.registry.is_none() && self.dirs.failed_count() == 0 {
            *lock(&self.allocated) = (segment, open.file.len()?);
            return Ok(Some(open));
        }
        // The torn part behind the end is cut off here; damage before it stays as evidence.
        self.seal(&mut open)?;
        Ok(None)
    }

    fn scan_segment(&self, segment: u32) -> Result<Scan, OpenError> {
        let file = self.open_file(segment, DATA_SUFFIX, Open::Read, Io::Buffered)?;
        Ok(scan(&*file, segment, self.options.matches)?)
    }

    fn note_damage(&self, bad: &[impl std::borrow::Borrow<Bad>], findings: &mut Vec<Finding>) {
        let mut catalog = write(&self.catalog);
        for bad in bad {
            let Bad { place, key } = *bad.borrow();
            if let Some(key) = key {
                catalog.damaged.insert(key, place);
            }
            if findings.len() < MAX_FINDINGS {
                findings.push(Finding { place, key });
            }
            tracing::error!(segment = place.segment, offset = place.offset, ?key, "damaged block");
        }
    }
}

/// What a crashed process wrote but did not sync counts from now on, so it must be durable. A sync alone
/// is not enough: after one that failed the kernel takes the bytes for written and never writes them
/// again. The same bytes again do no harm wherever that write is torn.
fn rewrite(file: &dyn DiskFile, from: u64, to: u64) -> Result<(), DiskError> {
    let unit = ALIGN_BYTES as u64;
    let (mut at, to) = (from / unit * unit, align_up(to));
    let mut bytes = vec![0; REWRITE_BYTES];
    while at < to {
        let len = (to - at).min(REWRITE_BYTES as u64) as usize;
        let read = file.read_at(at, &mut bytes[..len])?;
        let mut aligned = AlignedBuf::with_capacity(REWRITE_BYTES);
        aligned.extend(&bytes[..read]);
        aligned.pad_to(ALIGN_BYTES);
        file.write_at(at, aligned.as_slice())?;
        at += len as u64;
    }
    file.sync()
}

fn check_options(options: &BlockStoreOptions) -> Result<(), OpenError> {
    let bad = |what| Err(OpenError::BadOptions { what });
    if options.max_block_bytes() == 0 || !options.frame_bytes.is_multiple_of(ALIGN_BYTES) {
        return bad("the frame size must be a multiple of 4096");
    }
    if options.frame_bytes as u64 > MAX_FRAME_BYTES {
        return bad("a frame is at most 64 MiB");
    }
    if options.segment_bytes < options.frame_bytes as u64 {
        return bad("a segment must hold a frame");
    }
    if options.segment_bytes > MAX_SEGMENT_BYTES {
        return bad("a segment is at most 32 GiB");
    }
    Ok(())
}
