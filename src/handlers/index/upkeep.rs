//! Flushing, rebuilding, verifying and publishing: the user's node has the leader take one short step after the other.

use ipfs_kit_actors::api::{AddOptions, Failure};
use ipfs_kit_core::index::{self, ShardId};
use ipfs_kit_core::ops::{
    self, FlushRequest, Handles, IndexStats, PublishRequest, Published, ShardInfo, ShardRequest,
    ShardWork, ShardsRequest,
};
use ipfs_kit_core::pin::network::PUBLIC_KEY;
use ipfs_kit_index::{Manifest, Shard};

use crate::index::compacting::shard_step;
use crate::index::loading::{index_work, read_shard};
use crate::refusals::NOT_LEADER;
use crate::small_files::{Folder, store};
use crate::{Caller, Context};

/// Takes steps for as long as they leave fewer roots to describe.
async fn finish<F: Future<Output = Result<ShardInfo, Failure>>>(
    first: ShardWork,
    step: impl Fn(ShardWork) -> F,
) -> Result<ShardInfo, Failure> {
    let (mut info, mut before) = (step(first).await?, u64::MAX);
    let further = match first {
        ShardWork::Verify => return Ok(info),
        ShardWork::Rebuild | ShardWork::Flush => ShardWork::Flush,
        ShardWork::Compact => ShardWork::Compact,
    };
    while (1..before).contains(&info.head.pending) {
        before = info.head.pending;
        info = step(further).await?;
    }
    Ok(info)
}

/// For the schedule.
pub async fn flush_as_leader(ctx: &Context, shard: ShardId) -> Result<(), Failure> {
    match finish(ShardWork::Flush, |work| shard_step(ctx, shard, work)).await {
        // The next leader finds the same tail.
        Err(failure) if failure.code == NOT_LEADER => Ok(()),
        done => done.map(drop),
    }
}

async fn one_shard(ctx: &Context, shard: ShardId, work: ShardWork) -> Result<ShardInfo, Failure> {
    finish(work, |work| ctx.ask::<ops::IndexShard>(ShardRequest { shard, work })).await
}

async fn each_shard(
    ctx: &Context,
    only: Option<ShardId>,
    work: ShardWork,
) -> Result<IndexStats, Failure> {
    let mut items = Vec::new();
    for shard in only.map_or_else(|| ShardId::all().collect(), |only| vec![only]) {
        items.push(one_shard(ctx, shard, work).await?);
    }
    Ok(IndexStats { items })
}

impl Handles<ops::IndexFlush, Caller> for Context {
    async fn handle(&self, request: FlushRequest, _: Caller) -> Result<IndexStats, Failure> {
        let work = if request.compact { ShardWork::Compact } else { ShardWork::Flush };
        each_shard(self, request.shard, work).await
    }
}

impl Handles<ops::IndexRebuild, Caller> for Context {
    async fn handle(&self, request: ShardsRequest, _: Caller) -> Result<IndexStats, Failure> {
        each_shard(self, request.shard, ShardWork::Rebuild).await
    }
}

impl Handles<ops::IndexVerify, Caller> for Context {
    async fn handle(&self, request: ShardsRequest, _: Caller) -> Result<IndexStats, Failure> {
        each_shard(self, request.shard, ShardWork::Verify).await
    }
}

impl Handles<ops::IndexPublish, Caller> for Context {
    async fn handle(&self, request: PublishRequest, _: Caller) -> Result<Published, Failure> {
        let (mut shards, mut records, mut undescribed) = (Vec::new(), 0, 0);
        for shard in ShardId::all() {
            let info = one_shard(self, shard, ShardWork::Compact).await?;
            shards.push(read_shard(self, &info.head, &Shard::default()).await?);
            records += info.records;
            undescribed += info.undescribed;
        }
        let files = index_work(self, move || Manifest::catalogue(&shards)).await?;
        // Otherwise publishing would outdate what it publishes.
        let mut metadata = index::unlisted();
        // It names pins that are not public.
        metadata.insert(PUBLIC_KEY.into(), false.to_string());
        let options = AddOptions {
            name: request.name.unwrap_or_else(|| "catalogue".into()),
            expires_in_ms: request.expires_in_ms,
            metadata,
            ..AddOptions::default()
        };
        Ok(Published {
            cid: store(self, Box::new(Folder(files)), options, self.local_caller()).await?,
            records,
            undescribed,
        })
    }
}
