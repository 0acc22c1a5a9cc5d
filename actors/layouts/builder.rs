//! Builds the layout of a pinned DAG on this node, from wherever its blocks are, for as long as the leader keeps asking.

use std::time::Duration;

use futures_util::stream::{self, FuturesUnordered, StreamExt};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::ipfs::read::DagReader;
use ipfs_kit_content::cid::{Block, Codec};
use ipfs_kit_content::read::{Extent, Lookahead};
use ipfs_kit_content::walk::{DagWalk, LeafMemory, WalkError};
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, Handles, LayoutBuildRequest, LayoutBuilt, ReplicaSize};
use ipfs_kit_core::pin::ContentKind;
use ipfs_kit_handlers::content::read_failure;
use ipfs_kit_handlers::layouts::blocks_for;
use ipfs_kit_handlers::layouts::writer::{Writer, is_full};
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::time::Instant;

use crate::Layouts;
use crate::memory::Build;

/// How long a request waits for the end of its build.
pub(crate) const ANSWER_AFTER: Duration = Duration::from_secs(2);
/// A build that nobody has asked for so long is cancelled. It covers an election.
const ABANDONED_AFTER: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(50);
const BATCH_BYTES: usize = 1 << 20;
const BATCH_BLOCKS: usize = 1024;
/// A later leaf that repeats is stored once in each group.
const LEAVES: LeafMemory = LeafMemory::First(65_536);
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
        built = Box::pin(build(&service.ctx, &request)) => match built {
            Ok(()) => LayoutBuilt::Complete,
            Err(error) if is_full(&error) => LayoutBuilt::Full(error.message),
            Err(error) => LayoutBuilt::Failed(error.message),
        },
        () = abandoned => LayoutBuilt::Failed("the leader stopped asking for it".to_owned()),
    };
    service.builds.write(|builds| builds.get_mut(&id).map(|it| it.state = state));
}

async fn build(
    ctx: &Context,
    LayoutBuildRequest { plan, root, origins, max_bytes }: &LayoutBuildRequest,
) -> Result<(), Failure> {
    let audience = root.audience();
    let blocks =
        blocks_for(ctx, root, if audience.is_some() { Tier::Members } else { Tier::Remote });
    ctx.outside.dial(origins).await;
    let invalid = |error: WalkError| failure(Code::Content, with_causes(&error));
    let walk = DagWalk::new([root.to_cid()], LEAVES).map_err(invalid)?;
    let dag = DagReader::new(blocks, Lookahead::new(root.to_cid(), Extent::ALL).distinct(true));
    let mut leaf_bytes = 0;
    let batches = stream::try_unfold(
        (walk, dag, &mut leaf_bytes),
        |(mut walk, mut dag, leaf_bytes)| async move {
            let (mut batch, mut bytes) = (Vec::new(), 0);
            while bytes < BATCH_BYTES
                && batch.len() < BATCH_BLOCKS
                && let Some(cid) = walk.next(1).pop()
            {
                let data = dag.block(cid).await.map_err(|error| read_failure(&error))?;
                let (is_repeat, links) = (walk.is_repeat(&cid), walk.totals().links);
                walk.visited(&cid, Some(&data)).map_err(invalid)?;
                if !is_repeat && walk.totals().links == links {
                    let overhead =
                        if Codec::of(&cid) == Some(Codec::Raw) { 0 } else { LEAF_OVERHEAD_BYTES };
                    *leaf_bytes += (data.len() as u64).saturating_sub(overhead);
                }
                bytes += data.len();
                batch.extend((!is_repeat).then_some(Block { cid, data }));
            }
            Ok((!batch.is_empty() || !walk.is_done()).then_some((batch, (walk, dag, leaf_bytes))))
        },
    );
    let writer = Writer { ctx, plan, audience, max_bytes: *max_bytes };
    let written = writer.write(batches).await?;
    // Repeated blocks make the files larger than their leaves.
    let size = ReplicaSize {
        block_bytes: written.block_bytes,
        content_bytes_min: leaf_bytes,
        content_bytes_max: u64::MAX,
        kind: ContentKind::Unknown,
    };
    writer.complete(root.clone(), written, size).await
}
