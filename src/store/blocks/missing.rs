//! Segment files that somebody has deleted or truncated, which an open handle would hide. Each counts as a failed directory.
//!
//! Every segment has an `.expected` file, from before its first write until just before its removal. A loss is
//! recorded by renaming that to `.missing`, which needs no free space. The record stays until all of the segment is back,
//! or the operator deletes it. So the number is not used again, and garbage collection keeps what its blocks may link to.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use super::dirs::Dir;
use super::format::position;
use super::scan::scan;
use super::segments::{DATA_SUFFIX, EXPECTED_SUFFIX, LISTING_SUFFIX, Length, number_of};
use super::writer::OpenSegment;
use super::{Inner, read, write};
use crate::disk::{DiskError, Io, Open};

pub(super) const MISSING_SUFFIX: &str = ".missing";
/// Segments whose files one probe looks for.
const PROBED_SEGMENTS: usize = 256;

impl Inner {
    /// Before the segments are loaded.
    pub(super) fn load_missing(&self) -> Result<(), DiskError> {
        for (at, dir) in self.dirs.all.iter().enumerate().filter(|(_, dir)| !dir.has_failed()) {
            let entries = match dir.disk.list(&dir.root) {
                Err(error) if self.dirs.fail_for(dir, &error) => continue,
                listed => listed?,
            };
            let with = |suffix| {
                BTreeSet::from_iter(entries.iter().filter_map(|it| number_of(&it.name, suffix)))
            };
            for segment in &(&with(EXPECTED_SUFFIX) - &with(DATA_SUFFIX)) | &with(MISSING_SUFFIX) {
                self.dirs.assign(segment, at);
                let listed = || Some(Length::of_data(self.read_listing(segment).ok()??.end));
                let len = Length::read(dir, segment, MISSING_SUFFIX).or_else(listed);
                if self.is_whole(segment, len) != Some(true) {
                    self.leave_out(dir, segment, len);
                }
            }
        }
        Ok(())
    }

    /// Whether any directory has all of a segment. One of unknown length was growing, so it ends with unused space.
    fn is_whole(&self, segment: u32, len: Option<Length>) -> Option<bool> {
        let mut usable = self.dirs.all.iter().filter(|dir| !dir.has_failed());
        let file = usable.find_map(|it| {
            it.disk.open(&it.path(segment, DATA_SUFFIX), Open::Read, Io::Buffered).ok()
        })?;
        let (found, file_len) =
            (scan(&*file, segment, self.options.matches).ok()?, file.len().ok()?);
        Some(match len {
            Some(Length { data, file }) => {
                file_len >= file
                    && found.end >= data
                    && found.bad.iter().all(|it| it.place.offset >= data)
            }
            None => (1..file_len).contains(&found.end) && found.bad.is_empty(),
        })
    }

    /// Records a loss while the store opens.
    pub(super) fn leave_out(&self, dir: &Dir, segment: u32, len: Option<Length>) {
        if self.add_missing(dir, segment, len) {
            // The operator may accept a partial copy, which has to be scanned then.
            _ = dir.disk.remove(&dir.path(segment, LISTING_SUFFIX));
        }
    }

    /// What to tell the operator.
    pub(super) fn missing_segments(&self, dir: &Dir) -> Option<String> {
        let missing = read(&self.dirs.missing);
        let mut own = missing.iter().filter(|(_, path)| **path == dir.spec.path);
        let (first, count) = (own.next()?.0, 1 + own.count());
        Some(format!(
            "{first:08x}{DATA_SUFFIX} is missing or incomplete ({count} in all); put it back, or delete its {MISSING_SUFFIX} file to go on with what is left"
        ))
    }

    /// Looks for the next few files, or for all if one of those is missing.
    pub(super) fn probe_next_files(&self) {
        let numbers = |from, count| {
            Vec::from_iter(
                read(&self.catalog).segments.range(from..).take(count).map(|(number, _)| *number),
            )
        };
        let next = &self.losses.next_probed;
        let segments = numbers(next.load(Ordering::Relaxed), PROBED_SEGMENTS + 1);
        next.store(segments.get(PROBED_SEGMENTS).map_or(0, |it| *it), Ordering::Relaxed);
        if segments.into_iter().any(|segment| self.probe_file(segment)) {
            numbers(0, usize::MAX).into_iter().for_each(|segment| _ = self.probe_file(segment));
        }
    }

    /// Returns whether the file is missing.
    pub(super) fn probe_file(&self, segment: u32) -> bool {
        let wanted = self.durable_bytes(segment);
        let len = || self.open_file(segment, DATA_SUFFIX, Open::Read, Io::Buffered)?.len();
        self.written_to.load(Ordering::Acquire) > position(segment, 0)
            && len().map_or_else(|error| error.is_not_found(), |len| len < wanted)
            // A sweep deletes the file only after the last block has left it.
            && read(&self.catalog).segment(segment).live_record_bytes > 0
            && self.note_missing(segment)
    }

    pub(super) fn check_exists(&self, open: &OpenSegment) -> Result<(), DiskError> {
        let checked = match open.file.len().is_ok_and(|len| len < open.file_bytes) {
            true => Err(DiskError::unlinked(&format!("segment {:08x}", open.number))),
            false => open.file.check_linked(),
        };
        checked.inspect_err(|_| _ = self.note_missing(open.number))
    }

    /// Returns `false` if the whole directory is gone.
    fn note_missing(&self, segment: u32) -> bool {
        let Some(dir) = self.dirs.find(segment).filter(|dir| !self.dirs.probe(dir, Io::Buffered))
        else {
            return false;
        };
        self.add_missing(dir, segment, Some(Length::of_data(self.durable_bytes(segment))));
        true
    }

    fn durable_bytes(&self, segment: u32) -> u64 {
        let stat = read(&self.catalog).segment(segment);
        if stat.sealed { stat.bytes } else { stat.synced_bytes }
    }

    /// Returns whether it has recorded the length.
    fn add_missing(&self, dir: &Dir, segment: u32, len: Option<Length>) -> bool {
        if write(&self.dirs.missing).insert(segment, dir.spec.path.clone()).is_some() {
            return false;
        }
        tracing::error!(
            dir = dir.spec.path,
            segment,
            "a segment is missing; its blocks count as absent"
        );
        let record = dir.path(segment, MISSING_SUFFIX);
        // If these fail, the next start finds the loss again, and its length in the listing.
        _ = dir.disk.rename(&dir.path(segment, EXPECTED_SUFFIX), &record);
        len.is_some_and(|len| len.write(dir, segment, MISSING_SUFFIX).is_ok())
    }
}
