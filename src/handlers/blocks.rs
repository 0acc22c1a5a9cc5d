//! Single blocks, and the store as a whole.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_actors::api::{Failure, VerifyLine};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::holdings::Holdings;
use ipfs_kit_actors::content::ipfs::FindError;
use ipfs_kit_actors::content::ipfs::read::Error;
use ipfs_kit_actors::content::leases::{lease_for_reader, release_reader};
use ipfs_kit_actors::content::store::{CollectError, CollectNow, Remove, scrub};
use ipfs_kit_actors::ports::{Executor, WorkLane, work};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::{self, Codec};
use ipfs_kit_core::access::Scope;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, BlockInfo, BlockPage, BlockPageRequest, BlockRemoved, CidRequest, CollectReport, Handles,
    Nothing, StoreFigures, StoreLeaseRequest,
};
use ipfs_kit_core::pin::direct;
use ipfs_kit_store::blocks::{BlockStore, Checked, Checker, DirStat, Key, LeaseError, Place};
use ipfs_kit_store::disk::DiskError;

use crate::completeness::first_missing;
use crate::content::{blocks_of, read_failure};
use crate::here::keep_from_running_collection;
use crate::private::{access, may_read};
use crate::refusals::{busy, stopping};
use crate::{Caller, Context, failure};

/// A collection has no deadline of its own; whoever waits for it decides.
const COLLECT_DEADLINE: Duration = Duration::from_secs(30 * 24 * 3600);

/// Bytes that are checked between two words of progress.
const VERIFY_BYTES: u64 = 64 << 20;

/// Held roots that one piece of blocking work checks.
const VERIFY_ROOTS: usize = 4096;

const LEASE_MS_MAX: u64 = 24 * 60 * 60 * 1000;

const PAGE_BLOCKS: usize = 4096;

/// A block's bytes; see `api::Node::block`.
pub async fn block(ctx: &Context, cid: Cid, caller: Caller) -> Result<Bytes, Failure> {
    let link = cid.public().to_cid();
    let blocks = blocks_of(ctx, cid, caller).await;
    let found = blocks.find(vec![link]).await.map_err(|error| read_failure(&error))?;
    let found = found.into_iter().find(|(found, _)| *found == link);
    found.map(|(_, bytes)| bytes).ok_or_else(|| {
        let absent = FindError::not_here(link);
        read_failure(&Error::Find(absent))
    })
}

/// Checks every block; see `api::Node::verify`.
pub fn verify(ctx: &Context) -> BoxStream<'static, Result<VerifyLine, Failure>> {
    let check = Check {
        checker: Some(ctx.blocks.checker()),
        executor: ctx.executor.clone(),
        from: Place::START,
        store: ctx.blocks.clone(),
        holdings: ctx.holdings.clone(),
        known_incomplete: ctx.holdings.incomplete.clone(),
        roots: None,
        incomplete: 0,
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

impl Handles<ops::StoreGc, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<CollectReport, Failure> {
        let collected = self.store.ask_within(CollectNow, COLLECT_DEADLINE).await;
        collected.map_err(|error| busy(&error))?.map_err(|error| collect_failure(&error))
    }
}

impl Handles<ops::StoreLease, Caller> for Context {
    async fn handle(&self, request: StoreLeaseRequest, caller: Caller) -> Result<Nothing, Failure> {
        let StoreLeaseRequest { cid, id, expires_in_ms } = request;
        if caller.principal.user().is_some() {
            let message = "a named user cannot take a lease, because no quota would count it";
            return Err(
                failure(Code::NotPermitted, message.into()).hint("pin the content with a TTL")
            );
        }
        if expires_in_ms > LEASE_MS_MAX {
            return Err(failure(Code::Usage, "a lease lasts at most a day".into()).hint("renew it"));
        }
        let (root, blocks) = (cid.public().to_cid(), self.blocks.clone());
        let key = access(self, &cid, caller).key(&root);
        if expires_in_ms > 0 && !blocks.has(key) {
            return Err(collect_failure(&CollectError::NotHere(cid)).hint("pin it instead"));
        }
        let until_ms = self.clock.wall_ms() + expires_in_ms;
        let change = move || match expires_in_ms {
            0 => release_reader(&blocks, &root, id),
            _ => lease_for_reader(&blocks, &key, id, until_ms),
        };
        let changed =
            work(&*self.executor, WorkLane::Bulk, change).await.map_err(|_| stopping())?;
        changed.map_err(|error| {
            let code =
                if matches!(error, LeaseError::TooMany { .. }) { Code::Busy } else { Code::Store };
            failure(code, format!("cannot record the lease: {}", with_causes(&error)))
        })?;
        if expires_in_ms > 0 {
            keep_from_running_collection(self, vec![(key.into(), false)]).await?;
        }
        Ok(Nothing {})
    }
}

