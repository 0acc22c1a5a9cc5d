//! Renaming, replacing and removing by source where no single command does it: in a cluster
//! whose version has no typed claims. The node that received the request takes the steps, since the leader may be older.
//!
//! A claim is removed only by its id and after its successor was seen, so concurrent requests always leave one.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::claim::options::Predecessor;
use ipfs_kit_core::claim::{REPLACED_PREFIX, REPLACED_TTL_MS, Source};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{
    self, CidRequest, ClaimLsRequest, Erased, OwnClaim, PinAddRequest, PinClaimsRequest, PinInfo,
    PinRemoved, PinRmRequest,
};

use crate::refusals::not_pinned;
use crate::{Caller, Context, failure};

/// The claims of one caller of this node.
pub struct Untyped<'a> {
    pub ctx: &'a Context,
    pub caller: Caller,
}

impl Untyped<'_> {
    /// Runs any operation.
    pub async fn run(&self, name: &'static str, mut request: Erased) -> Result<Erased, Failure> {
        // Boxed, so that other operations do not carry these futures.
        let pin = request.downcast_ref::<PinAddRequest>().cloned();
        if let Some(pin) = pin {
            return Ok(Box::new(Box::pin(self.add(pin)).await?));
        }
        let removal = request.downcast_ref::<PinRmRequest>().cloned();
        if let Some(removal) = removal.filter(|it| it.needs_filter() && !it.all) {
            return Ok(Box::new(Box::pin(self.remove(removal)).await?));
        }
        if let Some(ClaimLsRequest { source, prefix, .. }) = request.downcast_mut() {
            // An older master refuses the field, and the prefix selects the same claims there.
            source.take_if(|it| *it != Source::Native && *it == Source::implied(prefix, false));
        }
        self.ctx.services()?.route(name, request, self.caller).await
    }

    /// `pin.add`.
    pub async fn add(&self, mut request: PinAddRequest) -> Result<PinInfo, Failure> {
        let is_batch = Source::implied(&request.name, true) == Source::TaskBatch;
        if is_batch && !request.source.is_task() {
            let message = format!("older members would unpin {:?} with that task", request.name);
            return Err(failure(Code::Conflict, message)
                .hint("use another name until all members are upgraded"));
        }
        match request.replaces.take() {
            Some(old) => self.replace(&old, &request).await,
            None => self.upsert(&request).await,
        }
    }

    async fn upsert(&self, request: &PinAddRequest) -> Result<PinInfo, Failure> {
        let PinAddRequest { cid, source, .. } = request;
        let is_recursive = |own: &OwnClaim| !own.claim.direct;
        if source.is_one_per_root()
            && request.direct
            && self.siblings(request).await?.iter().any(is_recursive)
        {
            let message = format!("{cid} is already pinned recursively");
            return Err(failure(Code::Conflict, message).hint("unpin it first"));
        }
        let pin = self.ctx.ask_for::<ops::PinAdd>(request.clone(), self.caller).await?;
        if !source.is_one_per_root() || pin.claim_count < 2 {
            return Ok(pin);
        }
        self.remove_earlier_names(request).await?;
        self.status(cid).await
    }

    /// Of a pin that this request has made.
    async fn status(&self, cid: &Cid) -> Result<PinInfo, Failure> {
        let pin = self.ctx.ask_for::<ops::PinStatus>(CidRequest { cid: cid.clone() }, self.caller);
        pin.await.map_err(|error| error.after_commit(cid))
    }

    /// Leaves the claim that the request has made, or that of a concurrent request.
    async fn remove_earlier_names(&self, request: &PinAddRequest) -> Result<(), Failure> {
        let covers = |new: &OwnClaim, old: &OwnClaim| old.claim.direct || !new.claim.direct;
        let is_made = |own: &OwnClaim| own.claim.name == request.name;
        let mut claims = self.siblings(request).await?;
        // A claim keeps its id when it is updated, so one that an interrupted request has left may be newer.
        if let Some(at) = claims.iter().position(is_made)
            && claims[at + 1..].iter().any(|newer| covers(newer, &claims[at]))
        {
            self.release(&claims[at]).await?;
            self.ctx.ask_for::<ops::PinAdd>(request.clone(), self.caller).await?;
            claims = self.siblings(request).await?;
        }
        let Some(at) = claims.iter().position(is_made) else { return Ok(()) };
        for older in &claims[..at] {
            if covers(&claims[at], older) {
                self.release(older).await?;
            }
        }
        Ok(())
    }

    /// If this fails, at least one of the two claims exists.
    async fn replace(&self, old: &Predecessor, new: &PinAddRequest) -> Result<PinInfo, Failure> {
        let (gone, has_successor) = (|| not_pinned(&old.cid), old.has_successor);
        let old = self.find(&old.cid, &old.name).await?.ok_or_else(gone)?;
        let pin =
            if has_successor { self.status(&new.cid).await? } else { self.upsert(new).await? };
        // Two requests may each replace the claim that the other makes.
        let _exclusive = self.ctx.claims_lock.lock().await;
        let made = self
            .find(&new.cid, &new.name)
            .await?
            .ok_or_else(|| not_pinned(&new.cid).after_commit(&new.cid))?;
        let released = match self.keep_blocks(&old, &made).await {
            // After an error the removal may still take effect, so the new claim stays.
            Ok(()) => self.release(&old).await?.ok_or_else(gone),
            Err(error) => Err(error),
        };
        if released.is_err() && !has_successor {
            // Its caller never learns the new request's ID.
            self.release(&made).await?;
        }
        released?;
        // The lock does not exclude requests to other members.
        match self.find(&new.cid, &new.name).await? {
            Some(_) => Ok(pin),
            None => self.upsert(new).await,
        }
    }

    /// Claims the old root for a while if the new one may still need its blocks.
    async fn keep_blocks(&self, old: &OwnClaim, new: &OwnClaim) -> Result<(), Failure> {
        if old.cid == new.cid || new.claim.copies >= new.claim.replicas_min {
            return Ok(());
        }
        let request = PinAddRequest {
            name: format!("{REPLACED_PREFIX}{}", old.claim.id.0),
            source: Source::Replaced,
            expires_in_ms: Some(REPLACED_TTL_MS),
            ..PinAddRequest::of(old.cid.clone())
        };
        match self.ctx.ask_for::<ops::PinAdd>(request, self.caller).await {
            // A root on the denylist cannot be claimed again, which must not prevent its replacement.
            Err(error) if error.code == Code::Denied => Ok(()),
            added => added.map(drop),
        }
    }

    async fn remove(&self, request: PinRmRequest) -> Result<PinRemoved, Failure> {
        let (filter, mut removed) = (request.filter(), None);
        for own in self.list(&request.cid, request.name.as_deref().unwrap_or_default()).await? {
            if filter.matches(own.claim.source(), &own.claim.name, own.claim.id, own.claim.direct) {
                removed = self.release(&own).await?.or(removed);
            }
        }
        removed.ok_or_else(|| not_pinned(&request.cid))
    }

    /// `None` if another request has removed the claim since it was read.
    async fn release(&self, own: &OwnClaim) -> Result<Option<PinRemoved>, Failure> {
        let (name, id) = (Some(own.claim.name.clone()), Some(own.claim.id));
        let request = PinRmRequest { name, id, ..PinRmRequest::of(own.cid.clone()) };
        match self.ctx.ask_for::<ops::PinRm>(request, self.caller).await {
            // The caller's scope was checked, so the second code means that only others claim the root.
            Err(error) if error.code == Code::NotFound || error.code == Code::NotPermitted => {
                Ok(None)
            }
            removed => removed.map(Some),
        }
    }

    /// The claims with the request's root and source, oldest first.
    async fn siblings(&self, request: &PinAddRequest) -> Result<Vec<OwnClaim>, Failure> {
        let api = request.name.split(':').next().unwrap_or_default();
        let mut claims = self.list(&request.cid, api).await?;
        claims.retain(|own| own.claim.source() == request.source);
        Ok(claims)
    }

    async fn find(&self, cid: &Cid, name: &str) -> Result<Option<OwnClaim>, Failure> {
        Ok(self.list(cid, name).await?.into_iter().find(|own| own.claim.name == name))
    }

    async fn list(&self, cid: &Cid, prefix: &str) -> Result<Vec<OwnClaim>, Failure> {
        let request = PinClaimsRequest { cid: cid.clone(), prefix: prefix.to_owned() };
        Ok(self.ctx.ask_for::<ops::PinClaims>(request, self.caller).await?.items)
    }
}

/// `None` if one command can rename or replace a claim.
pub fn untyped_claims(ctx: &Context, caller: Caller) -> Option<Untyped<'_>> {
    (!ctx.level().has(Feature::TypedClaims)).then_some(Untyped { ctx, caller })
}
