//! Blocks keyed by multihash, in append-only segments.
//!
//! A put copies the block into a frame of a few MiB; full frames are written with direct I/O into a
//! preallocated segment file, and [`BlockStore::sync`] makes everything before it durable with one
//! sync that concurrent callers share. A segment that is full is sealed: cut to its length, synced,
//! and given a listing of what it holds. The listings are the index; opening reads the
//! fingerprints of their keys into memory, and scans the one segment that was growing.
//!
//! Space comes back by [collection](GcSession) only: dead blocks get tombstones, segments with
//! little life in them are copied and deleted. [Leases](BlockStore::lease) keep what no pin keeps yet.

mod behind;
mod catalog;
mod check;
mod dirs;
mod drain;
mod errors;
mod format;
mod gc;
mod index;
mod key;
mod lease;
mod lookup;
mod loss;
mod missing;
mod open;
mod quota;
mod ranges;
mod reading;
mod recent;
mod registry;
mod scan;
mod scratch;
mod segments;
mod space;
#[cfg(test)]
mod tests;
mod unpinned;
mod untouched;
mod upload;
mod writer;

use std::sync::atomic::AtomicU64;
use std::sync::{
    Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard,
};

use bytes::Bytes;

use self::behind::WriteBehind;
use self::catalog::Catalog;
use self::dirs::Dirs;
use self::format::MAX_OVERHEAD_BYTES;
use self::lease::Leases;
use self::loss::Losses;
use self::reading::Proof;
use self::recent::Recent;
use self::registry::Registry;
use self::segments::Handles;
use self::unpinned::Unpinned;
use self::untouched::Untouched;
use self::upload::Upload;
use self::writer::{Appended, Flusher, Purpose, Writer};
use crate::disk::Disk;

pub use check::{Checked, Checker, SegmentLength};
pub use dirs::{DirSpec, MARKER};
pub use errors::{GetError, OpenError, PutError};
pub use gc::{GcError, GcSession, SweepControl, SweepProgress, SweepReport};
pub use key::{Key, Matches, Multihash, VerifiedBlock};
pub use lease::{Lease, LeaseError, LeaseId, MAX_LEASE_REASON_BYTES, MAX_LEASED_ROOTS, MAX_LEASES};
pub use lookup::Stored;
pub use open::{Finding, OpenReport};
pub use quota::Quota;
pub use recent::CHUNK_BYTES;
pub use registry::DirProblem;
pub use scratch::ScratchFile;
pub use space::DirStat;

/// Where a record stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// Segment number.
    pub segment: u32,
    /// Byte offset in the segment.
    pub offset: u64,
}

impl Place {
    /// Before every record.
    pub const START: Self = Self { segment: 0, offset: 0 };
}

/// Bounds of a block store.
#[derive(Debug, Clone, Copy)]
pub struct BlockStoreOptions {
    /// Marks the lease log as this node's; random per node.
    pub identity: [u8; 16],
    /// Size of a segment file, at most 32 GiB.
    pub segment_bytes: u64,
    /// Size of a write, and with it the largest block that fits.
    pub frame_bytes: usize,
    /// `storage.max`: what all segments may take on disk together.
    pub max_bytes: Option<u64>,
    /// `storage.reserve`: what new blocks leave free on the file system.
    pub reserve_bytes: u64,
    /// The collector rewrites segments whose living share is below this percentage, and more when space is short.
    pub rewrite_below_percent: u8,
    /// Full frames are written by a thread of their own instead of by who fills them. What happens when
    /// is not repeatable then.
    pub write_behind: bool,
    /// Memory for pages of listings.
    pub index_cache_bytes: usize,
    /// Checks bytes against their key where no checksum proves them.
    pub matches: Matches,
}

impl BlockStoreOptions {
    /// 256 MiB segments, writes of 4 MiB, no bound, no reserve, no thread.
    #[must_use]
    pub fn new(identity: [u8; 16], matches: Matches) -> Self {
        Self {
            identity,
            segment_bytes: 256 << 20,
            frame_bytes: (4 << 20) + (64 << 10),
            max_bytes: None,
            reserve_bytes: 0,
            rewrite_below_percent: 60,
            write_behind: false,
            index_cache_bytes: 16 << 20,
            matches,
        }
    }

    /// The largest block that can be put.
    #[must_use]
    pub fn max_block_bytes(&self) -> usize {
        self.frame_bytes.saturating_sub(MAX_OVERHEAD_BYTES)
    }
}

