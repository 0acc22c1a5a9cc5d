//! Bulk transfer of a DAG: from members that have it into this node's store, verified as it arrives.
//!
//! The receiver walks the DAG and asks for what it lacks, many blocks to a request and several requests
//! under way at once, of whom [`ipfs_kit_core::content::fetch`] says. What is stored already is never asked for, so a transfer
//! that broke goes on where it stopped, and one that finished costs a walk over the inner nodes.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::walk::DagWalk;
use ipfs_kit_core::content::fetch::{Config, Fetch, Given, Kind, Next, Question};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::FetchSource;
use ipfs_kit_store::blocks::BlockStore;

use crate::content::base::Base;
use crate::content::fetched::{
    LEAVES, TransferError, Transferred, checked_block, invalid, put, sync, walk_changed,
};
use crate::content::gateways::Destination;
use crate::content::guard::{Guards, Whole};
use crate::content::members::{Members, Reply, check};
use crate::content::outside::Outside;
use crate::content::pace::{Pace, Purpose};
use crate::content::progress::Progress;
use crate::ports::{Executor, WorkLane, work};

mod blocks;
mod holders;

pub use blocks::Came;
use holders::OtherHolders;

/// Why a block is not to be had where nobody was asked for it.
const NOBODY_ELSE: &str = "no other member has it";

/// What a transfer needs.
#[derive(Clone)]
pub struct Transfer {
    /// Who is asked first.
    pub members: Members,
    /// Where blocks go.
    pub blocks: BlockStore,
    /// Keeps what is on its way from being collected.
    pub guards: Guards,
    /// Runs the blocking parts.
    pub executor: Arc<dyn Executor>,
    /// Who is asked for what no member has.
    pub outside: Outside,
    /// How fast members are asked.
    pub pace: Pace,
}

impl Transfer {
    /// Makes the DAG under `root` whole and durable here, from `sources` first, and no faster than its purpose
    /// of its kind may be. It stays so as long as the proof lives. Dropping the future cancels it.
    ///
    /// What it shares with `earlier`, which the caller guards and knows to be complete, is not looked at.
    pub async fn fetch(
        &self,
        root: &Cid,
        earlier: Option<Cid>,
        sources: &[NodeId],
        purpose: Purpose,
    ) -> Result<(Transferred, Whole), TransferError> {
        let guard = self.guards.guard(*root);
        let watching = self.watching();
        let mut run = Run::new(&watching, root, sources, purpose)?;
        run.base = earlier.map(|earlier| Base::new(*root, earlier)).unwrap_or_default();
        let mut others = OtherHolders::new(&self.members, root);
        while let Some(first) = run.complete().await? {
            if others.has_fetched(&run.progress).await {
                run.fetch.asked_outside(true);
                run.walk = Some(walk(root)?);
                continue;
            }
            let progress = &run.progress;
            let to = Destination { blocks: &self.blocks, executor: &*self.executor, progress };
            progress.set_source(FetchSource::Outside);
            progress.set_lacks_member(true);
            let (came, missed) = self.outside.bring(root, &first, others.origins(), to).await?;
            progress.set_source(FetchSource::Members);
            if missed.network.is_some() || missed.has_remote_failed {
                run.last = format!("{NOBODY_ELSE}{}", missed.network_text());
            }
            run.done += came;
            run.fetch.asked_outside(came.blocks > 0);
            if came.blocks > 0 {
                // More may have come than what is below that block.
                run.walk = Some(walk(root)?);
            }
        }
        self.outside.fetches.finish(root);
        // Every block was looked at by `walk_changed` or put under the guard, or is below `earlier`.
        Ok((run.done, guard.whole()))
    }
}

/// What transfers of DAGs and of single blocks share.
impl Transfer {
    /// For one fetch, which must fail if a disk takes some of its blocks away before the sync.
    fn watching(&self) -> Self {
        Self { blocks: self.blocks.watching(), ..self.clone() }
    }

