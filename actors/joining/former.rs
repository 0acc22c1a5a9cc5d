//! The claims that this member has left of its standalone state.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::holdings::Label;
use ipfs_kit_core::claim::{Claim, Owner, Which};
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{self, Nothing};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::Context;
use ipfs_kit_handlers::joining::commit_former;
use ipfs_kit_handlers::offers::forget_offers;

/// Pins or rows that are moved together.
pub(crate) const MOVED_AT_ONCE: usize = 256;
const EXPIRY_PAUSE: Duration = Duration::from_millis(10);

/// The next roots that have a claim that `is_meant`, each with the oldest such claim.
pub(crate) fn claims_after(
    ctx: &Context,
    after: Option<&Cid>,
    is_meant: impl Fn(Owner) -> bool,
) -> Vec<(Cid, Claim)> {
    let page = ctx.former_state(|state| {
        let first = |root: Cid| {
            state.claims(&root).into_iter().find(|it| is_meant(it.owner)).map(|claim| (root, claim))
        };
        state.pins_after(after).filter_map(|pin| first(pin.cid())).take(MOVED_AT_ONCE).collect()
    });
    page.unwrap_or_default()
}

/// As on a standalone node, it does not follow a large jump of the clock.
fn own_time_ms(ctx: &Context) -> u64 {
    ctx.former.as_ref().map_or(0, |it| it.handle.time(NodeId::FIRST, ctx.clock.wall_ms()).stamp_ms)
}

/// Ends the claims whose time has come, also those that the cluster refuses.
pub(crate) async fn expire(ctx: &Context) -> Result<(), Failure> {
    let Some(log) = &ctx.former else { return Ok(()) };
    while log.handle.state.read(ClusterState::next_expiry_ms).is_some() && log.is_expiry_due() {
        commit_former(ctx, vec![Op::Expire]).await?;
        tokio::time::sleep(EXPIRY_PAUSE).await;
    }
    Ok(())
}

/// Its label, and its remaining time in milliseconds.
pub(crate) fn label_of(ctx: &Context, claim: &Claim) -> (Label, Option<u64>) {
    let Claim { name, metadata, created_ms, expires_ms, .. } = claim.clone();
    let now_ms = own_time_ms(ctx);
    (
        Label { name, metadata, created_ms },
        expires_ms.map(|at_ms| at_ms.saturating_sub(now_ms).max(1)),
    )
}

pub(crate) async fn cluster_time_ms(ctx: &Context) -> Result<u64, Failure> {
    Ok(match ctx.level().has(Feature::GuardedTime) {
        true => ctx.ask::<ops::ClusterTime>(Nothing {}).await?.now_ms,
        false => ctx.now_committed_ms().max(ctx.view().read(View::clock_ms)),
    })
}

pub(crate) fn offer_key(root: &Cid, claim: &Claim) -> String {
    format!("claim/{root}/{}", claim.id.0)
}

pub(crate) async fn release(ctx: &Context, claims: Vec<(Cid, Claim)>) -> Result<(), Failure> {
    if claims.is_empty() {
        return Ok(());
    }
    let forget = forget_offers(ctx, claims.iter().map(|(root, claim)| offer_key(root, claim)));
    let release = |(cid, claim): (Cid, Claim)| Op::Release {
        cid,
        owner: claim.owner,
        which: Which::Numbered(claim.id),
    };
    commit_former(ctx, claims.into_iter().map(release).chain([forget]).collect()).await
}
