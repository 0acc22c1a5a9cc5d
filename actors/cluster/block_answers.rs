//! Limits the memory of answers with blocks, however many members ask.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_core::content::window;
use ipfs_kit_core::limits::BLOCKS_ANSWER_BYTES_MAX;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::shared::Shared;

/// The bytes that concurrent answers share. One reader alone may have as many.
const BYTES_MAX: usize = window::REQUESTS * BLOCKS_ANSWER_BYTES_MAX;
/// The peak of unsent answers falls by one in this time. Otherwise each burst would begin with answers of the full size.
const PEAK_FALLS_EVERY_MS: u64 = 100;

/// Answers that are read at the same time. Each takes a thread, and twice its bytes.
const READING_MAX: usize = 4;
/// After this long an answer is read all the same, so that a slow or hung disk does not hold up the others.
const READ_WITHIN: Duration = Duration::from_millis(250);

/// Counts the answers from their request until they are sent; clones share that.
#[derive(Clone)]
pub struct BlockAnswers {
    unsent: Arc<AtomicUsize>,
    peak: Shared<Option<(usize, Instant)>>,
    reading: Arc<Semaphore>,
}

impl Default for BlockAnswers {
    fn default() -> Self {
        Self {
            unsent: Arc::default(),
            peak: Shared::default(),
            reading: Arc::new(Semaphore::new(READING_MAX)),
        }
    }
}

struct Counted(Bytes, Arc<AtomicUsize>);

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.1.fetch_sub(1, Ordering::Relaxed);
    }
}

impl BlockAnswers {
    /// How large the next one may be. They shrink rather than wait to be sent, so a slow reader delays nobody.
    pub fn bytes_max(&self) -> usize {
        let unsent = self.unsent.load(Ordering::Relaxed).max(1);
        let sharing = self.peak.write(|peak| {
            let recent = peak.map_or(0, |(count, at)| {
                count.saturating_sub(
                    (at.elapsed().as_millis() as u64 / PEAK_FALLS_EVERY_MS) as usize,
                )
            });
            if unsent >= recent {
                *peak = Some((unsent, Instant::now()));
            }
            unsent.max(recent)
        });
        (BYTES_MAX / sharing).min(BLOCKS_ANSWER_BYTES_MAX)
    }

    /// Counts an answer for as long as its bytes live.
    pub async fn count(&self, answer: impl Future<Output = Bytes>) -> Bytes {
        self.unsent.fetch_add(1, Ordering::Relaxed);
        let mut counted = Counted(Bytes::new(), Arc::clone(&self.unsent));
        let _permit = tokio::time::timeout(READ_WITHIN, self.reading.acquire()).await;
        counted.0 = answer.await;
        Bytes::from_owner(counted)
    }
}

#[cfg(test)]
mod tests;
