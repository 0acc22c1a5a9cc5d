//! Waiting for a change of the replicated state.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::state::ClusterState;

use crate::{Context, failure};

/// Longest wait of one request, in milliseconds.
pub(crate) const WAIT_MS_MAX: u64 = 10_000;

pub(crate) async fn until_state(
    ctx: &Context,
    within_ms: u64,
    is_so: impl Fn(&ClusterState) -> bool,
) {
    let consensus = ctx.consensus();
    let leader = consensus.leader();
    let look = || (consensus.state.read(&is_so) || consensus.leader() != leader).then_some(());
    tokio::select! {
        biased;
        () = consensus.until(look) => {}
        () = tokio::time::sleep(Duration::from_millis(within_ms.min(WAIT_MS_MAX))) => {}
    }
}

/// Whether every member has a feature. A new cluster needs a moment to find that out.
pub async fn check_level(ctx: &Context, feature: Feature, what: &str) -> Result<(), Failure> {
    let has_it = |state: &ClusterState| state.level().has(feature);
    until_state(ctx, WAIT_MS_MAX / 2, has_it).await;
    if ctx.consensus().state.read(has_it) {
        return Ok(());
    }
    Err(failure(Code::Conflict, format!("not all members support {what} yet"))
        .hint("upgrade the other members first; `cluster.programs` shows their versions"))
}
