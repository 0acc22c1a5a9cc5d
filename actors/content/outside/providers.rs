//! HTTP providers: trustless gateways that delegated routers name. They are asked concurrently with bitswap, so that
//! neither source waits for the other's timeout.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, Either, select};
use futures_util::stream::{self, BoxStream, FuturesUnordered};
use futures_util::{FutureExt, StreamExt};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::walk::DagWalk;
use tokio::time::{Instant, sleep, timeout};

use crate::content::fetched::{LEAVES, TransferError, Transferred, invalid, sync, walk_present};
use crate::content::gateways::{Gateways, REQUESTS_MAX};
use crate::content::incoming::Destination;
use crate::ports::{Gateway, HttpProviders, WorkLane, work};
use crate::shared::Shared;

#[cfg(test)]
mod tests;

/// How long bitswap runs before the routers are asked, so that they are not asked for every block that peers have.
const HEAD_START: Duration = Duration::from_millis(500);
/// How long a read waits for each further block once it has the one that it needs.
const GRACE: Duration = Duration::from_secs(1);
/// Providers that are asked for one block, in total and at once.
const CANDIDATES_MAX: usize = 16;
const PROBES_MAX: usize = 6;
/// Providers that one attempt at a DAG takes blocks from.
const DAG_SOURCES_MAX: usize = 4;
/// Providers whose failures are remembered.
const KNOWN_MAX: usize = 256;
/// Often only roots are announced, so this many of the last useful providers are asked for other blocks, for so long.
const RECENT_MAX: usize = 3;
const RECENT_TTL: Duration = Duration::from_secs(600);

/// See the module. The default has no routers, and leaves everything to bitswap.
#[derive(Clone, Default)]
pub struct Providers(Option<Search>);

#[derive(Clone)]
struct Search {
    routers: Arc<dyn HttpProviders>,
    timeout: Duration,
    /// The most recently named first.
    known: Shared<VecDeque<Provider>>,
    /// With the time of their last block, newest first.
    recent: Shared<VecDeque<(Provider, Instant)>>,
}

#[derive(Clone)]
struct Provider {
    name: String,
    /// This gateway only, with its pauses and its ban for wrong bytes.
    gateway: Gateways,
}

/// What providers sent of a DAG.
#[derive(Default)]
struct Fetched {
    came: Transferred,
    /// Whether that completed it.
    is_whole: bool,
}

impl Providers {
    /// The providers that `routers` name. A search for one that has a block is given up after `timeout`.
    pub fn new(routers: Arc<dyn HttpProviders>, timeout: Duration) -> Self {
        Self(Some(Search { routers, timeout, known: Shared::default(), recent: Shared::default() }))
    }

    /// Blocks from whichever has the first one sooner: a provider or `bitswap`, whose timeout ends the read.
    pub(super) async fn blocks<F>(
        &self,
        cids: Vec<Cid>,
        bitswap: impl FnOnce(Vec<Cid>) -> F,
    ) -> Vec<(Cid, Bytes)>
    where
        F: Future<Output = Vec<(Cid, Bytes)>>,
    {
        let (Some(search), Some(first)) = (&self.0, cids.first().copied()) else {
            return bitswap(cids).await;
        };
        let (provider, bytes) = tokio::select! {
            biased;
            found = bitswap(cids.clone()) => return found,
            Some(held) = search.holder(first, first, Vec::new(), HEAD_START) => held,
        };
        let mut found = vec![(first, bytes)];
        let mut others = FuturesUnordered::new();
        for cid in cids.into_iter().take(REQUESTS_MAX).skip(1) {
            others.push(provider.block(cid));
        }
        while let Ok(Some(block)) = timeout(GRACE, others.next()).await {
            found.extend(block);
        }
        found
    }

    /// Runs `bitswap`, the transfer of the DAG under `root`, and adds providers if it does not start or does not finish.
    /// Each transfer skips the blocks that the other has stored.
    pub(super) async fn bring(
        &self,
        root: &Cid,
        to: Destination<'_>,
        bitswap: impl Future<Output = Result<Transferred, TransferError>>,
    ) -> Result<Transferred, TransferError> {
        let Some(search) = &self.0 else { return bitswap.await };
        let http = Box::pin(search.dag_if_stalled(*root, to));
        // A transfer that is dropped reports no total, and callers take a total of 0 for a failure.
        let (mut came, fetched) = match select(Box::pin(bitswap), http).await {
            Either::Left((came, http)) => {
                let came = came?;
                if came.blocks > 0 && first_missing(*root, to).await?.is_none() {
                    return Ok(came);
                }
                (came, http.await?)
            }
            Either::Right((fetched, bitswap)) => match fetched? {
                Some(Fetched { came, is_whole: true }) if came.blocks > 0 => return Ok(came),
                fetched => (bitswap.await?, fetched),
            },
        };
        came += match fetched {
            Some(fetched) => fetched.came,
            None => search.dag(*root, to).await?.came,
        };
        Ok(came)
    }
}

