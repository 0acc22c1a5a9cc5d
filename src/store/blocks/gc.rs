//! Collecting garbage: mark what must stay, sweep the rest.
//!
//! A collection begins by clearing one bit for each block. Marking, putting, putting again and leasing all set it, so a
//! sweep deletes exactly the blocks that none of these touched since, and that no open upload had then.
//!
//! Per segment the sweep (1) takes the dead out of the index, so that a put from now on writes a new copy,
//! (2) makes tombstones durable, (3) if too little is
//! alive, copies that, syncs, and deletes the segment. After a crash between any two steps every
//! marked block has at least one durable copy, and what a finished sweep deleted stays deleted.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use super::catalog::SegmentStat;
use super::key::leaf_bit;
use super::writer::{MAX_LISTING_BYTES, Purpose};
use super::{BlockStore, Inner, Key, LeaseError, Proof, PutError, Stored, lock, read, write};
use crate::disk::DiskError;

/// A segment is small below this fraction of a full one, in both bytes and records.
const SMALL_DIVISOR: u64 = 8;
/// Small segments are merged once there are so many.
const SMALL_SEGMENTS_MAX: usize = 8;

/// A collection could not start or go on. No marked block is lost; start another one.
#[derive(Debug, thiserror::Error)]
pub enum GcError {
    /// Only one runs at a time.
    #[error("garbage collection is already running")]
    Running,
    /// Roots were leased since the marker last asked. Nothing was deleted; walk
    /// [`GcSession::new_roots`] and sweep again.
    #[error("{roots} roots were leased and not walked yet")]
    UnwalkedRoots {
        /// How many.
        roots: usize,
    },
    /// Moving a living block failed; what was deleted before stays deleted.
    #[error(transparent)]
    Put(#[from] PutError),
    /// The lease log failed.
    #[error(transparent)]
    Lease(#[from] LeaseError),
    /// The disk failed; what was deleted before stays deleted.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// How far a sweep is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SweepProgress {
    /// Segments looked at.
    pub segments_done: usize,
    /// Segments to look at.
    pub segments: usize,
    /// What has happened so far.
    pub so_far: SweepReport,
}

/// Whether a sweep goes on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SweepControl {
    /// Go on.
    Continue,
    /// Stop at the next safe point.
    Cancel,
}

/// What a sweep did.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SweepReport {
    /// Blocks deleted.
    pub removed_blocks: u64,
    /// Their payload.
    pub removed_bytes: u64,
    /// Room that came back, with framing.
    pub freed_bytes: u64,
    /// Segments deleted.
    pub removed_segments: usize,
    /// Living blocks that were copied for it.
    pub moved_blocks: u64,
    /// Living blocks that turned out to be damaged; their segments were kept.
    pub damaged_blocks: u64,
    /// Segments that should have been rewritten, but the disk has no room for the copies, or not even
    /// for the list of what was deleted; another collection tries again. A restart before that may
    /// bring back what was deleted in them.
    pub postponed_segments: usize,
    /// It was cancelled; another collection continues.
    pub cancelled: bool,
}

/// A running collection. Dropping it ends it; without a sweep it deletes nothing.
#[derive(Debug)]
pub struct GcSession {
    store: BlockStore,
}

impl BlockStore {
    /// Begins a collection. From now on blocks that are put, put again or leased are safe.
    ///
    /// # Errors
    /// [`GcError::Running`].
    pub fn begin_gc(&self) -> Result<GcSession, GcError> {
        let mut catalog = write(&self.inner.catalog);
        if catalog.collecting {
            return Err(GcError::Running);
        }
        catalog.collecting = true;
        catalog.index.clear_marks();
        catalog.uploaded = catalog.uploads.positions();
        catalog.new_roots.clear();
        Ok(GcSession { store: self.watching() })
    }

    /// Records how a garbage collection ended. The caller does the marking, so only it knows.
    pub fn record_gc(&self, result: Result<(), &str>) {
        let mut failures = lock(&self.inner.gc_failures);
        *failures = match result {
            Ok(()) => (0, String::new()),
            Err(reason) => (failures.0.saturating_add(1), reason.to_owned()),
        };
    }

    /// Why garbage collection keeps failing. A single failure does not count, because its cause may have passed.
    #[must_use]
    pub fn gc_failure(&self) -> Option<String> {
        let (count, reason) = &*lock(&self.inner.gc_failures);
        (*count > 1).then(|| reason.clone())
    }

    /// Whether a collection is under way.
    #[must_use]
    pub fn is_collecting(&self) -> bool {
        read(&self.inner.catalog).collecting
    }
}

