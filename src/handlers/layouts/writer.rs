//! Turns a stream of blocks into the parts of a layout. This node keeps each group only until its holders have it.

use std::collections::{BTreeMap, VecDeque};
use std::pin::pin;
use std::time::Duration;

use futures_util::future::{BoxFuture, try_join_all};
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::fetched::checked_block;
use ipfs_kit_actors::content::store::Reclaim;
use ipfs_kit_actors::planted::Bug;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::cid::{Block, Codec};
use ipfs_kit_core::claim::{Owner, Source};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Audience, Cid};
use ipfs_kit_core::layout::{LayoutId, Scheme};
use ipfs_kit_core::ops::{
    self, LayoutContent, LayoutManifest, LayoutPlan, LayoutStep, LayoutStepRequest, LayoutStepped,
    PinInfo, ReplicaSize,
};
use ipfs_kit_parts::{FIRST_PART_BYTES, Output, Part, Splitter, is_leaf};
use ipfs_kit_store::blocks::{BlockStore, VerifiedBlock};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::proofs::Shown;
use crate::refusals::{OVER_QUOTA, put_failure, stopping};
use crate::replica_wait::{Awaited, wait_for_true_copies};
use crate::{Context, failure};

/// Groups that wait for their holders while the next one is filled.
const GROUPS_AT_ONCE: usize = 2;
const KEPT_AT_ONCE: usize = 16;
/// After this long a group is placed again, which fails if no member is left for one of its parts.
const PLACE_EVERY: Duration = Duration::from_secs(30);
/// How long a part is offered again after every holder has failed. They may be collecting garbage.
const FAIL_AFTER: Duration = Duration::from_secs(20);
/// How long other failures are retried: elections, and a store that is full of replicated groups.
const PATIENCE: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(500);

/// A group whose blocks are stored, for as long as the handle lives.
struct Stored {
    parts: Vec<(Cid, u64)>,
    _blocks: BlockStore,
}

enum Queued {
    Put(BlockStore, VerifiedBlock),
    Group(Stored),
}

/// The blocking half: hashing, parity and writing.
struct Cutter {
    splitter: Option<Splitter>,
    /// The upload handles of the open groups.
    leaves: BlockStore,
    nodes: BlockStore,
    queue: VecDeque<Queued>,
    ready: VecDeque<Stored>,
    /// By their first list.
    groups: BTreeMap<Cid, Vec<(Cid, u64)>>,
    block_bytes: u64,
}

fn split_failure(error: &ipfs_kit_parts::Error) -> Failure {
    failure(Code::Content, format!("the content cannot be cut into parts: {}", with_causes(error)))
}

impl Cutter {
    /// `None` ends the content.
    fn cut(&mut self, batch: Option<Vec<Block>>) -> Result<(), ipfs_kit_parts::Error> {
        let Some(batch) = batch else {
            return self.splitter.take().map_or(Ok(()), |it| self.take(it.finish()?));
        };
        for block in batch {
            let outputs = self.splitter.as_mut().map_or(Ok(Vec::new()), |it| it.push(&block))?;
            let handle = if is_leaf(&block)? { &self.leaves } else { &self.nodes };
            self.queue.push_back(Queued::Put(handle.clone(), checked_block(block.cid, block.data)));
            self.take(outputs)?;
        }
        Ok(())
    }

