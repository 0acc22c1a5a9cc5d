//! Lookups that may have to read a page of a listing. They hold no lock on the catalog while they do.
//!
//! A page that fails its checksum is rebuilt from the segment. One that cannot be read is an error, never an answer.

use std::io;
use std::ops::Deref;
use std::sync::{RwLock, RwLockWriteGuard};

use super::catalog::Catalog;
use super::format::entries;
use super::index::{Extent, Index, Loaded, Slot};
use super::key::{fingerprint, leaf_bit};
use super::scan::scan;
use super::segments::{LISTING_ENTRIES_AT, LISTING_SUFFIX};
use super::{BlockStore, Inner, Key, lock, read, write};
use crate::disk::{DiskError, Io, Open};

/// What the index has of a block.
#[derive(Debug, Clone, Copy)]
pub struct Stored {
    /// Unique, and consecutive within a segment. It changes when the segment is compacted.
    pub position: u64,
    /// Without framing.
    pub len_bytes: u64,
    /// Whether the running garbage collection kept it already.
    pub was_marked: bool,
    leaf_bits: u8,
}

impl Stored {
    pub(super) fn of(slot: Slot) -> Self {
        let position = u64::from(slot.segment) << 32 | u64::from(slot.ordinal);
        Self {
            position,
            len_bytes: slot.len.into(),
            was_marked: slot.is_marked,
            leaf_bits: slot.leaf_bits,
        }
    }

    /// Whether it is known to have no links under a codec.
    #[must_use]
    pub fn is_leaf(&self, codec: u64) -> bool {
        self.leaf_bits & leaf_bit(codec) != 0
    }
}

impl BlockStore {
    /// Looks a block up without reading it.
    ///
    /// # Errors
    /// The index cannot be read.
    pub fn locate(&self, key: impl Into<Key>) -> Result<Option<Stored>, DiskError> {
        Ok(self.inner.find(&key.into())?.map(Stored::of))
    }

    /// Whether the block is there and not known to be damaged. One whose index entry cannot be read is as unavailable as
    /// an absent one; [`BlockStore::locate`] tells them apart.
    #[must_use]
    pub fn has(&self, key: impl Into<Key>) -> bool {
        self.size(key).is_some()
    }

    /// As [`BlockStore::has`], and a collection that is under way keeps the block from here on. Whoever is
    /// about to rely on what is here looks so: [`BlockStore::has`] may be history before it returns.
    ///
    /// # Errors
    /// The index cannot be read.
    pub fn keep(&self, key: impl Into<Key>) -> Result<bool, DiskError> {
        let key = key.into();
        Ok(key.identity().is_some() || self.inner.protect(&key)?.1.is_some())
    }

    /// [`BlockStore::has`] without waiting for the disk; `false` does not mean that the block is absent.
    #[must_use]
    pub fn has_cached(&self, key: impl Into<Key>) -> bool {
        self.inner.find_cached(&key.into()).is_some()
    }

    /// Length of a block that it [has](BlockStore::has).
    #[must_use]
    pub fn size(&self, key: impl Into<Key>) -> Option<u64> {
        let key = key.into();
        match key.identity() {
            Some(data) => Some(data.len() as u64),
            None => self.inner.find(&key).ok()?.map(|slot| slot.len.into()),
        }
    }

    /// Up to `limit` keys with their lengths behind `after`, in a fixed order; continue with the
    /// last one. Blocks put meanwhile may or may not appear.
    ///
    /// # Errors
    /// The index cannot be read.
    pub fn page(&self, after: Option<Key>, limit: usize) -> Result<Vec<(Key, u64)>, DiskError> {
        let rank = |key: Key| (key.with_bytes(fingerprint), key);
        let (after, mut page) = (after.map(rank), Vec::new());
        let mut from = after.map_or(0, |(fingerprint, _)| fingerprint);
        while page.len() < limit {
            let group = self.inner.look(read, |index, loaded| index.group(from, loaded))?.1;
            let Some((first, _)) = group.first() else { break };
            from = rank(*first).0 + 1;
            let behind = group.into_iter().filter(|(key, _)| Some(rank(*key)) > after);
            page.extend(behind.map(|(key, slot)| (key, slot.len.into())));
        }
        page.truncate(limit);
        Ok(page)
    }
}