/// What a put did.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PutReport {
    /// Blocks that are new.
    pub stored: usize,
    /// Their payload.
    pub stored_bytes: u64,
    /// Blocks that were there already.
    pub present: usize,
}

/// Figures of the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stat {
    /// Blocks.
    pub blocks: u64,
    /// Their payload.
    pub block_bytes: u64,
    /// What all segments take, with framing and garbage.
    pub used_bytes: u64,
    /// What can still be put: the lower of the bound's and the disk's room, without the reserve.
    pub free_bytes: u64,
    /// Whether it is at `storage.max`, or so close to the reserve that blocks may be refused.
    pub is_full: bool,
    /// What is free on the file systems that take new blocks, the reserve included.
    pub disk_free_bytes: u64,
    /// `storage.max`.
    pub max_bytes: Option<u64>,
    /// Segments.
    pub segments: usize,
    /// Blocks known to be damaged, which count as absent.
    pub damaged: usize,
}

impl Stat {
    /// The share of garbage above which a segment is compacted for lack of space; `None` with a tenth of the store
    /// free. It halves with the free space, so that a full store gets back nearly all that is removed.
    #[must_use]
    pub fn garbage_percent_max(&self) -> Option<u64> {
        let capacity = self.used_bytes.saturating_add(self.free_bytes);
        let percent = self.free_bytes / (capacity / 400).max(1);
        (percent < 40).then(|| 1 << percent.max(2).ilog2())
    }
}

/// Has files on the store's file system that are worth less than blocks, as a cache does.
pub trait GivesWay: Send + Sync + std::fmt::Debug {
    /// What it could give back.
    fn held_bytes(&self) -> u64;
    /// Deletes files until [`BlockStore::headroom_bytes`] are free, or it has none. It must not call the store.
    fn give_way(&self);
}

/// The store; clones are handles to the same one, all methods may be called from many threads.
#[derive(Debug, Clone)]
pub struct BlockStore {
    inner: Arc<Inner>,
    upload: Option<Arc<Upload>>,
    is_removal: bool,
    /// The number of failed directories when it began [watching](BlockStore::watching).
    since: Option<usize>,
}

#[derive(Debug)]
struct Inner {
    disk: Arc<dyn Disk>,
    /// The store's own directory, which has everything but segments in any case.
    dir: String,
    dirs: Dirs,
    registry: Option<Mutex<Registry>>,
    losses: Losses,
    /// Held while a segment is swept or drained, and while a directory is detached. It comes before all other locks.
    compacting: Mutex<()>,
    drain_failure: Mutex<Option<String>>,
    options: BlockStoreOptions,
    catalog: RwLock<Catalog>,
    handles: Handles,
    listings: Handles,
    /// Held while a damaged listing is rebuilt.
    rebuilding: Mutex<()>,
    creating_scratch: Mutex<()>,
    recent: Mutex<Recent>,
    untouched: Mutex<Untouched>,
    writer: Mutex<Writer>,
    flusher: Mutex<Flusher>,
    /// Writes full frames, if a thread does.
    behind: OnceLock<WriteBehind>,
    /// The newest frame that is durable. Its lock is held during a sync, so waiters share it.
    synced_sequence: Mutex<u64>,
    /// The growing segment, and up to where the disk has given it room.
    allocated: Mutex<(u32, u64)>,
    /// Everything before this [`position`] can be read from the disk.
    written_to: AtomicU64,
    poisoned: OnceLock<String>,
    /// Why blocks wait in memory for the disk.
    trouble: Mutex<Option<String>>,
    /// How many garbage collections have failed in a row, and why the last one did.
    gc_failures: Mutex<(u32, String)>,
    leases: Mutex<Leases>,
    unpinned: Unpinned,
    neighbour: OnceLock<Arc<dyn GivesWay>>,
}

