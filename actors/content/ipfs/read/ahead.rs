//! Reading many blocks of a DAG in depth-first order, while the next ones are fetched from any tier.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{FuturesUnordered, StreamExt};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::read::{Cursor, Extent, FileCursor, Lookahead, Step};
use ipfs_kit_core::content::window::{BYTES_MIN, REQUESTS, Sent, Window};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::{Blocks, Error, FindBlocks};

type Filter = Box<dyn Fn(&Cid) -> bool + Send + Sync>;
type Response = (Vec<Cid>, Sent, Result<Vec<(Cid, Bytes)>, Error>);

/// Sends the requests of a [`Lookahead`]. Dropping it cancels them.
pub struct Fetcher {
    /// Where they go.
    pub blocks: Blocks,
    /// These are not fetched ahead.
    pub excluded: Filter,
    in_flight: FuturesUnordered<BoxFuture<'static, Response>>,
    window: Window,
    /// One for each MiB beyond the least window.
    permits: Vec<OwnedSemaphorePermit>,
}

impl Fetcher {
    /// It sends nothing before the first call.
    pub fn new(blocks: Blocks) -> Self {
        let (in_flight, window, permits) = Default::default();
        Self { blocks, excluded: Box::new(|_| false), in_flight, window, permits }
    }

    /// The reader's next block. A request for later ones that fails is no error yet.
    pub async fn block(&mut self, ahead: &mut Lookahead, cid: Cid) -> Result<Bytes, Error> {
        // A reader that never waits has to let others have its thread all the same.
        tokio::task::consume_budget().await;
        loop {
            if let Some(block) = ahead.take(cid) {
                self.advance(ahead);
                return Ok(block);
            }
            self.request(ahead, Some(cid));
            let begun = Instant::now();
            if let Some(response) = self.in_flight.next().await {
                self.blocks.tiers.stalled(begun.elapsed(), &self.blocks.purpose);
                let is_needed = response.0.first() == Some(&cid);
                match self.receive(ahead, response) {
                    Some(error) if is_needed => return Err(error),
                    _ => {}
                }
            }
        }
    }

    /// Takes the responses that have come and refills the window, without waiting.
    pub fn advance(&mut self, ahead: &mut Lookahead) {
        let mut is_due = ahead.moved_bytes() >= self.window_bytes() / REQUESTS as u64;
        while let Some(Some(response)) = self.in_flight.next().now_or_never() {
            self.receive(ahead, response);
            is_due = true;
        }
        if is_due {
            self.request(ahead, None);
            // A request is sent when it is first polled.
            while let Some(Some(response)) = self.in_flight.next().now_or_never() {
                self.receive(ahead, response);
            }
        }
    }

    fn window_bytes(&self) -> u64 {
        BYTES_MIN + ((self.permits.len() as u64) << 20)
    }

    fn request(&mut self, ahead: &mut Lookahead, needed: Option<Cid>) {
        let is_urgent = needed.is_some_and(|cid| !ahead.is_requested(&cid));
        let count = REQUESTS.saturating_sub(self.in_flight.len()).max(is_urgent.into());
        let wanted = ((self.window.bytes() - BYTES_MIN) >> 20) as usize;
        self.permits.truncate(wanted);
        let budget = &self.blocks.tiers.read_ahead_mib;
        // Readers that stall keep their permits, so each leaves most of them.
        let wanted = wanted.min((self.permits.len() + budget.available_permits()) / 4);
        let more =
            (self.permits.len()..wanted).map_while(|_| Arc::clone(budget).try_acquire_owned().ok());
        self.permits.extend(more);
        let bytes = self.window_bytes();
        for cids in ahead.requests(bytes, bytes / REQUESTS as u64, count) {
            let is_excluded = |cid: &Cid| needed != Some(*cid) && (self.excluded)(cid);
            let (excluded, cids): (Vec<_>, Vec<_>) = cids.into_iter().partition(is_excluded);
            ahead.answered(&excluded, Vec::new());
            if cids.is_empty() {
                continue;
            }
            let (blocks, sent) =
                (self.blocks.clone(), self.window.sent(self.blocks.tiers.now_ms()));
            // Links may understate sizes, and a response stays in memory while its reader stalls.
            let bytes_max = 2 * bytes as usize / REQUESTS;
            let find = FindBlocks { bytes_max, ..blocks.question(cids.clone()) };
            self.in_flight.push(async move { (cids, sent, blocks.ask(find).await) }.boxed());
        }
    }

    fn receive(&mut self, ahead: &mut Lookahead, (cids, sent, found): Response) -> Option<Error> {
        let (found, error) = found.map_or_else(|error| (Vec::new(), Some(error)), |it| (it, None));
        let bytes = found.iter().map(|(_, block)| block.len() as u64).sum();
        self.window.delivered(self.blocks.tiers.now_ms(), sent, bytes);
        ahead.answered(&cids, found);
        error
    }
}

/// A [`Lookahead`] with its [`Fetcher`].
pub struct DagReader {
    ahead: Lookahead,
    fetcher: Fetcher,
}

impl DagReader {
    /// It sends nothing before the first call.
    pub fn new(blocks: Blocks, ahead: Lookahead) -> Self {
        Self { ahead, fetcher: Fetcher::new(blocks) }
    }

    /// See [`Fetcher::excluded`].
    #[must_use]
    pub fn without(mut self, excluded: Filter) -> Self {
        self.fetcher.excluded = excluded;
        self
    }

    /// Any block can be read, but only the predicted ones are fetched ahead.
    pub async fn block(&mut self, cid: Cid) -> Result<Bytes, Error> {
        self.fetcher.block(&mut self.ahead, cid).await
    }
}

/// Reads a range of a file.
pub struct FileReader {
    cursor: FileCursor,
    dag: DagReader,
}

impl FileReader {
    /// A reader of the bytes `range` of the file `root`.
    pub fn new(root: Cid, range: Range<u64>, blocks: Blocks) -> Self {
        let dag = DagReader::new(blocks, Lookahead::new(root, Extent::bytes(&range)));
        Self { cursor: FileCursor::with_look_ahead(root, range, 1), dag }
    }

    /// The next piece, or `None` at the end. `known` is a block that need not be read again.
    pub async fn next(&mut self, mut known: Option<(Cid, Bytes)>) -> Result<Option<Bytes>, Error> {
        loop {
            let cid = match self.cursor.step()? {
                Step::Data(piece) => return Ok(Some(piece)),
                Step::Done => return Ok(None),
                Step::Need(cids) => cids[0],
            };
            let known =
                known.take_if(|it| it.0 == cid).inspect(|it| self.dag.ahead.pass(cid, &it.1));
            let block = match known {
                Some((_, block)) => block,
                None => self.dag.block(cid).await?,
            };
            self.cursor.provide(cid, block)?;
        }
    }
}
