//! What a caller sees of the pins and users' claims of a standalone node.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::holdings::Label;
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::accounts::standalone::{UserClaim, prefix};
use ipfs_kit_core::claim::{ClaimId, Owner};
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::metrics::PinTally;
use ipfs_kit_core::ops::{
    CidRequest, ClaimInfo, OwnClaim, PinInfo, PinLsRequest, PinPage, PinStatusKind, PinSummary,
};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::{limits, query};

use crate::content::size::kind_and_size;
use crate::own_pins::{own_pin_info, own_pin_ls, own_pin_status, own_pins_behind};
use crate::refusals::not_pinned;
use crate::user_claims::{user_claims, visible_user_claims};
use crate::{Caller, Context, failure};

/// A pin of this node as its only claim.
fn claim_info(id: ClaimId, owner: Owner, pin: &PinInfo) -> ClaimInfo {
    ClaimInfo {
        id,
        owner,
        name: pin.name.clone(),
        replicas_min: 1,
        replicas_max: 1,
        copies: pin.replicas_live,
        status: pin.status,
        constraint: Constraint::default(),
        expires_ms: None,
        created_ms: pin.created_ms,
        direct: pin.direct,
        source: None,
    }
}

fn own_claim(id: ClaimId, owner: Owner, pin: PinInfo) -> OwnClaim {
    let claim = claim_info(id, owner, &pin);
    let PinInfo { cid, metadata, size_bytes, .. } = pin;
    OwnClaim { cid, claim, metadata, size_bytes, holders: Vec::new() }
}

fn pin_of_claim(ctx: &Context, claim: &UserClaim) -> PinInfo {
    let UserClaim { cid, name, metadata, created_ms, size_bytes, .. } = claim.clone();
    let pin = own_pin_info(ctx, cid, Label { name, metadata, created_ms });
    PinInfo { size_bytes: Some(size_bytes), ..pin }
}

/// The union of users' claims on one root; `None` if there are none.
fn pin_of_claims(ctx: &Context, claims: &[UserClaim]) -> Option<PinInfo> {
    let info = |it: &UserClaim| claim_info(it.id, Owner::User(it.user), &pin_of_claim(ctx, it));
    Some(PinInfo {
        claims: claims.iter().take(limits::CLAIMS_SHOWN_MAX).map(info).collect(),
        claim_count: claims.len() as u64,
        direct: claims.iter().all(|claim| direct::is_direct(&claim.metadata)),
        ..pin_of_claim(ctx, claims.first()?)
    })
}

/// A root as far as named users claim it.
pub(crate) async fn user_pin(
    ctx: &Context,
    cid: &Cid,
    visibility: Visibility,
) -> Result<PinInfo, Failure> {
    let claims = visible_user_claims(ctx, Some(cid), visibility)?;
    let pin = pin_of_claims(ctx, &claims).ok_or_else(|| not_pinned(cid))?;
    let (kind, size_bytes) = kind_and_size(ctx, cid).await;
    Ok(PinInfo { kind, size_bytes: size_bytes.or(pin.size_bytes), ..pin })
}

/// Where the node has its own pin of a root, that is shown in place of users' claims.
pub(crate) async fn standalone_pin_status(
    ctx: &Context,
    request: CidRequest,
    caller: Caller,
) -> Result<PinInfo, Failure> {
    let visibility = caller.principal.visibility();
    if visibility.shows(Owner::Cluster) {
        match own_pin_status(ctx, request.clone()).await {
            Err(error) if error.code == Code::NotFound => {}
            own => return own,
        }
    }
    user_pin(ctx, &request.cid, visibility).await
}

