//! Builds the layout of a pinned DAG on this node, from wherever its blocks are, for as long as the leader keeps asking.

use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt, TryStreamExt};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::cid::{Block, Codec};
use ipfs_kit_content::links::links;
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, Handles, LayoutBuildRequest, LayoutBuilt, ReplicaSize};
use ipfs_kit_handlers::Caller;
use ipfs_kit_handlers::dag_batches::dag_batches;
use ipfs_kit_handlers::layouts::blocks_for;
use ipfs_kit_handlers::layouts::writer::{Writer, is_full};
use tokio::time::Instant;

use crate::Layouts;
use crate::memory::Build;
use crate::reuse::build_with_reuse;

/// How long a request waits for the end of its build.
pub(crate) const ANSWER_AFTER: Duration = Duration::from_secs(2);
/// A build that nobody has asked for so long is cancelled. It covers an election.
const ABANDONED_AFTER: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(50);
/// What a leaf that is not raw has at most besides a file's bytes.
const LEAF_OVERHEAD_BYTES: u64 = 64;

impl Handles<ops::LayoutBuild, Caller> for Layouts {
    async fn handle(&self, request: LayoutBuildRequest, _: Caller) -> Result<LayoutBuilt, Failure> {
        let (id, asked) = (request.plan.id, Instant::now());
        let new = Build { request: Some(request), state: LayoutBuilt::Running, asked };
        self.builds.write(|builds| builds.entry(id).or_insert(new).asked = asked);
        self.build_added.notify_one();
        while asked.elapsed() < ANSWER_AFTER {
            tokio::time::sleep(POLL).await;
            let ended = self.builds.write(|builds| {
                builds.get(&id).filter(|it| it.state != LayoutBuilt::Running)?;
                builds.remove(&id)
            });
            if let Some(build) = ended {
                return Ok(build.state);
            }
        }
        Ok(LayoutBuilt::Running)
    }
}

pub(crate) async fn run_builds(service: &Layouts) {
    let mut running = FuturesUnordered::new();
    loop {
        let new = service.builds.write(|builds| {
            builds.retain(|_, it| {
                it.state == LayoutBuilt::Running || it.asked.elapsed() < ABANDONED_AFTER
            });
            Vec::from_iter(builds.values_mut().filter_map(|it| it.request.take()))
        });
        running.extend(new.into_iter().map(|request| run_build(service, request)));
        tokio::select! {
            biased;
            Some(()) = running.next() => {}
            () = service.build_added.notified() => {}
        }
    }
}

async fn run_build(service: &Layouts, request: LayoutBuildRequest) {
    let id = request.plan.id;
    let abandoned = async {
        let due = || service.builds.read(|all| Some(all.get(&id)?.asked + ABANDONED_AFTER));
        while let Some(due) = due().filter(|due| *due > Instant::now()) {
            tokio::time::sleep_until(due).await;
        }
    };
    let state = tokio::select! {
            biased;
            built = Box::pin(build(service, &request)) => match built {
                Ok(()) => LayoutBuilt::Complete,
                Err(error) if error.code == Code::Quota => LayoutBuilt::OverQuota(error.message),
    Err(error) if is_full(&error) => LayoutBuilt::Full(error.message),
                Err(error) => LayoutBuilt::Failed(error.message),
            },
            () = abandoned => LayoutBuilt::Failed("the leader stopped asking for it".to_owned()),
        };
    service.builds.write(|builds| builds.get_mut(&id).map(|it| it.state = state));
}

async fn build(
    service: &Layouts,
    LayoutBuildRequest { plan, root, origins, max_bytes, reuse }: &LayoutBuildRequest,
) -> Result<(), Failure> {
    let (ctx, audience) = (&*service.ctx, root.audience());
    let blocks =
        blocks_for(ctx, root, if audience.is_some() { Tier::Members } else { Tier::Remote });
    ctx.outside.dial(origins).await;
    if let Some(reuse) = reuse {
        return Box::pin(build_with_reuse(service, blocks, root, (plan, *max_bytes), reuse)).await;
    }
    let mut leaf_bytes = 0;
    let batches = dag_batches(blocks, root.to_cid())?.inspect_ok(|batch| {
        for Block { cid, data } in
            batch.iter().filter(|it| links(&it.cid, &it.data).is_ok_and(|it| it.is_empty()))
        {
            let overhead = if Codec::of(cid) == Some(Codec::Raw) { 0 } else { LEAF_OVERHEAD_BYTES };
            leaf_bytes += (data.len() as u64).saturating_sub(overhead);
        }
    });
    let writer = Writer { ctx, plan, audience, max_bytes: *max_bytes };
    let written = writer.write(batches).await?;
    // Repeated blocks make the files larger than their leaves.
    let size = ReplicaSize {
        content_bytes_min: leaf_bytes,
        ..ReplicaSize::of_blocks(written.block_bytes)
    };
    writer.complete(root.clone(), written, size).await
}
