//! The compactor, on the leader: it has content described, writes a shard's segments, and swaps its head.
//!
//! Until the swap nothing counts, so a step may end anywhere; its blocks are collected like those of any broken add.

use std::time::Duration;

use ipfs_kit_actors::api::{AddOptions, Failure};
use ipfs_kit_actors::index::shards::Loaded;
use ipfs_kit_actors::index::{DESCRIBE_WITHIN, Describe};
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_core::command::{Op, PlacedClaim, Swap};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::index::facts::Description;
use ipfs_kit_core::index::facts::Question;
use ipfs_kit_core::index::{self, Head, ShardId};
use ipfs_kit_core::layout::is_split;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits;
use ipfs_kit_core::member::Member;
use ipfs_kit_core::ops::{
    self, DescribeRequest, Descriptions, Handles, PinAddRequest, ShardInfo, ShardRequest, ShardWork,
};
use ipfs_kit_core::pin::PinSpec;
use ipfs_kit_index::{Described, Flush, Manifest, Shard};
use tokio::time::Instant;

use super::split::{GATHER_WITHIN, describe_split};
use crate::adding::{import, lease};
use crate::index::loading::{REBUILD, index_work, load, read_shard};
use crate::pin_spec::wanted;
use crate::pins::{passed_over, place};
use crate::reach::ask_member;
use crate::refusals::{NOT_LEADER, busy, not_leader, stopping};
use crate::small_files::{Folder, unwatched};
use crate::waiting::check_level;
use crate::{Caller, Context};

/// How long one step goes on asking holders.
const DESCRIBE_FOR: Duration = Duration::from_secs(3);

/// How long a holder may take for one answer.
const ANSWER_WITHIN: Duration = DESCRIBE_WITHIN.saturating_mul(2);
/// A larger shard stays in memory after a flush only for queries.
const RESIDENT_BYTES_MAX: u64 = 16 << 20;

/// One step; see [`ShardWork`].
pub(crate) async fn shard_step(
    ctx: &Context,
    shard: ShardId,
    work: ShardWork,
) -> Result<ShardInfo, Failure> {
    let consensus = ctx.consensus();
    check_level(ctx, Feature::Index, "the index's segments").await?;
    let _alone = ctx.shards.compactor.lock().await;
    if !consensus.leading() {
        return Err(not_leader());
    }
    let head = ctx.linearizable(|state| state.shard_head(shard).clone()).await?;
    if work == ShardWork::Verify {
        return verify_shard(ctx, shard, head).await;
    }
    let is_queried =
        ctx.shards.lock(shard).await.as_mut().is_some_and(|it| std::mem::take(&mut it.is_queried));
    let done = write_shard(ctx, shard, head, work).await;
    if !is_queried && done.as_ref().is_ok_and(|it| it.stored_bytes > RESIDENT_BYTES_MAX) {
        ctx.shards.lock(shard).await.take_if(|it| !it.is_queried);
    }
    let problem = done.as_ref().err().filter(|failure| failure.code != NOT_LEADER);
    ctx.shards.problems.write(|all| all[shard.number()] = problem.map(|it| it.message.clone()));
    done
}

async fn verify_shard(ctx: &Context, shard: ShardId, head: Head) -> Result<ShardInfo, Failure> {
    let stored = read_shard(ctx, &head, &Shard::default()).await.map_err(|it| it.hint(REBUILD))?;
    let [tail, whole] =
        ctx.linearizable(|state| [head.version, 0].map(|at| state.tail(shard, at))).await?;
    index_work(ctx, move || stored.verify(&tail, &whole).map(|()| stored.info(shard, head))).await
}