pub(crate) async fn standalone_pin_ls(
    ctx: &Context,
    request: PinLsRequest,
    caller: Caller,
) -> Result<PinPage, Failure> {
    let visibility = caller.principal.visibility();
    let own = match visibility.shows(Owner::Cluster) {
        true => own_pin_ls(ctx, request.clone()).await?,
        false => PinPage { items: Vec::new(), next: None },
    };
    let mut claimed: BTreeMap<Cid, Vec<UserClaim>> = BTreeMap::new();
    for claim in visible_user_claims(ctx, None, visibility)? {
        let is_on_page = request.after.as_ref().is_none_or(|after| claim.cid > *after)
            && own.next.as_ref().is_none_or(|last| claim.cid <= *last);
        if is_on_page {
            claimed.entry(claim.cid.clone()).or_default().push(claim);
        }
    }
    if claimed.is_empty() {
        return Ok(own);
    }
    let part = request.name.unwrap_or_default();
    let named = claimed.values().filter(|claims| claims.iter().any(|it| it.name.contains(&part)));
    let pins = named.filter_map(|claims| pin_of_claims(ctx, claims));
    let pins = pins.filter(|pin| request.status.is_none_or(|status| status == pin.status));
    let all: BTreeMap<Cid, PinInfo> =
        pins.chain(own.items).map(|it| (it.cid.clone(), it)).collect();
    let limit = request.limit.unwrap_or(limits::PAGE_MAX).clamp(1, limits::PAGE_MAX);
    let next = if all.len() > limit { all.keys().nth(limit - 1).cloned() } else { own.next };
    Ok(PinPage { items: all.into_values().take(limit).collect(), next })
}

/// The pins that a caller can list, by state. Own pins are counted as they change, and only those that were found
/// incomplete are looked at. Users' claims are few, and are read.
pub async fn standalone_pin_summary(
    ctx: &Context,
    visibility: Visibility,
) -> Result<PinSummary, Failure> {
    let claims = visible_user_claims(ctx, None, visibility)?;
    let mut roots: BTreeSet<Cid> = claims.into_iter().map(|claim| claim.cid).collect();
    let mut total = roots.len();
    if visibility.shows(Owner::Cluster) {
        let (holdings, busy) = (&ctx.holdings, |reason: String| failure(Code::Busy, reason));
        let mut asked = roots.clone();
        ctx.holdings.incomplete.read(|known| asked.extend(known.keys().cloned()));
        total += holdings.own_count().await.map_err(busy)?;
        for (root, label) in holdings.held_of(asked.into_iter().collect()).await.map_err(busy)? {
            // A root that a user claims too counts once.
            if label.is_some() && !roots.insert(root) {
                total -= 1;
            }
        }
    }
    let statuses = roots.into_iter().map(|root| own_pin_info(ctx, root, Label::default()).status);
    let failed = statuses.filter(|status| *status == PinStatusKind::Failed).count() as u64;
    let pinned = (total as u64).saturating_sub(failed);
    let by_status = PinTally { pinned, failed, ..PinTally::default() };
    let mut summary = PinSummary { by_status, unavailable: failed, ..PinSummary::default() };
    for (owner, root) in ctx.records.read(|it| query::namespace_roots(it, visibility)) {
        if root.is_none_or(|root| own_pin_info(ctx, root, Label::default()).unavailable) {
            summary.unavailable_files.add(owner);
        }
    }
    Ok(summary)
}

/// The caller's claims on one root or on all.
pub(crate) async fn standalone_claims(
    ctx: &Context,
    cid: Option<&Cid>,
    caller: Caller,
) -> Result<Vec<OwnClaim>, Failure> {
    if let Some(user) = caller.principal.user() {
        let own = |it: &UserClaim| own_claim(it.id, Owner::User(user), pin_of_claim(ctx, it));
        return Ok(user_claims(ctx, &prefix(user, cid))?.iter().map(own).collect());
    }
    let labels: Vec<(Cid, Label)> = match cid {
        Some(cid) => {
            let label = ctx.holdings.label(cid).await;
            let label = label.map_err(|reason| failure(Code::Busy, reason))?;
            label.into_iter().map(|label| (cid.clone(), label)).collect()
        }
        None => all_own_pins(ctx).await?,
    };
    let pins = labels.into_iter().map(|(cid, label)| own_pin_info(ctx, cid, label));
    Ok(pins.map(|pin| own_claim(ClaimId::FIRST, Owner::Cluster, pin)).collect())
}

async fn all_own_pins(ctx: &Context) -> Result<Vec<(Cid, Label)>, Failure> {
    let mut all: Vec<(Cid, Label)> = Vec::new();
    loop {
        let after = all.last().map(|(cid, _)| cid.clone());
        let page = own_pins_behind(ctx, after, limits::PAGE_MAX).await?;
        if page.is_empty() {
            return Ok(all);
        }
        all.extend(page);
    }
}
