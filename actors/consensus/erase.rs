//! A former master erases its log and checkpoints, which hold secrets that only masters may have.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::proto::{Request, Response};
use ipfs_kit_core::role::is_out_of_raft;

use super::{Deps, RecoveryError};
use crate::causes::with_causes;
use crate::cluster::guide::Guide;
use crate::ports::{WorkLane, work};

const POLL: Duration = Duration::from_millis(500);
const ASK_WITHIN: Duration = Duration::from_secs(5);
const RETRY_DISK_AFTER: Duration = Duration::from_secs(30);

/// Whether Raft has run on this node. An erasure may have been interrupted, so it is repeated at each start.
pub fn has_run(deps: &Deps) -> bool {
    deps.log.hard_state().term > 0 || !deps.checkpoints.list().is_empty()
}

/// Waits until erasing is safe, and erases. Consensus must not run meanwhile. The state in memory stays, because requests
/// from before the demotion may still read it.
pub async fn erase(deps: &Deps, guide: &Guide) {
    // Earlier releases cannot open an erased log.
    until(deps, |view| view.level().has(Feature::Sites)).await;
    // The demotion may be old news. If the node was promoted again before its consensus stopped, a leader relies on its log.
    let index = read_index(guide).await;
    until(deps, |view| is_out_of_raft(deps.node, view, index)).await;
    loop {
        let (log, checkpoints) = (Arc::clone(&deps.log), Arc::clone(&deps.checkpoints));
        let lock = Arc::clone(&deps.log_lock).lock_owned().await;
        let erase = move || -> Result<(), RecoveryError> {
            let _lock = lock;
            // In this order: consensus can start from a checkpoint without a log, but not the reverse.
            log.erase()?;
            Ok(checkpoints.erase()?)
        };
        let Ok(Err(error)) = work(&*deps.executor, WorkLane::Files, erase).await else { return };
        tracing::warn!(reason = %with_causes(&error), "the log of this former master is not erased yet");
        tokio::time::sleep(RETRY_DISK_AFTER).await;
    }
}

async fn until(deps: &Deps, holds: impl Fn(&View) -> bool) {
    while !deps.view.read(&holds) {
        tokio::time::sleep(POLL).await;
    }
}

async fn read_index(guide: &Guide) -> u64 {
    let mut tries = 0_u32;
    loop {
        if let Some(leader) = guide.for_leader(tries)
            && let Ok(Response::ReadIndex(index)) =
                guide.ask(leader, &Request::ReadIndex, ASK_WITHIN).await
        {
            return index;
        }
        tries = tries.wrapping_add(1);
        tokio::time::sleep(POLL).await;
    }
}
