//! Single blocks, and the store as a whole.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_content::cid::{self, Codec};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, BlockInfo, BlockRemoved, CidRequest, CollectReport, Handles, Nothing, StoreFigures,
};
use ipfs_kit_store::blocks::{BlockStore, Checked, Checker, Key, Place};

use super::content::read_failure;
use super::refusals::stopping;
use super::{Asker, Operations, busy, failure};
use ipfs_kit_actors::api::{Failure, VerifyLine};
use ipfs_kit_actors::content::ipfs::FindError;
use ipfs_kit_actors::content::ipfs::read::Error;
use ipfs_kit_actors::content::store::{CollectError, CollectNow, Remove, scrub};
use ipfs_kit_actors::ports::{Executor, WorkLane, work};

/// A collection has no deadline of its own; whoever waits for it decides.
const COLLECT_DEADLINE: Duration = Duration::from_secs(30 * 24 * 3600);
/// Bytes that are checked between two words of progress.
const VERIFY_BYTES: u64 = 64 << 20;

impl Operations {
    /// A block's bytes; see [`ipfs_kit_actors::api::Dag::block`].
    pub async fn block(&self, cid: Cid) -> Result<Bytes, Failure> {
        let link = cid.to_cid();
        let blocks = self.blocks_of(cid).await;
        let found = blocks.find(vec![link]).await.map_err(|error| read_failure(&error))?;
        let found = found.into_iter().find(|(found, _)| *found == link);
        found.map(|(_, bytes)| bytes).ok_or_else(|| {
            let absent = FindError::not_here(link);
            read_failure(&Error::Find(absent))
        })
    }

    /// Checks every block; see [`ipfs_kit_actors::api::Dag::verify`].
    pub fn verify(&self) -> BoxStream<'static, Result<VerifyLine, Failure>> {
        let check = Check {
            checker: Some(self.parts.blocks.checker()),
            executor: self.parts.executor.clone(),
            from: Place::START,
            store: self.parts.blocks.clone(),
            named: BTreeSet::new(),
            blocks: 0,
            bytes: 0,
        };
        let lines = stream::unfold(Some(check), |check| async move {
            let mut check = check?;
            match check.next().await {
                Ok((lines, true)) => Some((lines, Some(check))),
                Ok((lines, false)) => Some((lines, None)),
                Err(failure) => Some((vec![Err(failure)], None)),
            }
        });
        lines.flat_map(stream::iter).boxed()
    }
}

impl Handles<ops::StoreGc, Asker> for Operations {
    async fn handle(&self, _: Nothing, _: Asker) -> Result<CollectReport, Failure> {
        let collected = self.parts.store.ask_within(CollectNow, COLLECT_DEADLINE).await;
        collected.map_err(|error| busy(&error))?.map_err(|error| collect_failure(&error))
    }
}

impl Handles<ops::StoreStat, Asker> for Operations {
    async fn handle(&self, _: Nothing, _: Asker) -> Result<StoreFigures, Failure> {
        let (blocks, holdings) = (self.parts.blocks.clone(), self.parts.holdings.clone());
        let look = move || {
            let stat = blocks.stat()?;
            Ok((stat, holdings.roots().len(), blocks.leases().len()))
        };
        let looked = work(&*self.parts.executor, WorkLane::Bulk, look).await;
        let (stat, roots, leases) =
            looked.map_err(|_| stopping())?.map_err(|error: ipfs_kit_store::disk::DiskError| {
                failure(Code::Store, format!("can't measure the block store: {error}"))
            })?;
        Ok(StoreFigures {
            blocks: stat.blocks,
            block_bytes: stat.block_bytes,
            used_bytes: stat.used_bytes,
            free_bytes: stat.free_bytes,
            max_bytes: stat.max_bytes,
            segments: stat.segments as u64,
            damaged: stat.damaged as u64,
            roots: roots as u64,
            leases: leases as u64,
            scrub: scrub::figures(self.parts.scrub.read(|progress| *progress), &self.parts.blocks),
        })
    }
}

