//! Making a DAG complete in this node's store, from sources outside the cluster.

use std::collections::BTreeMap;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::fetched::{TransferError, is_full};
use ipfs_kit_actors::content::guard::{Look, LookError, Whole};
use ipfs_kit_actors::content::incoming::Destination;
use ipfs_kit_actors::content::outside::Missed;
use ipfs_kit_actors::content::transfer::NEVER_OUTSIDE;
use ipfs_kit_actors::node::Parts;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_core::error_code::{Code, Reason};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::FetchSource;
use ipfs_kit_core::pin::network;

use crate::refusals::{DISK_FAILED, DISK_FULL, stopping, walk_failure};
use crate::{Context, failure};

/// Every block below a root is here, and durable; what is missing comes from outside if it can.
pub async fn fetch_whole(
    ctx: &Context,
    root: &Cid,
    metadata: &BTreeMap<String, String>,
) -> Result<Whole, Failure> {
    // Guards what is fetched, too.
    let _guard = ctx.guards.guard(root.to_cid());
    let mut look = inspect_dag(ctx, root).await?;
    let mut missed = Missed::default();
    if matches!(look, Look::Absent(_)) && ctx.outside.has_source_for(&root.to_cid()) {
        missed = bring(ctx, root, network::origins(metadata)).await?;
        look = inspect_dag(ctx, root).await?;
    }
    let absent = match look {
        Look::Whole(whole) => {
            ctx.outside.fetches.finish(whole.root());
            return Ok(whole);
        }
        Look::Absent(absent) => absent,
    };
    let message = format!("{absent}, a block of {root}, is not stored locally");
    if missed.is_uncertain() {
        let message = match missed.gateways.silent {
            0 => message,
            silent => format!("{message}; gateways without a valid response: {silent}"),
        } + &missed.network_text();
        return Err(failure(Code::Unavailable, message).hint("try again; the log has the cause"));
    }
    let absent = failure(Code::NotFound, message).reason(Reason::MissingBlock);
    if root.is_private() {
        return Err(absent.hint(format!("{NEVER_OUTSIDE}; add the files here, or pin it publicly")));
    }
    Err(absent.hint(
        "a standalone node can pin only content it can get: add the files here, \
         configure gateways that have them, set ipfs.network to local or public, or join a cluster",
    ))
}

/// [`inspect_dag`] for an upload. A private one may link to public content, of which it gets its own copy.
pub(crate) async fn inspect_import(ctx: &Context, root: &Cid) -> Result<Look, Failure> {
    let look = inspect_dag(ctx, root).await?;
    if root.is_private() && matches!(look, Look::Absent(_)) && ctx.is_trusted(ctx.local_caller()) {
        let _guard = ctx.guards.guard(root.to_cid());
        bring(ctx, root, Vec::new()).await?;
        return inspect_dag(ctx, root).await;
    }
    Ok(look)
}

/// Looks whether everything below a root is here.
pub async fn inspect_dag(ctx: &Context, root: &Cid) -> Result<Look, Failure> {
    let guard = ctx.guards.guard(root.to_cid());
    let looked = work(&*ctx.executor, WorkLane::Bulk, move || guard.look()).await;
    looked.map_err(|_| stopping())?.map_err(|error| match error {
        LookError::Walk(error) => walk_failure(&error),
        LookError::Read(error) => failure(Code::Store, error.to_string()),
        LookError::Sync(error) if is_full(&error) => {
            failure(Code::Full, error.to_string()).hint(DISK_FULL)
        }
        LookError::Sync(error) => failure(Code::Store, error.to_string()),
    })
}

/// Fetches what is missing below a root from outside; says who was asked for a block that did not come.
async fn bring(ctx: &Context, root: &Cid, origins: Vec<String>) -> Result<Missed, Failure> {
    let Parts { blocks, executor, outside, .. } = &ctx.parts;
    let root = root.to_cid();
    let progress = &outside.fetches.start(root, FetchSource::Outside);
    let to = Destination { blocks, executor: &**executor, progress };
    let (_, missed) =
        outside.bring(&root, &root, origins, to, None).await.map_err(|error| match error {
            TransferError::Store { full: true, reason } => {
                failure(Code::Full, reason).hint(DISK_FULL)
            }
            TransferError::Store { reason, .. } => failure(Code::Store, reason).hint(DISK_FAILED),
            TransferError::Stopping => failure(Code::Busy, error.to_string()),
            TransferError::NotFound { .. } => failure(Code::Unavailable, error.to_string()),
            other => failure(Code::Content, other.to_string()),
        })?;
    Ok(missed)
}
