//! IndexActor: on the leader, flushes the index's shards when they are due; on a holder, describes content for that.

use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, AsyncContext, Handler, Message};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::private;
use ipfs_kit_core::index::ShardId;
use ipfs_kit_core::index::facts::{Description, Question};
use ipfs_kit_core::index::schedule::Schedule;
use ipfs_kit_index::describe::{self, Blocks};
use ipfs_kit_store::blocks::BlockStore;
use tokio::time::Instant;

use crate::api::Failure;
use crate::consensus::ConsensusHandle;
use crate::ports::WorkDropped;
use crate::supervision::{Answer, Ctx, supervised};

pub mod shards;

use shards::Shards;

/// Between two looks at what is due.
const LOOK: Duration = Duration::from_secs(2);
/// How long a holder looks at content for one answer.
pub const DESCRIBE_WITHIN: Duration = Duration::from_secs(6);

/// Flushes a shard.
pub type FlushShard = Arc<dyn Fn(ShardId) -> BoxFuture<'static, Result<(), Failure>> + Send + Sync>;

/// What the actor is made of.
#[derive(Clone)]
pub struct Deps {
    /// The whole state, where consensus runs here.
    pub consensus: ConsensusHandle,
    /// What this node holds.
    pub blocks: BlockStore,
    /// What it has loaded of the index.
    pub shards: Arc<Shards>,
    /// How long a change may wait for its flush, in milliseconds; 0: until a user asks for one.
    pub flush_ms: u64,
    /// Does that.
    pub flush: FlushShard,
}

/// See the module.
pub struct IndexActor {
    deps: Deps,
    schedule: Schedule,
    since: Instant,
    is_flushing: bool,
}

/// Asks for facts about content that is stored here; see [`describe::answer`].
#[derive(Message, Debug, Clone)]
#[rtype(result = "Result<Vec<Option<Description>>, WorkDropped>")]
pub struct Describe(pub Vec<Question>);

#[derive(Message)]
#[rtype(result = "()")]
struct Flushed;

impl IndexActor {
    /// An actor that starts from the state.
    pub fn new(deps: Deps) -> Self {
        Self { deps, schedule: Schedule::default(), since: Instant::now(), is_flushing: false }
    }

    fn look(&mut self, ctx: &mut Ctx<Self>) {
        let Deps { consensus, shards, flush_ms, flush, .. } = &self.deps;
        shards.unload_unused();
        if self.is_flushing || *flush_ms == 0 || !consensus.leading() {
            return;
        }
        let now_ms = self.since.elapsed().as_millis() as u64;
        let due = consensus.state.read(|state| self.schedule.due(state, now_ms, *flush_ms));
        if due.is_empty() {
            return;
        }
        self.is_flushing = true;
        let flush = Arc::clone(flush);
        // Each step has a deadline of its own, and there may be any number of them.
        ctx.task("flush", None, async move {
            for shard in due {
                if let Err(Failure { code, message: reason, .. }) = flush(shard).await {
                    tracing::warn!(shard = shard.number(), %code, %reason, "the index is flushed later");
                }
            }
            Flushed
        });
    }
}

impl Actor for IndexActor {
    type Context = Ctx<Self>;

    fn started(&mut self, ctx: &mut Ctx<Self>) {
        ctx.run_interval(LOOK, Self::look);
    }
}

supervised!(IndexActor);

impl Handler<Flushed> for IndexActor {
    type Result = ();

    fn handle(&mut self, _: Flushed, _: &mut Ctx<Self>) {
        self.is_flushing = false;
    }
}

impl Handler<Describe> for IndexActor {
    type Result = Answer<Result<Vec<Option<Description>>, WorkDropped>>;

    fn handle(&mut self, Describe(questions): Describe, _: &mut Ctx<Self>) -> Self::Result {
        let (blocks, shards) = (self.deps.blocks.clone(), Arc::clone(&self.deps.shards));
        let job = move || describe::answer(&Stored { blocks, since: Instant::now() }, &questions);
        Answer::later("describe", async move { shards.describe(job).await })
    }
}

struct Stored {
    blocks: BlockStore,
    since: Instant,
}

impl Blocks for Stored {
    fn get(&self, cid: &Cid) -> Option<Bytes> {
        let read = self.blocks.get(private::public(cid));
        read.inspect_err(|error| tracing::error!(%error, "a block can't be read for the index"))
            .ok()?
    }

    fn size(&self, cid: &Cid) -> Option<u64> {
        self.blocks.size(private::public(cid))
    }

    fn is_late(&self) -> bool {
        self.since.elapsed() >= DESCRIBE_WITHIN
    }
}
