//! The bytes of one request. A local node writes them into the client's memory, which spares the socket.

use std::fs::File;
use std::io::{self, Seek};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::{Arc, Mutex};

use ipfs_kit_model::ops::ByteRange;
use rustix::fs::{FallocateFlags, MemfdFlags, fallocate, memfd_create};

use super::lock;
use crate::{Client, Download, Error};

/// Below this, passing a descriptor takes longer than it saves. Above it, two copies would take too much memory.
const SHARED_BYTES: std::ops::RangeInclusive<u64> = 512 << 10..=8 << 20;
/// Shared memory is reused, because allocating its pages costs more than filling them.
const SPARES_MAX: usize = 4;
/// Most memory that is reserved before the bytes have come.
const RESERVED_BYTES_MAX: u64 = 64 << 20;

/// Verified bytes of a file.
pub struct Buffer(Place);

enum Place {
    Heap(Vec<u8>),
    /// What follows `len` is left from an earlier request.
    Shared {
        memory: Arc<File>,
        len: usize,
        pool: Pool,
    },
}

impl Buffer {
    pub fn len_bytes(&self) -> usize {
        match &self.0 {
            Place::Heap(bytes) => bytes.len(),
            Place::Shared { len, .. } => *len,
        }
    }

    /// Copies as much as there is and fits, and returns the count.
    pub fn read_at(&self, offset: usize, output: &mut [u8]) -> Result<usize, Error> {
        let offset = offset.min(self.len_bytes());
        let count = output.len().min(self.len_bytes() - offset);
        match &self.0 {
            Place::Heap(bytes) => output[..count].copy_from_slice(&bytes[offset..offset + count]),
            Place::Shared { memory, .. } => {
                memory.read_exact_at(&mut output[..count], offset as u64).map_err(unreadable)?;
            }
        }
        Ok(count)
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if let Place::Shared { memory, pool, .. } = &self.0 {
            pool.put_back(Arc::clone(memory));
        }
    }
}

/// Shared memory that no node writes to any more.
#[derive(Clone, Default)]
pub(super) struct Pool(Arc<Mutex<Vec<Arc<File>>>>);

impl Pool {
    pub(super) async fn fetch(
        &self,
        client: &Client,
        path: &str,
        range: Range<u64>,
    ) -> Result<Buffer, Error> {
        let len = range.end.saturating_sub(range.start);
        let range = ByteRange { offset: range.start, length: Some(len) };
        let is_shared = client.is_local() && SHARED_BYTES.contains(&len);
        let Some(Ok(memory)) = is_shared.then(|| self.take(len)) else {
            return collect(client.cat(path, range).await?, len).await;
        };
        // After a failure or a cancellation the node may still write, so the memory is then not reused.
        if let Some(download) = client.cat_into(path, range, &memory).await? {
            self.put_back(memory);
            return collect(download, len).await;
        }
        let written = (&*memory).stream_position().map_err(unreadable)?;
        Ok(Buffer(Place::Shared { memory, len: written.min(len) as usize, pool: self.clone() }))
    }

    fn take(&self, len: u64) -> io::Result<Arc<File>> {
        let spare = lock(&self.0).pop();
        let memory = match spare {
            Some(memory) => memory,
            None => Arc::new(memfd_create("ipfs-kit-read", MemfdFlags::CLOEXEC)?.into()),
        };
        if memory.metadata()?.len() != len {
            // Pages count against the memory limit of the process that allocates them.
            fallocate(&*memory, FallocateFlags::empty(), 0, len)?;
            memory.set_len(len)?;
        }
        (&*memory).rewind()?;
        Ok(memory)
    }

    fn put_back(&self, memory: Arc<File>) {
        let mut spares = lock(&self.0);
        if spares.len() < SPARES_MAX {
            spares.push(memory);
        }
    }
}

async fn collect(mut download: Download, len_max: u64) -> Result<Buffer, Error> {
    let expected = download.len_bytes().unwrap_or(len_max).min(RESERVED_BYTES_MAX);
    let mut bytes = Vec::with_capacity(expected as usize);
    while let Some(piece) = download.next().await? {
        if (bytes.len() + piece.len()) as u64 > len_max {
            return Err(Error::TooLarge { what: "the node's response" });
        }
        bytes.extend_from_slice(&piece);
    }
    Ok(Buffer(Place::Heap(bytes)))
}

fn unreadable(error: io::Error) -> Error {
    Error::defect("read shared memory", error)
}