    /// Asks a member, and verifies and stores what comes: as many batches side by side as are under way.
    fn ask(&self, purpose: Purpose, question: Question) -> impl Future<Output = Answer> + use<> {
        let Transfer { members, blocks, executor, pace, .. } = self.clone();
        let asked = if question.kind == Kind::Blocks { question.blocks.len() } else { 0 };
        let taken = pace.asked(purpose, asked);
        async move {
            let (question, reply) = members.ask(question, None).await;
            let came = match &reply {
                Ok(Reply::Blocks(came)) => came.iter().flatten().map(|b| b.len() as u64).sum(),
                _ => 0,
            };
            pace.came(taken, came);
            match reply {
                Ok(Reply::Has(has)) => Answer::Has { question, has },
                Ok(Reply::Blocks(came)) => {
                    let node = question.node;
                    let job = move || check_and_put(&blocks, question, came);
                    let brought = work(&*executor, WorkLane::Bulk, job).await;
                    let brought = brought.unwrap_or(Err(TransferError::Stopping));
                    Answer::Blocks { node, brought }
                }
                Err(error) => Answer::Failed { question, reason: error.to_string() },
            }
        }
    }

    async fn sync(&self) -> Result<(), TransferError> {
        let blocks = self.blocks.clone();
        self.work(move || sync(&blocks)).await?
    }

    async fn work<R: Send + 'static>(
        &self,
        job: impl FnOnce() -> R + Send + 'static,
    ) -> Result<R, TransferError> {
        work(&*self.executor, WorkLane::Bulk, job).await.map_err(|_| TransferError::Stopping)
    }
}

fn walk(root: &Cid) -> Result<DagWalk, TransferError> {
    DagWalk::new([*root], LEAVES).map_err(invalid)
}

struct Run<'a> {
    transfer: &'a Transfer,
    /// `None` only while a job has it.
    walk: Option<DagWalk>,
    base: Base,
    fetch: Fetch,
    done: Transferred,
    progress: Progress,
    purpose: Purpose,
    /// Why the last question brought nothing, for people.
    last: String,
}

impl<'a> Run<'a> {
    fn new(
        transfer: &'a Transfer,
        root: &Cid,
        sources: &[NodeId],
        purpose: Purpose,
    ) -> Result<Self, TransferError> {
        Ok(Self {
            transfer,
            walk: Some(walk(root)?),
            base: Base::default(),
            fetch: transfer.members.fetch(Config::COPY, sources),
            done: Transferred::default(),
            progress: transfer.outside.fetches.start(*root, FetchSource::Members),
            purpose,
            last: NOBODY_ELSE.to_owned(),
        })
    }

    /// Brings all that members have; a block that has to come from outside before it can go on.
    async fn complete(&mut self) -> Result<Option<Cid>, TransferError> {
        let Transfer { members, outside, pace, .. } = self.transfer;
        self.progress.set_lacks_member(false);
        let mut under_way = FuturesUnordered::new();
        loop {
            let room = self.fetch.room();
            if room > 0 {
                self.look_ahead(room).await?;
            }
            while pace.wait(self.purpose).is_none() {
                match members.next(&mut self.fetch, !outside.is_empty()) {
                    Next::Ask(questions) => {
                        let ask = |question| self.transfer.ask(self.purpose, question);
                        under_way.extend(questions.into_iter().map(ask));
                    }
                    Next::Wait => break,
                    Next::Outside(blocks) => return Ok(Some(blocks[0])),
                    Next::Nobody { block: cid, .. } => {
                        let last = std::mem::take(&mut self.last);
                        return Err(TransferError::NotFound { cid, last });
                    }
                }
            }
            let Some(answer) = under_way.next().await else {
                if self.fetch.is_idle() && self.walk.as_ref().is_some_and(DagWalk::is_done) {
                    return self.transfer.sync().await.map(|()| None);
                }
                pace.pause(self.purpose).await;
                continue;
            };
            self.take(answer).await?;
        }
    }

