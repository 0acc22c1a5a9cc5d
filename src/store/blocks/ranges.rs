//! Byte ranges of blocks, for readers that must not keep a whole block in memory or wait for the disk.
//!
//! A block is verified whole, and the checksum of each of its chunks is remembered. While its file is unchanged, those
//! checksums then verify a range. Any doubt leads to a read of the whole block, which also reports corruption.

use std::ops::Range;

use bytes::Bytes;

use super::reading::{Proof, record_len};
use super::recent::CHUNK_BYTES;
use super::{BlockStore, GetError, Inner, Key, lock};
use crate::disk::DiskFile;

fn clip(range: Range<usize>, len: usize) -> Range<usize> {
    let end = range.end.min(len);
    range.start.min(end)..end
}

impl BlockStore {
    /// Verified bytes of a block, up to its end, if they can be had without waiting for the disk or hashing more than one
    /// chunk. `None` does not mean that the block is absent.
    #[must_use]
    pub fn get_cached(&self, key: impl Into<Key>, range: Range<usize>) -> Option<Bytes> {
        let read = |file: &dyn DiskFile, offset, len| file.read_cached(offset, len);
        self.inner.read_range(&key.into(), range, read)
    }

    /// Verified bytes of a block, up to its end, or `None` if it is absent. They may share memory with the whole block.
    /// Afterwards [`BlockStore::get_cached`] usually has all its ranges.
    ///
    /// # Errors
    /// As [`BlockStore::get`].
    pub fn get_range(
        &self,
        key: impl Into<Key>,
        range: Range<usize>,
    ) -> Result<Option<Bytes>, GetError> {
        let key = key.into();
        // `get` reports an error.
        let slot = self.inner.find(&key).unwrap_or_default();
        if let Some(slot) = slot.filter(|slot| slot.len as usize > CHUNK_BYTES) {
            let read = |file: &dyn DiskFile, offset, len| file.read_again(offset, len).ok();
            if let Some(bytes) = self.inner.read_range(&key, range.clone(), read) {
                return Ok(Some(bytes));
            }
            // Only a block that was seen before is read through the page cache.
            lock(&self.inner.recent).see(slot.place());
        }
        Ok(self.get(key)?.map(|block| block.slice(clip(range, block.len()))))
    }
}

impl Inner {
    fn read_range(
        &self,
        key: &Key,
        range: Range<usize>,
        read_at: impl FnOnce(&dyn DiskFile, u64, usize) -> Option<Bytes>,
    ) -> Option<Bytes> {
        let slot = self.find_cached(key).filter(|slot| self.is_written(slot))?;
        let file = self.handles.already_open(slot.segment)?;
        let (len, record_len) = (slot.len as usize, record_len(key, &slot));
        let range = clip(range, len);
        if len <= CHUNK_BYTES {
            let record = read_at(&*file, slot.offset(), record_len)?;
            return Some(self.data_of(record, key, &slot, Proof::Hash)?.slice(range));
        }
        let (chunks, hashed) = lock(&self.recent).chunks(slot.place(), key)?;
        let first = range.start / CHUNK_BYTES;
        let (start, end) = (first * CHUNK_BYTES, range.end.next_multiple_of(CHUNK_BYTES).min(len));
        let offset = slot.offset() + (record_len - len + start) as u64;
        let bytes = read_at(&*file, offset, end - start)?;
        let mut pairs = bytes.chunks(CHUNK_BYTES).zip(&chunks.checksums[first..]);
        let is_verified = bytes.len() == end - start
            && pairs.all(|(chunk, checksum)| crc32c::crc32c(chunk) == *checksum)
            && self.is_unchanged(&*file, &slot, hashed);
        is_verified.then(|| bytes.slice(range.start - start..range.end - start))
    }
}

#[cfg(test)]
mod tests;