impl Handles<ops::StoreLs, Caller> for Context {
    async fn handle(
        &self,
        request: BlockPageRequest,
        caller: Caller,
    ) -> Result<BlockPage, Failure> {
        // Blocks have no owners, and those of a removed user stay until they are collected.
        if self.known_accounts(|accounts| accounts.has_had_users()) {
            caller.check_scope(Scope::Admin, "list the blocks of a node that has named users")?;
        }
        let blocks = self.blocks.clone();
        let after = request.after.map(|cid| Key::from(cid.to_cid()));
        let list = move || blocks.page(after, PAGE_BLOCKS);
        let page = work(&*self.executor, WorkLane::Bulk, list).await;
        let page = page
            .map_err(|_| stopping())?
            .map_err(|error| failure(Code::Store, format!("can't list the blocks: {error}")))?;
        let describe = |(key, size_bytes): (Key, u64)| {
            let raw = cid::Cid::new_v1(Codec::Raw.code(), *key.multihash());
            BlockInfo { cid: Cid::from(raw), size_bytes }
        };
        let mut items: Vec<BlockInfo> = page.into_iter().map(describe).collect();
        let next = items.get(PAGE_BLOCKS - 1).map(|last| last.cid.clone());
        items.retain(|block| block.cid.audience().is_none_or(|it| may_read(self, caller, it)));
        Ok(BlockPage { items, next })
    }
}

impl Handles<ops::StoreStat, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<StoreFigures, Failure> {
        let (blocks, holdings) = (self.blocks.clone(), self.holdings.clone());
        let look = move || {
            let stat = blocks.stat()?;
            Ok((stat, blocks.dirs()?, holdings.roots().len(), blocks.leases().len()))
        };
        let looked = work(&*self.executor, WorkLane::Bulk, look).await;
        let (stat, dirs, roots, leases) =
            looked.map_err(|_| stopping())?.map_err(|error: DiskError| {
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
            scrub: scrub::figures(self.scrub.read(|progress| *progress), &self.blocks),
            dirs: dirs.into_iter().map(|dir| describe_dir(dir, &self.blocks)).collect(),
        })
    }
}

fn describe_dir(dir: DirStat, blocks: &BlockStore) -> ops::StoreDir {
    let DirStat { spec, used_bytes, free_bytes, is_empty, failure, missing } = dir;
    let (state, error) = match spec.is_draining() {
        _ if failure.is_some() => ("failed", failure),
        true if is_empty && missing.is_none() => ("drained", None),
        true => ("draining", blocks.drain_failure().or(missing)),
        false => ("active", missing),
    };
    let max_bytes = spec.max_bytes.filter(|_| !spec.is_draining());
    ops::StoreDir { path: spec.path, state: state.into(), used_bytes, free_bytes, max_bytes, error }
}

impl Handles<ops::BlockRm, Caller> for Context {
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<BlockRemoved, Failure> {
        let cid = request.cid.to_cid();
        let remove = Remove { cid: access(self, &request.cid, caller).key(&cid) };
        let removed = self.store.ask_within(remove, COLLECT_DEADLINE).await;
        // A root's CID is enough to read it, so only those who can see its pin may learn it.
        if let Ok(Err(CollectError::Kept { cid, root })) = &removed
            && !caller.principal.has(Scope::Admin)
            && self
                .ask_for::<ops::PinStatus>(CidRequest { cid: root.clone() }, caller)
                .await
                .is_err()
        {
            return Err(failure(
                Code::Conflict,
                format!("{cid} is part of content that is pinned or held on this node"),
            )
            .hint("garbage collection removes it when nothing keeps it"));
        }
        removed.map_err(|error| busy(&error))?.map_err(|error| collect_failure(&error))?;
        Ok(BlockRemoved { cid: request.cid })
    }
}

