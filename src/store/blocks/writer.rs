//! The write path: blocks gather in a frame, full frames go to the segment in one aligned write.
//!
//! Two locks in this order: the *flusher* (one thread writes at a time) and the *writer* (the frame
//! that fills). A thread that finds the frame full swaps in an empty one and writes without the
//! writer lock, so that others hash and fill meanwhile; or it leaves the write to the thread that
//! writes behind, and fills the empty one itself. A frame that could not be written (a full disk)
//! stays in memory, readable, and is tried again first: nothing that was put is lost.

use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard};

use super::format::{self, Entry, FRAME_HEADER_BYTES, FrameHeader, RECORD_UNIT_BYTES, position};
use super::index::Slot;
use super::segments::{DATA_SUFFIX, EXPECTED_SUFFIX, Length, expect_segments};
use super::space::Free;
use super::{BlockStore, Inner, Key, PutError, lock, read, write};
use crate::disk::{
    ALIGN_BYTES, AlignedBuf, DiskError, DiskErrorKind, DiskFile, Io, Open, align_up,
};

/// A segment is closed when its listing has grown to this, however small its blocks are. Until then the listing is in
/// memory, and a start has to scan the segment.
pub(super) const MAX_LISTING_BYTES: usize = 8 << 20;
/// What [removals](BlockStore::for_removal) may write beyond the limits, until as much is freed.
const REMOVAL_BYTES: u64 = 16 << 20;
/// What they leave on the disk for logs, tombstones and compaction.
const FREE_BYTES_MIN: u64 = 8 << 20;

/// Blocks on their way to the disk.
#[derive(Debug)]
pub(super) struct Frame {
    sequence: u64,
    segment: u32,
    base: u64,
    buffer: AlignedBuf,
    /// The next frame begins a new segment.
    is_last: bool,
}

impl Frame {
    pub(super) fn new(sequence: u64, segment: u32, base: u64, mut buffer: AlignedBuf) -> Self {
        buffer.clear();
        buffer.extend(&[0; FRAME_HEADER_BYTES]);
        Self { sequence, segment, base, buffer, is_last: false }
    }

    fn has_blocks(&self) -> bool {
        self.buffer.len() > FRAME_HEADER_BYTES
    }

    /// The record at this place, if it is in this frame.
    fn find(&self, slot: &Slot) -> Option<&[u8]> {
        let at = slot.offset().checked_sub(self.base)?;
        (slot.segment == self.segment).then(|| self.buffer.as_slice().get(at as usize..))?
    }
}

/// The frame that fills, and the one being written.
#[derive(Debug)]
pub(super) struct Writer {
    frame: Frame,
    in_flight: Option<Arc<Frame>>,
    spare: Option<AlignedBuf>,
}

impl Writer {
    pub(super) fn new(frame: Frame) -> Self {
        Self { frame, in_flight: None, spare: None }
    }

    /// The newest frame with blocks in it.
    pub(super) fn newest_sequence(&self) -> u64 {
        if self.frame.has_blocks() { self.frame.sequence } else { self.frame.sequence - 1 }
    }

    /// Drops the frames of these segments. Returns the bytes of the records that were in the one that fills.
    pub(super) fn discard(&mut self, segments: &[u32]) -> u64 {
        self.in_flight.take_if(|frame| segments.contains(&frame.segment));
        if !segments.contains(&self.frame.segment) {
            return 0;
        }
        let Frame { sequence, segment, buffer, .. } = &self.frame;
        let (len, capacity) = (buffer.len(), buffer.len() + buffer.room());
        self.frame = Frame::new(*sequence, segment + 1, 0, AlignedBuf::with_capacity(capacity));
        (len - FRAME_HEADER_BYTES) as u64
    }

    /// The record at this place, if it has not reached the disk yet.
    pub(super) fn find(&self, slot: &Slot) -> Option<&[u8]> {
        self.frame.find(slot).or_else(|| self.in_flight.as_ref()?.find(slot))
    }
}

/// The segment that grows.
#[derive(Debug)]
pub(super) struct OpenSegment {
    pub(super) number: u32,
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) end: u64,
    pub(super) synced_end: u64,
    /// The file is at least this long, unless somebody has truncated it.
    pub(super) file_bytes: u64,
}

/// What the one flushing thread owns.
#[derive(Debug, Default)]
pub(super) struct Flusher {
    pub(super) open: Option<OpenSegment>,
}

