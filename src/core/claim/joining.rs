//! The claim that a standalone node's pin becomes in a cluster that has pinned its root already.

use super::{Source, renamed};
use crate::id::NodeId;
use crate::layout::Code;
use crate::ops::{ClaimList, OwnClaim, PinAddRequest};
use crate::remote::marks;

/// The request that adds a pin and changes none of its owner's `claims`. `None` if one of these has its name
/// and keeps as much, as after an interrupted attempt. The pin's TTL began at `since_ms` of cluster time.
pub fn beside(
    mut pin: PinAddRequest,
    since_ms: u64,
    claims: &ClaimList,
    node: NodeId,
) -> Option<PinAddRequest> {
    let until_ms = pin.expires_in_ms.map_or(u64::MAX, |ttl_ms| since_ms.saturating_add(ttl_ms));
    let is_cut = claims.count > claims.items.len() as u64;
    let name = pin.name.clone();
    // The other sources would take a renamed claim for one of their own.
    let source = if pin.source == Source::Recovered { pin.source } else { Source::Native };
    if is_cut {
        (pin.source, pin.name) = (source, renamed(&name, node, 1));
    }
    for again in 1.. {
        let mut named = claims.items.iter().filter(|own| own.claim.name == pin.name).peekable();
        if named.peek().is_none() {
            break;
        }
        if named.any(|own| covers(own, &pin, until_ms)) {
            return None;
        }
        (pin.source, pin.name) = (source, renamed(&name, node, again));
    }
    if pin.source.is_one_per_root() && claims.items.iter().any(|it| it.claim.source() == pin.source)
    {
        pin.source = Source::Native;
    }
    Some(pin)
}

fn covers(OwnClaim { claim, metadata, .. }: &OwnClaim, pin: &PinAddRequest, until_ms: u64) -> bool {
    claim.expires_ms.is_none_or(|at_ms| at_ms >= until_ms)
        && claim.replicas_max > 0
        && marks::requested(&pin.metadata).all(|name| marks::names(metadata, name))
        && (pin.direct
            || !claim.direct && claim.layout.is_none_or(|it| Code::of(&pin.metadata) == Some(it)))
        && pin
            .metadata
            .iter()
            .all(|(key, value)| marks::is_mark(key) || metadata.get(key) == Some(value))
}