impl BlockStore {
    /// Opens or creates the store in `dir`, with the directories that it had last.
    ///
    /// # Errors
    /// See [`OpenError`]. Damaged blocks are no error; the report names them.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &str,
        options: BlockStoreOptions,
    ) -> Result<(Self, OpenReport), OpenError> {
        Self::open_in(disk, dir, None, options)
    }

    /// [`BlockStore::open`], with its segments in `dirs` if they are given.
    ///
    /// # Errors
    /// See [`OpenError`]. A directory that has failed is no error.
    pub fn open_in(
        disk: Arc<dyn Disk>,
        dir: &str,
        dirs: Option<&[DirSpec]>,
        options: BlockStoreOptions,
    ) -> Result<(Self, OpenReport), OpenError> {
        let (inner, report) = Inner::open(disk, dir, dirs, options)?;
        let inner = Arc::new(inner);
        if let Some(behind) = options.write_behind.then(|| WriteBehind::start(&inner)).flatten() {
            inner.behind.get_or_init(|| behind);
        }
        Ok((Self { inner, upload: None, is_removal: false, since: None }, report))
    }

    /// A handle for blocks that are below no root yet. What is put through it is kept by every garbage collection that
    /// begins before its last clone is dropped. It is [watching](BlockStore::watching).
    #[must_use]
    pub fn for_upload(&self) -> Self {
        self.for_upload_within(None)
    }

    /// [`BlockStore::for_upload`], which takes no block beyond a quota.
    #[must_use]
    pub fn for_upload_within(&self, quota: Option<Quota>) -> Self {
        let charge = quota.map(|quota| self.inner.unpinned.accounts.open(quota));
        Self { upload: Some(Arc::new(Upload::new(charge))), ..self.watching() }
    }

    fn charge(&self) -> Option<&quota::Charge> {
        self.upload.as_ref()?.charge.as_ref().filter(|_| !self.is_removal)
    }

    /// A handle for the directories that removing a file rewrites. A full store still takes some.
    #[must_use]
    pub fn for_removal(&self) -> Self {
        Self { is_removal: true, ..self.clone() }
    }

    /// Has `neighbour` give way whenever the store is about to take room on the disk. Only the first call counts.
    pub fn go_before(&self, neighbour: Arc<dyn GivesWay>) {
        self.inner.neighbour.get_or_init(|| neighbour);
    }

    /// What others have to leave free on the file system: the reserve, the next segment, and as much again for logs.
    #[must_use]
    pub fn headroom_bytes(&self) -> u64 {
        self.inner.options.reserve_bytes.saturating_add(2 * self.inner.options.segment_bytes)
    }

    /// Verifies and puts blocks; those that are there already are skipped. Readable on return,
    /// durable after [`BlockStore::sync`].
    ///
    /// # Errors
    /// See [`PutError`]; after a disk error a part of the batch may have been put.
    pub fn put_many(&self, blocks: &[(Key, Bytes)]) -> Result<PutReport, PutError> {
        let verified = blocks
            .iter()
            .map(|(key, data)| match (self.inner.options.matches)(key.multihash(), data) {
                true => Ok(VerifiedBlock::already_checked(key, data.clone())),
                false => Err(PutError::HashMismatch { key: *key }),
            })
            .collect::<Result<Vec<_>, _>>()?;
        self.put_verified(&verified)
    }

    /// As [`BlockStore::put_many`], for blocks whose bytes were checked already.
    ///
    /// # Errors
    /// As [`BlockStore::put_many`].
    pub fn put_verified(&self, blocks: &[VerifiedBlock]) -> Result<PutReport, PutError> {
        self.inner.detach_failed();
        self.check().and_then(|()| self.inner.check_usable())?;
        let note_failure = |error: &PutError| self.inner.unpinned.note_failure(error);
        self.inner.check_batch(blocks, self.is_removal).inspect_err(note_failure)?;
        let mut report = PutReport::default();
        for block in blocks {
            let identity = block.key().identity().is_some();
            let appended = if identity {
                Appended::NotNeeded
            } else {
                if let Some(charge) = self.charge() {
                    charge.add(block.key(), block.data().len() as u64)?;
                }
                self.inner
                    .append(block.key(), block.data(), block.leaf_bits, Purpose::Put(self))
                    .inspect_err(note_failure)?
            };
            match appended {
                Appended::Stored => {
                    report.stored += 1;
                    report.stored_bytes += block.data().len() as u64;
                }
                Appended::NotNeeded => report.present += 1,
            }
        }
        Ok(report)
    }

    /// Makes everything that was put before the call durable. Concurrent callers share one sync.
    ///
    /// # Errors
    /// A full disk (retry later, nothing is lost), or a failed sync, which makes the store read-only.
    pub fn sync(&self) -> Result<(), PutError> {
        let watching = self.watching();
        self.inner.detach_failed();
        let synced = self.inner.sync().and_then(|()| self.inner.sync_unpinned());
        self.upload
            .iter()
            .flat_map(|it| it.segments())
            .for_each(|it| _ = self.inner.probe_file(it));
        watching.check()?;
        synced.inspect_err(|error| self.inner.unpinned.note_failure(error))
    }

    /// The block's bytes, checked against its key, or `None` where it is absent.
    ///
    /// # Errors
    /// [`GetError::Corrupt`] names a damaged block; else the disk's.
    pub fn get(&self, key: impl Into<Key>) -> Result<Option<Bytes>, GetError> {
        self.get_with(key.into(), Proof::Hash)
    }

    /// As [`BlockStore::get`], with nothing but the record's checksum for a proof: for bytes that go to
    /// somebody who checks them against the key himself.
    ///
    /// # Errors
    /// As [`BlockStore::get`].
    pub fn get_unverified(&self, key: impl Into<Key>) -> Result<Option<Bytes>, GetError> {
        self.get_with(key.into(), Proof::Checksum)
    }

    fn get_with(&self, key: Key, proof: Proof) -> Result<Option<Bytes>, GetError> {
        match key.identity() {
            Some(data) => Ok(Some(Bytes::copy_from_slice(data))),
            None => match self.inner.get(&key, proof) {
                Err(GetError::Disk(error)) if self.has_dirs() || error.is_not_found() => {
                    self.probe_dirs();
                    self.inner.get(&key, proof)
                }
                found => found,
            },
        }
    }

    /// The damaged blocks that are known, with their places. They count as absent.
    #[must_use]
    pub fn damaged(&self) -> Vec<(Key, Place)> {
        read(&self.inner.catalog).damaged.iter().map(|(key, place)| (*key, *place)).collect()
    }

    /// Why the store takes no writes until it is opened again, after a failed sync; `None` in health.
    #[must_use]
    pub fn failure(&self) -> Option<&str> {
        self.inner.poisoned.get().map(String::as_str)
    }

    /// Why blocks that were put can't be written now: they wait in memory, and the next put or sync
    /// tries again. `None` in health.
    #[must_use]
    pub fn trouble(&self) -> Option<String> {
        lock(&self.inner.trouble).clone()
    }

    /// Syncs and seals the growing segment, so that the next opening scans nothing. Dropping the
    /// store without it is safe and forgets what was not synced.
    ///
    /// # Errors
    /// As [`BlockStore::sync`].
    pub fn close(&self) -> Result<(), PutError> {
        self.inner.detach_failed();
        self.inner.sync()?;
        self.inner.seal_open_segment()
    }

    /// [`BlockStore::close`], after which no handle writes or deletes blocks, so that this process can open the store again.
    ///
    /// # Errors
    /// As [`BlockStore::close`]; it is shut down in any case.
    pub fn shut_down(&self) -> Result<(), PutError> {
        let closed = self.close();
        self.inner.poisoned.get_or_init(|| "it was shut down".into());
        let _idle = (lock(&self.inner.compacting), lock(&self.inner.flusher));
        self.inner.dirs.all.iter().for_each(|dir| *lock(&dir.lock) = None);
        closed
    }
}

