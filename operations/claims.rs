//! The caller's own claims: listing them, moving one to another root, and retrying failed replicas.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    self, CidRequest, ClaimList, ClaimLsRequest, Handles, OwnClaim, PinAddRequest,
    PinClaimsRequest, PinInfo, PinRmRequest, PinStatusKind, PinUpdateRequest, PinWaitRequest,
};
use ipfs_kit_core::pin::{ReplicaState, direct};
use ipfs_kit_core::query;

use super::{Caller, Operations, failure};

/// Attempts of `pin.recover`, which competes with the leader's own repairs.
const RECOVER_ATTEMPTS: u32 = 3;

impl Handles<ops::PinClaims, Caller> for Operations {
    async fn handle(
        &self,
        request: PinClaimsRequest,
        caller: Caller,
    ) -> Result<ClaimList, Failure> {
        if self.parts.cluster.is_none() {
            let mut claims = self.standalone_claims(Some(&request.cid), caller).await?;
            claims.retain(|own| own.claim.name.starts_with(&request.prefix));
            return Ok(query::claim_list(claims.into_iter(), limits::PAGE_MAX));
        }
        let (owner, away) = (self.owner(caller)?, self.away());
        self.linearizable(|state| query::claims_on(state, &away, owner, &request)).await
    }
}

impl Handles<ops::ClaimLs, Caller> for Operations {
    async fn handle(&self, request: ClaimLsRequest, caller: Caller) -> Result<ClaimList, Failure> {
        if request.cids.len() > limits::PAGE_MAX {
            let message = format!("a listing can name at most {} roots", limits::PAGE_MAX);
            return Err(failure(Code::TooLarge, message).hint("send several requests"));
        }
        if self.parts.cluster.is_none() {
            let claims = self.standalone_claims(None, caller).await?;
            return Ok(query::newest_matching(claims.into_iter(), &request));
        }
        let (owner, away) = (self.owner(caller)?, self.away());
        self.linearizable(|state| query::claims_by_time(state, &away, owner, &request)).await
    }
}

impl Handles<ops::PinRecover, Caller> for Operations {
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<PinInfo, Failure> {
        let mut pin = self.pin_status(request.clone(), caller).await?;
        if self.parts.cluster.is_none() {
            let root: Cid = direct::scope(&pin.cid, pin.direct).into();
            self.fetch_whole(&root, &pin.metadata).await?;
            return self.pin_status(request, caller).await;
        }
        for attempt in 1..=RECOVER_ATTEMPTS {
            let failed = failed_holders(&pin);
            if failed.is_empty() {
                break;
            }
            // A new assignment makes a holder start again.
            let (cid, revision) = (pin.cid.clone(), pin.revision);
            let again = Op::Reassign { cid, revision, add: failed.clone(), remove: failed };
            let is_done = match self.submit_to_see(again, caller.anew()).await {
                Err(error) if error.code == Code::Conflict && attempt < RECOVER_ATTEMPTS => false,
                result => result.map(|()| true)?,
            };
            pin = self.pin_status(request.clone(), caller).await?;
            if is_done {
                break;
            }
        }
        Ok(pin)
    }
}

fn failed_holders(pin: &PinInfo) -> Vec<NodeId> {
    let failed = pin.replicas.iter().filter(|it| matches!(it.state, ReplicaState::Failed { .. }));
    failed.map(|replica| replica.node).collect()
}

impl Handles<ops::PinUpdate, Caller> for Operations {
    async fn handle(&self, request: PinUpdateRequest, caller: Caller) -> Result<PinInfo, Failure> {
        let PinUpdateRequest { from, to, name, new_name, expires_in_ms, unpin } = request;
        let OwnClaim { claim, metadata, .. } = self.claim_to_update(&from, name, caller).await?;
        let new = PinAddRequest {
            name: new_name.unwrap_or_else(|| claim.name.clone()),
            replicas_min: Some(claim.replicas_min),
            replicas_max: Some(claim.replicas_max),
            expires_in_ms,
            expires_ms: claim.expires_ms.filter(|_| expires_in_ms.is_none()),
            metadata,
            constraint: claim.constraint,
            direct: claim.direct,
            ..PinAddRequest::of(to.clone())
        };
        let new_name = new.name.clone();
        self.protect_local_content(Box::new(new.clone())).await?;
        let pin = self.ask_for::<ops::PinAdd>(new, caller).await?;
        // On a standalone node, callers without a named user have one pin for a root, whatever its name.
        let is_replaced = from == to && (new_name == claim.name || pin.claims.is_empty());
        if !unpin || is_replaced {
            return Ok(pin);
        }
        let pin = self.wait_for_minimum(pin, &new_name, caller).await?;
        let old = PinRmRequest { name: Some(claim.name), ..PinRmRequest::of(from) };
        self.ask_for::<ops::PinRm>(old, caller).await?;
        Ok(pin)
    }
}

impl Operations {
    async fn claim_to_update(
        &self,
        cid: &Cid,
        name: Option<String>,
        caller: Caller,
    ) -> Result<OwnClaim, Failure> {
        let request =
            PinClaimsRequest { cid: cid.clone(), prefix: name.clone().unwrap_or_default() };
        let mut claims = self.ask_for::<ops::PinClaims>(request, caller).await?.items;
        claims.retain(|own| name.as_ref().is_none_or(|name| *name == own.claim.name));
        if claims.len() > 1 {
            return Err(failure(Code::Usage, format!("you have several claims on {cid}"))
                .hint("specify the name of the claim to update; `pin.status` shows them"));
        }
        claims.pop().ok_or_else(|| {
            failure(Code::NotFound, format!("you have no such claim on {cid}"))
                .hint("`pin.status` lists the claims on a root and their owners")
        })
    }

    /// Waits until the caller's claim has its minimum number of replicas.
    async fn wait_for_minimum(
        &self,
        mut pin: PinInfo,
        name: &str,
        caller: Caller,
    ) -> Result<PinInfo, Failure> {
        let owner = self.owner(caller)?;
        loop {
            let (replicas, needed, status) = match pin.claim(owner, name) {
                Some(claim) => (claim.copies, claim.replicas_min, claim.status),
                None => (pin.replicas_live, pin.replicas_min, pin.status),
            };
            if replicas >= needed {
                return Ok(pin);
            }
            if status == PinStatusKind::Failed {
                let message = format!("{} is pinned, but every holder has failed", pin.cid);
                return Err(failure(Code::Replication, message)
                    .hint("the old pin was kept; `pin.status` shows the reasons"));
            }
            pin = self.pin_wait(PinWaitRequest::after(&pin), caller).await?;
        }
    }
}
