//! Segment files that somebody has deleted, which an open handle would hide. Each counts as a failed directory.
//!
//! A file with its length records the loss until all of the segment is back, or the operator deletes that too. So its
//! number is not used again, and garbage collection keeps what its blocks may link to.

use std::sync::atomic::Ordering;

use super::dirs::Dir;
use super::format::position;
use super::scan::scan;
use super::segments::{DATA_SUFFIX, number_of};
use super::writer::OpenSegment;
use super::{Inner, read, write};
use crate::disk::{DiskError, Io, Open};
use crate::files::{read_bounded, write_atomic};

pub(super) const MISSING_SUFFIX: &str = ".missing";
/// Segments whose files one probe looks for.
const PROBED_SEGMENTS: usize = 256;

impl Inner {
    /// Before the segments are loaded, which reports a directory that cannot be listed.
    pub(super) fn load_missing(&self) {
        for dir in self.dirs.all.iter().filter(|dir| !dir.has_failed()) {
            let entries = dir.disk.list(&dir.root).into_iter().flatten();
            for segment in entries.filter_map(|it| number_of(&it.name, MISSING_SUFFIX)) {
                let record =
                    read_bounded(&*dir.disk, &dir.path(segment, MISSING_SUFFIX), 8).ok().flatten();
                let wanted =
                    record.and_then(|it| it.try_into().ok()).map_or(u64::MAX, u64::from_le_bytes);
                let file = dir.disk.open(&dir.path(segment, DATA_SUFFIX), Open::Read, Io::Buffered);
                // An outdated copy is as long as the segment, because of its preallocation.
                let len = file.and_then(|file| {
                    Ok(scan(&*file, segment, self.options.matches)?.end.min(file.len()?))
                });
                if !len.is_ok_and(|len| len >= wanted) {
                    self.add_missing(dir, segment);
                }
            }
        }
    }

    /// What to tell the operator.
    pub(super) fn missing_segments(&self, dir: &Dir) -> Option<String> {
        let missing = read(&self.dirs.missing);
        let mut own = missing.iter().filter(|(_, path)| **path == dir.spec.path);
        let (first, count) = (own.next()?.0, 1 + own.count());
        Some(format!(
            "{first:08x}{DATA_SUFFIX} is missing or was replaced ({count} in all); put it back, or delete its {MISSING_SUFFIX} file to accept the loss"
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
        self.written_to.load(Ordering::Acquire) > position(segment, 0)
            && self.open_file(segment, DATA_SUFFIX, Open::Read, Io::Buffered).is_err_and(|it| it.is_not_found())
            // A sweep deletes the file only after the last block has left it.
            && read(&self.catalog).segment(segment).live_record_bytes > 0
            && self.note_missing(segment)
    }

    pub(super) fn check_exists(&self, open: &OpenSegment) -> Result<(), DiskError> {
        open.file.check_linked().inspect_err(|_| _ = self.note_missing(open.number))
    }

    /// Returns `false` if the whole directory is gone.
    fn note_missing(&self, segment: u32) -> bool {
        let Some(dir) = self.dirs.find(segment).filter(|dir| !self.dirs.probe(dir, Io::Buffered))
        else {
            return false;
        };
        let stat = read(&self.catalog).segment(segment);
        let record = if stat.sealed { stat.bytes } else { stat.synced_bytes }.to_le_bytes();
        if self.add_missing(dir, segment)
            && let Err(error) =
                write_atomic(&*dir.disk, &dir.path(segment, MISSING_SUFFIX), &record)
        {
            tracing::warn!(%error, segment, "the next start accepts the loss of this segment");
        }
        true
    }

    /// Returns whether that is news.
    fn add_missing(&self, dir: &Dir, segment: u32) -> bool {
        let path = &dir.spec.path;
        let is_new = write(&self.dirs.missing).insert(segment, path.clone()).is_none();
        if is_new {
            tracing::error!(
                dir = path,
                segment,
                "a segment is missing; its blocks count as absent"
            );
        }
        is_new
    }
}
