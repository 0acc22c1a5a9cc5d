//! The directories that hold segments, one for each disk, and which of them have failed.
//!
//! A store that has only ever had its own directory has no [registry](super::registry), and that directory cannot fail
//! separately: a failed sync makes the whole store read-only.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, RwLock};

use super::{lock, read, write};
use crate::disk::{ALIGN_BYTES, Disk, DiskError, DiskLock, Io, Open, join};

/// Says whose directory it is, and so tells a mounted disk from its mount point.
pub const MARKER: &str = "ipfs-kit.marker";

/// An entry of `storage.dirs`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirSpec {
    /// An absolute path, or the store's own directory.
    pub path: String,
    /// What its segments may take. `Some(0)` drains it.
    pub max_bytes: Option<u64>,
}

impl DirSpec {
    /// Without a limit.
    #[must_use]
    pub fn new(path: &str) -> Self {
        Self { path: path.to_owned(), max_bytes: None }
    }

    /// Whether its blocks are to be moved to the others.
    #[must_use]
    pub fn is_draining(&self) -> bool {
        self.max_bytes == Some(0)
    }
}

#[derive(Debug)]
pub(super) struct Dir {
    pub(super) spec: DirSpec,
    pub(super) disk: Arc<dyn Disk>,
    /// Its path on `disk`.
    pub(super) root: String,
    pub(super) used_bytes: AtomicU64,
    /// It stays out of use until the store is opened again.
    pub(super) failure: OnceLock<String>,
    pub(super) lock: Mutex<Option<Box<dyn DiskLock>>>,
}

impl Dir {
    pub(super) fn new(spec: DirSpec, (disk, root): (Arc<dyn Disk>, String)) -> Self {
        let (used_bytes, failure, lock) = Default::default();
        Self { spec, disk, root, used_bytes, failure, lock }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failure.get().is_some()
    }

    pub(super) fn is_writable(&self) -> bool {
        !self.has_failed() && !self.spec.is_draining()
    }

    pub(super) fn path(&self, segment: u32, suffix: &str) -> String {
        join(&self.root, &format!("{segment:08x}{suffix}"))
    }

    /// With [`Io::Direct`] the answer comes from the device.
    pub(super) fn read_marker(&self, io: Io) -> Result<bytes::Bytes, DiskError> {
        let file = self.disk.open(&join(&self.root, MARKER), Open::Read, io)?;
        if io == Io::Direct {
            file.read_once(0, ALIGN_BYTES)
        } else {
            file.read_again(0, ALIGN_BYTES)
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Dirs {
    pub(super) all: Vec<Dir>,
    /// What every marker has to say; `None` without a registry.
    pub(super) marker: Option<String>,
    /// The position in `all` of each segment that has a file.
    by_segment: RwLock<BTreeMap<u32, usize>>,
    /// Segments whose files somebody has deleted, with the paths of their directories.
    pub(super) missing: RwLock<BTreeMap<u32, String>>,
}

impl Dirs {
    pub(super) fn new(all: Vec<Dir>, marker: Option<String>) -> Self {
        Self { all, marker, by_segment: RwLock::default(), missing: RwLock::default() }
    }

    pub(super) fn find(&self, segment: u32) -> Option<&Dir> {
        read(&self.by_segment).get(&segment).map(|at| &self.all[*at])
    }

    /// [`Dirs::find`], for using the segment's files.
    pub(super) fn of(&self, segment: u32) -> Result<&Dir, DiskError> {
        let gone = || {
            DiskError::new(
                "open",
                &format!("segment {segment:08x}"),
                io::ErrorKind::NotFound.into(),
            )
        };
        self.find(segment).filter(|dir| !dir.has_failed()).ok_or_else(gone)
    }

    pub(super) fn assign(&self, segment: u32, at: usize) {
        write(&self.by_segment).insert(segment, at);
    }

    pub(super) fn forget(&self, segment: u32) {
        write(&self.by_segment).remove(&segment);
    }

    pub(super) fn segments_in(&self, is_meant: impl Fn(&Dir) -> bool) -> Vec<u32> {
        if !self.all.iter().any(&is_meant) {
            return Vec::new();
        }
        let all = read(&self.by_segment);
        all.iter()
            .filter(|(_, at)| is_meant(&self.all[**at]))
            .map(|(segment, _)| *segment)
            .collect()
    }

    /// Forgets all segments.
    pub(super) fn clear(&self) {
        write(&self.by_segment).clear();
        self.all.iter().for_each(|dir| dir.used_bytes.store(0, Ordering::Relaxed));
    }

    /// Of directories and single segments.
    pub(super) fn failed_count(&self) -> usize {
        self.all.iter().filter(|dir| dir.has_failed()).count() + read(&self.missing).len()
    }

    /// Returns whether the directory has failed, which it cannot without a registry.
    pub(super) fn fail(&self, dir: &Dir, reason: &dyn std::fmt::Display) -> bool {
        if self.marker.is_some() && dir.failure.set(reason.to_string()).is_ok() {
            tracing::error!(dir = dir.spec.path, %reason, "a disk has failed; its blocks count as absent");
            // So that it can be unmounted.
            *lock(&dir.lock) = None;
        }
        dir.has_failed()
    }

    /// [`Dirs::fail`], if the error is the disk's fault.
    pub(super) fn fail_for(&self, dir: &Dir, error: &DiskError) -> bool {
        !error.is_lack_of_resources() && self.fail(dir, error)
    }

    /// Checks the marker, and returns whether the directory has failed.
    pub(super) fn probe(&self, dir: &Dir, io: Io) -> bool {
        let Some(marker) = self.marker.as_ref().filter(|_| !dir.has_failed()) else {
            return dir.has_failed();
        };
        match dir.read_marker(io) {
            Ok(found) if found == marker.as_bytes() => false,
            Ok(_) => self.fail(dir, &format!("its {MARKER} is another node's, or corrupt")),
            Err(error) if error.is_not_found() => {
                self.fail(dir, &format!("it has no {MARKER}, so it is not mounted or was emptied"))
            }
            Err(error) => self.fail_for(dir, &error),
        }
    }

    /// After a failed read: whether the segment's whole directory has failed.
    pub(super) fn probe_segment(&self, segment: u32) -> bool {
        self.find(segment).is_some_and(|dir| self.probe(dir, Io::Direct))
    }
}
