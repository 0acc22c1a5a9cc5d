//! Limits the memory of answers with blocks, however many members ask.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use ipfs_kit_core::content::window;
use ipfs_kit_core::limits::BLOCKS_ANSWER_BYTES_MAX;

/// The bytes that concurrent answers share. One reader alone may have as many.
const BYTES_MAX: usize = window::REQUESTS * BLOCKS_ANSWER_BYTES_MAX;

/// Counts the answers from their request until they are sent; clones share that.
#[derive(Clone, Default)]
pub struct BlockAnswers(Arc<AtomicUsize>);

struct Counted(Bytes, BlockAnswers);

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.1.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl BlockAnswers {
    /// How large the next one may be. They shrink rather than wait, so a slow reader delays nobody.
    pub fn bytes_max(&self) -> usize {
        (BYTES_MAX / self.0.load(Ordering::Relaxed).max(1)).min(BLOCKS_ANSWER_BYTES_MAX)
    }

    /// Counts an answer for as long as its bytes live.
    pub async fn count(&self, answer: impl Future<Output = Bytes>) -> Bytes {
        self.0.fetch_add(1, Ordering::Relaxed);
        let mut counted = Counted(Bytes::new(), self.clone());
        counted.0 = answer.await;
        Bytes::from_owner(counted)
    }
}

#[cfg(test)]
mod tests;
