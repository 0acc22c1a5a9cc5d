//! Limits the memory of answers with blocks, however many members ask.

use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_core::content::window;
use ipfs_kit_core::limits::BLOCKS_ANSWER_BYTES_MAX;

/// The bytes that concurrent answers with blocks share. One reader alone may have as many.
const BLOCK_BYTES_MAX: usize = window::REQUESTS * BLOCKS_ANSWER_BYTES_MAX;

/// Counts the answers with blocks from their request until they are sent; clones share that.
#[derive(Clone, Default)]
pub struct BlockAnswers(Arc<Arc<()>>);

impl BlockAnswers {
    /// How large the next one may be. They shrink rather than wait, so a slow reader delays nobody.
    pub fn bytes_max(&self) -> usize {
        let answers = Arc::strong_count(&self.0).saturating_sub(1);
        (BLOCK_BYTES_MAX / answers.max(1)).min(BLOCKS_ANSWER_BYTES_MAX)
    }

    /// Counts an answer for as long as its bytes live.
    pub async fn count(&self, answer: impl Future<Output = Bytes>) -> Bytes {
        struct Counted(Bytes, #[expect(dead_code, reason = "it is counted")] Arc<()>);
        impl AsRef<[u8]> for Counted {
            fn as_ref(&self) -> &[u8] {
                &self.0
            }
        }
        let token = Arc::clone(&*self.0);
        Bytes::from_owner(Counted(answer.await, token))
    }
}
