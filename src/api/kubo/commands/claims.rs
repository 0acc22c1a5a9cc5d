//! The one claim that this API keeps for each caller and CID.
//!
//! A standalone node has no claims, but one pin for a CID, which all interfaces share.

use ipfs_kit_content::cid::empty_directory;
use ipfs_kit_interface::{Failure, PutOptions};
use ipfs_kit_model::claim::kubo::{self, UNNAMED, pin_name};
use ipfs_kit_model::claim::{Owner, Source};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{
    self, CidRequest, ClaimInfo, Nothing, PinAddRequest, PinClaimsRequest, PinInfo, PinRmRequest,
    PinStatusKind, PinWaitRequest,
};

use crate::call::Call;
use crate::error::{Error, failed};

/// The name of the claim for a pin of this name.
pub(super) fn claim_name(name: &str) -> Result<String, Error> {
    kubo::claim_name(name).ok_or_else(|| {
        failed(format!("pin name is {} bytes (max {} bytes)", name.len(), kubo::NAME_BYTES_MAX))
    })
}

/// The name that a pin has in listings.
pub(super) fn shown_name(pin: &PinInfo) -> &str {
    let own = pin.claims.iter().rfind(|claim| claim.source() == Source::Kubo);
    let name = own.map_or(&pin.name, |claim| &claim.name);
    pin_name(name).filter(|_| own.is_some() || pin.claims.is_empty()).unwrap_or(name)
}

/// A claim that the caller has made through this API.
pub(super) struct Own {
    /// `None` stands for the one pin of a standalone node.
    pub(super) name: Option<String>,
    pub(super) is_direct: bool,
}

pub(super) async fn status(call: &Call, cid: &Cid) -> Result<Option<PinInfo>, Error> {
    match call.run::<ops::PinStatus>(CidRequest { cid: cid.clone() }).await {
        Err(error) if error.is(Code::NotFound) => Ok(None),
        found => found.map(Some),
    }
}

async fn owner(call: &Call) -> Result<Owner, Error> {
    Ok(call.run::<ops::Whoami>(Nothing {}).await?.owner)
}

/// The caller's claims on a pin: at most one, unless a change of name was interrupted.
pub(super) async fn own(call: &Call, pin: &PinInfo) -> Result<Vec<Own>, Error> {
    if pin.claims.is_empty() {
        return Ok(vec![Own { name: None, is_direct: pin.direct }]);
    }
    let is_kubos = |claim: &ClaimInfo| claim.source() == Source::Kubo;
    let claims: Vec<ClaimInfo> = if pin.claim_count > pin.claims.len() as u64 {
        // The pin shows only its oldest claims.
        let request = PinClaimsRequest { cid: pin.cid.clone(), prefix: UNNAMED.to_owned() };
        let listed = call.run::<ops::PinClaims>(request).await?;
        listed.items.into_iter().map(|own| own.claim).collect()
    } else if pin.claims.iter().any(is_kubos) {
        let owner = owner(call).await?;
        pin.claims.iter().filter(|claim| claim.owner == owner).cloned().collect()
    } else {
        Vec::new()
    };
    let claims = claims.into_iter().filter(is_kubos);
    Ok(claims.map(|claim| Own { name: Some(claim.name), is_direct: claim.direct }).collect())
}

/// Sees to it that the holders of a new pin need no source that the caller does not expect.
pub(super) async fn prepare(call: &Call, cid: &Cid, direct: bool) -> Result<(), Error> {
    if let Some(block) = empty_directory(&cid.to_cid()) {
        // Reads find it even if no member stores it.
        let options = PutOptions {
            input_codec: None,
            codec: "raw".into(),
            hash: "sha2-256".into(),
            pin: false,
            lease: true,
        };
        match call.node().put(block, options).await {
            // The `files` scope is enough to link it, if it is stored.
            Err(failure) if failure.code != Code::NotPermitted => return Err(failure.into()),
            _ => {}
        }
    }
    if call.is_offline() && !direct { call.check_complete(cid).await } else { Ok(()) }
}

/// Makes or updates the caller's claim, and waits for its minimum number of replicas.
pub(super) async fn pin(call: &Call, cid: &Cid, name: &str, direct: bool) -> Result<(), Error> {
    if direct
        && let Some(pin) = status(call, cid).await?
        && !pin.direct
        && own(call, &pin).await?.iter().any(|claim| !claim.is_direct)
    {
        return Err(failed(format!("{cid} already pinned recursively")));
    }
    prepare(call, cid, direct).await?;
    let request = PinAddRequest {
        name: name.to_owned(),
        direct,
        source: Source::Kubo,
        ..PinAddRequest::of(cid.clone())
    };
    wait(call, call.run::<ops::PinAdd>(request).await?, name).await
}

/// Waits until the caller's claim has its minimum number of replicas.
pub(super) async fn wait(call: &Call, mut pin: PinInfo, name: &str) -> Result<(), Error> {
    let cid = pin.cid.clone();
    let owner = match pin.claims.first() {
        Some(only) if pin.claim_count == 1 => only.owner,
        Some(_) => owner(call).await?,
        None => Owner::Cluster,
    };
    loop {
        let (replicas, needed, status) = match pin.claim_from(owner, Source::Kubo, name) {
            Some(claim) => (claim.copies, claim.replicas_min, claim.status),
            None => (pin.replicas_live, pin.replicas_min, pin.status),
        };
        if replicas >= needed {
            return Ok(());
        }
        if status == PinStatusKind::Failed {
            let message =
                format!("the pin of {cid} has failed with {replicas} of {needed} replicas");
            let hint = "the pin stays and is retried; `ipfs-kit pin status` shows the reasons";
            return Err(Failure::new(Code::Replication, message).hint(hint).into());
        }
        let changed =
            ipfs_kit_interface::run::<ops::PinWait>(call.node(), PinWaitRequest::after(&pin)).await;
        pin = changed.map_err(|error| error.after_commit(&cid))?;
    }
}

/// Removes the caller's claim. Without `recursive`, only a direct one.
pub(super) async fn unpin(call: &Call, cid: &Cid, recursive: bool) -> Result<(), Error> {
    // ipfs-cluster and others match this text.
    let not_pinned = || failed("not pinned or pinned indirectly");
    let pin = status(call, cid).await?.ok_or_else(not_pinned)?;
    let claims = own(call, &pin).await?;
    if !recursive && claims.iter().any(|claim| !claim.is_direct) {
        return Err(failed(format!("{cid} is pinned recursively")));
    }
    let not_own = || {
        failed(format!(
            "{cid} was not pinned through this API; `ipfs-kit pin status` shows its claims"
        ))
    };
    if claims.is_empty() {
        return Err(not_own());
    }
    let source = (!pin.claims.is_empty()).then_some(Source::Kubo);
    let request = PinRmRequest { source, direct: !recursive, ..PinRmRequest::of(cid.clone()) };
    match call.run::<ops::PinRm>(request).await {
        Err(error) if error.is(Code::NotFound) => Err(not_own()),
        removed => removed.map(drop),
    }
}