impl Handles<ops::BlockRm, Asker> for Operations {
    async fn handle(&self, request: CidRequest, _: Asker) -> Result<BlockRemoved, Failure> {
        let remove = Remove { cid: request.cid.to_cid() };
        let removed = self.parts.store.ask_within(remove, COLLECT_DEADLINE).await;
        removed.map_err(|error| busy(&error))?.map_err(|error| collect_failure(&error))?;
        Ok(BlockRemoved { cid: request.cid })
    }
}

impl Handles<ops::BlockStat, Asker> for Operations {
    async fn handle(&self, request: CidRequest, _: Asker) -> Result<BlockInfo, Failure> {
        let size_bytes = match self.parts.blocks.size(request.cid.to_cid()) {
            Some(size_bytes) => size_bytes,
            None => self.block(request.cid.clone()).await?.len() as u64,
        };
        Ok(BlockInfo { cid: request.cid, size_bytes })
    }
}

fn collect_failure(error: &CollectError) -> Failure {
    let message = error.to_string();
    match error {
        CollectError::Busy => {
            failure(Code::Busy, message).hint("try again when the running imports have finished")
        }
        CollectError::NotHere(_) => failure(Code::NotFound, message)
            .hint("the block is deleted on this node only; other nodes keep their replicas"),
        CollectError::Kept { root, .. } => {
            failure(Code::Conflict, message).hint(format!("remove the pin: `pin.rm {root}`"))
        }
        CollectError::Failed(_) => failure(Code::Store, message)
            .hint("check the disk; see `status` and the node's log for details"),
    }
}

/// A check of all blocks under way.
struct Check {
    checker: Option<Checker>,
    executor: std::sync::Arc<dyn Executor>,
    from: Place,
    store: BlockStore,
    /// The damaged blocks that were told.
    named: BTreeSet<Key>,
    blocks: u64,
    bytes: u64,
}

type Lines = Vec<Result<VerifyLine, Failure>>;

impl Check {
    /// The next lines, and whether there are more.
    async fn next(&mut self) -> Result<(Lines, bool), Failure> {
        let Some(mut checker) = self.checker.take() else { return Err(stopping()) };
        let from = self.from;
        let job = move || {
            let checked = checker.check(from, VERIFY_BYTES);
            checked.map(|checked| (checker, checked))
        };
        let checked = work(&*self.executor, WorkLane::Bulk, job).await.map_err(|_| stopping())?;
        let (checker, Checked { next, blocks, bytes, mut damaged }) =
            checked.map_err(|error| failure(Code::Store, error.to_string()))?;
        self.checker = Some(checker);
        self.blocks += blocks;
        self.bytes += bytes;
        if from == Place::START || next.is_none() {
            // What is known to be damaged is checked no more, and the scrub or a reader may find some meanwhile.
            damaged.extend(self.store.damaged());
        }
        let mut lines = self.name(damaged);
        let (blocks, bytes, bad) = (self.blocks, self.bytes, self.named.len() as u64);
        lines.push(Ok(match next {
            Some(_) => VerifyLine::Progress { blocks, bytes },
            None => VerifyLine::Done { blocks, bytes, bad },
        }));
        self.from = next.unwrap_or(from);
        Ok((lines, next.is_some()))
    }

    fn name(&mut self, bad: Vec<(Key, Place)>) -> Lines {
        let new = bad.iter().filter(|(key, _)| self.named.insert(*key));
        new.map(|(key, place)| Ok(damaged(key, *place))).collect()
    }
}

fn damaged(key: &Key, place: Place) -> VerifyLine {
    let cid = raw_cid(key).into();
    VerifyLine::Damaged { cid, segment: place.segment, offset: place.offset }
}

fn raw_cid(key: &Key) -> cid::Cid {
    cid::Cid::new_v1(Codec::Raw.code(), *key.multihash())
}
