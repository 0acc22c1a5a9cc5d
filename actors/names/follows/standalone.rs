//! The pins of follows on a standalone node, which has one pin for each root.
//!
//! A pin belongs to the follow whose claim name it has. A follow relies on any other pin of its root without changing
//! it, and a user who pins the root again takes the pin over. A direct pin keeps too little, so a follow replaces it.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::{Look, Whole};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::following::row::Follow;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::PinAddRequest;
use ipfs_kit_core::records::TableId;
use ipfs_kit_handlers::own_pins::{disown, inspect_dag, write_own_pin};
use ipfs_kit_handlers::{Context, failure};

/// The name of this node's own pin of a root, if there is one.
pub(crate) async fn own_pin_name(ctx: &Context, cid: &Cid) -> Result<Option<String>, Failure> {
    let label = ctx.holdings.label(cid).await;
    Ok(label.map_err(|reason| failure(Code::Busy, reason))?.map(|label| label.name))
}

/// The name of this node's own pin of a root, if that pin is recursive.
pub(crate) async fn recursive_pin_name(
    ctx: &Context,
    cid: &Cid,
) -> Result<Option<String>, Failure> {
    let complete = ctx.holdings.first_complete(vec![cid.clone()]).await;
    if complete.map_err(|reason| failure(Code::Busy, reason))?.is_none() {
        return Ok(None);
    }
    own_pin_name(ctx, cid).await
}

fn own_follows(ctx: &Context) -> Vec<Follow> {
    ctx.records.read(|records| {
        let rows = records.after(TableId::FOLLOWS, "");
        rows.filter_map(|row| Follow::decode(&row.value).ok()).collect()
    })
}

/// Pins a root, unless it has a recursive pin with another name.
pub(crate) async fn hold_unless_pinned(
    ctx: &Context,
    pin: PinAddRequest,
    whole: Whole,
) -> Result<(), Failure> {
    let _alone = ctx.own_labels.write().await;
    if recursive_pin_name(ctx, &pin.cid).await?.is_some_and(|name| name != pin.name) {
        return Ok(());
    }
    write_own_pin(ctx, whole, pin.name, pin.metadata).await
}

/// Gives a root a pin that no follow releases, unless a user has made a recursive one.
pub(crate) async fn keep_own(
    ctx: &Context,
    pin: PinAddRequest,
    whole: Whole,
) -> Result<(), Failure> {
    let _alone = ctx.own_labels.write().await;
    let name = recursive_pin_name(ctx, &pin.cid).await?;
    if name.is_some_and(|name| own_follows(ctx).iter().all(|it| it.claim_name() != name)) {
        return Ok(());
    }
    write_own_pin(ctx, whole, pin.name, pin.metadata).await
}

/// Removes a follow's pin of a root, or passes it to another follow that needs the root.
pub(crate) async fn release_own(ctx: &Context, follow: &Follow, cid: &Cid) -> Result<(), Failure> {
    let other = own_follows(ctx).into_iter().find(|it| it.versions.needs(cid));
    // Before the name is checked, because this may take long.
    let look = match other {
        Some(other) => Some((other.pin(cid.clone()), inspect_dag(ctx, cid).await?)),
        None => None,
    };
    let _alone = ctx.own_labels.write().await;
    if own_pin_name(ctx, cid).await? != Some(follow.claim_name()) {
        return Ok(());
    }
    match look {
        Some((pin, Look::Whole(whole))) => write_own_pin(ctx, whole, pin.name, pin.metadata).await,
        // The other follow fetches what is missing when it finds the root unpinned.
        Some((_, Look::Absent(_))) | None => disown(ctx, cid).await,
    }
}
