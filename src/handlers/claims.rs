//! The caller's own claims: listing them, changing one, moving one to another root, and retrying failed replicas.

pub mod untyped;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::claim::Source;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::ops::{
    self, CidRequest, ClaimList, ClaimLsRequest, Handles, OwnClaim, PinAddRequest,
    PinClaimsRequest, PinInfo, PinSetRequest, PinStatusKind, PinUpdateRequest, PinWaitRequest,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::pin::network::PUBLIC_KEY;
use ipfs_kit_core::{limits, query};

use crate::claims::untyped::untyped_claims;
use crate::here::protect_local_content;
use crate::pins::{pin_status, pin_wait, retry_layouts};
use crate::private::pins::own_form;
use crate::refusals::not_leader;
use crate::replica_wait::failure_reasons;
use crate::{Caller, Context, failure};

/// Attempts of `pin.recover`, which competes with the leader's own repairs.
const RECOVER_ATTEMPTS: u32 = 3;

impl Handles<ops::PinClaims, Caller> for Context {
    async fn handle(
        &self,
        request: PinClaimsRequest,
        caller: Caller,
    ) -> Result<ClaimList, Failure> {
        let (owner, away) = (self.owner(caller)?, self.away());
        self.linearizable(|state| query::claims_on(state, &away, owner, &request)).await
    }
}

impl Handles<ops::ClaimLs, Caller> for Context {
    async fn handle(&self, request: ClaimLsRequest, caller: Caller) -> Result<ClaimList, Failure> {
        if request.cids.len() > limits::PAGE_MAX {
            let message = format!("a listing can name at most {} roots", limits::PAGE_MAX);
            return Err(failure(Code::TooLarge, message).hint("send several requests"));
        }
        let (owner, away) = (self.owner(caller)?, self.away());
        let (mut scan, state) = (query::ClaimScan::default(), self.consensus().state.clone());
        let index = self.linearizable(|state| state.index()).await?;
        loop {
            // A master that restarts or loses its role replaces the state.
            let step = state.read(|state| {
                (state.index() >= index).then(|| scan.step(state, &away, owner, &request))
            });
            match step.ok_or_else(not_leader)? {
                Some(list) => return Ok(list),
                None => tokio::task::yield_now().await,
            }
        }
    }
}

impl Handles<ops::PinRecover, Caller> for Context {
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<PinInfo, Failure> {
        let mut pin = pin_status(self, request.clone(), caller).await?;
        if !pin.layouts.is_empty() {
            retry_layouts(self, &pin.cid).await;
            pin = pin_status(self, request.clone(), caller).await?;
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
            pin = pin_status(self, request.clone(), caller).await?;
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

impl Handles<ops::PinUpdate, Caller> for Context {
    async fn handle(&self, request: PinUpdateRequest, caller: Caller) -> Result<PinInfo, Failure> {
        let PinUpdateRequest { from, to, name, new_name, expires_in_ms, unpin, source } = request;
        let old = claim_to_update(self, &from, name, source, caller).await?;
        // The removal would be refused only after the new claim was made.
        if unpin && old.claim.source() == Source::Site && old.claim.expires_ms.is_none() {
            return Err(failure(
                Code::Conflict,
                format!("{from} is a version of the {}", old.claim.name),
            )
            .hint("publish a new version instead"));
        }
        let to = own_form(self, &to.for_audience(from.audience().or(to.audience())), caller).await;
        let mut new = PinAddRequest { cid: to, expires_in_ms, ..old.request() };
        new.name = new_name.unwrap_or(new.name);
        new.expires_ms.take_if(|_| expires_in_ms.is_some());
        new.source = match new.source.is_automatic() {
            true => Source::Native,
            false => new.source.or_native(&new.name, new.expires()),
        };
        if source == Source::Kubo {
            // Kubo's pins are permanent, and its clients cannot ask to publish one.
            new.expires_ms = None;
            new.metadata.remove(PUBLIC_KEY);
        } else if source != new.source
            && from != new.cid
            && has_other_name(self, &new, caller).await?
        {
            // That claim was not named, and must stay.
            new.source = Source::Native;
        }
        protect_local_content(self, Box::new(new.clone())).await?;
        let pin = put_claim(self, new.clone(), caller).await?;
        let (has_one, new) =
            (new.source.is_one_per_root(), PinAddRequest { cid: pin.cid.clone(), ..new });
        if !unpin || from == new.cid && (has_one || new.name == old.claim.name) {
            return Ok(pin);
        }
        let dropped = pin.dropped.clone();
        wait_for_minimum(self, pin, &new, caller).await?;
        // Not a plain removal: a concurrent update may have moved the new claim meanwhile.
        let mut old = old.predecessor(None);
        old.has_successor = true;
        let pin = put_claim(self, PinAddRequest { replaces: Some(old), ..new }, caller).await?;
        Ok(PinInfo { dropped, ..pin })
    }
}

impl Handles<ops::PinSet, Caller> for Context {
    async fn handle(&self, request: PinSetRequest, caller: Caller) -> Result<PinInfo, Failure> {
        if request.no_expire && request.expires_in_ms.is_some() {
            let message = "expires_in_ms and no_expire are mutually exclusive".into();
            return Err(failure(Code::Usage, message).hint("give one of them"));
        }
        let read =
            || claim_to_update(self, &request.cid, request.name.clone(), Source::Native, caller);
        let mut old = read().await?;
        if old.claim.source().is_automatic() && old.claim.source() != Source::Task {
            let message =
                format!("the claim {:?} is changed and removed automatically", old.claim.name);
            return Err(
                failure(Code::Conflict, message).hint("make a claim of your own with `pin.add`")
            );
        }
        if untyped_claims(self, caller).is_some() {
            return Err(failure(Code::Conflict, "not all members support `pin.set` yet".into())
                .hint("upgrade the other members first; `cluster.programs` shows their versions"));
        }
        loop {
            let expected = old.options();
            let replaces = Some(old.predecessor(Some(expected.clone())));
            let new = PinAddRequest { replaces, ..request.applied_to(&old) };
            match self.ask_for::<ops::PinAdd>(new, caller).await {
                Err(error) if error.code == Code::Conflict => {
                    old = read().await?;
                    if old.options() == expected {
                        return Err(error);
                    }
                }
                set => return set.map(|pin| PinInfo { dropped: Vec::new(), ..pin }),
            }
        }
    }
}

/// `pin.add` for a user of this node, at any cluster version.
pub(crate) async fn put_claim(
    ctx: &Context,
    request: PinAddRequest,
    caller: Caller,
) -> Result<PinInfo, Failure> {
    match untyped_claims(ctx, caller) {
        Some(claims) => Box::pin(claims.add(request)).await,
        None => ctx.ask_for::<ops::PinAdd>(request, caller).await,
    }
}

/// Whether a request would rename a claim of the caller's.
async fn has_other_name(
    ctx: &Context,
    new: &PinAddRequest,
    caller: Caller,
) -> Result<bool, Failure> {
    let request = PinClaimsRequest { cid: new.cid.clone(), prefix: String::new() };
    let is_other = |own: &OwnClaim| own.claim.source() == new.source && own.claim.name != new.name;
    Ok(new.source.is_one_per_root()
        && ctx.ask_for::<ops::PinClaims>(request, caller).await?.items.iter().any(is_other))
}

async fn claim_to_update(
    ctx: &Context,
    cid: &Cid,
    name: Option<String>,
    preferred: Source,
    caller: Caller,
) -> Result<OwnClaim, Failure> {
    let request = PinClaimsRequest { cid: cid.clone(), prefix: name.clone().unwrap_or_default() };
    let mut claims = ctx.ask_for::<ops::PinClaims>(request, caller).await?.items;
    claims.retain(|own| name.as_ref().is_none_or(|name| *name == own.claim.name));
    let shared = ctx.consensus().state.read(|state| state.shared_claim(cid));
    if let Some(shared) = shared.filter(|_| name.is_none()) {
        // It hides the claims of follows.
        claims.retain(|own| own.claim.owner != shared.owner || own.claim.id == shared.id);
    } else if name.is_some() {
        claims.sort_by_key(|own| own.claim.source() != preferred);
        claims.truncate(1);
    }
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
    ctx: &Context,
    mut pin: PinInfo,
    claim: &PinAddRequest,
    caller: Caller,
) -> Result<(), Failure> {
    let owner = ctx.owner(caller)?;
    loop {
        let (replicas, needed, status) = match pin.claim_from(owner, claim.source, &claim.name) {
            Some(claim) => (claim.copies, claim.replicas_min, claim.status),
            None => (pin.replicas_live, pin.replicas_min, pin.status),
        };
        if replicas >= needed {
            return Ok(());
        }
        if status == PinStatusKind::Failed {
            let message = format!(
                "the pin of {} has failed with {replicas} of {needed} replicas ({})",
                pin.cid,
                failure_reasons(&pin)
            );
            return Err(failure(Code::Replication, message)
                .hint("the old pin was kept; `pin.status` shows the progress"));
        }
        let changed = pin_wait(ctx, PinWaitRequest::after(&pin), caller).await;
        pin = changed.map_err(|error| error.after_commit(&pin.cid))?;
    }
}