    fn take(&mut self, outputs: Vec<Output>) -> Result<(), ipfs_kit_parts::Error> {
        for output in outputs {
            let (group, handle) = match output {
                Output::Block(Block { cid, data }) => {
                    // A list of leaves is also a block of a part with nodes.
                    let also = (Codec::of(&cid) != Some(Codec::Raw)).then_some(&self.nodes);
                    let put = |handle: &BlockStore| {
                        Queued::Put(handle.clone(), checked_block(cid, data.clone()))
                    };
                    self.queue.extend([&self.leaves].into_iter().chain(also).map(put));
                    continue;
                }
                Output::Leaves(group) => (group, &mut self.leaves),
                Output::Nodes(group) => (group, &mut self.nodes),
            };
            let next = handle.for_upload();
            let stored = Stored {
                parts: group.parts().iter().map(list_of).collect::<Result<_, _>>()?,
                _blocks: std::mem::replace(handle, next),
            };
            if self.groups.insert(stored.parts[0].0.clone(), stored.parts.clone()).is_none() {
                self.block_bytes += group.parts()[..group.code().data()]
                    .iter()
                    .map(|it| it.len_bytes())
                    .sum::<u64>();
                self.queue.push_back(Queued::Group(stored));
            }
        }
        Ok(())
    }

    fn append(&mut self, manifest: &LayoutManifest) -> Result<(), ipfs_kit_parts::Error> {
        let (part, blocks) =
            Part::manifest(manifest.root.audience(), &codec::seal(Kind::Record, manifest));
        for Block { cid, data } in blocks.into_iter().chain([part.list()?]) {
            self.queue.push_back(Queued::Put(self.nodes.clone(), checked_block(cid, data)));
        }
        let stored = Stored { parts: vec![list_of(&part)?], _blocks: self.nodes.clone() };
        self.queue.push_back(Queued::Group(stored));
        Ok(())
    }

    /// After an error it can be called again. Nothing is synced, because only the holders' replicas count.
    fn store(&mut self) -> Result<(), Failure> {
        while let Some(next) = self.queue.pop_front() {
            match next {
                Queued::Group(stored) => self.ready.push_back(stored),
                Queued::Put(handle, block) => {
                    if let Err(error) = handle.put_verified(std::slice::from_ref(&block)) {
                        self.queue.push_front(Queued::Put(handle, block));
                        return Err(put_failure(&error));
                    }
                }
            }
        }
        Ok(())
    }
}

/// A part's list, and its size with that.
pub(super) fn list_of(part: &Part) -> Result<(Cid, u64), ipfs_kit_parts::Error> {
    part.list().map(|list| (list.cid.into(), part.len_bytes() + list.data.len() as u64))
}

/// Whether a build has failed for lack of space.
pub fn is_full(error: &Failure) -> bool {
    error.code == Code::Full
        || error.code == Code::Replication && error.message.contains("out of space")
}

/// Builds one layout.
#[derive(Clone, Copy)]
pub struct Writer<'a> {
    pub ctx: &'a Context,
    pub plan: &'a LayoutPlan,
    pub audience: Option<Audience>,
    /// A user's quota.
    pub max_bytes: Option<u64>,
}

/// Every block is in a part that had its replicas.
pub struct Written {
    cutter: Cutter,
    /// Without parity.
    pub block_bytes: u64,
    /// What [`Writer::keep`] has claimed.
    pub kept: Vec<(Cid, u64)>,
    /// The layout that has the other blocks, with its parts.
    pub base: Option<(LayoutId, Vec<(Cid, u64)>)>,
}