/// Why a block is appended.
#[derive(Debug, Clone, Copy)]
pub(super) enum Purpose<'a> {
    /// It is put through this handle; refuse it when the store is full.
    Put(&'a BlockStore),
    /// The collector moves it away from this slot. May exceed the bound for a moment, since space
    /// is about to be freed.
    Move { from: Slot },
}

/// What became of an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Appended {
    Stored,
    /// Nothing to do: it is there already, or it is no longer where it was to be moved from.
    NotNeeded,
}

impl Inner {
    /// Appends one block, flushing full frames on the way.
    pub(super) fn append(
        &self,
        key: &Key,
        data: &[u8],
        leaf_bits: u8,
        purpose: Purpose<'_>,
    ) -> Result<Appended, PutError> {
        let crc = crc32c::crc32c(data);
        let key_bytes = key.to_bytes();
        let record_bytes = format::record_bytes(key_bytes.len(), data.len());
        let mut awaits_flusher = false;
        loop {
            let flusher = awaits_flusher.then(|| lock(&self.flusher));
            let mut writer = lock(&self.writer);
            if !self.is_needed(key, purpose)? {
                return Ok(Appended::NotNeeded);
            }
            let excess_bytes = match purpose {
                Purpose::Put(handle) => {
                    match self.check_limits(&writer.frame, record_bytes) {
                        // While a segment is created or sealed, its preallocation looks like used space.
                        Err(PutError::Reserved { .. } | PutError::DirsFull { .. })
                            if !awaits_flusher =>
                        {
                            awaits_flusher = true;
                            continue;
                        }
                        Err(full) if handle.is_removal && full.is_full() => {
                            self.excess(&writer.frame, record_bytes)?.ok_or(full)?
                        }
                        checked => checked.map(|()| 0)?,
                    }
                }
                Purpose::Move { .. } => 0,
            };
            drop(flusher);
            let frame = &mut writer.frame;
            if (frame.buffer.room() as u64) < record_bytes {
                let sequence = frame.sequence;
                drop(writer);
                self.make_room(sequence)?;
                continue;
            }
            let offset = frame.base + frame.buffer.len() as u64;
            let unit = (offset / RECORD_UNIT_BYTES) as u32;
            let len = data.len() as u32;
            format::push_record(&mut frame.buffer, &key_bytes, data, crc);
            let segment = frame.segment;
            let mut catalog = write(&self.catalog);
            catalog.used_bytes += record_bytes;
            catalog.excess_bytes += excess_bytes;
            let entry = (segment, Entry { key: &key_bytes, unit, len });
            match purpose {
                Purpose::Put(handle) => {
                    let position = catalog.insert(key, entry, leaf_bits, None);
                    handle.upload.iter().for_each(|upload| catalog.uploads.add(upload, position));
                }
                Purpose::Move { from } => {
                    catalog.insert(key, entry, leaf_bits, Some(from));
                    catalog.copied_bytes += record_bytes;
                }
            }
            return Ok(Appended::Stored);
        }
    }

    /// Whether a block has to be written. One that is put again is protected like a new one.
    fn is_needed(&self, key: &Key, purpose: Purpose<'_>) -> Result<bool, DiskError> {
        match purpose {
            Purpose::Put(handle) => {
                let (mut catalog, slot) = self.protect(key)?;
                if let Some((upload, slot)) = handle.upload.as_ref().zip(slot) {
                    catalog.uploads.add(upload, slot.position());
                }
                Ok(slot.is_none())
            }
            Purpose::Move { from } => Ok(read(&self.catalog).index.mark_of(from).is_some()),
        }
    }

    /// What a removal's record adds to a full store, with padding; `None` if that is too much.
    fn excess(&self, frame: &Frame, more: u64) -> Result<Option<u64>, DiskError> {
        let len = frame.buffer.len() as u64;
        let bytes = align_up(len + more) - if frame.has_blocks() { align_up(len) } else { 0 };
        let is_allowed = read(&self.catalog).excess_bytes + bytes <= REMOVAL_BYTES;
        let free = self.emptiest_dir()?.map_or(0, |it| it.space.free_bytes);
        Ok((is_allowed && free >= FREE_BYTES_MIN + len + bytes).then_some(bytes))
    }

