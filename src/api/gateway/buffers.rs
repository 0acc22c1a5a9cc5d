//! The memory that responses hold until their clients have read it.
//!
//! While there is little of it, responses take large pieces or whole blocks. Beyond the limit they take one chunk at a
//! time from the store, so that a slow client costs about that much.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use ipfs_kit_interface::CHUNK_BYTES;

const HELD_BYTES_MAX: usize = 12 << 20;
/// Small enough to stay in the CPU's cache until it is sent.
const LARGE_PIECE_BYTES: usize = 16 * CHUNK_BYTES;

/// The count of one gateway; clones share it.
#[derive(Clone, Default)]
pub struct Buffers(Arc<AtomicUsize>);

/// Memory that is counted until this is dropped.
pub struct Reserved {
    pub len_bytes: usize,
    buffers: Buffers,
}

struct Counted {
    bytes: Bytes,
    _reserved: Reserved,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Reserved {
    fn drop(&mut self) {
        self.buffers.0.fetch_sub(counted_part(self.len_bytes), Relaxed);
    }
}

/// One chunk is free, so that slow clients do not keep the pieces of fast ones small.
fn counted_part(len_bytes: usize) -> usize {
    if len_bytes > CHUNK_BYTES { len_bytes } else { 0 }
}

impl Reserved {
    /// Keeps the reservation until the last slice of `bytes` is dropped.
    pub fn hold(self, bytes: Bytes) -> Bytes {
        match counted_part(self.len_bytes) {
            0 => bytes,
            _ => Bytes::from_owner(Counted { bytes, _reserved: self }),
        }
    }
}

impl Buffers {
    pub fn can_hold(&self, len_bytes: usize) -> bool {
        self.0.load(Relaxed) + len_bytes <= HELD_BYTES_MAX
    }

    /// Counts memory, even beyond the limit.
    pub fn reserve(&self, len_bytes: usize) -> Reserved {
        self.0.fetch_add(counted_part(len_bytes), Relaxed);
        Reserved { len_bytes, buffers: self.clone() }
    }

    /// Reserves a response's next piece: a power of two that leaves room for many more of its size. Call it before the
    /// read, or all responses that wait for the disk get large pieces.
    pub fn reserve_piece(&self) -> Reserved {
        let free_bytes = HELD_BYTES_MAX.saturating_sub(self.0.load(Relaxed));
        self.reserve((free_bytes / 32).next_power_of_two().clamp(CHUNK_BYTES, LARGE_PIECE_BYTES))
    }
}

#[cfg(test)]
mod tests;
