//! Lists of blocks that were uploaded without a pin, which garbage collection keeps until a deadline.
//!
//! Unlike leases, the lists are not held in memory and need no root, so they have no limit. There is one append-only
//! file for each deadline, with a length byte before each key. It needs no checksums: a wrong key keeps nothing.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use super::quota::Accounts;
use super::{BlockStore, Inner, Key, PutError, PutReport, VerifiedBlock, lock, read};
use crate::disk::{Disk, DiskError, DiskFile, Io, Open, join};

const SUFFIX: &str = ".unpinned";
/// No entry is longer.
const ENTRY_BYTES_MAX: usize = 256;
const READ_BYTES: usize = 64 << 10;
/// Keys that are remembered, so that a tree which is uploaded again and again is listed once.
const LISTED_MAX: usize = 131_072;
/// No clock reaches this deadline, and a lack of space does not end it.
const INDEFINITE_MS: u64 = u64::MAX;

#[derive(Debug, Default)]
pub(super) struct Unpinned {
    /// One for each list, in milliseconds since 1970.
    deadlines: Mutex<BTreeSet<u64>>,
    /// The only list that may have unsynced entries. Locked before `deadlines`.
    open: Mutex<Option<OpenList>>,
    /// A block was listed since the last call of `expire_unpinned`.
    is_active: AtomicBool,
    /// A write found no space since then.
    is_full: AtomicBool,
    pub(super) accounts: Accounts,
}

#[derive(Debug)]
struct OpenList {
    until_ms: u64,
    file: Arc<dyn DiskFile>,
    end: u64,
    is_synced: bool,
    listed: BTreeSet<[u8; 32]>,
}

impl Unpinned {
    pub(super) fn open(disk: &dyn Disk, dir: &str) -> Result<Self, DiskError> {
        let files = disk.list(dir)?.into_iter();
        let deadlines = files.filter_map(|it| it.name.strip_suffix(SUFFIX)?.parse::<u64>().ok());
        Ok(Self { deadlines: Mutex::new(deadlines.collect()), ..Self::default() })
    }

    pub(super) fn note_failure(&self, error: &PutError) {
        if error.is_full() && !lock(&self.deadlines).is_empty() {
            self.is_full.store(true, Ordering::Relaxed);
        }
    }
}

impl OpenList {
    fn sync(&mut self) -> Result<(), DiskError> {
        if !self.is_synced {
            self.file.sync()?;
            self.is_synced = true;
        }
        Ok(())
    }
}

impl BlockStore {
    /// [`BlockStore::put_verified`], which also lists the blocks under the deadline, if there is one. Deadlines should be
    /// rounded, because each takes a file. Durable after [`BlockStore::sync`].
    ///
    /// # Errors
    /// See [`PutError`].
    pub fn put_until(
        &self,
        blocks: &[VerifiedBlock],
        until_ms: Option<u64>,
    ) -> Result<PutReport, PutError> {
        let report = self.put_verified(blocks)?;
        if let Some(until_ms) = until_ms {
            self.keep_until(blocks.iter().map(VerifiedBlock::key), until_ms)?;
        }
        Ok(report)
    }

