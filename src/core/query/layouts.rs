//! The one status of a pin that is kept in parts.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use super::{Risk, replica_risk, replica_status};
use crate::claim::{Claim, Owner};
use crate::id::{Cid, NodeId};
use crate::layout::{self, Layout, LayoutId, Phase};
use crate::ops::{LayoutInfo, LayoutState, PinStatusKind};
use crate::pin::Pin;
use crate::state::ClusterState;

type Health = (PinStatusKind, Option<Risk>);

/// Orders statuses from good to bad.
fn severity(status: PinStatusKind) -> u8 {
    match status {
        PinStatusKind::Pinned => 0,
        PinStatusKind::Surplus => 1,
        PinStatusKind::Partial => 2,
        PinStatusKind::Pinning => 3,
        PinStatusKind::Failed => 4,
    }
}

fn health(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    (id, layout): (LayoutId, &Layout),
) -> Health {
    match layout.phase {
        Phase::Complete if state.is_intact(id, away) => return (PinStatusKind::Pinned, None),
        Phase::Complete => {}
        Phase::Building(Some(_)) => return (PinStatusKind::Failed, Some(Risk::Unavailable)),
        Phase::Building(None) | Phase::Ended => return (PinStatusKind::Pinning, None),
    }
    let is_readable = state.tolerance(layout, away).is_some();
    let (mut worst, mut is_short) = (PinStatusKind::Pinned, false);
    for part in layout.parts().filter_map(|part| state.pins().get(part)).map(|it| it.read()) {
        let (status, live) = replica_status(state, away, &part);
        is_short |= match replica_risk(state, away, &part, (status, live)) {
            // Nothing is wrong with a shard that is being rebuilt.
            Some(Risk::Unavailable) => {
                !part.replicas.iter().any(|(node, it)| it.is_assigned() && state.is_up(*node, away))
            }
            risk => risk.is_some(),
        };
        let status = match status {
            PinStatusKind::Surplus => PinStatusKind::Pinned,
            PinStatusKind::Failed if is_readable => PinStatusKind::Pinning,
            status => status,
        };
        worst = std::cmp::max_by_key(worst, status, |it| severity(*it));
    }
    (
        worst,
        if is_readable {
            is_short.then_some(Risk::UnderReplicated)
        } else {
            Some(Risk::Unavailable)
        },
    )
}

/// That of the layout which a claim wants; `None` if it wants replicas.
pub(super) fn claim_status(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    root: &Cid,
    claim: &Claim,
) -> Option<(PinStatusKind, bool)> {
    let scheme = claim.scheme().filter(|_| !state.relies_on_replicas(root, claim))?;
    let (id, layout) = state.layouts().target(root, &scheme)?;
    // Damage elsewhere in mutable files must not hold up a commit, such as the one that removes the damaged file.
    if claim.owner == Owner::Files && claim.expires_ms.is_some() && layout.is_complete() {
        return None;
    }
    let is_kept =
        layout.is_complete() && (state.is_intact(id, away) || !state.has_lost_content(layout));
    Some((health(state, away, (id, layout)).0, is_kept))
}

/// The status and the risk of a pin that has layouts, given those of its own replicas. The status is the worst of what its
/// claims want, and the risk the least of what keeps its content.
pub(super) fn pin_health(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    pin: &Pin,
    own: impl FnOnce() -> Health,
) -> Option<Health> {
    let root = &pin.spec.cid;
    if state.layouts().is_empty() || pin.spec.replicas_max == 0 {
        return None;
    }
    state.layouts().of(root).next()?;
    let own = (!layout::is_split(&pin.spec.metadata)).then(own);
    let asking = state.claims(root).into_iter().filter(|it| !state.relies_on_replicas(root, it));
    let wanted = BTreeSet::from_iter(asking.filter_map(|it| it.scheme()));
    let (mut statuses, mut risks, mut pending) = (Vec::new(), Vec::new(), Vec::new());
    for (id, layout) in state.layouts().of(root) {
        let (status, risk) = health(state, away, (id, layout));
        let is_target = wanted.contains(&layout.scheme)
            && state.layouts().target(root, &layout.scheme).is_some_and(|it| it.0 == id);
        statuses.extend(is_target.then_some(status));
        if layout.is_complete() { risks.push(risk) } else { pending.push(risk) }
    }
    if let Some((status, risk)) = own {
        // Otherwise they only wait for their release.
        let is_needed = |it: &Claim| it.wants_whole() || state.relies_on_replicas(root, it);
        if statuses.is_empty() || state.claims(root).iter().any(is_needed) {
            statuses.push(status);
        }
        // Replicas that are still being fetched keep nothing.
        if risk.is_some() || pin.pinned_on().next().is_some() {
            risks.push(risk)
        } else {
            pending.push(risk)
        }
    }
    let risk = risks.into_iter().min().or_else(|| pending.into_iter().min()).flatten();
    Some((statuses.into_iter().max_by_key(|it| severity(*it))?, risk))
}

pub(super) fn infos(state: &ClusterState, away: &BTreeSet<NodeId>, root: &Cid) -> Vec<LayoutInfo> {
    let wanted = LazyCell::new(|| state.schemes_of(root));
    let info = |(id, layout): (LayoutId, &Layout)| LayoutInfo {
        replaced: !wanted.contains(&layout.scheme)
            || state.layouts().target(root, &layout.scheme).is_none_or(|it| it.0 != id),
        code: layout.scheme.code,
        state: match layout.phase {
            Phase::Complete => LayoutState::Complete,
            Phase::Building(Some(_)) => LayoutState::Failed,
            Phase::Building(None) | Phase::Ended => LayoutState::Building,
        },
        parts: layout.parts().count() as u64,
        bytes: layout.bytes,
        lacking_parts: if state.is_intact(id, away) { 0 } else { state.lacking_parts(layout) },
        lost_parts: if state.is_intact(id, away) { 0 } else { state.lost_parts(layout) },
        tolerates: layout.is_complete().then(|| state.tolerance(layout, away)).flatten(),
        error: layout.failure().map(|it| it.reason.clone()),
        exceeded: layout.failure().and_then(|it| it.limit),
    };
    let mut infos =
        Vec::from_iter(state.layouts().of(root).take(crate::limits::CLAIMS_SHOWN_MAX).map(info));
    infos.sort_by_key(|it| it.replaced);
    infos
}