impl Provider {
    /// The block, verified.
    fn block(&self, cid: Cid) -> BoxFuture<'static, Option<(Cid, Bytes)>> {
        let gateway = self.gateway.clone();
        Box::pin(async move { Some((cid, gateway.block(cid).await.ok()?)) })
    }
}

impl Search {
    /// `None` if bitswap has delivered the first missing block within its head start, and no provider was asked.
    async fn dag_if_stalled(
        &self,
        root: Cid,
        to: Destination<'_>,
    ) -> Result<Option<Fetched>, TransferError> {
        let Some(first) = first_missing(root, to).await? else { return Ok(None) };
        sleep(HEAD_START).await;
        if to.blocks.has(first) {
            return Ok(None);
        }
        self.dag(root, to).await.map(Some)
    }

    /// Stores what providers have of a DAG, durably, from one after the other.
    async fn dag(&self, root: Cid, to: Destination<'_>) -> Result<Fetched, TransferError> {
        let (mut fetched, mut used) = (Fetched::default(), Vec::new());
        while !fetched.is_whole && used.len() < DAG_SOURCES_MAX {
            let Some(first) = first_missing(root, to).await? else { break };
            let search = self.holder(first, root, used.clone(), Duration::ZERO);
            let Ok(Some((provider, _))) = timeout(self.timeout, search).await else { break };
            let (came, missed) = provider.gateway.bring(&root, to).await?;
            fetched.came += came;
            fetched.is_whole = missed.total() == 0;
            used.push(provider.name);
        }
        Ok(fetched)
    }

    /// The first provider to send a block, apart from those named in `seen`. The routers are asked after `delay`.
    async fn holder(
        &self,
        cid: Cid,
        root: Cid,
        mut seen: Vec<String>,
        delay: Duration,
    ) -> Option<(Provider, Bytes)> {
        let mut candidates = self.candidates(cid, root, delay).fuse();
        let mut probes: FuturesUnordered<BoxFuture<'static, Option<(Provider, Bytes)>>> =
            FuturesUnordered::new();
        loop {
            let may_ask = probes.len() < PROBES_MAX && seen.len() < CANDIDATES_MAX;
            tokio::select! {
                biased;
                Some(probe) = probes.next() => {
                    if let Some((provider, bytes)) = probe {
                        self.mark_useful(&provider);
                        return Some((provider, bytes));
                    }
                }
                Some(provider) = candidates.next(), if may_ask => {
                    if !seen.contains(&provider.name) {
                        seen.push(provider.name.clone());
                        let asked = provider.block(cid);
                        probes.push(asked.map(move |block| Some((provider, block?.1))).boxed());
                    }
                }
                else => return None,
            }
        }
    }

    /// The recently useful providers, and then those that the routers name for the block or its root.
    fn candidates(&self, cid: Cid, root: Cid, delay: Duration) -> BoxStream<'static, Provider> {
        let recent: Vec<Provider> = self.recent.read(|recent| {
            let fresh = recent.iter().filter(|(_, at)| at.elapsed() < RECENT_TTL);
            fresh.map(|(provider, _)| provider.clone()).collect()
        });
        let (routers, search) = (Arc::clone(&self.routers), self.clone());
        let named = sleep(delay).map(move |()| {
            let cids = [Some(cid), (root != cid).then_some(root)];
            stream::select_all(cids.into_iter().flatten().map(|cid| routers.gateways_for(cid)))
        });
        let named = named.flatten_stream().map(move |gateway| search.provider_of(gateway));
        stream::iter(recent).chain(named).boxed()
    }

    /// The provider with a gateway's name, as it is known or new.
    fn provider_of(&self, gateway: Arc<dyn Gateway>) -> Provider {
        let name = gateway.name().to_owned();
        self.known.write(|known| {
            let old = known.iter().position(|it| it.name == name).and_then(|at| known.remove(at));
            let provider =
                old.unwrap_or_else(|| Provider { name, gateway: Gateways::new(vec![gateway]) });
            known.truncate(KNOWN_MAX - 1);
            known.push_front(provider.clone());
            provider
        })
    }

    fn mark_useful(&self, provider: &Provider) {
        self.recent.write(|recent| {
            recent.retain(|(other, _)| other.name != provider.name);
            recent.truncate(RECENT_MAX - 1);
            recent.push_front((provider.clone(), Instant::now()));
        });
    }
}

/// A block of the DAG that is not stored; `None` if it is whole and durable.
async fn first_missing(root: Cid, to: Destination<'_>) -> Result<Option<Cid>, TransferError> {
    let blocks = to.blocks.clone();
    let job = move || -> Result<Option<Cid>, TransferError> {
        let (mut walk, mut missing) = (DagWalk::new([root], LEAVES).map_err(invalid)?, Vec::new());
        walk_present(&mut walk, &blocks, 1, &mut missing)?;
        if missing.is_empty() {
            // The other transfer may have stored the last blocks, and be dropped before it syncs.
            sync(&blocks)?;
        }
        Ok(missing.first().copied())
    };
    work(to.executor, WorkLane::Bulk, job).await.map_err(|_| TransferError::Stopping)?
}