impl Drop for GcSession {
    fn drop(&mut self) {
        let mut catalog = write(&self.store.inner.catalog);
        catalog.collecting = false;
        catalog.uploaded.clear();
        catalog.damaged_in_use.clear();
        catalog.new_roots.clear();
    }
}

impl GcSession {
    /// Roots of all leases as they are now: the marker walks them along with the pins.
    #[must_use]
    pub fn leased_roots(&self) -> Vec<Key> {
        self.store.leases().into_iter().flat_map(|lease| lease.roots).collect()
    }

    /// Roots that were leased since the last call; to be walked before the sweep.
    #[must_use]
    pub fn new_roots(&self) -> Vec<Key> {
        std::mem::take(&mut write(&self.store.inner.catalog).new_roots)
    }

    /// Keeps a block, if it is stored.
    ///
    /// # Errors
    /// The index cannot be read, so the block's links are unknown.
    pub fn mark(&self, key: impl Into<Key>) -> Result<Option<Stored>, DiskError> {
        Ok(self.store.inner.protect(&key.into())?.1.map(Stored::of))
    }

    /// Keeps every other block.
    ///
    /// # Errors
    /// The index cannot be read.
    pub fn mark_all_but(&self, key: &Key) -> Result<(), DiskError> {
        let (mut catalog, slot) =
            self.store.inner.look(write, |index, loaded| index.get(key, loaded))?;
        catalog.index.mark_all_but(slot.map(|slot| slot.record));
        Ok(())
    }

    /// Notes that the marking has found no root that still counts as complete but is not; see [`BlockStore::has_unchecked_loss`].
    pub fn note_roots_checked(&self) {
        self.store
            .inner
            .losses
            .checked
            .store(self.store.since.unwrap_or_default(), Ordering::Release);
    }

    /// How many blocks it keeps for the uploads that were open when it began.
    #[must_use]
    pub fn uploaded_blocks(&self) -> u64 {
        read(&self.store.inner.catalog).uploaded.len()
    }

    /// Remembers that a block has no links under a codec.
    pub fn note_leaf(&self, key: impl Into<Key>, codec: u64) {
        if let Ok((mut catalog, Some(slot))) = self.store.inner.protect(&key.into()) {
            catalog.index.set_leaf(slot.record, leaf_bit(codec));
            catalog.segments.entry(slot.segment).or_default().has_unsaved_leaves |=
                leaf_bit(codec) != 0;
        }
    }

    /// Deletes every block that is neither marked nor protected, and frees segments. Durable on
    /// return but for what was [postponed](SweepReport::postponed_segments). `control` is asked between segments and every few blocks.
    ///
    /// # Errors
    /// See [`GcError`]; in every case marked blocks are safe.
    pub fn sweep(
        &mut self,
        control: &mut dyn FnMut(SweepProgress) -> SweepControl,
    ) -> Result<SweepReport, GcError> {
        let roots = read(&self.store.inner.catalog).new_roots.len();
        if roots > 0 {
            return Err(GcError::UnwalkedRoots { roots });
        }
        self.store.inner.check_usable()?;
        let mut report = SweepReport::default();
        if self.store.inner.has_unsealed_garbage()?
            && let Err(error) = self.store.inner.seal_open_segment()
        {
            // A disk that is full must not keep the collector from making room.
            match error {
                PutError::Disk(error) if error.is_full() => {
                    tracing::warn!(%error, "collecting without the growing segment");
                    report.postponed_segments += 1;
                }
                other => return Err(other.into()),
            }
        }
        let segments = self.store.inner.sealed_segments();
        let small = segments.iter().filter(|(_, is_small)| *is_small).count();
        let mut measured = None;
        for (done, (segment, is_small)) in segments.iter().enumerate() {
            let mut ask = |so_far: &SweepReport| {
                control(SweepProgress {
                    segments_done: done,
                    segments: segments.len(),
                    so_far: *so_far,
                })
            };
            report.cancelled = ask(&report) == SweepControl::Cancel;
            if report.cancelled {
                break;
            }
            // Only a deleted segment changes the free space by much.
            let percent = match measured {
                Some((removed, percent)) if removed == report.removed_segments => percent,
                _ => self.store.stat()?.garbage_percent_max(),
            };
            measured = Some((report.removed_segments, percent));
            let merges = *is_small && small >= SMALL_SEGMENTS_MAX && percent.is_none();
            let _exclusive = lock(&self.store.inner.compacting);
            // The marking may have missed what a block on a failed disk links to.
            self.store.check().and_then(|()| self.store.inner.check_usable())?;
            // It may have been drained.
            if self.store.inner.dirs.find(*segment).is_some() {
                self.store.inner.sweep_segment(
                    *segment,
                    (percent, merges),
                    &mut report,
                    &mut ask,
                )?;
            }
            if report.cancelled {
                break;
            }
        }
        write(&self.store.inner.catalog).forget_unused_damage();
        Ok(report)
    }
}

