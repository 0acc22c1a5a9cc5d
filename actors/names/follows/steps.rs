//! Carries out the steps of a follow. Fetching happens outside the lock, so each step is checked again under it.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::Whole;
use ipfs_kit_core::claim::{Owner, Source};
use ipfs_kit_core::following::row::Follow;
use ipfs_kit_core::following::{Replication, Step, Versions};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, Handles, PinAddRequest, PinRmRequest};
use ipfs_kit_core::records::{Records, TableId};
use ipfs_kit_core::replicas::placement::Fleet;
use ipfs_kit_handlers::deny::check_not_denied;
use ipfs_kit_handlers::here::protect_root;
use ipfs_kit_handlers::pins::{Claimant, passed_over, plan_upsert};
use ipfs_kit_handlers::{Caller, Context};

use crate::Follows;
use crate::follows::{save_follow, stored_follow};

/// How often rows and claims are read while there are follows. These reads are local.
pub(crate) const POLL: Duration = Duration::from_secs(1);

/// The tables as this master has applied them, without asking a quorum.
pub(crate) fn applied_records<R>(ctx: &Context, look: impl FnOnce(Records<'_>) -> R) -> R {
    ctx.consensus().state.read(|state| look(state.records()))
}

/// `None` also for a row that this binary can't read, which it must not act on.
pub(crate) fn applied_follow(ctx: &Context, path: &str) -> Option<Follow> {
    let row = applied_records(ctx, |it| it.get(TableId::FOLLOWS, path).cloned())?;
    Follow::decode(&row.value).ok()
}

/// The state of one of a follow's versions.
pub(crate) fn replication(ctx: &Context, follow: &Follow, cid: Option<&Cid>) -> Replication {
    cid.map_or(Replication::Absent, |cid| {
        ctx.consensus().state.read(|state| Replication::of(state, cid, &follow.claim_name()))
    })
}

/// Refuses what `pin.add` would refuse.
pub(crate) fn check_followed_pin(ctx: &Context, pin: PinAddRequest) -> Result<(), Failure> {
    check_not_denied(ctx, &pin.cid)?;
    let consensus = ctx.consensus();
    let (now_ms, avoid) = (ctx.now_committed_ms(), passed_over(ctx));
    consensus.state.read(|state| {
        let fleet = Fleet::of(state);
        plan_upsert(ctx, pin, Claimant::CLUSTER, (state, &fleet), (now_ms, &avoid)).map(drop)
    })
}

/// On a standalone node, makes a version complete. In a cluster its holders do that, and this returns `None`.
pub(crate) async fn fetch_version(
    ctx: &Context,
    follow: &Follow,
    cid: &Cid,
) -> Result<Option<Whole>, Failure> {
    ctx.holders.fetch(ctx, &follow.pin(cid.clone()), Owner::Cluster).await
}

pub(crate) async fn claim_version(ctx: &Context, pin: PinAddRequest) -> Result<(), Failure> {
    protect_root(ctx, pin.cid.to_cid()).await?;
    let caller = ctx.leader_caller();
    <Context as Handles<ops::PinAdd, Caller>>::handle(ctx, pin, caller).await.map(drop)
}

async fn release_version(ctx: &Context, follow: &Follow, cid: &Cid) -> Result<(), Failure> {
    if replication(ctx, follow, Some(cid)) == Replication::Absent {
        return Ok(());
    }
    let request = PinRmRequest {
        name: Some(follow.claim_name()),
        source: Some(Source::Follow),
        ..PinRmRequest::of(cid.clone())
    };
    let caller = ctx.leader_caller();
    <Context as Handles<ops::PinRm, Caller>>::handle(ctx, request, caller).await.map(drop)
}

fn steps_of(ctx: &Context, follow: &Follow) -> Vec<Step> {
    let current = replication(ctx, follow, follow.versions.current());
    let pending = replication(ctx, follow, follow.versions.pending());
    follow.versions.steps(current, pending)
}

/// Takes steps until none is left, or until all that are left have failed.
pub(crate) async fn advance_follow(service: &Follows, path: &str) -> Result<(), Failure> {
    'next: while let Some(follow) = applied_follow(&service.ctx, path) {
        let mut failed = None;
        for step in steps_of(&service.ctx, &follow) {
            // Boxed, so that an idle follow does not carry a large future.
            match Box::pin(take_step(service, path, &follow, &step)).await {
                Ok(()) => continue 'next,
                Err(error) => failed = failed.or(Some(error)),
            }
        }
        return failed.map_or(Ok(()), Err);
    }
    Ok(())
}

/// Succeeds without effect if the step is no longer due.
async fn take_step(
    service: &Follows,
    path: &str,
    known: &Follow,
    step: &Step,
) -> Result<(), Failure> {
    let _proof = match step {
        Step::Release(_) => None,
        // Also before a promotion, because a pin that was already here may have lost blocks.
        Step::Pin(cid) | Step::Promote(cid) | Step::Keep(cid) => tokio::select! {
            biased;
            fetched = fetch_version(&service.ctx, known, cid) => fetched?,
            () = versions_change(&service.ctx, path, &known.versions) => return Ok(()),
        },
    };
    let _lock = service.follow_lock.lock().await;
    let Some((old, revision)) = stored_follow(&service.ctx, path).await? else { return Ok(()) };
    if !steps_of(&service.ctx, &old).contains(step) {
        return Ok(());
    }
    match step {
        Step::Pin(cid) => claim_version(&service.ctx, old.pin(cid.clone())).await?,
        Step::Promote(cid) => tracing::info!(%path, %cid, "a followed path has a new version"),
        Step::Release(cid) => release_version(&service.ctx, &old, cid).await?,
        Step::Keep(cid) => {
            let pin = PinAddRequest { name: old.kept_name(), ..old.pin(cid.clone()) };
            // A user's pin of a standalone node stays as it is, if it keeps as much.
            let shared = service.ctx.consensus().state.read(|state| state.shared_claim(cid));
            if shared.is_none_or(|it| it.is_direct() || it.expires_ms.is_some()) {
                claim_version(&service.ctx, pin).await?;
            }
        }
    }
    let mut follow = old.clone();
    follow.versions.done(step);
    follow.pin_error = None;
    if follow == old {
        return Ok(());
    }
    save_follow(service, path, &follow, revision, service.ctx.leader_caller()).await
}

/// Ends when the follow has other versions, so that an obsolete fetch does not delay the next one.
async fn versions_change(ctx: &Context, path: &str, known: &Versions) {
    while applied_follow(ctx, path).is_some_and(|it| it.versions == *known) {
        tokio::time::sleep(POLL).await;
    }
}