    /// Refuses what would exceed the bound, or use the last of the disk. Room that the growing segment was given
    /// already is free no more, and may be filled.
    fn check_limits(&self, frame: &Frame, more: u64) -> Result<(), PutError> {
        let used = read(&self.catalog).counted_bytes();
        if !self.has_room(used, more) {
            return Err(PutError::Full { used, max: self.max_bytes(), wanted: more });
        }
        let reserve = self.options.reserve_bytes;
        let end = frame.base + frame.buffer.len() as u64 + more;
        let (segment, allocated) = *lock(&self.allocated);
        let is_single = self.registry.is_none();
        if (reserve == 0 && is_single) || (segment == frame.segment && end <= allocated) {
            return Ok(());
        }
        let wanted = self.wanted_bytes(more);
        for dir in self.claim_room() {
            let dir = dir?;
            // The previous segment is cut to its length before this frame is written.
            let free =
                if segment == frame.segment { dir.space.free_bytes } else { dir.disk_bytes() };
            if free >= reserve.saturating_add(wanted) && dir.allowed_bytes >= wanted {
                return Ok(());
            } else if is_single {
                return Err(PutError::Reserved { free, reserve, wanted });
            }
        }
        Err(PutError::DirsFull { wanted })
    }

    /// How long a segment may get. With several directories it ends with its preallocation, so that another can go on.
    fn segment_bytes_max(&self, segment: u32) -> u64 {
        let (open, allocated) = *lock(&self.allocated);
        match &self.registry {
            None => self.options.segment_bytes,
            Some(_) if open == segment => allocated,
            Some(_) => self.emptiest_dir().ok().flatten().map_or(0, |dir| self.capacity_in(dir)),
        }
    }

    fn capacity_in(&self, dir: Free) -> u64 {
        let usable_bytes = dir.usable_bytes(self.options.reserve_bytes);
        let bytes = usable_bytes.min(self.options.segment_bytes);
        if self.registry.is_some() {
            return bytes;
        }
        // The segment can grow beyond it, and the node's logs need room on a small disk too.
        bytes
            .min(usable_bytes / 2)
            .min(self.max_bytes().saturating_sub(read(&self.catalog).used_bytes))
    }

    /// The disk space that `more` bytes need: two frames may wait in memory for their write.
    pub(super) fn wanted_bytes(&self, more: u64) -> u64 {
        more.saturating_add(2 * self.options.frame_bytes as u64)
    }

    /// Whether `more` bytes, framed, keep within the bound.
    pub(super) fn has_room(&self, used: u64, more: u64) -> bool {
        used.saturating_add(more).saturating_add(ALIGN_BYTES as u64) <= self.max_bytes()
    }

    pub(super) fn max_bytes(&self) -> u64 {
        self.options.max_bytes.unwrap_or(u64::MAX)
    }