/// A segment's blocks, as the sweep sees them.
#[derive(Debug, Default)]
struct Sorted {
    /// Units of what was deleted, now or before.
    dead: BTreeSet<u32>,
    /// Units of what has another copy elsewhere, which may not be durable yet.
    superseded: BTreeSet<u32>,
}

impl Inner {
    /// Sealed segments, those with the least life first, so that space comes back early; and whether each is small.
    fn sealed_segments(&self) -> Vec<(u32, bool)> {
        let catalog = read(&self.catalog);
        let mut sealed: Vec<_> = catalog.segments.iter().filter(|(_, stat)| stat.sealed).collect();
        sealed.sort_by_key(|(number, stat)| (stat.live_bytes, **number));
        let is_small = |stat: &SegmentStat| {
            stat.bytes < self.options.segment_bytes / SMALL_DIVISOR
                && stat.listing_bytes < MAX_LISTING_BYTES / SMALL_DIVISOR as usize
        };
        sealed.into_iter().map(|(number, stat)| (*number, is_small(stat))).collect()
    }

    /// The pages of a segment that have an unmarked or dead record. None, unless a sweep has news for the segment.
    fn pages_to_sort(&self, segment: u32) -> Vec<usize> {
        let catalog = read(&self.catalog);
        let (stat, pages) = (catalog.segment(segment), || catalog.index.pages(segment));
        let has_news = stat.dead != stat.tombstones
            || stat.live_record_bytes == 0
            || pages().any(|page| page.live & !page.marked != 0);
        pages()
            .enumerate()
            .filter(|(_, page)| has_news && !page.is_all_kept())
            .map(|(nth, _)| nth)
            .collect()
    }

