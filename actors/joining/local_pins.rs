//! Lists and removes the pins that are not the cluster's yet. It may refuse one permanently, as with a denied root.

use std::collections::BTreeMap;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    self, CidRequest, Handles, LocalPin, LocalPinPage, LocalPinsRequest, Nothing,
};
use ipfs_kit_handlers::joining::pause_handover;
use ipfs_kit_handlers::{Caller, failure};

use crate::Joining;
use crate::former::{MOVED_AT_ONCE, claims_after, release};

impl Handles<ops::PinLocalLs, Caller> for Joining {
    async fn handle(
        &self,
        LocalPinsRequest { after }: LocalPinsRequest,
        _: Caller,
    ) -> Result<LocalPinPage, Failure> {
        let claims = claims_after(&self.ctx, after.as_ref(), |owner| owner != Owner::Files);
        let mut names = BTreeMap::from_iter(claims.into_iter().map(|(cid, it)| (cid, it.name)));
        let own = self.ctx.holdings.own(after, String::new(), MOVED_AT_ONCE).await;
        let own = own.map_err(|reason| failure(Code::Busy, reason))?;
        names.extend(own.into_iter().map(|(cid, label)| (cid, label.name)));
        let items: Vec<_> = names
            .into_iter()
            .take(MOVED_AT_ONCE)
            .map(|(cid, name)| LocalPin { cid, name })
            .collect();
        Ok(LocalPinPage { next: items.get(MOVED_AT_ONCE - 1).map(|it| it.cid.clone()), items })
    }
}

impl Handles<ops::PinLocalRm, Caller> for Joining {
    async fn handle(&self, CidRequest { cid }: CidRequest, _: Caller) -> Result<Nothing, Failure> {
        let (ctx, _paused) = (&self.ctx, pause_handover(&self.ctx).await?);
        let mut claims = ctx.former_state(|state| state.claims(&cid)).unwrap_or_default();
        claims.retain(|claim| claim.owner != Owner::Files);
        if ctx.holdings.label(&cid).await.map_err(|reason| failure(Code::Busy, reason))?.is_some() {
            ctx.holdings.disown(&cid).await.map_err(|reason| failure(Code::Store, reason))?;
        } else if claims.is_empty() {
            return Err(failure(Code::NotFound, format!("{cid} has no local pin on this node"))
                .hint("`pin.rm` removes other pins"));
        }
        release(ctx, claims.into_iter().map(|claim| (cid.clone(), claim)).collect()).await?;
        tracing::info!(%cid, "a local pin was removed");
        Ok(Nothing {})
    }
}
