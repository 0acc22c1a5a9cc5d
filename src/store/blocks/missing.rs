//! Segment files that somebody has deleted, which an open handle would hide. Each counts as a failed directory.
//!
//! An empty file beside its place records the loss until the segment is back, or the operator deletes that too. So its
//! number is not used again, and garbage collection keeps what its blocks may link to.

use std::sync::atomic::Ordering;

use super::dirs::Dir;
use super::format::position;
use super::segments::{DATA_SUFFIX, number_of};
use super::{Inner, read, write};
use crate::disk::{DiskError, Io, Open, join};
use crate::files::write_atomic;

pub(super) const MISSING_SUFFIX: &str = ".missing";
/// Segments whose files one probe looks for.
const PROBED_SEGMENTS: usize = 256;

impl Inner {
    /// Before the segments are loaded, which reports a directory that cannot be listed.
    pub(super) fn load_missing(&self) {
        for dir in self.dirs.all.iter().filter(|dir| !dir.has_failed()) {
            let entries = dir.disk.list(&dir.root).into_iter().flatten();
            for segment in entries.filter_map(|it| number_of(&it.name, MISSING_SUFFIX)) {
                let is_back = dir
                    .disk
                    .open(&dir.path(segment, DATA_SUFFIX), Open::Read, Io::Buffered)
                    .is_ok();
                if !is_back {
                    self.add_missing(dir, segment);
                }
            }
        }
    }

    /// What to tell the operator.
    pub(super) fn missing_segments(&self) -> Option<String> {
        let missing = read(&self.dirs.missing);
        let (first, count) = (missing.values().next()?, missing.len());
        Some(format!(
            "{first} is missing ({count} in all); put it back, or delete its {MISSING_SUFFIX} file to accept the loss"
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
            && self.find_file(segment).is_err()
            // A sweep deletes the file only after the last block has left it.
            && read(&self.catalog).segment(segment).live_record_bytes > 0
            && self.note_missing(segment)
    }

    /// For the open segment, whose deleted file could still be written and synced.
    pub(super) fn check_exists(&self, segment: u32) -> Result<(), DiskError> {
        self.find_file(segment).inspect_err(|_| _ = self.note_missing(segment))
    }

    fn find_file(&self, segment: u32) -> Result<(), DiskError> {
        let opened = self.open_file(segment, DATA_SUFFIX, Open::Read, Io::Buffered);
        opened.err().filter(DiskError::is_not_found).map_or(Ok(()), Err)
    }

    /// Returns `false` if the whole directory is gone.
    fn note_missing(&self, segment: u32) -> bool {
        let Some(dir) = self.dirs.find(segment).filter(|dir| !self.dirs.probe(dir, Io::Buffered))
        else {
            return false;
        };
        if self.add_missing(dir, segment)
            && let Err(error) = write_atomic(&*dir.disk, &dir.path(segment, MISSING_SUFFIX), b"")
        {
            tracing::warn!(%error, segment, "the next start accepts the loss of this segment");
        }
        true
    }

    /// Returns whether that is news.
    fn add_missing(&self, dir: &Dir, segment: u32) -> bool {
        let path = join(&dir.spec.path, &format!("{segment:08x}{DATA_SUFFIX}"));
        let is_new = write(&self.dirs.missing).insert(segment, path.clone()).is_none();
        if is_new {
            tracing::error!(path, "a segment is missing; its blocks count as absent");
        }
        is_new
    }
}
