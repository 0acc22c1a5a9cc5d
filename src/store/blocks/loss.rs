//! Going on without a failed directory, or without a deleted segment, which counts as one.
//!
//! Any thread may mark a directory as failed. Writes and sweeps are refused from then on, until its blocks have left the
//! index. Work that began before that may have counted on them, so it fails too.

use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use super::dirs::Dir;
use super::{BlockStore, Inner, Proof, PutError, lock, read, write};
use crate::disk::{DiskError, Io};

#[derive(Debug, Default)]
pub(super) struct Losses {
    /// The failed directories whose blocks have left the index.
    pub(super) detached: AtomicUsize,
    /// What `detached` was when the last check of all roots began; `usize::MAX` before the first.
    pub(super) checked: AtomicUsize,
    /// The segment at which the next probe begins.
    pub(super) next_probed: AtomicU32,
}

impl BlockStore {
    /// A handle for work that counts on the blocks that it has put or found. Once a directory fails, so does its
    /// [`BlockStore::check`], and every put and sync through it. It belongs to no upload.
    #[must_use]
    pub fn watching(&self) -> Self {
        Self {
            since: Some(self.since.unwrap_or_else(|| self.inner.detached())),
            upload: None,
            ..self.clone()
        }
    }

    /// See [`BlockStore::watching`].
    ///
    /// # Errors
    /// [`PutError::DirFailed`].
    pub fn check(&self) -> Result<(), PutError> {
        self.since.map_or(Ok(()), |since| self.inner.check_dirs(since))
    }

    /// Whether directories can fail or be drained.
    #[must_use]
    pub fn has_dirs(&self) -> bool {
        self.inner.registry.is_some()
    }

    /// Checks every directory's marker and the next few segments, and takes what has failed out of use.
    pub fn probe_dirs(&self) {
        for dir in &self.inner.dirs.all {
            self.inner.dirs.probe(dir, Io::Buffered);
        }
        self.inner.probe_next_files();
        self.inner.detach_failed();
    }

    /// The failed directories, each with the reason.
    #[must_use]
    pub fn dir_failure(&self) -> Option<String> {
        self.inner.dir_failure()
    }

    /// Whether blocks may have gone with a directory, and their roots have yet to be reported.
    #[must_use]
    pub fn has_unchecked_loss(&self) -> bool {
        self.inner.losses.checked.load(Ordering::Acquire) != self.inner.dirs.failed_count()
    }

    /// Whether what was complete here can be assumed to be complete still.
    #[must_use]
    pub fn is_intact(&self) -> bool {
        self.inner.dirs.failed_count() == 0
            && !self.has_unchecked_loss()
            && read(&self.inner.catalog).damaged.is_empty()
    }
}

impl Inner {
    pub(super) fn detached(&self) -> usize {
        self.losses.detached.load(Ordering::Acquire)
    }

    fn dir_failure(&self) -> Option<String> {
        let failed = self.dirs.all.iter().filter_map(|it| {
            Some(format!(
                "{}: {}",
                it.spec.path,
                it.failure.get().cloned().or_else(|| self.missing_segments(it))?
            ))
        });
        failed.reduce(|all, one| format!("{all}; {one}"))
    }

    /// Fails if more directories have failed than that.
    pub(super) fn check_dirs(&self, since: usize) -> Result<(), PutError> {
        match self.dirs.failed_count() == since {
            true => Ok(()),
            false => Err(PutError::DirFailed { cause: self.dir_failure().unwrap_or_default() }),
        }
    }

    /// The caller must hold no lock.
    pub(super) fn detach_failed(&self) {
        while self.dirs.failed_count() != self.detached() {
            let _exclusive = lock(&self.compacting);
            let failed = self.dirs.failed_count();
            if failed == self.detached() {
                return;
            }
            self.forget_failed_segments();
            let restored = self.restore_moved();
            // Disks fail together, as when their controller does.
            self.dirs.all.iter().for_each(|dir| _ = self.dirs.probe(dir, Io::Direct));
            if failed == self.dirs.failed_count() {
                if let Err(error) = restored {
                    // A sweep would delete them, and opening the store finds them again.
                    self.poisoned.get_or_init(|| error.to_string());
                }
                self.losses.detached.store(failed, Ordering::Release);
            }
        }
    }

    fn forget_failed_segments(&self) {
        let (mut flusher, mut writer) = (lock(&self.flusher), lock(&self.writer));
        let mut lost = self.dirs.segments_in(Dir::has_failed);
        let missing = Vec::from_iter(read(&self.dirs.missing).keys().copied());
        for (segment, dir) in
            missing.into_iter().filter_map(|it| Some((it, self.dirs.of(it).ok()?)))
        {
            let open = flusher.open.as_ref().filter(|open| open.number == segment);
            let bytes =
                open.map_or_else(|| read(&self.catalog).segment(segment).bytes, |open| open.end);
            dir.used_bytes.fetch_sub(bytes, Ordering::Relaxed);
            lost.push(segment);
        }
        flusher.open.take_if(|open| lost.contains(&open.number));
        let mut catalog = write(&self.catalog);
        catalog.used_bytes -= writer.discard(&lost);
        catalog.lose_segments(&lost);
        drop(catalog);
        lost.into_iter().for_each(|segment| self.forget_segment(segment));
        *lock(&self.trouble) = None;
    }

    /// Brings back the records that a copy on a failed directory had replaced, as after an unfinished compaction.
    fn restore_moved(&self) -> Result<(), DiskError> {
        let segments = read(&self.catalog).segments.clone();
        for (segment, _) in
            segments.into_iter().filter(|(_, it)| it.sealed && it.dead != it.tombstones)
        {
            let tombstones = self.read_tombstones(segment)?.unwrap_or_default();
            let pages = read(&self.catalog).index.pages(segment).len();
            for nth in 0..pages {
                for (key, slot) in self.records(segment, nth)? {
                    let is_replaced = !slot.is_live && !tombstones.contains(&slot.unit);
                    if is_replaced
                        && self.find(&key)?.is_none()
                        && self.read_slot(&key, &slot, Proof::Hash)?.is_some()
                    {
                        let _no_puts = lock(&self.writer);
                        if let (mut catalog, None) =
                            self.look(write, |index, loaded| index.get(&key, loaded))?
                        {
                            catalog.revive(&key, slot);
                        }
                    }
                }
            }
        }
        Ok(())
    }
}
