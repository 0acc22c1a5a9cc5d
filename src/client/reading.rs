//! Reads of open files, with read-ahead that adapts to the reader, within one memory budget.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt, Shared};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::{Client, Error};

mod buffer;
mod plan;

pub use buffer::Buffer;
use buffer::Pool;
use plan::Plan;

/// How long a reader waits for more than it needs. The link may be slow, or a later block may be missing.
const READ_AHEAD_WAIT: Duration = Duration::from_secs(3);
/// Concurrent ones of all open files. Other clients need the rest of the node's connections.
const REQUESTS_MAX: usize = 48;

/// A request under way, or its result. The first reader takes the error. Dropping the last clone cancels it.
type Fetch = Shared<BoxFuture<'static, Result<Arc<Buffer>, Arc<Mutex<Option<Error>>>>>>;

/// A file whose content never changes.
#[derive(Clone, Copy)]
pub struct Source<'a> {
    pub client: &'a Client,
    /// Identifies it in the cache, until [`ReadCache::forget`].
    pub id: u64,
    pub path: &'a str,
    /// Nothing beyond this is read.
    pub size_bytes: u64,
}

/// Parts of files that were read, or probably will be. It must be used within a runtime.
pub struct ReadCache {
    plan: Mutex<Plan<Fetch>>,
    pool: Pool,
    requests: Arc<Semaphore>,
}

impl ReadCache {
    pub fn new(budget_bytes: u64) -> Self {
        let requests = Arc::new(Semaphore::new(REQUESTS_MAX));
        Self { plan: Mutex::new(Plan::new(budget_bytes)), pool: Pool::default(), requests }
    }

    /// Fills `output` from `offset` on, and returns the count of bytes, which is smaller only at the end of the file.
    pub async fn read(
        &self,
        source: Source<'_>,
        offset: u64,
        output: &mut [u8],
    ) -> Result<usize, Error> {
        let end = offset.saturating_add(output.len() as u64).min(source.size_bytes);
        let mut at = offset;
        while at < end {
            let (start, buffer) = self.buffer_at(source, offset, at..end).await?;
            let rest = &mut output[(at - offset) as usize..(end - offset) as usize];
            match buffer.read_at((at - start) as usize, rest)? {
                0 => break,
                count => at += count as u64,
            }
        }
        Ok((at - offset) as usize)
    }

    /// The same if it need not wait.
    pub fn try_read(&self, source: Source<'_>, offset: u64, output: &mut [u8]) -> Option<usize> {
        let is_requested = self.plan().has(source.id, offset);
        is_requested.then(|| self.read(source, offset, output).now_or_never()?.ok())?
    }

    /// Begins to fetch the start of a file that will be read soon.
    pub fn prefetch(&self, source: Source<'_>) {
        self.plan().prefetch(source.id, source.size_bytes, |range| self.start(source, range));
    }

    /// Cancels a file's requests, and frees its memory.
    pub fn forget(&self, id: u64) {
        self.plan().forget(id);
    }

    /// Reads a range with one request, and does not cache it.
    pub async fn fetch(
        &self,
        client: &Client,
        path: &str,
        range: Range<u64>,
    ) -> Result<Buffer, Error> {
        self.pool.fetch(client, path, range).await
    }

    /// A buffer that has the first wanted byte unless the file is shorter, with its offset in the file.
    async fn buffer_at(
        &self,
        source: Source<'_>,
        first: u64,
        wanted: Range<u64>,
    ) -> Result<(u64, Arc<Buffer>), Error> {
        let start = |range| self.start(source, range);
        let found = self.plan().read(source.id, source.size_bytes, first, wanted.clone(), start);
        let fetched = match found.is_exact {
            true => Some(found.fetch.await),
            false => tokio::time::timeout(READ_AHEAD_WAIT, found.fetch).await.ok(),
        };
        let error = match fetched {
            Some(Ok(buffer)) => return Ok((found.start, buffer)),
            Some(Err(error)) if found.is_exact => lock(&error).take(),
            Some(Err(_)) | None => None,
        };
        self.plan().back_off(source.id, found.start);
        if let Some(error) = error {
            return Err(error);
        }
        let _permit = self.requests.acquire().await;
        let needed = wanted.start..wanted.end.min(wanted.start + plan::EXTENT_MAX);
        Ok((wanted.start, Arc::new(self.fetch(source.client, source.path, needed).await?)))
    }

    fn start(&self, source: Source<'_>, range: Range<u64>) -> Fetch {
        let (pool, client, path) =
            (self.pool.clone(), source.client.clone(), source.path.to_owned());
        let (mut task, permit) = (JoinSet::new(), Arc::clone(&self.requests).acquire_owned());
        task.spawn(async move {
            let _permit = permit.await;
            pool.fetch(&client, &path, range).await
        });
        let result = async move {
            match task.join_next().await {
                Some(Ok(Ok(buffer))) => Ok(Arc::new(buffer)),
                Some(Ok(Err(error))) => Err(Arc::new(Mutex::new(Some(error)))),
                Some(Err(_)) | None => Err(Arc::default()),
            }
        };
        result.boxed().shared()
    }

    fn plan(&self) -> MutexGuard<'_, Plan<Fetch>> {
        lock(&self.plan)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