async fn write_shard(
    ctx: &Context,
    shard: ShardId,
    from: Head,
    work: ShardWork,
) -> Result<ShardInfo, Failure> {
    let state = &ctx.consensus().state;
    let is_lost = state.read(|state| state.lacks_segments(shard));
    let stored = match work {
        ShardWork::Rebuild => Shard::default(),
        _ => segments_to_extend(ctx, shard, &from, is_lost).await?,
    };
    let (state, base) = (state.clone(), stored.clone());
    let begin = move || {
        let tail = state.read(|state| state.tail(shard, base.version));
        // There may be too many to hold the lock for all.
        let pending =
            base.pending()?.into_iter().filter_map(|root| state.read(|it| it.listed(&root)));
        Ok(Flush::new(base, tail, pending.collect()))
    };
    let flush = index_work(ctx, begin).await?;
    let flush = have_described(ctx, flush).await?;
    let compact = work == ShardWork::Compact;
    if flush.is_empty() && !is_lost && !(compact && stored.segments().count() > 1) {
        return Ok(stored.info(shard, from));
    }
    let resident = ctx.shards.resident.clone();
    let finish = move || flush.finish(compact, &resident).and_then(|new| Ok((new.pending()?, new)));
    let (pending, new) = index_work(ctx, finish).await?;
    let head = swap(ctx, shard, from, &new, pending.len() as u64).await?;
    let info = new.info(shard, head.clone());
    *ctx.shards.lock(shard).await = Some(Loaded::new(head, Ok(new)));
    Ok(info)
}

/// None if they are gone for good: then the shard is written anew.
async fn segments_to_extend(
    ctx: &Context,
    shard: ShardId,
    head: &Head,
    is_lost: bool,
) -> Result<Shard, Failure> {
    let mut place = ctx.shards.lock(shard).await;
    let loaded = load(ctx, &mut place, head.clone()).await;
    if let Some((_, failure)) = &loaded.unreadable {
        if failure.code.is_retryable() && !is_lost {
            return Err(failure.clone());
        }
        let reason = &failure.message;
        tracing::warn!(shard = shard.number(), %reason, "a shard of the index is rebuilt");
    }
    Ok(loaded.stored.clone())
}

/// Asks one holder after the other. What none of them describes in time stays pending.
async fn have_described(ctx: &Context, mut flush: Flush) -> Result<Flush, Failure> {
    let view = ctx.view();
    let (mut holders, mut flush) = index_work(ctx, move || Ok((flush.questions()?, flush))).await?;
    let (away, begun) = (ctx.judged_away(), Instant::now());
    let is_present =
        |node: &NodeId| view.read(|it| it.members().get(node).is_some_and(Member::is_present));
    holders.retain(|node, _| is_present(node) && !away.contains(node));
    let mut holders = Vec::from_iter(holders);
    // One that never answers must not always take the time of all others.
    let first = ctx.clock.wall_ms() as usize % holders.len().max(1);
    holders.rotate_left(first);
    for (by, mut questions) in holders {
        questions.retain(|question| flush.wants(question));
        while begun.elapsed() < DESCRIBE_FOR && questions.first().is_some_and(|it| flush.wants(it))
        {
            let count = questions.len().min(limits::INDEX_QUESTIONS_MAX);
            let answers = match ask_holder(ctx, by, questions[..count].to_vec()).await {
                Ok(Descriptions { items }) if (1..=count).contains(&items.len()) => items,
                other => {
                    tracing::debug!(%by, reason = other.err(), "a holder describes nothing");
                    break;
                }
            };
            let at_ms = Some(ctx.now_committed_ms());
            for (question, answer) in questions.drain(..answers.len()).zip(answers) {
                if let Some(description) = answer {
                    flush.learn(question, Described { description, by, at_ms });
                }
            }
        }
    }
    Ok(flush)
}

async fn ask_holder(
    ctx: &Context,
    node: NodeId,
    questions: Vec<Question>,
) -> Result<Descriptions, String> {
    let request = DescribeRequest { questions };
    match Some(&ctx.cluster).filter(|cluster| cluster.node != node) {
        Some(cluster) => {
            ask_member::<ops::IndexDescribe>(cluster, node, &request, ANSWER_WITHIN).await
        }
        None => ctx.ask::<ops::IndexDescribe>(request).await.map_err(|it| it.message),
    }
}