impl Inner {
    /// Refuses a batch that can't be put whole, before any of it is.
    fn check_batch(&self, blocks: &[VerifiedBlock], is_removal: bool) -> Result<(), PutError> {
        let max_bytes = self.options.max_block_bytes();
        let mut wanted_bytes = 0_u64;
        for block in blocks {
            let (key, len_bytes) = (*block.key(), block.data().len());
            if len_bytes > max_bytes {
                return Err(PutError::TooLarge { key, len_bytes, max_bytes });
            }
            if key.identity().is_none() && self.find(&key)?.is_none() {
                let key_len = key.multihash().encoded_len();
                wanted_bytes += format::record_bytes(key_len, len_bytes);
            }
        }
        let (used, wanted) = (read(&self.catalog).counted_bytes(), wanted_bytes);
        if wanted > 0 && !is_removal && !self.has_room(used, wanted) {
            return Err(PutError::Full { used, max: self.max_bytes(), wanted });
        }
        Ok(())
    }
}

// A panic of another thread can't leave these half changed: what they guard is changed last, after
// everything that can fail.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn read<T>(lock: &RwLock<T>) -> RwLockReadGuard<'_, T> {
    lock.read().unwrap_or_else(PoisonError::into_inner)
}

fn write<T>(lock: &RwLock<T>) -> RwLockWriteGuard<'_, T> {
    lock.write().unwrap_or_else(PoisonError::into_inner)
}
