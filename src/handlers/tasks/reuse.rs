//! On the leader: finds the items of a new fan-out that earlier ones have computed.

use std::time::Duration;

use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::task::batch::ReusedRange;
use ipfs_kit_core::task::reuse::{Matcher, candidates};
use ipfs_kit_core::task::spec::TaskSpec;
use tokio::time::{Instant, timeout_at};

use crate::Context;
use crate::small_files::load_list;

/// How long reading manifests may delay a submission.
const READ_WITHIN: Duration = Duration::from_secs(5);

/// Reuse only saves work, so a manifest that can't be read is skipped.
pub(crate) async fn reusable(
    ctx: &Context,
    spec: &TaskSpec,
    manifest: &Cid,
) -> Option<Vec<ReusedRange>> {
    let candidates = ctx.consensus().state.read(|state| candidates(state, spec));
    if candidates.is_empty() {
        return None;
    }
    let (executor, deadline) = (&*ctx.executor, Instant::now() + READ_WITHIN);
    let own = read_manifest(ctx, manifest, deadline).await?;
    let mut matcher = work(executor, WorkLane::Bulk, move || Matcher::new(own)).await.ok()?;
    for candidate in candidates {
        if !matcher.is_complete()
            && let Some(lines) = read_manifest(ctx, &candidate.manifest, deadline).await
        {
            let compare = move || {
                matcher.compare(&candidate, &lines);
                matcher
            };
            matcher = work(executor, WorkLane::Bulk, compare).await.ok()?;
        }
    }
    Some(matcher.ranges)
}

async fn read_manifest(ctx: &Context, cid: &Cid, deadline: Instant) -> Option<Vec<String>> {
    let reason = match timeout_at(
        deadline,
        load_list(ctx, cid, limits::TASK_MANIFEST_BYTES_MAX, ctx.local_caller()),
    )
    .await
    {
        Ok(Ok(lines)) => return Some(lines),
        Ok(Err(failure)) => failure.message,
        Err(late) => late.to_string(),
    };
    tracing::info!(%cid, %reason, "cannot read a fan-out's manifest; its items are not reused");
    None
}
