//! Bulk transfer of a DAG: from members that have it into this node's store, verified as it arrives.
//!
//! The receiver walks the DAG and asks for what it lacks, many blocks to a request and several requests
//! under way at once, of whom [`ipfs_kit_core::content::fetch`] says. What is stored already is never asked for, so a transfer
//! that broke goes on where it stopped, and one that finished costs a walk over the inner nodes.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::{FutureExt, LocalBoxFuture};
use futures_util::stream::FuturesUnordered;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::private::Audience;
use ipfs_kit_core::content::fetch::{Config, Fetch, Given, Kind, Next, Question};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::FetchSource;
use ipfs_kit_store::blocks::BlockStore;

use crate::content::fetched::{TransferError, Transferred, checked_block, put, sync};
use crate::content::guard::{Guards, Whole};
use crate::content::incoming::{Delivery, Destination, Incoming, Source};
use crate::content::members::{Members, Reply, check};
use crate::content::outside::Outside;
use crate::content::pace::{Pace, Purpose};
use crate::ports::{Executor, WorkLane, work};

mod blocks;
mod holders;

pub use blocks::Came;
use holders::OtherHolders;

/// Why a block is not to be had where nobody was asked for it.
const NOBODY_ELSE: &str = "no other member has it";

pub const NEVER_OUTSIDE: &str = "a private pin is not fetched from outside the cluster";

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
        let progress = &self.outside.fetches.start(*root, FetchSource::Members);
        let to = Destination { blocks: &watching.blocks, executor: &*self.executor, progress };
        let mut members = FromMembers {
            transfer: &watching,
            fetch: self.members.fetch(Config::COPY, sources),
            under_way: FuturesUnordered::new(),
            purpose,
            has_outside: self.outside.has_source_for(root),
            lacking: None,
            last: NOBODY_ELSE.to_owned(),
        };
        let (mut dag, mut done) = (Incoming::new(root, earlier, to)?, Transferred::default());
        let mut others = OtherHolders::new(&self.members, root);
        loop {
            progress.set_lacks_member(false);
            dag = dag.fetch(&mut members, to).await?;
            done += std::mem::take(&mut dag.came);
            let Some(first) = members.lacking.take() else { break };
            let mut has_more = others.has_fetched(progress).await;
            if !has_more {
                progress.set_source(FetchSource::Outside);
                progress.set_lacks_member(true);
                let (came, missed) = self
                    .outside
                    .bring(root, &first, others.origins(), to, Some((&self.pace, purpose)))
                    .await?;
                progress.set_source(FetchSource::Members);
                if missed.network.is_some() || missed.has_remote_failed {
                    members.last = format!("{NOBODY_ELSE}{}", missed.network_text());
                } else if Audience::of(root).is_some() {
                    members.last = format!("{NOBODY_ELSE}; {NEVER_OUTSIDE}");
                }
                done += came;
                has_more = came.blocks > 0;
            }
            members.fetch.asked_outside(has_more);
            if has_more {
                // More may have come than what is below that block.
                dag = Incoming::new(root, earlier, to)?;
            }
        }
        self.outside.fetches.finish(root);
        // Every block was looked at by the walk or put under the guard, or is below `earlier`.
        Ok((done, guard.whole()))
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

struct FromMembers<'a> {
    transfer: &'a Transfer,
    fetch: Fetch,
    under_way: FuturesUnordered<LocalBoxFuture<'static, Answer>>,
    purpose: Purpose,
    has_outside: bool,
    /// The block for which it has given up, and which has to come from outside.
    lacking: Option<Cid>,
    /// Why the last question brought nothing, for people.
    last: String,
}

impl Source for FromMembers<'_> {
    const STORES: bool = true;

    fn room(&self) -> usize {
        self.fetch.room()
    }

    async fn next(&mut self, more: Vec<Cid>) -> Delivery {
        let Transfer { members, pace, .. } = self.transfer;
        self.fetch.want(more);
        while pace.wait(self.purpose).is_none() {
            match members.next(&mut self.fetch, self.has_outside) {
                Next::Ask(questions) => {
                    let ask = |question| self.transfer.ask(self.purpose, question).boxed_local();
                    self.under_way.extend(questions.into_iter().map(ask));
                }
                Next::Wait => break,
                Next::Outside(blocks) => {
                    self.under_way.clear();
                    self.lacking = Some(blocks[0]);
                    return Ok(None);
                }
                Next::Nobody { block: cid, .. } => {
                    return Err(TransferError::NotFound {
                        cid,
                        last: std::mem::take(&mut self.last),
                    });
                }
            }
        }
        match self.under_way.next().await {
            None => pace.pause(self.purpose).await,
            Some(Answer::Has { question, has }) => self.fetch.said(&question, &has),
            Some(Answer::Failed { question, reason }) => {
                self.last = reason;
                self.fetch.unanswered(question);
            }
            Some(Answer::Blocks { node, brought }) => {
                let Brought { stored, given, .. } = brought?;
                if let Some(reason) = shortcoming(node, &given) {
                    self.last = reason;
                }
                self.fetch.gave(node, given);
                return Ok(Some(stored));
            }
        }
        Ok(Some(Vec::new()))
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
    /// Verified and in the store.
    stored: Vec<(Cid, Bytes)>,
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
    Ok(Brought { stored: good, bytes, given })
}
