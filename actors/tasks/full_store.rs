//! Detects that jobs fail because the block store is full. Such a worker fails them quickly and so always has free
//! slots: unless it stops offering disk space, it gets every retry.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_core::limits::BLOCK_BYTES_MAX;
use ipfs_kit_core::task::job::FailureClass;
use ipfs_kit_core::task::messages::Ending;
use ipfs_kit_store::blocks::BlockStore;

use crate::ports::{Executor, WorkLane, work};
use crate::shared::Shared;

/// How long a slow disk may delay a check-in, which also renews the leases.
const MEASURE_WITHIN: Duration = Duration::from_millis(250);

/// Measures only after a failure, because jobs without output need no space in the store. Clones share their state.
#[derive(Clone)]
pub struct FullStore {
    blocks: BlockStore,
    executor: Arc<dyn Executor>,
    /// Transient failures since the store was last seen with free space.
    failures: Shared<u64>,
}

impl FullStore {
    pub(crate) fn new(blocks: BlockStore, executor: Arc<dyn Executor>) -> Self {
        Self { blocks, executor, failures: Shared::default() }
    }

    pub(super) fn record(&self, ending: &Ending) {
        if ending.failure.as_ref().is_some_and(|it| it.class == FailureClass::Transient) {
            self.failures.write(|count| *count += 1);
        }
    }

    /// Whether a job has failed and the store has no space for another block. False if that can't be measured.
    pub(super) async fn blocks_jobs(&self) -> bool {
        let seen = self.failures.read(|count| *count);
        if seen == 0 {
            return false;
        }
        let blocks = self.blocks.clone();
        let measure = work(&*self.executor, WorkLane::Files, move || blocks.stat());
        let Ok(Ok(Ok(stat))) = tokio::time::timeout(MEASURE_WITHIN, measure).await else {
            return false;
        };
        let is_full = stat.is_full || stat.free_bytes < BLOCK_BYTES_MAX as u64;
        if !is_full {
            self.failures.write(|count| *count = count.saturating_sub(seen));
        }
        is_full
    }
}
