//! Reading a block: from the frame that is not written yet, past the disk's cache or through it.

use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::format::{self, RecordHeader};
use super::index::Slot;
use super::key::Key;
use super::recent::{CHUNK_BYTES, Chunks, Seen};
use super::{GetError, Inner, lock, read, write};
use crate::disk::{DiskError, DiskFile, FileVersion};

/// Blocks from this length on are read past the disk's cache the first time.
const LARGE_BYTES: usize = 256 << 10;
/// How often a read looks again because the collector moved the block meanwhile.
const READ_ATTEMPTS: usize = 8;

/// What shows that the bytes on the disk are a block's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Proof {
    /// They have the hash that is its key. Whoever can write to the disk can't make others that do.
    Hash,
    /// They have the checksum beside them, which tells decay and nothing else.
    Checksum,
}

impl Inner {
    pub(super) fn get(&self, key: &Key, proof: Proof) -> Result<Option<Bytes>, GetError> {
        let mut last = None;
        for _ in 0..READ_ATTEMPTS {
            let slot = {
                let (catalog, slot) = self.look(read, |index, loaded| index.get(key, loaded))?;
                if let Some(place) = catalog.damaged.get(key) {
                    return Err(GetError::Corrupt { key: *key, place: *place });
                }
                match slot {
                    Some(slot) => slot,
                    None => return Ok(None),
                }
            };
            match self.read_slot(key, &slot, proof) {
                Ok(Some(data)) => return Ok(Some(data)),
                Ok(None) => {
                    write(&self.catalog).mark_damaged(key, slot);
                    return Err(GetError::Corrupt { key: *key, place: slot.place() });
                }
                // The collector deleted the segment after this read had looked the block up.
                Err(error) if error.is_not_found() => last = Some(error),
                Err(error) => return Err(error.into()),
            }
        }
        Err(last.expect("every other outcome of an attempt returns").into())
    }

    /// The bytes at a slot, or `None` where the record is not this block's or is damaged.
    pub(super) fn read_slot(
        &self,
        key: &Key,
        slot: &Slot,
        proof: Proof,
    ) -> Result<Option<Bytes>, DiskError> {
        if !self.is_written(slot) {
            let writer = lock(&self.writer);
            if let Some(record) = writer.find(slot) {
                return Ok(RecordHeader::parse(record).and_then(|header| {
                    let data = record.get(header.data_at..)?.get(..header.len as usize)?;
                    (header.key == *key).then(|| Bytes::copy_from_slice(data))
                }));
            }
        }
        match self.read_record(key, slot, proof) {
            // A sector has decayed. A copy from elsewhere gets another place.
            Err(error) if error.is_unreadable() && !self.dirs.probe_segment(slot.segment) => {
                tracing::error!(%key, %error, "a block can't be read");
                Ok(None)
            }
            read => read,
        }
    }

    fn read_record(
        &self,
        key: &Key,
        slot: &Slot,
        proof: Proof,
    ) -> Result<Option<Bytes>, DiskError> {
        let file = self.segment_file(slot.segment)?;
        let (len, offset) = (record_len(key, slot), slot.offset());
        let is_large = len >= LARGE_BYTES;
        if !is_large && (proof == Proof::Checksum || slot.len as usize <= CHUNK_BYTES) {
            return Ok(self.data_of(read_small(&*file, offset, len)?, key, slot, proof));
        }
        let seen = lock(&self.recent).see(slot.place());
        let before = file.version();
        let (record, hashed) = match seen {
            _ if !is_large => (read_small(&*file, offset, len)?, None),
            Seen::First => (file.read_once(offset, len)?, None),
            Seen::Again(hashed) => (file.read_again(offset, len)?, hashed),
        };
        if proof == Proof::Checksum {
            return Ok(self.data_of(record, key, slot, Proof::Checksum));
        }
        let is_known = is_large && self.is_unchanged(&*file, slot, hashed);
        let data = self.data_of(record, key, slot, if is_known { Proof::Checksum } else { proof });
        let Some(data) = data else { return Ok(None) };
        if let Some(version) = before.filter(|_| !is_known) {
            lock(&self.recent).hashed(slot.place(), version);
        }
        if seen != Seen::First {
            self.remember_chunks(key, slot, &data);
        }
        Ok(Some(data))
    }

    fn remember_chunks(&self, key: &Key, slot: &Slot, data: &[u8]) {
        let is_known = lock(&self.recent).chunks(slot.place(), key).is_some();
        if !is_known {
            let checksums = data.chunks(CHUNK_BYTES).map(crc32c::crc32c).collect();
            lock(&self.recent).set_chunks(slot.place(), Chunks { key: *key, checksums });
        }
    }

    /// Whether a block has left the writer's memory.
    pub(super) fn is_written(&self, slot: &Slot) -> bool {
        slot.position() < self.written_to.load(Ordering::Acquire)
    }

    /// Whether nobody else has written to a block's file since it was hashed. Call it after the read, so that an earlier
    /// change shows.
    pub(super) fn is_unchanged(
        &self,
        file: &dyn DiskFile,
        slot: &Slot,
        hashed: Option<FileVersion>,
    ) -> bool {
        let written = lock(&self.untouched).version(slot.segment, slot.offset());
        file.version().is_some_and(|now| hashed == Some(now) || written == Some(now))
    }

    /// The bytes in a record, or `None` where it is not this block's or is damaged.
    pub(super) fn data_of(
        &self,
        record: Bytes,
        key: &Key,
        slot: &Slot,
        proof: Proof,
    ) -> Option<Bytes> {
        if record.len() != record_len(key, slot) {
            return None;
        }
        let data_at = record.len() - slot.len as usize;
        let header = RecordHeader::parse(&record).filter(|header| {
            (header.key, header.len, header.data_at) == (*key, slot.len, data_at)
        })?;
        let data = record.slice(data_at..);
        let is_fine = match proof {
            Proof::Hash => (self.options.matches)(key.multihash(), &data),
            Proof::Checksum => crc32c::crc32c(&data) == header.crc,
        };
        is_fine.then_some(data)
    }
}

fn read_small(file: &dyn DiskFile, offset: u64, len: usize) -> Result<Bytes, DiskError> {
    let mut record = vec![0; len];
    let read = file.read_at(offset, &mut record)?;
    record.truncate(read);
    Ok(record.into())
}

/// Length of a block's record, without padding.
pub(super) fn record_len(key: &Key, slot: &Slot) -> usize {
    format::RECORD_HEADER_BYTES + key.multihash().encoded_len() + slot.len as usize
}