    /// [`BlockStore::put_until`] for blocks that are stored already.
    ///
    /// # Errors
    /// See [`PutError`].
    pub fn keep_until<'a>(
        &self,
        keys: impl Iterator<Item = &'a Key> + Clone,
        until_ms: u64,
    ) -> Result<(), PutError> {
        if let Some(upload) = &self.upload {
            lock(&upload.deadlines).insert(until_ms);
        }
        let listed = self.inner.list_unpinned(keys, until_ms).map(|new| {
            if let Some(charge) = self.charge() {
                charge.keep(new.into_iter().filter_map(|key| self.size(key)).sum(), until_ms);
            }
        });
        let listed = listed.inspect_err(|error| self.inner.poison_if_final(error));
        listed.map_err(PutError::Disk).inspect_err(|it| self.inner.unpinned.note_failure(it))
    }

    /// Keeps every block that is stored now, until [`BlockStore::expire_unpinned`] is called with `u64::MAX`. Durable
    /// after [`BlockStore::sync`].
    ///
    /// # Errors
    /// See [`PutError`].
    pub fn keep_all(&self) -> Result<(), PutError> {
        // Those of a failed directory would come back unprotected.
        self.inner.check_dirs(0)?;
        for segment in self.segments() {
            let pages = read(&self.inner.catalog).index.pages(segment.number).len();
            for nth in 0..pages {
                let records = self.inner.records(segment.number, nth)?;
                let live = records.iter().filter(|(_, slot)| slot.is_live);
                self.keep_until(live.map(|(key, _)| key), INDEFINITE_MS)?;
            }
        }
        Ok(())
    }

    /// Whether a write has found no space while unpinned blocks are kept.
    #[must_use]
    pub fn needs_unpinned_space(&self) -> bool {
        self.inner.unpinned.is_full.load(Ordering::Relaxed)
    }

    /// Deletes the lists that have expired by `now_ms`, and returns the other deadlines. It deletes all lists but that of
    /// [`BlockStore::keep_all`] if a write has found no space, or if the store is 90% full and no block was listed since
    /// the last call. An open upload, which may link to listed blocks, counts as listing one.
    ///
    /// # Errors
    /// The disk's; the call can be repeated.
    pub fn expire_unpinned(&self, now_ms: u64) -> Result<Vec<u64>, DiskError> {
        let unpinned = &self.inner.unpinned;
        let mut open = lock(&unpinned.open);
        let is_full = unpinned.is_full.swap(false, Ordering::Relaxed);
        let is_idle = !unpinned.is_active.swap(false, Ordering::Relaxed)
            && read(&self.inner.catalog).uploads.is_empty();
        let stat = self.stat()?;
        let needs_space = is_full || (is_idle && stat.free_bytes < stat.used_bytes / 9);
        let now_ms = if needs_space { now_ms.max(INDEFINITE_MS - 1) } else { now_ms };
        unpinned.accounts.expire(now_ms);
        let (expired, kept): (Vec<u64>, Vec<u64>) =
            lock(&unpinned.deadlines).iter().partition(|it| **it <= now_ms);
        for until_ms in expired {
            // The upload needs its entries once it has ended. This collection ignores the list, and deletes the rest.
            if read(&self.inner.catalog).uploads.is_listing(until_ms) {
                continue;
            }
            open.take_if(|open| open.until_ms == until_ms);
            match self.inner.disk.remove(&self.inner.unpinned_path(until_ms)) {
                Err(error) if !error.is_not_found() => return Err(error),
                _ => lock(&unpinned.deadlines).remove(&until_ms),
            };
        }
        Ok(kept)
    }

    /// Keeps the blocks that are listed under a deadline from the running garbage collection.
    ///
    /// # Errors
    /// The disk's.
    pub fn keep_unpinned(&self, until_ms: u64) -> Result<(), DiskError> {
        let path = self.inner.unpinned_path(until_ms);
        let file = self.inner.disk.open(&path, Open::Read, Io::Buffered)?;
        let (mut offset, end) = (0, file.len()?);
        while offset < end {
            let bytes = file.read_again(offset, READ_BYTES + ENTRY_BYTES_MAX)?;
            let mut at = 0;
            while at < bytes.len().min(READ_BYTES) {
                let next = at + 1 + usize::from(bytes[at]);
                let key = bytes.get(at + 1..next).and_then(Key::from_bytes);
                // After a torn or corrupt entry, the next one may begin at any byte.
                let is_stored = key
                    .filter(|key| key.identity().is_none())
                    .map_or(Ok(false), |key| self.keep(key))?;
                at = if is_stored { next } else { at + 1 };
            }
            offset += at.max(READ_BYTES) as u64;
        }
        Ok(())
    }
}

impl Inner {
    fn unpinned_path(&self, until_ms: u64) -> String {
        join(&self.dir, &format!("{until_ms}{SUFFIX}"))
    }

    fn open_unpinned(&self, until_ms: u64) -> Result<OpenList, DiskError> {
        let exists = lock(&self.unpinned.deadlines).contains(&until_ms);
        let how = if exists { Open::Write } else { Open::Create };
        let file = self.disk.open(&self.unpinned_path(until_ms), how, Io::Buffered)?;
        lock(&self.unpinned.deadlines).insert(until_ms);
        self.disk.sync_dir(&self.dir)?;
        Ok(OpenList { until_ms, end: file.len()?, file, is_synced: true, listed: BTreeSet::new() })
    }

    /// Returns the keys that the list did not have.
    fn list_unpinned<'a>(
        &self,
        keys: impl Iterator<Item = &'a Key> + Clone,
        until_ms: u64,
    ) -> Result<Vec<&'a Key>, DiskError> {
        let mut open = lock(&self.unpinned.open);
        self.unpinned.is_active.store(true, Ordering::Relaxed);
        let list = match &mut *open {
            Some(list) if list.until_ms == until_ms => list,
            other => {
                other.as_mut().map_or(Ok(()), OpenList::sync)?;
                other.insert(self.open_unpinned(until_ms)?)
            }
        };
        let is_new = |key: &&Key| key.as_sha2_256().is_none_or(|it| !list.listed.contains(it));
        let (new, mut entries) = (Vec::from_iter(keys.clone().filter(is_new)), Vec::new());
        for key in &new {
            let key = key.to_bytes();
            entries.push(key.len() as u8);
            entries.extend(key);
        }
        list.is_synced &= entries.is_empty();
        list.file.write_at(list.end, &entries)?;
        list.end += entries.len() as u64;
        let room = LISTED_MAX - list.listed.len();
        list.listed.extend(keys.filter_map(Key::as_sha2_256).take(room));
        Ok(new)
    }

    pub(super) fn sync_unpinned(&self) -> Result<(), PutError> {
        let mut open = lock(&self.unpinned.open);
        let Some(list) = &mut *open else { return Ok(()) };
        // A sync that follows a failed one proves nothing.
        self.check_usable()?;
        Ok(list.sync().inspect_err(|error| self.poison_if_final(error))?)
    }
}