impl Inner {
    /// Repeats a query until it has its pages. The answer comes with the lock under which it is true.
    pub(super) fn look<'a, G: Deref<Target = Catalog>, T>(
        &'a self,
        lock: impl Fn(&'a RwLock<Catalog>) -> G,
        query: impl Fn(&Index, &Loaded) -> Result<T, Extent>,
    ) -> Result<(G, T), DiskError> {
        let (mut loaded, mut is_first, mut failed) = (Vec::new(), true, None);
        loop {
            let catalog = lock(&self.catalog);
            let extent = match query(&catalog.index, &loaded) {
                Ok(answer) => return Ok((catalog, answer)),
                Err(extent) => extent,
            };
            drop(catalog);
            // It does not matter if the block has moved meanwhile.
            if let Some((_, error)) = failed.take().filter(|(last, _)| *last == extent) {
                tracing::error!(%error, "the block index can't be read");
                return Err(error);
            }
            match self.read_page(extent).transpose().unwrap_or_else(|| self.rebuild(extent)) {
                Ok(bytes) if std::mem::take(&mut is_first) => {
                    write(&self.catalog).index.cache(extent, bytes)
                }
                // In the cache, further pages could evict each other for ever.
                Ok(bytes) => loaded.push((extent, bytes)),
                Err(error) => failed = Some((extent, error)),
            }
        }
    }

    pub(super) fn find(&self, key: &Key) -> Result<Option<Slot>, DiskError> {
        Ok(self.look(read, |index, loaded| index.get(key, loaded))?.1)
    }

    /// [`Inner::find`] without waiting for the disk. `None` does not mean that the block is absent.
    pub(super) fn find_cached(&self, key: &Key) -> Option<Slot> {
        let extent = match read(&self.catalog).index.get(key, &[]) {
            Ok(slot) => return slot,
            Err(extent) => extent,
        };
        let (file, offset) = (
            self.listings.already_open(extent.segment)?,
            LISTING_ENTRIES_AT + u64::from(extent.offset),
        );
        let bytes =
            file.read_cached(offset, extent.len as usize).filter(|bytes| extent.matches(bytes))?;
        let mut catalog = write(&self.catalog);
        catalog.index.cache(extent, bytes.into());
        catalog.index.get(key, &[]).ok()?
    }

    /// [`Inner::find`], and the running garbage collection keeps the block, even after an error.
    pub(super) fn protect(
        &self,
        key: &Key,
    ) -> Result<(RwLockWriteGuard<'_, Catalog>, Option<Slot>), DiskError> {
        let found = self.look(write, |index, loaded| index.get_in_sequence(key, loaded));
        let (mut catalog, slot) = found.inspect_err(|_| write(&self.catalog).protect(key))?;
        match slot {
            Some(slot) => catalog.index.mark(slot.record),
            None => catalog.note_damage_in_use(key),
        }
        Ok((catalog, slot))
    }

    /// See [`Index::records`].
    pub(super) fn records(&self, segment: u32, nth: usize) -> Result<Vec<(Key, Slot)>, DiskError> {
        Ok(self.look(read, |index, loaded| index.records(segment, nth, loaded))?.1)
    }

    /// `None` if the listing is damaged or gone.
    fn read_page(&self, extent: Extent) -> Result<Option<Vec<u8>>, DiskError> {
        let open = || self.open_file(extent.segment, LISTING_SUFFIX, Open::Read, Io::Buffered);
        let (file, mut bytes) =
            (self.listings.get(extent.segment, open), vec![0; extent.len as usize]);
        let offset = LISTING_ENTRIES_AT + u64::from(extent.offset);
        match file.and_then(|file| file.read_at(offset, &mut bytes)) {
            Ok(len) => Ok(extent.matches(&bytes[..len]).then_some(bytes)),
            Err(error) if error.is_not_found() || error.is_unreadable() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Rebuilds a listing from its segment, and returns one page of it.
    fn rebuild(&self, extent: Extent) -> Result<Vec<u8>, DiskError> {
        let (segment, _exclusive) = (extent.segment, lock(&self.rebuilding));
        self.listings.remove(segment);
        // Another thread may have done it.
        let restored = read(&self.catalog).index.bytes(extent).map(<[u8]>::to_vec);
        if let Some(bytes) = restored.or(self.read_page(extent)?) {
            return Ok(bytes);
        }
        self.dirs.probe_segment(segment);
        let dir = self.dirs.of(segment)?;
        let found = scan(&*self.segment_file(segment)?, segment, self.options.matches)?;
        tracing::warn!(segment, "a damaged listing is rebuilt from its segment");
        let cause = io::Error::other("both the listing and its segment are corrupt");
        let error = DiskError::new("read", &dir.path(segment, LISTING_SUFFIX), cause);
        // The listing has corrupt blocks too, unless it came from a scan.
        let mut all = Vec::from_iter(entries(&found.good).chain(entries(&found.corrupt)));
        all.sort_by_key(|entry| entry.unit);
        let mut with_corrupt = Vec::new();
        all.iter().for_each(|entry| entry.encode(&mut with_corrupt));
        let listings = [with_corrupt, found.good];
        if listings.iter().any(|listing| write(&self.catalog).index.restore(segment, listing)) {
            self.save_listing(segment, found.end);
            self.listings.remove(segment);
        } else if !self.dirs.fail(dir, &error) {
            // Only opening the store again can tell which blocks are left.
            self.poisoned.get_or_init(|| error.to_string());
        }
        listings.iter().find_map(|listing| extent.within(listing)).map(<[u8]>::to_vec).ok_or(error)
    }
}
