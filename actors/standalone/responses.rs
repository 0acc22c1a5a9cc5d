//! The form of a standalone node's responses: no member numbers, log indexes or holders, and the claim of callers
//! without a named user shown as the pin itself.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::claim::{ClaimId, Owner};
use ipfs_kit_core::health::{NodeHealth, judge};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::metrics::NodeMetrics;
use ipfs_kit_core::ops::{self, Erased, PinInfo};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::Context;
use ipfs_kit_handlers::content::kind_and_size;
use ipfs_kit_handlers::health::local_facts;
use ipfs_kit_handlers::refusals::not_pinned;

/// Fails for a root that only mutable files keep.
fn pin(
    ctx: &Context,
    state: &ClusterState,
    pin: &mut PinInfo,
    visibility: Visibility,
) -> Result<(), Failure> {
    let missing = ctx.holdings.incomplete.read(|known| known.get(&pin.cid).cloned());
    if pin.replicas_live > 0 && missing.is_some_and(|block| !ctx.blocks.has(block.to_cid())) {
        // The disk has not taken the report.
        (pin.status, pin.replicas_live, pin.unavailable) = (ops::PinStatusKind::Failed, 0, true);
    }
    pin.revision = 0;
    pin.replicas.clear();
    pin.remotes.retain(|copy| state.remotes().get(&copy.remote).is_some());
    if let Some(claim) = state.operator_claim(&pin.cid).filter(|_| visibility.shows(Owner::Cluster))
    {
        (pin.direct, pin.created_ms, pin.expires_ms) =
            (claim.is_direct(), claim.created_ms, claim.expires_ms);
        (pin.name, pin.metadata) = (claim.name, direct::marked(claim.metadata, false));
        (pin.claims, pin.claim_count) = (Vec::new(), 1);
        return Ok(());
    }
    pin.claims.retain(|claim| claim.owner != Owner::Files);
    pin.claims.iter_mut().for_each(|claim| claim.source = None);
    pin.claim_count = claim_count(state, &pin.cid, visibility);
    pin.direct = pin.claims.iter().all(|claim| claim.direct);
    if pin.claim_count == 0 { Err(not_pinned(&pin.cid)) } else { Ok(()) }
}

/// Converts between the stored id of a claim and the one that clients see, in either direction. The claim that is shown
/// as the pin has the id 0, and no other may.
pub(crate) fn swap_id(state: &ClusterState, root: &Cid, id: ClaimId) -> ClaimId {
    match state.operator_claim(root) {
        Some(shown) if id == ClaimId::FIRST => shown.id,
        Some(shown) if id != shown.id => id,
        _ => ClaimId::FIRST,
    }
}

fn claim_count(state: &ClusterState, root: &Cid, visibility: Visibility) -> u64 {
    state
        .claims(root)
        .iter()
        .filter(|it| it.owner != Owner::Files && visibility.shows(it.owner))
        .count() as u64
}

pub(crate) fn health(ctx: &Context) -> NodeHealth {
    judge(&local_facts(ctx, &ctx.tree.snapshot()))
}

pub(crate) async fn convert(
    ctx: &Context,
    mut response: Erased,
    visibility: Visibility,
) -> Result<Erased, Failure> {
    let state = &ctx.consensus().state;
    if let Some(info) = response.downcast_mut::<PinInfo>() {
        state.read(|state| pin(ctx, state, info, visibility))?;
        if info.replicas_live > 0 {
            let (kind, size_bytes) = kind_and_size(ctx, &info.cid).await;
            (info.kind, info.size_bytes) = (kind, size_bytes.or(info.size_bytes));
        }
    } else if let Some(ops::PinPage { items, .. }) = response.downcast_mut() {
        state.read(|state| items.retain_mut(|info| pin(ctx, state, info, visibility).is_ok()));
    } else if let Some(ops::PinRemoved { cid, index, claims_left }) = response.downcast_mut() {
        (*index, *claims_left) = (0, state.read(|state| claim_count(state, cid, visibility)));
    } else if let Some(ops::ClaimList { items, .. }) = response.downcast_mut() {
        for ops::OwnClaim { cid, claim, holders, .. } in items {
            (claim.source, *holders) = (None, Vec::new());
            if claim.owner == Owner::Cluster {
                claim.id = state.read(|state| swap_id(state, cid, claim.id));
            }
        }
    } else if let Some(ops::AuditList { items }) = response.downcast_mut() {
        items.iter_mut().for_each(|entry| entry.node = None);
    } else if let Some(ops::RemoteChecked { items, .. }) = response.downcast_mut() {
        items.iter_mut().for_each(|probe| probe.node = None);
    } else if let Some(NodeMetrics { cluster, ready, .. }) = response.downcast_mut() {
        (*cluster, *ready) = (None, health(ctx).ready);
    } else if let Some(ops::NodeStatus { node, cluster, view, notes, warnings, .. }) =
        response.downcast_mut()
    {
        (*node, *cluster, *view, *notes) = (None, None, None, Vec::new());
        if let damaged @ 1.. = ctx.blocks.damaged().len() {
            warnings.push(format!("corrupt blocks: {damaged}; `store.gc` lists the incomplete pins, and adding their files again repairs them"));
        }
    }
    Ok(response)
}