impl Writer<'_> {
    /// The blocks must have the internal CIDs of the audience.
    pub async fn write(
        self,
        batches: impl Stream<Item = Result<Vec<Block>, Failure>> + Send,
    ) -> Result<Written, Failure> {
        let (blocks, max_bytes) = (&self.ctx.blocks, self.plan.part_bytes_max);
        let blocks = if self.plan.is_removal { blocks.for_removal() } else { blocks.clone() };
        let splitter =
            Splitter::new(self.plan.scheme.code, self.audience, max_bytes.min(FIRST_PART_BYTES));
        let cutter = Cutter {
            splitter: Some(splitter.growing_to(max_bytes)),
            leaves: blocks.for_upload(),
            nodes: blocks.for_upload(),
            queue: VecDeque::new(),
            ready: VecDeque::new(),
            groups: BTreeMap::new(),
            block_bytes: 0,
        };
        let (mut last, batches) = (None, pin!(batches));
        let groups = stream::try_unfold(
            (cutter, batches, &mut last),
            |(mut cutter, mut batches, last)| async move {
                while cutter.ready.is_empty() && cutter.splitter.is_some() {
                    let batch = batches.next().await.transpose()?;
                    cutter = self.advance(cutter, |it| it.cut(batch)).await?;
                }
                let Some(group) = cutter.ready.pop_front() else {
                    *last = Some(cutter);
                    return Ok(None);
                };
                Ok(Some((self.replicate(group), (cutter, batches, last))))
            },
        );
        let replicated: BoxFuture<'_, Result<(), Failure>> =
            Box::pin(groups.try_buffer_unordered(GROUPS_AT_ONCE).try_collect());
        replicated.await?;
        let cutter = last.ok_or_else(stopping)?;
        Ok(Written { block_bytes: cutter.block_bytes, cutter, kept: Vec::new(), base: None })
    }

    /// Claims parts that have their replicas already.
    pub async fn keep(self, parts: Vec<(Cid, u64)>) -> Result<(), Failure> {
        let plan = &LayoutPlan { is_removal: false, ..self.plan.clone() };
        let add = move |part| {
            Writer { plan, ..self }.step(LayoutStep::Add(plan.part_bytes_max, vec![part]))
        };
        let added = stream::iter(parts).map(add).buffer_unordered(KEPT_AT_ONCE);
        let added: BoxFuture<'_, Result<(), Failure>> = Box::pin(added.map_ok(drop).try_collect());
        added.await
    }

    async fn advance(
        self,
        mut cutter: Cutter,
        cut: impl FnOnce(&mut Cutter) -> Result<(), ipfs_kit_parts::Error> + Send + 'static,
    ) -> Result<Cutter, Failure> {
        let (mut cut, until) = (Some(cut), Instant::now() + PATIENCE);
        loop {
            let first = cut.take();
            let job = move || {
                let cut = first
                    .map_or(Ok(()), |cut| cut(&mut cutter))
                    .map_err(|error| split_failure(&error));
                (cut.and_then(|()| cutter.store()), cutter)
            };
            let stored;
            (stored, cutter) =
                work(&*self.ctx.executor, WorkLane::Bulk, job).await.map_err(|_| stopping())?;
            if self.max_bytes.is_some_and(|max| cutter.block_bytes > max) {
                return Err(failure(Code::Quota, "the content is larger than the quota".into())
                    .hint(OVER_QUOTA));
            }
            match stored {
                Err(error) if error.code == Code::Full && Instant::now() < until => {
                    tokio::time::sleep(PAUSE).await;
                    self.reclaim().await;
                }
                stored => return stored.map(|()| cutter),
            }
        }
    }

    /// A failure shows when the store is full.
    async fn reclaim(self) {
        drop(self.ctx.store.ask_within(Reclaim, PATIENCE).await);
    }

    async fn replicate(self, group: Stored) -> Result<(), Failure> {
        let mut failing_since = None;
        loop {
            match self.place_and_wait(&group.parts).await {
                Ok(true) => break,
                Ok(false) => {}
                Err(error)
                    if error.code == Code::Replication
                        && failing_since.get_or_insert_with(Instant::now).elapsed()
                            < FAIL_AFTER => {}
                Err(error) => return Err(error),
            }
            tokio::time::sleep(PAUSE).await;
        }
        // Before the store is full, because this node also holds parts.
        let needed: u64 =
            group.parts.iter().map(|(_, bytes)| bytes * (GROUPS_AT_ONCE as u64 + 2)).sum();
        drop(group);
        if self.ctx.blocks.stat().is_ok_and(|it| it.free_bytes < needed) {
            self.reclaim().await;
        }
        Ok(())
    }

    /// Whether every part has its minimum of replicas, and their holders have proved it.
    async fn place_and_wait(self, parts: &[(Cid, u64)]) -> Result<bool, Failure> {
        let awaited = |(list, _): &(Cid, u64)| Awaited {
            owner: Owner::Parts,
            source: Source::Native,
            name: self.plan.id.claim_name(),
            news: self.ctx.cluster.pin_news.wait_for(list),
        };
        let claims = Vec::from_iter(parts.iter().map(awaited));
        let pins =
            self.step(LayoutStep::Add(self.plan.part_bytes_max, parts.to_vec())).await?.parts;
        let (events, _unread) = mpsc::channel(1);
        let wait = |(pin, claim): (PinInfo, usize)| {
            claims[claim].news.knows(pin.revision);
            wait_for_true_copies(self.ctx, pin, &claims[claim], &events)
        };
        let is_whole = pins.len() == parts.len();
        let awaited =
            if self.ctx.bugs.has(Bug::Parity) { self.plan.scheme.code.data() } else { parts.len() };
        match tokio::time::timeout(
            PLACE_EVERY,
            try_join_all(pins.into_iter().zip(0..awaited).map(wait)),
        )
        .await
        {
            Ok(Err(error)) if error.code == Code::Replication => {
                let reasons = error.message.find(" (").map_or("", |at| &error.message[at..]);
                Err(failure(Code::Replication, format!("no holder could store a part{reasons}"))
                    .hint("`node.ls` shows the members' free space; free some, or add workers"))
            }
            Ok(Ok(shown)) => Ok(is_whole && shown.iter().all(|(_, it)| *it == Shown::All)),
            // The next step says what is wrong.
            Ok(Err(_)) | Err(_) => Ok(false),
        }
    }

    /// Each step can be repeated.
    pub async fn step(self, step: LayoutStep) -> Result<LayoutStepped, Failure> {
        let (request, until) = (
            LayoutStepRequest { id: self.plan.id, step, is_removal: self.plan.is_removal },
            Instant::now() + PATIENCE,
        );
        loop {
            match self.ctx.ask::<ops::LayoutUpdate>(request.clone()).await {
                Err(error) if error.code.is_retryable() && Instant::now() < until => {
                    tokio::time::sleep(PAUSE).await
                }
                stepped => return stepped,
            }
        }
    }

    /// Adds the manifest. Then it waits for the repair of parts whose holders have failed meanwhile, as long as that makes progress.
    pub async fn complete(
        self,
        root: Cid,
        Written { mut cutter, kept, base, .. }: Written,
        size: ReplicaSize,
    ) -> Result<(), Failure> {
        let LayoutPlan {
            scheme: Scheme { code, replicas: (_, replicas), .. }, part_bytes_max, ..
        } = *self.plan;
        let (mut groups, (base, of_base)) = (std::mem::take(&mut cutter.groups), base.unzip());
        let alone = |part: (Cid, u64)| (part.0.clone(), vec![part]);
        groups.extend(kept.into_iter().map(alone));
        let own = groups.len() as u64 + 1;
        groups.extend(of_base.into_iter().flatten().map(alone));
        let groups = groups.into_values().collect();
        let manifest =
            LayoutManifest { root: root.clone(), size, code, replicas, part_bytes_max, groups };
        let last = self.advance(cutter, move |it| it.append(&manifest)).await?.ready.pop_front();
        let last = last.ok_or_else(stopping)?;
        let manifest = last.parts[0].0.clone();
        self.replicate(last).await?;
        let step = LayoutStep::Complete(LayoutContent { root, size, groups: own, manifest, base });
        let (mut least, mut since) = (u64::MAX, Instant::now());
        loop {
            match self.step(step.clone()).await?.lacking {
                0 => return Ok(()),
                lacking if lacking < least => (least, since) = (lacking, Instant::now()),
                lacking if since.elapsed() > 2 * PATIENCE => {
                    return Err(failure(Code::Replication, format!("{lacking} parts have lost their holders, and are not being repaired"))
                        .hint("`status` shows the members that are down; start or replace them, and try again"));
                }
                _ => {}
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}
