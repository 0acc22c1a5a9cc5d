//! How long small writes take until they are durable: those of the stores are timed, and where there are none a few
//! are made.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_core::role::probe::Samples;
use ipfs_kit_store::disk::{
    Disk, DiskError, DiskFile, DiskLock, FileVersion, Io, Listed, Open, Space,
};
use tokio::time::Instant;

/// The folders whose files are timed: logs and blocks, which are written as a master's log is.
const TIMED: [&str; 3] = ["raft/", "blocks/", "holdings/"];
/// A larger write tells of the disk's bandwidth.
const SMALL_BYTES_MAX: u64 = 256 << 10;
/// How old the newest time may be before some writes are made.
const FRESH: Duration = Duration::from_secs(300);
/// As many.
const WRITES: usize = 5;
/// Where.
const FILE: &str = "sync.probe";

/// The last times.
#[derive(Debug, Default)]
pub struct Syncs(Mutex<(Samples, Option<Instant>)>);

impl Syncs {
    pub(super) fn inner(&self) -> MutexGuard<'_, (Samples, Option<Instant>)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, us: u64) {
        let (samples, newest) = &mut *self.inner();
        samples.add(us);
        *newest = Some(Instant::now());
    }

    /// The median in microseconds; `None` if the disk takes nothing.
    pub(super) fn median_us(&self, disk: &dyn Disk) -> Option<u32> {
        let is_fresh = self.inner().1.is_some_and(|newest| newest.elapsed() < FRESH);
        if !is_fresh {
            // A full disk, say: what was known before is out of date too.
            self.try_out(disk).ok()?;
        }
        let us = self.inner().0.median()?;
        Some(u32::try_from(us).unwrap_or(u32::MAX))
    }

    fn try_out(&self, disk: &dyn Disk) -> Result<(), DiskError> {
        let file = disk.open(FILE, Open::Create, Io::Buffered)?;
        let write = |number: usize| -> Result<u64, DiskError> {
            let begun = Instant::now();
            file.write_at(0, &[number as u8; 512])?;
            file.sync()?;
            Ok(begun.elapsed().as_micros() as u64)
        };
        // The first one also makes room for the file.
        let written: Result<Vec<u64>, DiskError> = (0..=WRITES).map(write).collect();
        disk.remove(FILE)?;
        for us in written?.into_iter().skip(1) {
            self.add(us);
        }
        Ok(())
    }
}

/// A disk whose small syncs are timed.
#[derive(Debug)]
pub struct TimedDisk {
    disk: Arc<dyn Disk>,
    syncs: Arc<Syncs>,
}

impl TimedDisk {
    /// Over a disk.
    pub fn new(disk: Arc<dyn Disk>, syncs: Arc<Syncs>) -> Self {
        Self { disk, syncs }
    }
}

impl Disk for TimedDisk {
    fn open(&self, path: &str, how: Open, io: Io) -> Result<Arc<dyn DiskFile>, DiskError> {
        let file = self.disk.open(path, how, io)?;
        if how == Open::Read || !TIMED.iter().any(|folder| path.starts_with(folder)) {
            return Ok(file);
        }
        let syncs = Arc::clone(&self.syncs);
        Ok(Arc::new(TimedFile { file, syncs, bytes: AtomicU64::new(0), us: AtomicU64::new(0) }))
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        self.disk.rename(from, to)
    }

    fn remove(&self, path: &str) -> Result<(), DiskError> {
        self.disk.remove(path)
    }

    fn list(&self, dir: &str) -> Result<Vec<Listed>, DiskError> {
        self.disk.list(dir)
    }

    fn create_dir(&self, dir: &str) -> Result<(), DiskError> {
        self.disk.create_dir(dir)
    }

    fn sync_dir(&self, dir: &str) -> Result<(), DiskError> {
        self.disk.sync_dir(dir)
    }

    fn locate(&self, absolute: &str) -> (Arc<dyn Disk>, String) {
        self.disk.locate(absolute)
    }

    fn space(&self) -> Result<Space, DiskError> {
        self.disk.space()
    }

    fn lock(&self, path: &str) -> Result<Box<dyn DiskLock>, DiskError> {
        self.disk.lock(path)
    }
}

/// Adds up what its writes take until the next sync: some go to the device at once.
#[derive(Debug)]
struct TimedFile {
    file: Arc<dyn DiskFile>,
    syncs: Arc<Syncs>,
    bytes: AtomicU64,
    us: AtomicU64,
}

impl DiskFile for TimedFile {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> Result<usize, DiskError> {
        self.file.read_at(offset, buf)
    }

    fn read_once(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.file.read_once(offset, len)
    }

    fn read_again(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.file.read_again(offset, len)
    }

    fn read_cached(&self, offset: u64, len: usize) -> Option<Bytes> {
        self.file.read_cached(offset, len)
    }

    fn check_linked(&self) -> Result<(), DiskError> {
        self.file.check_linked()
    }

    fn version(&self) -> Option<FileVersion> {
        self.file.version()
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        let begun = Instant::now();
        self.file.write_at(offset, bytes)?;
        self.bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        self.us.fetch_add(begun.elapsed().as_micros() as u64, Ordering::Relaxed);
        Ok(())
    }

    fn sync(&self) -> Result<(), DiskError> {
        let begun = Instant::now();
        let bytes = self.bytes.swap(0, Ordering::Relaxed);
        let us = self.us.swap(0, Ordering::Relaxed);
        self.file.sync()?;
        if (1..=SMALL_BYTES_MAX).contains(&bytes) {
            self.syncs.add(us + begun.elapsed().as_micros() as u64);
        }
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