    /// Only sealed segments are swept, and sealing without need leaves many small ones.
    fn has_unsealed_garbage(&self) -> Result<bool, DiskError> {
        let unsealed = |(number, stat): (&u32, &SegmentStat)| (!stat.sealed).then_some(*number);
        let segments = Vec::from_iter(read(&self.catalog).segments.iter().filter_map(unsealed));
        for segment in segments {
            for nth in self.pages_to_sort(segment) {
                let (catalog, records) =
                    self.look(read, |index, loaded| index.records(segment, nth, loaded))?;
                if records.iter().any(|(_, slot)| !slot.is_live || !catalog.is_kept(*slot)) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn sweep_segment(
        &self,
        segment: u32,
        (garbage_percent_max, merges): (Option<u64>, bool),
        report: &mut SweepReport,
        ask: &mut dyn FnMut(&SweepReport) -> SweepControl,
    ) -> Result<(), GcError> {
        let mut sorted = self.sort(segment, report)?;
        let stat = read(&self.catalog).segment(segment);
        let bury = self.bury_superseded(&mut sorted)?;
        if stat.live_record_bytes == 0 && bury {
            return Ok(self.drop_segment(segment, report)?);
        }
        if sorted.dead.len() > stat.tombstones {
            match self.write_tombstones(segment, &sorted.dead) {
                // Go on: segments without any life need no room to be deleted.
                Err(error) if error.is_full() => {
                    report.postponed_segments += 1;
                    return Ok(());
                }
                other => other?,
            }
            if let Some(stat) = write(&self.catalog).segments.get_mut(&segment) {
                stat.tombstones = sorted.dead.len();
            }
        }
        if !bury {
            report.postponed_segments += 1;
            return Ok(());
        }
        let threshold = stat.bytes / 100 * u64::from(self.options.rewrite_below_percent);
        let garbage_bytes = stat.bytes.saturating_sub(stat.live_record_bytes);
        let is_needed =
            garbage_percent_max.is_some_and(|max| garbage_bytes > stat.bytes / 100 * max);
        if !merges && (stat.dead == 0 || stat.live_bytes >= threshold && !is_needed) {
            self.save_leaves(segment);
            return Ok(());
        }
        // Draining respects the limits of the other directories, which a compaction may exceed.
        if self.dirs.of(segment)?.spec.is_draining() || !self.may_copy(stat)? {
            report.postponed_segments += 1;
            return Ok(());
        }
        let moved = self.move_living(segment, report, ask);
        write(&self.catalog).copied_bytes = 0;
        match moved {
            Err(GcError::Put(PutError::Disk(error))) if error.is_full() => {
                report.postponed_segments += 1;
                Ok(())
            }
            other => other,
        }
    }

    /// A compaction may use the reserve only if it can finish, because only then does the space come back.
    fn may_copy(&self, stat: SegmentStat) -> Result<bool, DiskError> {
        if self.options.reserve_bytes == 0 && self.registry.is_none() {
            return Ok(true);
        }
        // An entry in the listing is shorter than a record's header and key.
        let bytes = 2 * stat.live_record_bytes - stat.live_bytes;
        let margin = bytes.min(self.options.frame_bytes as u64);
        Ok(bytes + margin <= self.emptiest_dir()?.map_or(0, |dir| dir.disk_bytes()))
    }

    /// Takes the unmarked blocks out of the index, each atomically with every put and lease.
    fn sort(&self, segment: u32, report: &mut SweepReport) -> Result<Sorted, DiskError> {
        let (pages, mut sorted) = (self.pages_to_sort(segment), Sorted::default());
        if !pages.is_empty() {
            sorted.dead = self.read_tombstones(segment)?.unwrap_or_default();
        }
        for nth in pages {
            let (mut catalog, records) =
                self.look(write, |index, loaded| index.records(segment, nth, loaded))?;
            for (key, slot) in &records {
                if slot.is_live && !catalog.is_kept(*slot) {
                    catalog.remove(key, *slot);
                    report.removed_blocks += 1;
                    report.removed_bytes += u64::from(slot.len);
                    sorted.dead.insert(slot.unit);
                }
            }
            drop(catalog);
            for (key, slot) in &records {
                if !slot.is_live && !sorted.dead.contains(&slot.unit) {
                    let has_copy = self.find(key)?.is_some();
                    if has_copy { &mut sorted.superseded } else { &mut sorted.dead }
                        .insert(slot.unit);
                }
            }
        }
        Ok(sorted)
    }

    /// Counts what has another copy among the dead, once that copy is durable. `false` where the disk
    /// has no room for it: then the one here is still needed.
    fn bury_superseded(&self, sorted: &mut Sorted) -> Result<bool, GcError> {
        if sorted.superseded.is_empty() {
            return Ok(true);
        }
        match self.sync() {
            Ok(()) => {
                sorted.dead.append(&mut sorted.superseded);
                Ok(true)
            }
            Err(PutError::Disk(error)) if error.is_full() => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    pub(super) fn move_living(
        &self,
        segment: u32,
        report: &mut SweepReport,
        ask: &mut dyn FnMut(&SweepReport) -> SweepControl,
    ) -> Result<(), GcError> {
        let mut whole = true;
        let pages = read(&self.catalog).index.pages(segment).len();
        for nth in 0..pages {
            if nth > 0 && ask(report) == SweepControl::Cancel {
                report.cancelled = true;
                return Ok(());
            }
            for (key, slot) in self.records(segment, nth)?.iter().filter(|(_, slot)| slot.is_live) {
                match self.read_slot(key, slot, Proof::Hash)? {
                    Some(data) => {
                        self.append(key, &data, slot.leaf_bits, Purpose::Move { from: *slot })?;
                        report.moved_blocks += 1;
                    }
                    None => {
                        write(&self.catalog).mark_damaged(key, *slot);
                        report.damaged_blocks += 1;
                        whole = false;
                    }
                }
            }
        }
        if !whole {
            return Ok(());
        }
        self.sync()?;
        Ok(self.drop_segment(segment, report)?)
    }

    fn drop_segment(&self, segment: u32, report: &mut SweepReport) -> Result<(), DiskError> {
        let dir = self.dirs.of(segment)?;
        self.remove_segment(segment)?;
        let mut catalog = write(&self.catalog);
        catalog.index.remove_segment(segment);
        if let Some(stat) = catalog.segments.remove(&segment) {
            catalog.used_bytes = catalog.used_bytes.saturating_sub(stat.bytes);
            dir.used_bytes.fetch_sub(stat.bytes, Ordering::Relaxed);
            let gained = stat.bytes.saturating_sub(std::mem::take(&mut catalog.copied_bytes));
            catalog.excess_bytes = catalog.excess_bytes.saturating_sub(gained);
            report.freed_bytes += stat.bytes;
        }
        report.removed_segments += 1;
        Ok(())
    }
}