    /// Walks over what is here already, and wants what is not.
    async fn look_ahead(&mut self, room: usize) -> Result<(), TransferError> {
        let Some(mut walk) = self.walk.take() else { return Err(TransferError::Stopping) };
        let (blocks, mut base) = (self.transfer.blocks.clone(), std::mem::take(&mut self.base));
        let job = move || {
            let mut missing = Vec::new();
            let result = walk_changed(&mut walk, &mut base, &blocks, room, &mut missing);
            (walk, base, missing, result)
        };
        let (walk, base, missing, result) = self.transfer.work(job).await?;
        (self.walk, self.base) = (Some(walk), base);
        self.fetch.want(missing);
        result
    }

    async fn take(&mut self, answer: Answer) -> Result<(), TransferError> {
        match answer {
            Answer::Has { question, has } => self.fetch.said(&question, &has),
            Answer::Failed { question, reason } => {
                self.last = reason;
                self.fetch.unanswered(question);
            }
            Answer::Blocks { node, brought } => {
                let Brought { stored, bytes, given } = brought?;
                self.done += Transferred { blocks: stored.len() as u64, bytes };
                self.progress.add(bytes);
                if let Some(reason) = shortcoming(node, &given) {
                    self.last = reason;
                }
                self.fetch.gave(node, given);
                self.visit(stored).await?;
            }
        }
        Ok(())
    }

    /// Walks on from what is stored now.
    async fn visit(&mut self, stored: Vec<(Cid, Option<Bytes>)>) -> Result<(), TransferError> {
        if stored.is_empty() {
            return Ok(());
        }
        let Some(mut walk) = self.walk.take() else { return Err(TransferError::Stopping) };
        let (blocks, mut base) = (self.transfer.blocks.clone(), std::mem::take(&mut self.base));
        let job = move || {
            let visited = stored.iter().try_for_each(|(cid, node)| {
                if let Some(node) = node {
                    base.visit(&blocks, cid, node);
                }
                walk.visited(cid, node.as_deref())
            });
            (walk, base, visited.map_err(invalid))
        };
        let (walk, base, visited) = self.transfer.work(job).await?;
        (self.walk, self.base) = (Some(walk), base);
        visited
    }
}

/// Why a member's answer was not all that was asked for, for people.
fn shortcoming(node: NodeId, given: &Given) -> Option<String> {
    match given {
        Given { has_wrong: true, .. } => {
            Some(format!("node {node} sent bytes that do not match the CID"))
        }
        Given { lacking, .. } if lacking.is_empty() => None,
        Given { .. } => Some(format!("node {node} does not have it")),
    }
}

/// What became of a question.
enum Answer {
    Has { question: Question, has: Vec<bool> },
    Blocks { node: NodeId, brought: Result<Brought, TransferError> },
    Failed { question: Question, reason: String },
}

/// What came of a batch.
struct Brought {
    /// Verified and in the store; inner nodes with their bytes, which name what is below them.
    stored: Vec<(Cid, Option<Bytes>)>,
    /// Bytes of those.
    bytes: u64,
    /// What the fetch has to know.
    given: Given,
}

fn check_and_put(
    blocks: &BlockStore,
    question: Question,
    came: Vec<Option<Bytes>>,
) -> Result<Brought, TransferError> {
    let (good, given) = check(question.node, question.blocks, came);
    let verified = good.iter().map(|(cid, b)| checked_block(*cid, b.clone()));
    put(blocks, &verified.collect::<Vec<_>>())?;
    let bytes = good.iter().map(|(_, block)| block.len() as u64).sum();
    let inner = |(cid, block)| (cid, (Codec::of(&cid) != Some(Codec::Raw)).then_some(block));
    Ok(Brought { stored: good.into_iter().map(inner).collect(), bytes, given })
}
