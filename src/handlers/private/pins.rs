//! Private pins. To the state, the private and the public pin of a CID are two pins with different roots.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::outside::remotes::PrivateRoot;
use ipfs_kit_content::cid::versions;
use ipfs_kit_core::claim::options::Predecessor;
use ipfs_kit_core::claim::{Claim, Source};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Audience, Cid};
use ipfs_kit_core::ops::PinAddRequest;
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::pin::network::PUBLIC_KEY;

use crate::private::roots::private_root;
use crate::private::{check_claimable, locate, own_audience, register};
use crate::{Caller, Context, Privacy, failure};

pub(super) fn audience_in_use(ctx: &Context, caller: Caller) -> Option<Audience> {
    let own = (!ctx.privacy(|privacy| privacy.is_unused())).then(|| own_audience(ctx, caller));
    own.flatten().filter(|own| ctx.privacy(|privacy| privacy.has(*own)))
}

/// The internal CID if only the caller's private content has this block, and otherwise the given one.
pub async fn own_form(ctx: &Context, cid: &Cid, caller: Caller) -> Cid {
    let Some(own) = audience_in_use(ctx, caller).filter(|_| !cid.is_private()) else {
        return cid.clone();
    };
    let owner = Caller { privacy: Privacy::Within(own), ..caller };
    if let Ok(found) = locate(ctx, cid, owner).await {
        return found;
    }
    // A member that is down must not fail other pins. The leader checks again, in `relate`.
    match private_root(ctx, &cid.to_cid(), &[own]).await {
        Some(PrivateRoot::Pinned) => cid.for_audience(Some(own)),
        Some(PrivateRoot::Unanswered) | None => cid.clone(),
    }
}

/// On the leader: checks a request's root, and relates it to the caller's claims on the other form of the same CID.
///
/// Pinning something again does not change its privacy by accident. A claim that asks for a change replaces the former
/// one, as it would with any other option.
pub async fn relate(ctx: &Context, pin: &mut PinAddRequest, caller: Caller) -> Result<(), Failure> {
    check_claimable(ctx, &pin.cid, caller)?;
    register(ctx, pin.cid.audience(), caller).await?;
    let is_unused = ctx.privacy(|privacy| privacy.is_unused());
    let Some(audience) = (!is_unused).then(|| own_audience(ctx, caller)).flatten() else {
        return Ok(());
    };
    let owner = ctx.owner(caller)?;
    // What a joining node offers keeps its privacy, and ends no claim.
    let is_by_hand =
        !pin.source.is_automatic() && pin.source != Source::Recovered && caller.offer().is_none();
    let (public, private) = (pin.cid.public(), pin.cid.for_audience(Some(audience)));
    ctx.consensus().state.read(|state| {
        let claim = |root: &Cid, is_meant: &dyn Fn(&Claim) -> bool| {
            state.claims(root).into_iter().find(|it| it.owner == owner && is_meant(it))
        };
        let is_claimed = |root: &Cid| claim(root, &|_| true).is_some();
        if is_by_hand && (pin.private, pin.origin) == (None, None) {
            let has_private_pin = versions(&public.to_cid())
                .any(|root| state.pins().contains_key(&Cid::from(audience.key(&root))));
            if pin.cid == public && has_private_pin && !is_claimed(&public) {
                pin.cid = private.clone();
            } else if pin.cid == private && !is_claimed(&private) && is_claimed(&public) {
                pin.cid = public.clone();
            }
        }
        if let Some(old) = &mut pin.replaces {
            let is_old = |it: &Claim| it.name == old.name && it.source == old.source;
            let other = old.cid.for_audience(Some(audience));
            if claim(&old.cid, &is_old).is_none() && claim(&other, &is_old).is_some() {
                old.cid = other;
            }
            return;
        }
        // Holders cannot copy private blocks into a public pin, so its origin must have done that.
        let other = match pin.private {
            Some(true) if pin.cid == private => public,
            Some(false) if pin.cid == public && pin.origin.is_some() => private,
            _ => return,
        };
        if let Some(known) = state.pins().get(&other).map(|it| it.read().spec)
            && direct::is_direct(&known.metadata) == pin.direct
            && pin.size_bytes.is_none()
        {
            (pin.size_bytes, pin.kind) = (known.size_bytes, known.kind);
        }
        let is_same = |it: &Claim| {
            it.source == pin.source
                && (it.name == pin.name || it.source.is_one_per_root())
                && (it.is_direct() || !pin.direct)
        };
        pin.replaces =
            claim(&other, &is_same).filter(|_| is_by_hand).map(|Claim { source, name, .. }| {
                Box::new(Predecessor {
                    cid: other,
                    source,
                    name,
                    expected: None,
                    has_successor: false,
                })
            });
    });
    if pin.cid.is_private() && pin.metadata.get(PUBLIC_KEY).is_some_and(|it| it == "true") {
        return Err(failure(Code::Usage, "a private pin cannot be announced".into())
            .hint("omit the public option, or set the private option to false"));
    }
    Ok(())
}

/// On a master: whether a private root has a public claim that will stay. The caller may not see that claim, but can
/// read the content without a token.
pub fn is_still_public(ctx: &Context, root: &Cid) -> bool {
    let stays = |claim: &Claim| claim.source != Source::Replaced;
    root.is_private()
        && ctx.consensus().state.read(|state| state.claims(&root.public()).iter().any(stays))
}
