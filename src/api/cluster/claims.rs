//! The one claim that this API keeps for each caller and CID.

use ipfs_kit_client::ipfs_cluster::{self, Pin, Time, UNNAMED, pin_name};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::claim::Source;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{
    self, ClaimInfo, OwnClaim, PinClaimsRequest, PinInfo, PinRmRequest, PinUpdateRequest,
};

use crate::call::Call;
use crate::directory::Peers;
use crate::options::PinOptions;

async fn own(call: &Call, cid: &Cid) -> Result<Option<OwnClaim>, Failure> {
    let request = PinClaimsRequest { cid: cid.clone(), prefix: UNNAMED.to_owned() };
    Ok(ipfs_cluster::current(call.find::<ops::PinClaims>(request).await?.unwrap_or_default().items))
}

fn not_own(cid: &Cid) -> Failure {
    Failure::new(Code::NotFound, format!("{cid} was not pinned through this API by this caller"))
        .hint("`pin.status` shows its claims, if it has any")
}

/// Makes or updates the caller's claim. It is committed when this returns, and its replicas follow.
pub(crate) async fn pin(call: &Call, cid: &Cid, options: PinOptions) -> Result<PinInfo, Failure> {
    call.run::<ops::PinAdd>(options.into_request(cid.clone())).await
}

/// Pins `to` with the options of the caller's claim on `from`, which stays.
pub(crate) async fn update(
    call: &Call,
    from: &Cid,
    to: &Cid,
    options: &PinOptions,
) -> Result<PinInfo, Failure> {
    options.check_for_update()?;
    let earlier = own(call, from).await?.ok_or_else(|| not_own(from))?.claim.name;
    let name = if options.name == UNNAMED { earlier.clone() } else { options.name.clone() };
    let request = PinUpdateRequest {
        from: from.clone(),
        to: to.clone(),
        name: Some(earlier),
        new_name: Some(name),
        expires_in_ms: options.expires_in_ms,
        unpin: false,
        source: Source::IpfsCluster,
    };
    call.run::<ops::PinUpdate>(request).await
}

/// Removes the caller's claim.
pub(crate) async fn unpin(call: &Call, cid: &Cid) -> Result<(), Failure> {
    let request =
        PinRmRequest { source: Some(Source::IpfsCluster), ..PinRmRequest::of(cid.clone()) };
    if call.find::<ops::PinRm>(request).await?.ok_or_else(|| not_own(cid))?.claims_left > 0 {
        call.removals.note(cid.clone(), call.run::<ops::Whoami>(ops::Nothing {}).await?.owner);
    }
    Ok(())
}

/// If the caller has just removed its claim: what still keeps the pin.
pub(crate) async fn kept_by_others(call: &Call, info: &PinInfo) -> Result<Option<String>, Failure> {
    let owners = call.removals.owners(&info.cid);
    if owners.is_empty()
        || !owners.contains(&call.run::<ops::Whoami>(ops::Nothing {}).await?.owner)
        || own(call, &info.cid).await?.is_some()
    {
        return Ok(None);
    }
    let claims =
        Vec::from_iter(info.claims.iter().map(|it| format!("{:?} of {}", it.name, it.owner)));
    Ok(Some(format!("other claims keep the content: {}", claims.join(", "))))
}

/// A pin with the options of the caller's claim or, if there is none, with the union of all claims.
pub(crate) async fn describe(call: &Call, peers: &Peers, info: &PinInfo) -> Result<Pin, Failure> {
    let mut pin = Pin::of(info);
    let may_have_own = info.claim_count > info.claims.len() as u64
        || info.claims.iter().any(|claim| claim.source() == Source::IpfsCluster);
    if let [only] = info.claims.as_slice() {
        // The pin has this claim's metadata, but its other options include those of claims that the caller may not see.
        take_options(&mut pin, only);
    } else if info.claim_count > 1 && may_have_own {
        let current = own(call, &info.cid).await?;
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
