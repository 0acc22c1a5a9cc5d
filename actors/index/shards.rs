//! What a master has of the index in memory. It is loaded when somebody needs it, and can be forgotten at any time.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_core::index::{Head, SHARDS, ShardId};
use ipfs_kit_index::{Resident, Shard};
use tokio::sync::{Mutex, MutexGuard, Semaphore};
use tokio::time::Instant;

use crate::api::Failure;
use crate::ports::{Executor, WorkDropped, WorkLane, work};
use crate::shared::Shared;

/// How long a shard stays in memory after its last use.
const KEEP: Duration = Duration::from_secs(600);
/// Scans and flushes that run at once. Others wait in their order.
const JOBS_MAX: usize = 4;

/// One shard in memory.
#[derive(Clone)]
pub struct Loaded {
    /// What it was loaded from.
    pub head: Head,
    /// Its segments; none if they could not be read.
    pub stored: Shard,
    /// With the tail, as far as anybody has needed it.
    pub current: Shard,
    /// When its segments could not be read, and why.
    pub unreadable: Option<(Instant, Failure)>,
    /// When it was last needed.
    pub used: Instant,
    /// Whether a query has used it since the last flush.
    pub is_queried: bool,
}

impl Loaded {
    /// From what came of reading the segments of a head.
    pub fn new(head: Head, read: Result<Shard, Failure>) -> Self {
        let used = Instant::now();
        let unreadable = read.as_ref().err().map(|failure| (used, failure.clone()));
        let stored = read.unwrap_or_default();
        Self { head, current: stored.clone(), stored, unreadable, used, is_queried: false }
    }
}

/// See the module.
pub struct Shards {
    /// Memory for decoded columns.
    pub resident: Resident,
    /// Held for each step of a flush, so that a node is one compactor.
    pub compactor: Mutex<()>,
    /// Why each shard's last flush here failed.
    pub problems: Shared<[Option<String>; SHARDS]>,
    loaded: [Mutex<Option<Loaded>>; SHARDS],
    executor: Arc<dyn Executor>,
    jobs: Arc<Semaphore>,
    describing: Arc<Semaphore>,
}

impl Shards {
    /// Nothing is loaded yet; decoded columns may take so many bytes.
    pub fn new(executor: Arc<dyn Executor>, memory_bytes: u64) -> Self {
        Self {
            resident: Resident::new(memory_bytes.try_into().unwrap_or(usize::MAX)),
            compactor: Mutex::default(),
            problems: Shared::default(),
            loaded: Default::default(),
            executor,
            jobs: Arc::new(Semaphore::new(JOBS_MAX)),
            describing: Arc::new(Semaphore::new(1)),
        }
    }

    /// A shard's place. Whoever has it loads for all who wait.
    pub async fn lock(&self, shard: ShardId) -> MutexGuard<'_, Option<Loaded>> {
        self.loaded[shard.number()].lock().await
    }

    /// Runs a job in its turn, which lasts until it has ended even if nobody waits any more.
    pub async fn work<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, WorkDropped> {
        self.in_turn(&self.jobs, job).await
    }

    /// The same for looking at anybody's content, which keeps no query waiting.
    pub(super) async fn describe<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, WorkDropped> {
        self.in_turn(&self.describing, job).await
    }

    async fn in_turn<T: Send + 'static>(
        &self,
        turns: &Arc<Semaphore>,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, WorkDropped> {
        let turn = Arc::clone(turns).acquire_owned().await.map_err(|_| WorkDropped)?;
        let in_turn = move || {
            let _turn = turn;
            job()
        };
        work(&*self.executor, WorkLane::Bulk, in_turn).await
    }

    pub(super) fn unload_unused(&self) {
        for mut place in self.loaded.iter().filter_map(|place| place.try_lock().ok()) {
            place.take_if(|loaded| loaded.used.elapsed() >= KEEP);
        }
    }
}
