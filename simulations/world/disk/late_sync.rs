//! A planted bug: the block store acknowledges writes before they are synced.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ipfs_kit_store::disk::{Disk, DiskError, DiskFile, DiskLock, Io, Listed, Open, Space};

/// The end of the names of the block store's segment files.
const SEGMENT_SUFFIX: &str = ".seg";

/// A disk on which the sync of a block segment returns at once, and happens before the next write to that file.
///
/// A power cut can therefore take the last acknowledged write. Recovery sees an ordinary torn tail and reports no
/// corruption, as it would if earlier writes were missing too.
#[derive(Debug)]
pub struct LateSync(pub Arc<dyn Disk>);

impl Disk for LateSync {
    fn open(&self, path: &str, how: Open, io: Io) -> Result<Arc<dyn DiskFile>, DiskError> {
        let file = self.0.open(path, how, io)?;
        if !path.ends_with(SEGMENT_SUFFIX) {
            return Ok(file);
        }
        Ok(Arc::new(Segment { file, owes_sync: AtomicBool::new(false) }))
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        self.0.rename(from, to)
    }

    fn remove(&self, path: &str) -> Result<(), DiskError> {
        self.0.remove(path)
    }

    fn list(&self, dir: &str) -> Result<Vec<Listed>, DiskError> {
        self.0.list(dir)
    }

    fn create_dir(&self, dir: &str) -> Result<(), DiskError> {
        self.0.create_dir(dir)
    }

    fn sync_dir(&self, dir: &str) -> Result<(), DiskError> {
        self.0.sync_dir(dir)
    }

    fn locate(&self, absolute: &str) -> (Arc<dyn Disk>, String) {
        let (disk, path) = self.0.locate(absolute);
        (Arc::new(Self(disk)), path)
    }

    fn space(&self) -> Result<Space, DiskError> {
        self.0.space()
    }

    fn lock(&self, path: &str) -> Result<Box<dyn DiskLock>, DiskError> {
        self.0.lock(path)
    }
}

#[derive(Debug)]
struct Segment {
    file: Arc<dyn DiskFile>,
    owes_sync: AtomicBool,
}

impl DiskFile for Segment {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> Result<usize, DiskError> {
        self.file.read_at(offset, buf)
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        if self.owes_sync.swap(false, Ordering::Relaxed) {
            self.file.sync()?;
        }
        self.file.write_at(offset, bytes)
    }

    fn sync(&self) -> Result<(), DiskError> {
        self.owes_sync.store(true, Ordering::Relaxed);
        Ok(())
    }

    fn set_len(&self, len_bytes: u64) -> Result<(), DiskError> {
        self.file.set_len(len_bytes)
    }

    fn preallocate(&self, len_bytes: u64) -> Result<(), DiskError> {
        self.file.preallocate(len_bytes)
    }

    fn len(&self) -> Result<u64, DiskError> {
        self.file.len()
    }
}