    /// Writes all frames up to `sequence`. Keeps the flusher lock for the caller.
    pub(super) fn flush_through(&self, sequence: u64) -> Result<MutexGuard<'_, Flusher>, PutError> {
        let mut flusher = lock(&self.flusher);
        while let Some(frame) = self.next_frame(&flusher, sequence) {
            self.check_usable()?;
            let written = self.write_frame(&mut flusher, &frame);
            *lock(&self.trouble) = written.as_ref().err().map(ToString::to_string);
            written?;
            self.written(frame);
        }
        Ok(flusher)
    }

    /// Whether another frame fills now, and this one is left to the thread that writes; not while an
    /// earlier one waits.
    pub(super) fn hand_over(&self, flusher: &Flusher, sequence: u64) -> bool {
        let writer = lock(&self.writer);
        if writer.frame.sequence > sequence {
            return true;
        }
        let waits = writer.in_flight.is_some();
        drop(writer);
        !waits && self.next_frame(flusher, sequence).is_some()
    }

    /// Writes the frame that was taken over, if nobody has done it yet.
    pub(super) fn flush_handed_over(&self) -> Result<(), PutError> {
        // No frame has the number 0: only what has been taken over is written.
        self.flush_through(0).map(drop)
    }

    /// The stuck frame if there is one, else the one that fills if it is wanted.
    fn next_frame(&self, flusher: &Flusher, sequence: u64) -> Option<Arc<Frame>> {
        let mut writer = lock(&self.writer);
        if let Some(stuck) = &writer.in_flight {
            return Some(Arc::clone(stuck));
        }
        if writer.frame.sequence > sequence || !writer.frame.has_blocks() {
            return None;
        }
        let spare = writer.spare.take();
        let buffer = spare.unwrap_or_else(|| AlignedBuf::with_capacity(self.options.frame_bytes));
        let frame = &mut writer.frame;
        let body_len = frame.buffer.len() - FRAME_HEADER_BYTES;
        let open = flusher.open.as_ref().filter(|open| open.number == frame.segment);
        let header = FrameHeader {
            segment: frame.segment,
            offset: frame.base,
            body_len: body_len as u32,
            synced_end: open.map_or(0, |open| open.synced_end),
        };
        frame.buffer.as_mut_slice()[..FRAME_HEADER_BYTES].copy_from_slice(&header.encode());
        frame.buffer.pad_to(ALIGN_BYTES);
        let frame_bytes = frame.buffer.len() as u64;
        let end = frame.base + frame_bytes;
        let listing_bytes = read(&self.catalog).segment(frame.segment).listing_bytes;
        let fits = end + self.options.frame_bytes as u64 <= self.segment_bytes_max(frame.segment)
            && listing_bytes < MAX_LISTING_BYTES
            && !frame.is_last;
        let (segment, base) = if fits { (frame.segment, end) } else { (frame.segment + 1, 0) };
        let next = Frame::new(frame.sequence + 1, segment, base, buffer);
        let full = Arc::new(std::mem::replace(&mut writer.frame, next));
        writer.in_flight = Some(Arc::clone(&full));
        let mut catalog = write(&self.catalog);
        catalog.used_bytes += frame_bytes - body_len as u64;
        catalog.segments.entry(full.segment).or_default().bytes = end;
        Some(full)
    }

    fn write_frame(&self, flusher: &mut Flusher, frame: &Frame) -> Result<(), DiskError> {
        if flusher.open.as_ref().is_none_or(|open| open.number != frame.segment) {
            if let Some(full) = &mut flusher.open {
                self.seal(full)?;
            }
            // Only now, because an unsealed segment may hold what a later sync has to cover.
            flusher.open = None;
            flusher.open = Some(self.create_segment(frame)?);
        }
        let open = flusher.open.as_mut().expect("it was just opened");
        let end = frame.base + frame.buffer.len() as u64;
        if end >= open.file_bytes {
            // The write would hide a truncation.
            self.check_exists(open)?;
        }
        let before = open.file.version();
        self.change(frame.segment, |dir| {
            open.file.write_at(frame.base, frame.buffer.as_slice())?;
            Ok(dir.used_bytes.fetch_add(frame.buffer.len() as u64, Ordering::Relaxed))
        })?;
        let now = open.file.version();
        lock(&self.untouched).wrote(frame.segment, frame.base, before, now);
        (open.end, open.file_bytes) = (end, open.file_bytes.max(end));
        Ok(())
    }

    fn written(&self, frame: Arc<Frame>) {
        let end = position(frame.segment, frame.base + frame.buffer.len() as u64);
        self.written_to.store(end, Ordering::Release);
        let mut writer = lock(&self.writer);
        writer.in_flight = None;
        writer.spare = Arc::into_inner(frame).map(|frame| frame.buffer);
    }

    fn create_segment(&self, frame: &Frame) -> Result<OpenSegment, DiskError> {
        let number = frame.segment;
        if let Some(registry) = &self.registry {
            lock(registry).reserve(number).inspect_err(|error| self.poison_if_final(error))?;
        }
        // An earlier attempt may have left the file, and no two directories may have it.
        if self.dirs.find(number).is_some() {
            self.remove_segment(number)?;
        }
        let no_dir =
            || DiskError::new("create", "a segment", std::io::ErrorKind::StorageFull.into());
        let free = self.emptiest_dir()?.ok_or_else(no_dir)?;
        let capacity = align_up(self.capacity_in(free).max(frame.buffer.len() as u64));
        self.dirs.assign(number, free.at);
        // Nothing may be written to the mount point of a disk that has gone.
        self.dirs.probe(&self.dirs.all[free.at], Io::Buffered);
        let file = self.change(number, |dir| {
            let file = dir.disk.open(&dir.path(number, DATA_SUFFIX), Open::Create, Io::Direct)?;
            dir.disk.sync_dir(&dir.root)?;
            expect_segments(dir, &[number])?;
            file.preallocate(capacity).and_then(|()| file.sync())?;
            let file_bytes = file.len()?;
            match (Length { data: 0, file: file_bytes }).write(dir, number, EXPECTED_SUFFIX) {
                Err(error) if !error.is_full() => Err(error),
                _ => Ok((file, file_bytes)),
            }
        });
        if file.as_ref().is_err_and(DiskError::is_full) {
            self.remove_segment(number)?;
        }
        let (file, file_bytes) = file?;
        *lock(&self.allocated) = (number, capacity);
        self.handles.insert(number, Arc::clone(&file));
        Ok(OpenSegment { number, file, end: 0, synced_end: 0, file_bytes })
    }

    /// Cuts a segment to its length, makes it durable and gives it its listing.
    pub(super) fn seal(&self, open: &mut OpenSegment) -> Result<(), DiskError> {
        self.check_exists(open)?;
        open.file_bytes = open.file_bytes.min(open.end);
        let before = open.file.version();
        self.change(open.number, |dir| {
            match dir.disk.open(&dir.path(open.number, EXPECTED_SUFFIX), Open::Write, Io::Buffered)
            {
                Ok(record) => record.set_len(0).and_then(|()| record.sync())?,
                Err(error) if error.is_not_found() => {}
                Err(error) => return Err(error),
            }
            open.file.set_len(open.end)
        })?;
        lock(&self.untouched).wrote(open.number, open.end, before, open.file.version());
        self.sync_segment(open.number, &*open.file)?;
        self.check_exists(open)?;
        self.save_listing(open.number, open.end);
        self.save_leaves(open.number);
        // Last, because a sweep may delete it from now on.
        if let Some(stat) = write(&self.catalog).segments.get_mut(&open.number) {
            stat.sealed = true;
        }
        Ok(())
    }

    /// Closes the growing segment, so that everything put before stands in sealed ones.
    pub(super) fn seal_open_segment(&self) -> Result<(), PutError> {
        let segment = lock(&self.writer).frame.segment;
        loop {
            let newest = lock(&self.writer).newest_sequence();
            let mut flusher = self.flush_through(newest)?;
            let mut writer = lock(&self.writer);
            let Some(open) = flusher.open.as_mut().filter(|open| open.number <= segment) else {
                return Ok(());
            };
            if writer.frame.segment == open.number {
                if writer.frame.has_blocks() {
                    // Beside a fast upload, the frame is never empty.
                    writer.frame.is_last = true;
                    continue;
                }
                (writer.frame.segment, writer.frame.base) = (open.number + 1, 0);
            }
            drop(writer);
            self.seal(open)?;
            flusher.open = None;
            return Ok(());
        }
    }

    /// See [`super::BlockStore::sync`].
    pub(super) fn sync(&self) -> Result<(), PutError> {
        self.check_usable()?;
        let mine = lock(&self.writer).newest_sequence();
        let mut synced = lock(&self.synced_sequence);
        // Whoever held the lock before may have synced this caller's blocks along with its own.
        if *synced >= mine {
            return self.check_usable();
        }
        let newest = lock(&self.writer).newest_sequence();
        let flusher = self.flush_through(newest)?;
        let open =
            flusher.open.as_ref().map(|open| (Arc::clone(&open.file), open.number, open.end));
        flusher.open.iter().try_for_each(|open| self.check_exists(open))?;
        drop(flusher);
        let Some((file, number, end)) = open else {
            *synced = newest;
            return self.check_usable();
        };
        self.sync_segment(number, &*file)?;
        // A segment that was sealed on the way was synced by that, or poisoned the store.
        self.check_usable()?;
        *synced = newest;
        let mut flusher = lock(&self.flusher);
        if let Some(open) = flusher.open.as_mut().filter(|open| open.number == number) {
            open.synced_end = open.synced_end.max(end);
            write(&self.catalog)
                .segments
                .entry(number)
                .and_modify(|it| it.synced_bytes = open.synced_end);
        }
        Ok(())
    }

    fn sync_segment(&self, segment: u32, file: &dyn DiskFile) -> Result<(), DiskError> {
        match self.change(segment, |dir| file.sync().map(|()| self.dirs.probe(dir, Io::Buffered))) {
            // It was sealed and swept meanwhile, or its directory has failed, which callers check.
            Err(error) if error.is_not_found() => Ok(()),
            synced => synced.map(drop),
        }
    }

    pub(super) fn check_usable(&self) -> Result<(), PutError> {
        match self.poisoned.get() {
            Some(cause) => Err(PutError::Poisoned { cause: cause.clone() }),
            None => self.check_dirs(self.detached()),
        }
    }

    /// After a failed sync nobody knows what is durable; the store becomes read-only.
    pub(super) fn poison_if_final(&self, error: &DiskError) {
        if error.kind == DiskErrorKind::Sync {
            self.poisoned.get_or_init(|| error.to_string());
        }
    }
}