/// Stores a shard's folder here and makes it the head. The lease ends when its holders have it.
async fn swap(
    ctx: &Context,
    shard: ShardId,
    from: Head,
    new: &Shard,
    pending: u64,
) -> Result<Head, Failure> {
    let (mut manifest, mut _flight) = (None, None);
    if new.segments().next().is_some() {
        let mut claim = place_shard(ctx, shard)?;
        let folder = Box::new(Folder(Manifest::folder(new)));
        let import = |events| async move {
            import(ctx, folder, &AddOptions::default(), &events, ctx.local_caller()).await
        };
        let (imported, flight) = unwatched(import).await?;
        lease(ctx, &imported.root).await?;
        let spec = &mut claim.placed.spec;
        (spec.cid, spec.kind, spec.size_bytes) =
            (imported.root, imported.kind, Some(imported.bytes));
        (manifest, _flight) = (Some(claim), Some(flight));
    }
    let (root, version) = (manifest.as_ref().map(|it| it.placed.spec.cid.clone()), new.version);
    // Never passed on to another leader, who has a compactor of its own.
    let fenced = ctx.leader_caller();
    ctx.submit(Op::Swap(Box::new(Swap { shard, from, manifest, version, pending })), fenced)
        .await?;
    Ok(Head { manifest: root, version, pending })
}

/// Holders are chosen by the shard's name and not by its content, so they have its older segments already.
fn place_shard(ctx: &Context, shard: ShardId) -> Result<PlacedClaim, Failure> {
    let cluster = &ctx.cluster;
    let name = format!("index shard {}", shard.number());
    let key = format!("{name} of {}", cluster.id);
    let by_name = PinAddRequest::of(cid_v1_raw(key.as_bytes()).into());
    let request =
        PinAddRequest { name, metadata: index::unlisted(), origin: Some(cluster.node), ..by_name };
    let (now_ms, avoid) = (ctx.now_committed_ms(), passed_over(ctx));
    cluster.consensus.state.read(|state| {
        let (spec, anywhere) = wanted(ctx, request, state, now_ms)?;
        // It can be built again, so it keeps no member from leaving.
        place(state, &avoid.fleet(state), PinSpec { replicas_min: 1, ..spec }, anywhere, &avoid)
    })
}

impl Handles<ops::IndexShard, Caller> for Context {
    async fn handle(&self, request: ShardRequest, _: Caller) -> Result<ShardInfo, Failure> {
        shard_step(self, request.shard, request.work).await
    }
}

impl Handles<ops::IndexDescribe, Caller> for Context {
    async fn handle(&self, request: DescribeRequest, _: Caller) -> Result<Descriptions, Failure> {
        let (begun, questions) = (tokio::time::Instant::now(), request.questions);
        let asked = self.index.ask_within(Describe(questions.clone()), ANSWER_WITHIN).await;
        let mut items = asked.map_err(|error| busy(&error))?.map_err(|_| stopping())?;
        let is_split = |question: &Question| {
            self.cluster.view.read(|view| {
                view.pins().get(&question.root).is_some_and(|it| is_split(&it.read().spec.metadata))
            })
        };
        // The others are asked for again. One with entries may fill a response.
        for at in Vec::from_iter(
            (0..items.len()).filter(|at| items[*at].is_none() && is_split(&questions[*at])),
        ) {
            let has_entries =
                |it: &Option<Description>| it.as_ref().is_some_and(|it| !it.entries.is_empty());
            if at > 0 && (begun.elapsed() > GATHER_WITHIN || items[..at].iter().any(has_entries)) {
                items.truncate(at);
                break;
            }
            items[at] = describe_split(self, &questions[at]).await;
            if has_entries(&items[at]) {
                items.truncate(at + 1);
                break;
            }
        }
        Ok(Descriptions { items })
    }
}
