//! The one claim that this API keeps for each caller and CID.
//!
//! Pinning under a new name makes a new claim and then removes the earlier one. A request removes a claim only by its
//! id and after it has seen a newer one, so concurrent requests, on any members, always leave the newest.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_client::ipfs_cluster::{self, Pin, Time, UNNAMED, pin_name};
use ipfs_kit_core::claim::ClaimId;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, ClaimInfo, OwnClaim, PinAddRequest, PinClaimsRequest, PinInfo, PinRmRequest,
    PinUpdateRequest,
};

use crate::call::Call;
use crate::directory::Peers;
use crate::options::PinOptions;

/// The caller's claims, oldest first. There are several only during a change of name, or after an interrupted one.
async fn own(call: &Call, cid: &Cid) -> Result<Vec<OwnClaim>, Failure> {
    let request = PinClaimsRequest { cid: cid.clone(), prefix: UNNAMED.to_owned() };
    let mut claims = call.find::<ops::PinClaims>(request).await?.unwrap_or_default().items;
    claims.retain(|own| pin_name(&own.claim.name).is_some());
    claims.sort_by_key(|own| own.claim.id);
    Ok(claims)
}

fn not_own(cid: &Cid) -> Failure {
    Failure::new(Code::NotFound, format!("{cid} was not pinned through this API by this caller"))
        .hint("`pin.status` shows its claims, if it has any")
}

/// Removes the claim of this name; with `id`, only if it has not been made again since it was read.
async fn release(call: &Call, own: &OwnClaim, id: Option<ClaimId>) -> Result<(), Failure> {
    let name = Some(own.claim.name.clone());
    let request = PinRmRequest { name, id, ..PinRmRequest::of(own.cid.clone()) };
    let Err(failure) = call.find::<ops::PinRm>(request).await else { return Ok(()) };
    // The same code means a missing scope, and that another request has removed the claim while others remain.
    if failure.code == Code::NotPermitted {
        let left = self::own(call, &own.cid).await?;
        if left.iter().all(|it| it.claim.id != own.claim.id) {
            return Ok(());
        }
    }
    Err(failure)
}

/// Whether `new` keeps every block that `old` does.
fn covers(new: &OwnClaim, old: &OwnClaim) -> bool {
    old.claim.direct || !new.claim.direct
}

/// Makes a claim again with the same options, which gives it the highest id.
async fn recreate(call: &Call, own: &OwnClaim) -> Result<(), Failure> {
    release(call, own, Some(own.claim.id)).await?;
    let request = PinAddRequest {
        name: own.claim.name.clone(),
        replicas_min: Some(own.claim.replicas_min),
        replicas_max: Some(own.claim.replicas_max),
        expires_ms: own.claim.expires_ms,
        metadata: own.metadata.clone(),
        constraint: own.claim.constraint.clone(),
        direct: own.claim.direct,
        ..PinAddRequest::of(own.cid.clone())
    };
    call.run::<ops::PinAdd>(request).await.map(drop)
}

/// Leaves the caller with the claim named `kept`, or with that of a concurrent request.
pub(crate) async fn remove_others(call: &Call, cid: &Cid, kept: &str) -> Result<(), Failure> {
    let mut claims = own(call, cid).await?;
    let Some(at) = claims.iter().position(|own| own.claim.name == kept) else { return Ok(()) };
    // A claim keeps its id when it is updated, so one that an interrupted request has left may be newer.
    if claims[at + 1..].iter().any(|newer| covers(newer, &claims[at])) {
        recreate(call, &claims[at]).await?;
        claims = own(call, cid).await?;
    }
    let Some(at) = claims.iter().position(|own| own.claim.name == kept) else { return Ok(()) };
    for older in &claims[..at] {
        if covers(&claims[at], older) {
            release(call, older, Some(older.claim.id)).await?;
        }
    }
    Ok(())
}

/// A direct pin must not replace a recursive one, whose other blocks would then be deleted.
async fn check_not_recursive(call: &Call, cid: &Cid) -> Result<(), Failure> {
    if own(call, cid).await?.iter().any(|own| !own.claim.direct) {
        return Err(Failure::new(Code::Conflict, format!("{cid} is already pinned recursively"))
            .hint("unpin it first"));
    }
    Ok(())
}

/// Makes or updates the caller's claim. It is committed when this returns, and its replicas follow.
pub(crate) async fn pin(call: &Call, cid: &Cid, options: PinOptions) -> Result<PinInfo, Failure> {
    if options.is_direct {
        check_not_recursive(call, cid).await?;
    }
    let name = options.name.clone();
    let info = call.run::<ops::PinAdd>(options.into_request(cid.clone())).await?;
    if info.claim_count > 1 {
        remove_others(call, cid, &name).await?;
    }
    Ok(info)
}

/// Pins `to` with the options of the caller's claim on `from`, which stays.
pub(crate) async fn update(
    call: &Call,
    from: &Cid,
    to: &Cid,
    options: &PinOptions,
) -> Result<PinInfo, Failure> {
    options.check_for_update()?;
    let earlier = ipfs_cluster::current(own(call, from).await?).ok_or_else(|| not_own(from))?.claim;
    if earlier.direct {
        check_not_recursive(call, to).await?;
    }
    let earlier = earlier.name;
    let name = if options.name == UNNAMED { earlier.clone() } else { options.name.clone() };
    let request = PinUpdateRequest {
        from: from.clone(),
        to: to.clone(),
        name: Some(earlier),
        new_name: Some(name.clone()),
        expires_in_ms: options.expires_in_ms,
        unpin: false,
    };
    let info = call.run::<ops::PinUpdate>(request).await?;
    if info.claim_count > 1 {
        remove_others(call, to, &name).await?;
    }
    Ok(info)
}

/// Removes the caller's claim.
pub(crate) async fn unpin(call: &Call, cid: &Cid) -> Result<(), Failure> {
    let claims = own(call, cid).await?;
    if claims.is_empty() {
        return Err(not_own(cid));
    }
    for claim in &claims {
        release(call, claim, None).await?;
    }
    Ok(())
}

/// A pin with the options of the caller's claim or, if there is none, with the union of all claims.
pub(crate) async fn describe(call: &Call, peers: &Peers, info: &PinInfo) -> Result<Pin, Failure> {
    let mut pin = Pin::of(info);
    let may_have_own = info.claim_count > info.claims.len() as u64
        || info.claims.iter().any(|claim| pin_name(&claim.name).is_some());
    if let [only] = info.claims.as_slice() {
        // The pin has this claim's metadata, but its other options include those of claims that the caller may not see.
        take_options(&mut pin, only);
    } else if info.claim_count > 1 && may_have_own {
        let current = ipfs_cluster::current(own(call, &info.cid).await?);
        if let Some(OwnClaim { claim, metadata, .. }) = current {
            take_options(&mut pin, &claim);
            pin.set_metadata(metadata);
        }
    }
    if !pin.is_everywhere() {
        pin.allocations = Some(peers.holders(info));
    }
    Ok(pin)
}

fn take_options(pin: &mut Pin, claim: &ClaimInfo) {
    pin.name = pin_name(&claim.name).unwrap_or(&claim.name).to_owned();
    (pin.replication_factor_min, pin.replication_factor_max) =
        ipfs_cluster::factors(claim.replicas_min, claim.replicas_max);
    (pin.expire_at, pin.timestamp) = (Time(claim.expires_ms), Time(Some(claim.created_ms)));
    pin.set_direct(claim.direct);
}
