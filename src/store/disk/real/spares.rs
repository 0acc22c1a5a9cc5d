//! Memory of large reads that is used again: it is mapped and initialised already.

use std::mem;
use std::sync::{Arc, Mutex, PoisonError};

use super::{ALIGN_BYTES, AlignedBuf};

/// Buffers up to this size are kept apart, so that pieces of blocks do not displace those for whole blocks.
const SMALL_BYTES_MAX: usize = 256 << 10;
/// Bytes kept for reuse, in small and in large buffers.
const KEPT_BYTES_MAX: [usize; 2] = [2 << 20, 8 << 20];

fn class_of(len: usize) -> usize {
    usize::from(len > SMALL_BYTES_MAX)
}

/// Buffers that wait for their next read.
#[derive(Debug, Default)]
pub(super) struct Spares {
    free: [Mutex<Vec<AlignedBuf>>; 2],
}

impl Spares {
    /// A buffer of `len` bytes, rounded up to the alignment, with whatever it held before.
    pub(super) fn take(spares: &Arc<Self>, len: usize) -> SpareBuf {
        let len = len.next_multiple_of(ALIGN_BYTES);
        let mut free = spares.lock(class_of(len));
        // Blocks of one file are of one size, so the last one to come back fits as a rule.
        let fits = |buffer: &AlignedBuf| (len..=2 * len).contains(&buffer.capacity());
        let fitting = free.iter().rposition(fits);
        let kept = fitting.map(|at| free.remove(at));
        drop(free);
        let mut buffer = kept.unwrap_or_else(|| AlignedBuf::with_capacity(len));
        buffer.set_len(len);
        SpareBuf { buffer, spares: Arc::clone(spares) }
    }

    fn put(&self, buffer: AlignedBuf) {
        let class = class_of(buffer.capacity());
        let mut free = self.lock(class);
        free.push(buffer);
        // The oldest go, so that sizes which nobody asks for any more do not keep out the others.
        let mut kept: usize = free.iter().map(AlignedBuf::capacity).sum();
        while kept > KEPT_BYTES_MAX[class] {
            kept -= free.remove(0).capacity();
        }
    }

    fn lock(&self, class: usize) -> std::sync::MutexGuard<'_, Vec<AlignedBuf>> {
        // A list of buffers is whole whatever panicked beside it.
        self.free[class].lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A buffer that goes back when it is dropped.
#[derive(Debug)]
pub(super) struct SpareBuf {
    buffer: AlignedBuf,
    spares: Arc<Spares>,
}

impl SpareBuf {
    pub(super) fn as_mut_slice(&mut self) -> &mut [u8] {
        self.buffer.as_mut_slice()
    }
}

impl AsRef<[u8]> for SpareBuf {
    fn as_ref(&self) -> &[u8] {
        self.buffer.as_slice()
    }
}

impl Drop for SpareBuf {
    fn drop(&mut self) {
        self.spares.put(mem::take(&mut self.buffer));
    }
}
