//! Pins of what is here. A pin is acknowledged when it is committed, which is before its holders have their
//! copies; until they do, what this node has of it may be all that there is.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::LookError;
use ipfs_kit_actors::content::leases::lease_present;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::cid::{Cid, identity_data};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id;
use ipfs_kit_core::ops::{
    Erased, PinAddRequest, PinFollowRequest, PinUpdateRequest, PinsAddRequest,
};
use ipfs_kit_core::pin::direct;
use ipfs_kit_store::blocks::LeaseError;
use tokio::time::Instant;

use crate::refusals::{DISK_FAILED, WITHIN, lease_failure, stopping, walk_failure};
use crate::{Context, failure};

/// Between two looks whether there is room for leases.
const ROOM_PAUSE: Duration = Duration::from_millis(500);

/// Whether a request may be acknowledged while only a lease keeps its content.
pub fn is_pinning(request: &Erased) -> bool {
    request.is::<PinAddRequest>()
        || request.is::<PinsAddRequest>()
        || request.is::<PinUpdateRequest>()
        || request.is::<PinFollowRequest>()
}

/// Leases the local content that a user's request pins until the pins have their replicas; returns the request.
pub async fn protect_local_content(ctx: &Context, request: Erased) -> Result<Erased, Failure> {
    let kept_by = |pin: &PinAddRequest| (pin.cid.clone(), pin.direct);
    if let Some((root, is_direct)) = request.downcast_ref::<PinAddRequest>().map(kept_by) {
        check_links(ctx, direct::scope(&root, is_direct)).await?;
        ctx.holders.lease(ctx, vec![(root, is_direct)]).await?;
    } else if let Some(PinsAddRequest { pins }) = request.downcast_ref() {
        let roots = pins.iter().map(kept_by).collect();
        ctx.holders.lease(ctx, roots).await?;
    }
    Ok(request)
}

/// The same for the root of one pin.
pub async fn protect_root(ctx: &Context, root: Cid) -> Result<(), Failure> {
    check_links(ctx, root).await?;
    ctx.holders.lease(ctx, vec![(root.into(), false)]).await
}

/// Refuses a root whose block is here and links to what could never be kept. What lies deeper its holders
/// find out.
async fn check_links(ctx: &Context, root: Cid) -> Result<(), Failure> {
    let blocks = ctx.blocks.clone();
    let job = move || {
        let mut walk = DagWalk::new([root], LeafMemory::First(1))?;
        match walk.next(1).pop().map(|cid| (cid, blocks.get(cid))) {
            Some((cid, Ok(Some(block)))) => walk.visited(&cid, Some(&block)),
            _ => Ok(()),
        }
    };
    // Most roots are not on this disk, and a change of thread costs more than the check.
    let is_on_disk = identity_data(&root).is_none() && ctx.blocks.has(root);
    let looked = match is_on_disk {
        true => work(&*ctx.executor, WorkLane::Files, job).await,
        false => Ok(job()),
    };
    looked.map_err(|_| stopping())?.map_err(|error| walk_failure(&error))
}

/// Leases what is here of some roots, like an import; the store's shell ends the leases. Waits for room
/// where very many pins wait for their copies. Each root comes with whether its pin is direct.
pub async fn keep_present(ctx: &Context, mut roots: Vec<(id::Cid, bool)>) -> Result<(), Failure> {
    let blocks = &ctx.blocks;
    roots.retain(|(root, _)| identity_data(&root.to_cid()).is_none());
    // A root may be on a failed disk, and its blocks on the others.
    roots.retain(|(root, _)| {
        !matches!(blocks.locate(root.to_cid()), Ok(None)) || blocks.dir_failure().is_some()
    });
    if roots.is_empty() {
        return Ok(());
    }
    let until = Instant::now() + WITHIN;
    loop {
        let (blocks, leased) = (blocks.clone(), roots.clone());
        let job = move || lease_present(&blocks, &leased);
        let done = work(&*ctx.executor, WorkLane::Files, job).await;
        match done.map_err(|_| stopping())? {
            Ok(()) => break,
            Err(LeaseError::TooMany { .. }) if Instant::now() < until => {
                tokio::time::sleep(ROOM_PAUSE).await;
            }
            Err(error @ LeaseError::TooMany { .. }) => {
                let message =
                    format!("too many pins are waiting for their first replicas: {error}");
                return Err(failure(Code::Busy, message)
                    .hint("nothing was pinned; try again when more of them have completed"));
            }
            Err(error) => return Err(lease_failure(&error)),
        }
    }
    // After the lease, so that either the leader hears of it or the request fails.
    ctx.check_not_leaving()?;
    keep_from_running_collection(ctx, roots).await
}

/// For roots that were just leased, each with whether only its own block is kept.
pub(crate) async fn keep_from_running_collection(
    ctx: &Context,
    roots: Vec<(id::Cid, bool)>,
) -> Result<(), Failure> {
    if ctx.blocks.is_collecting() {
        // It may know nothing of the leases, and asks no more once it sweeps.
        let guards = ctx.guards.clone();
        let job = move || {
            let mut scopes = roots.iter().map(|(root, is_direct)| direct::scope(root, *is_direct));
            scopes.try_for_each(|root| match guards.guard(root).keep_present() {
                // Nothing can be below what can't be walked.
                Ok(()) | Err(LookError::Walk(_)) => Ok(()),
                Err(error) => Err(failure(Code::Store, error.to_string()).hint(DISK_FAILED)),
            })
        };
        work(&*ctx.executor, WorkLane::Bulk, job).await.map_err(|_| stopping())??;
    }
    Ok(())
}