impl Handles<ops::BlockStat, Caller> for Context {
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<BlockInfo, Failure> {
        let size_bytes = match self.blocks.size(request.cid.public().to_cid()) {
            Some(size_bytes) => size_bytes,
            None => block(self, request.cid.clone(), caller).await?.len() as u64,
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

/// A check under way: first of all stored blocks, then of the DAGs of all held roots.
struct Check {
    checker: Option<Checker>,
    executor: std::sync::Arc<dyn Executor>,
    from: Place,
    store: BlockStore,
    holdings: Holdings,
    /// Where findings are kept for `pin.ls`.
    known_incomplete: Shared<BTreeMap<Cid, Cid>>,
    /// The roots that are still to be checked, each with whether it is direct; `None` until all blocks are.
    roots: Option<Vec<(Cid, bool)>>,
    /// Roots that were reported with a missing block.
    incomplete: u64,
    /// The damaged blocks that were told.
    named: BTreeSet<Key>,
    blocks: u64,
    bytes: u64,
}

type Lines = Vec<Result<VerifyLine, Failure>>;

impl Check {
    /// The next lines, and whether there are more.
    async fn next(&mut self) -> Result<(Lines, bool), Failure> {
        match self.roots.take() {
            Some(roots) => self.check_roots(roots).await,
            None => Ok((self.check_blocks().await?, true)),
        }
    }

    async fn check_blocks(&mut self) -> Result<Lines, Failure> {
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
        if let Some(next) = next {
            self.from = next;
            lines.push(Ok(VerifyLine::Progress { blocks: self.blocks, bytes: self.bytes }));
        } else {
            let holdings = self.holdings.clone();
            let roots = work(&*self.executor, WorkLane::Bulk, move || holdings.scopes()).await;
            self.roots = Some(roots.map_err(|_| stopping())?);
        }
        Ok(lines)
    }

    async fn check_roots(&mut self, mut roots: Vec<(Cid, bool)>) -> Result<(Lines, bool), Failure> {
        let batch = roots.split_off(roots.len().saturating_sub(VERIFY_ROOTS));
        let (store, holdings) = (self.store.clone(), self.holdings.clone());
        let job = move || incomplete_roots(&store, &holdings, batch);
        let found = work(&*self.executor, WorkLane::Bulk, job).await.map_err(|_| stopping())?;
        let mut lines = Lines::new();
        for (root, cid) in found.map_err(|error| failure(Code::Store, error.to_string()))? {
            self.known_incomplete.write(|known| known.insert(root.clone(), cid.clone()));
            // A corrupt block has its line already.
            if !self.named.contains(&Key::from(cid.to_cid())) {
                self.incomplete += 1;
                let missing_from = Some(root);
                lines.push(Ok(VerifyLine::Damaged { cid, segment: 0, offset: 0, missing_from }));
            }
        }
        let (blocks, bytes, incomplete) = (self.blocks, self.bytes, self.incomplete);
        let (bad, has_more) = (self.named.len() as u64 + incomplete, !roots.is_empty());
        lines.push(Ok(if has_more {
            VerifyLine::Progress { blocks, bytes }
        } else {
            VerifyLine::Done { blocks, bytes, bad, incomplete }
        }));
        self.roots = Some(roots);
        Ok((lines, has_more))
    }

    fn name(&mut self, bad: Vec<(Key, Place)>) -> Lines {
        let new = bad.iter().filter(|(key, _)| self.named.insert(*key));
        new.map(|(key, place)| Ok(damaged(key, *place))).collect()
    }
}

/// Those of `roots` that lack a block, each with the first such block.
fn incomplete_roots(
    store: &BlockStore,
    holdings: &Holdings,
    roots: Vec<(Cid, bool)>,
) -> Result<Vec<(Cid, Cid)>, DiskError> {
    let mut found: Vec<(Cid, Cid)> = Vec::new();
    for (root, is_direct) in roots {
        if let Some(block) = first_missing(store, direct::scope(&root, is_direct), u64::MAX)? {
            found.push((root, block.into()));
        }
    }
    if !found.is_empty() {
        // A root that was released during the check may have been collected.
        let held: BTreeSet<Cid> = holdings.scopes().into_iter().map(|(root, _)| root).collect();
        found.retain(|(root, _)| held.contains(root));
    }
    Ok(found)
}

fn damaged(key: &Key, place: Place) -> VerifyLine {
    let cid = raw_cid(key).into();
    VerifyLine::Damaged { cid, segment: place.segment, offset: place.offset, missing_from: None }
}

fn raw_cid(key: &Key) -> cid::Cid {
    cid::Cid::new_v1(Codec::Raw.code(), *key.multihash())
}
