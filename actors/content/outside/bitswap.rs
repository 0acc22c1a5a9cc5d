//! Blocks and whole DAGs from the IPFS network.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::content::fetch::FOUND_BYTES_MAX;
use ipfs_kit_core::limits::BLOCK_BYTES_MAX;
use tokio::time::{Instant, timeout};

use crate::api::Failure;
use crate::content::fetched::{TransferError, Transferred};
use crate::content::incoming::{Delivery, Destination, Incoming, Source};
use crate::ports::swarm::{Session, Swarm};
use crate::shared::Shared;

/// Sessions that are kept between reads, because they know which peers to ask.
const IDLE_SESSIONS_MAX: usize = 8;
/// How long a read waits for each further block once it has the one that it needs.
const GRACE: Duration = Duration::from_millis(250);
const GRACE_TOTAL: Duration = Duration::from_secs(2);
/// The range of the number of blocks that a DAG's transfer wants at once.
const WINDOW_MIN: usize = 8;
const WINDOW_MAX: usize = 1024;
/// What those blocks should take, judged by the last ones. It allows 80 MB/s at a round trip of 100 ms.
const WINDOW_BYTES: usize = 8 << 20;
/// Bytes that are stored together.
const BATCH_BYTES: usize = 2 << 20;

#[derive(Clone)]
pub(super) struct Bitswap {
    pub(super) swarm: Arc<dyn Swarm>,
    pub(super) timeout: Duration,
    idle: Shared<Vec<Box<dyn Session>>>,
}

impl Bitswap {
    pub(super) fn new(swarm: Arc<dyn Swarm>, timeout: Duration) -> Self {
        Self { swarm, timeout, idle: Shared::default() }
    }

    /// The first of these blocks if it comes in time, and those of the others that come along. They may be too large.
    pub(super) async fn blocks(&self, cids: Vec<Cid>) -> Vec<(Cid, Bytes)> {
        let mut found = Vec::new();
        if let Err(failure) = self.read(cids, &mut found).await {
            tracing::warn!(reason = failure.message, "the IPFS network can't be asked");
        }
        found
    }

    async fn read(&self, cids: Vec<Cid>, found: &mut Vec<(Cid, Bytes)>) -> Result<(), Failure> {
        let needed = cids.first().copied();
        let mut session = self.session_for(cids).await?;
        let (mut until, mut found_bytes) = (None::<Instant>, 0);
        while session.outstanding() > 0 {
            let patience = until.map_or(self.timeout, |until| GRACE.min(until - Instant::now()));
            let Ok(block) = timeout(patience, session.next()).await else { return Ok(()) };
            let (cid, bytes) = block?;
            if Some(cid) == needed {
                until = Some(Instant::now() + GRACE_TOTAL);
            } else if found_bytes >= FOUND_BYTES_MAX {
                if until.is_some() {
                    return Ok(());
                }
                continue;
            }
            found_bytes += bytes.len();
            // The cache must not hold the swarm's receive memory.
            found.push((cid, Bytes::copy_from_slice(&bytes)));
        }
        self.idle.write(|idle| idle.extend((idle.len() < IDLE_SESSIONS_MAX).then_some(session)));
        Ok(())
    }

    async fn session_for(&self, cids: Vec<Cid>) -> Result<Box<dyn Session>, Failure> {
        // One from before a restart of the swarm fails.
        if let Some(mut session) = self.idle.write(Vec::pop)
            && session.want(cids.clone()).await.is_ok()
        {
            return Ok(session);
        }
        let mut session = self.swarm.session(Vec::new()).await?;
        session.want(cids).await?;
        Ok(session)
    }

    /// Stores what peers have of a DAG, durably. It ends when the DAG is whole, or no block has come for the timeout.
    pub(super) async fn bring(
        &self,
        root: &Cid,
        origins: Vec<String>,
        to: Destination<'_>,
    ) -> Result<Transferred, TransferError> {
        let dag = Incoming::new(root, None, to)?;
        let session = self.swarm.session(origins).await.map_err(unavailable(*root))?;
        let mut peers = Peers {
            root: *root,
            session,
            timeout: self.timeout,
            unsent: VecDeque::new(),
            window: WINDOW_MIN,
        };
        Ok(dag.fetch(&mut peers, to).await?.came)
    }
}

fn unavailable(root: Cid) -> impl Fn(Failure) -> TransferError {
    move |failure| TransferError::NotFound { cid: root, last: failure.message }
}

/// The session of one DAG.
struct Peers {
    root: Cid,
    session: Box<dyn Session>,
    timeout: Duration,
    unsent: VecDeque<Cid>,
    window: usize,
}

impl Source for Peers {
    fn room(&self) -> usize {
        WINDOW_MAX.saturating_sub(self.unsent.len())
    }

    async fn next(&mut self, more: Vec<Cid>) -> Delivery {
        let Self { root, session, unsent, window, .. } = self;
        unsent.extend(more);
        let count = window.saturating_sub(session.outstanding()).min(unsent.len());
        session.want(unsent.drain(..count).collect()).await.map_err(unavailable(*root))?;
        let (mut batch, mut batch_bytes) = (Vec::new(), 0);
        while session.outstanding() > 0 && batch_bytes < BATCH_BYTES {
            let next = match batch.is_empty() {
                true => timeout(self.timeout, session.next()).await.ok(),
                false => session.next().now_or_never(),
            };
            let Some(block) = next.transpose().map_err(unavailable(*root))? else { break };
            if block.1.len() > BLOCK_BYTES_MAX {
                return Err(TransferError::Invalid {
                    reason: format!("{} has more than {BLOCK_BYTES_MAX} bytes", block.0),
                });
            }
            batch_bytes += block.1.len();
            batch.push(block);
        }
        let Some(largest) = batch.iter().map(|(_, bytes)| bytes.len().max(1)).max() else {
            return Ok(None);
        };
        *window = (*window + batch.len()).min(WINDOW_BYTES / largest).clamp(WINDOW_MIN, WINDOW_MAX);
        Ok(Some(batch))
    }
}
