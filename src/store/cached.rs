//! The files of the cache's disk tier: one for each block, in a folder of their own.
//!
//! A file's name says all that is known of it, so there is no index to keep in step and reads write nothing. Nothing is
//! synced: after a crash a file may hold anything, and whoever reads one checks it against its hash.

use std::sync::Arc;

use bytes::Bytes;

use crate::disk::{ALIGN_BYTES, AlignedBuf, Disk, DiskError, Io, Open, join};

/// The longest block that a name may claim.
const LEN_BYTES_MAX: u32 = 16 << 20;

/// Blocks from this length on go past the page cache: so many dirty pages would slow down the syncs of others. For
/// smaller ones, waiting for the device each time would take longer than asking a member.
const LARGE_BYTES: u32 = 256 << 10;

/// The name of a block's file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileName {
    /// The block, in letters and digits.
    pub block: String,
    /// Its length; the file is padded to whole pages.
    pub len_bytes: u32,
    /// When it was written, in milliseconds since 1970.
    pub since_ms: u64,
    /// Whether it came from outside the cluster.
    pub is_external: bool,
}

impl FileName {
    fn io(&self) -> Io {
        if self.len_bytes < LARGE_BYTES { Io::Buffered } else { Io::Direct }
    }

    fn text(&self) -> String {
        let origin = if self.is_external { ".external" } else { "" };
        format!("{}.{}.{}{origin}", self.block, self.len_bytes, self.since_ms)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('.');
        let name = Self {
            block: parts.next()?.to_owned(),
            len_bytes: parts.next()?.parse().ok()?,
            since_ms: parts.next()?.parse().ok()?,
            is_external: parts.next().is_some(),
        };
        (name.len_bytes <= LEN_BYTES_MAX && name.text() == text).then_some(name)
    }
}

/// See the module. Every method fails as the disk does.
#[derive(Debug)]
pub struct CachedFiles {
    disk: Arc<dyn Disk>,
    dir: String,
}

impl CachedFiles {
    /// The files in `dir`, which the first write makes.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, dir: &str) -> Self {
        Self { disk, dir: dir.to_owned() }
    }

    /// The files that are there. Those with other names are not ours.
    pub fn list(&self) -> Result<Vec<FileName>, DiskError> {
        match self.disk.list(&self.dir) {
            Ok(all) => Ok(all.iter().filter_map(|listed| FileName::parse(&listed.name)).collect()),
            Err(error) if error.is_not_found() => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    /// Writes a block by way of `buffer`. A failure may leave a part of the file.
    pub fn write(
        &self,
        name: &FileName,
        bytes: &[u8],
        buffer: &mut AlignedBuf,
    ) -> Result<(), DiskError> {
        let create = || self.disk.open(&self.path(name), Open::Create, name.io());
        let file = match create() {
            Err(error) if error.is_not_found() => {
                self.disk.create_dir(&self.dir).and_then(|()| create())
            }
            created => created,
        }?;
        let padded = bytes.len().next_multiple_of(ALIGN_BYTES);
        if buffer.capacity() < padded {
            *buffer = AlignedBuf::with_capacity(padded);
        }
        buffer.clear();
        buffer.extend(bytes);
        buffer.pad_to(ALIGN_BYTES);
        file.write_at(0, buffer.as_slice())
    }

    /// What a file holds, unchecked.
    pub fn read(&self, name: &FileName) -> Result<Bytes, DiskError> {
        let file = self.disk.open(&self.path(name), Open::Read, name.io())?;
        // A copy, since the disk's buffer may be much larger than the block, and the block may be kept for long.
        Ok(Bytes::copy_from_slice(&file.read_once(0, name.len_bytes as usize)?))
    }

    /// Deletes a file, if it is there.
    pub fn remove(&self, name: &FileName) -> Result<(), DiskError> {
        match self.disk.remove(&self.path(name)) {
            Err(error) if error.is_not_found() => Ok(()),
            removed => removed,
        }
    }

    /// What is free on the file system.
    pub fn free_bytes(&self) -> Result<u64, DiskError> {
        Ok(self.disk.space()?.free_bytes)
    }

    fn path(&self, name: &FileName) -> String {
        join(&self.dir, &name.text())
    }
}
