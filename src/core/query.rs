//! What users see of members, pins and tokens, made from the committed facts.

use std::collections::BTreeSet;

use crate::access::Visibility;
use crate::claim::{self, Claim, Owner, Placement};
use crate::constraint::Constraint;
use crate::id::{NodeId, TokenId};
use crate::layout::{self, Code, LayoutId};
use crate::limits;
use crate::member::Member;
use crate::ops::{
    ClaimInfo, NodeInfo, PinInfo, PinLsRequest, PinPage, PinStatusKind, ReplicaInfo, TokenInfo,
    TokenList,
};
use crate::pin::{Pin, Replica, ReplicaState, SharedPin, direct};
use crate::state::{ClusterState, TokenRecord};

mod claims;
mod find;
mod health;
mod layouts;
pub mod tasks;
#[cfg(test)]
mod tests;

#[cfg(test)]
pub use claims::claims_by_time;
pub use claims::{ClaimScan, claim_list, claims_on, newest_matching};
pub use find::{FindError, find_member};
pub use health::{namespace_roots, pin_summary};

/// Items in a page when the caller does not say.
const PAGE_DEFAULT: usize = 100;
/// Pins looked at for one page; a page may therefore be short, or empty, and still have a next one.
pub const SCAN_MAX: usize = 20_000;

/// A pin's copies in one word, and how many are durable on members that are there. `away` are members who are silent
/// and do not count as lost yet.
pub fn pin_status(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    pin: &Pin,
) -> (PinStatusKind, usize) {
    let (status, live, _) = pin_health(state, away, pin);
    (status, live)
}

/// [`pin_status`], and how [`pin_summary`] counts the pin.
pub(crate) fn pin_health(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    pin: &Pin,
) -> (PinStatusKind, usize, Option<Risk>) {
    let (status, live) = replica_status(state, away, pin);
    let own = || (status, replica_risk(state, away, pin, (status, live)));
    let (status, risk) = layouts::pin_health(state, away, pin, own).unwrap_or_else(own);
    (status, live, risk)
}

fn replica_status(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    pin: &Pin,
) -> (PinStatusKind, usize) {
    let wanted = (pin.spec.replicas_min, pin.spec.replicas_max);
    let (status, live) = summary(state, away, pin, Constraint::ANYWHERE, wanted);
    let of_place = |place: &Placement| {
        let wanted = (place.replicas_min, place.replicas_max);
        summary(state, away, pin, &place.constraint, wanted).0
    };
    let places: Vec<_> = state.placements(pin).iter().map(of_place).collect();
    let has = |status| places.contains(&status);
    let status = match status {
        _ if pin.spec.replicas_max == 0 && is_lost_archive(state, away, pin) => {
            PinStatusKind::Failed
        }
        _ if places.is_empty() => status,
        // While others still try, it has not failed everywhere.
        _ if places.iter().all(|status| *status == PinStatusKind::Failed) => PinStatusKind::Failed,
        _ if has(PinStatusKind::Failed) || has(PinStatusKind::Pinning) => PinStatusKind::Pinning,
        _ if has(PinStatusKind::Partial) => PinStatusKind::Partial,
        // What is more than enough in one place may be wanted in another.
        _ => PinStatusKind::Pinned,
    };
    (status, live)
}

/// Why a pin needs an operator; see [`crate::ops::PinSummary`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Risk {
    UnderReplicated,
    Unavailable,
}

fn replica_risk(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    pin: &Pin,
    (status, live): (PinStatusKind, usize),
) -> Option<Risk> {
    if !matches!(status, PinStatusKind::Pinning | PinStatusKind::Failed) {
        return None;
    }
    let assigned = pin.replicas.iter().filter(|(_, it)| it.state == ReplicaState::Assigned);
    let coming = assigned.filter(|(node, _)| state.is_up(**node, away)).count();
    // A replica that is assigned while the only complete ones are down or gone has no source.
    let is_new =
        pin.spec.replicas_max > 0 && pin.pinned_on().next().is_none() && !state.is_stranded(pin);
    if live == 0 && (coming == 0 || !is_new) {
        return Some(Risk::Unavailable);
    }
    (coming == 0 || live + coming < pin.spec.replicas_min.into()).then_some(Risk::UnderReplicated)
}

/// Whether nothing is left of a pin that was on a remote.
fn is_lost_archive(state: &ClusterState, away: &BTreeSet<NodeId>, pin: &Pin) -> bool {
    state.has_only_damaged_copies(&pin.spec.cid) && !pin.pinned_on().any(|it| state.is_up(it, away))
}

fn summary(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    pin: &Pin,
    constraint: &Constraint,
    (min, max): (u16, u16),
) -> (PinStatusKind, usize) {
    let (mut live, mut waiting, mut gave_up) = (0, 0, 0);
    for (node, replica) in pin.replicas.iter() {
        let member = state.members().get(node);
        if member.is_some_and(|member| !constraint.admits(member)) {
            continue;
        }
        let is_there = member.is_some_and(Member::is_present) && !away.contains(node);
        match replica.state {
            ReplicaState::Pinned if is_there => live += 1,
            ReplicaState::Failed { .. } => gave_up += 1,
            // A copy that is lost or gone is as good as one on its way: its replacement is the planner's next act.
            ReplicaState::Pinned | ReplicaState::Assigned => waiting += 1,
        }
    }
    let status = match live {
        _ if live > usize::from(max) => PinStatusKind::Surplus,
        _ if live == usize::from(max) => PinStatusKind::Pinned,
        _ if live >= usize::from(min) => PinStatusKind::Partial,
        _ if waiting == 0 && live + gave_up > 0 => PinStatusKind::Failed,
        _ => PinStatusKind::Pinning,
    };
    (status, live)
}

fn claim_info(state: &ClusterState, away: &BTreeSet<NodeId>, pin: &Pin, claim: Claim) -> ClaimInfo {
    let wanted = (claim.replicas_min, claim.replicas_max);
    let status = match summary(state, away, pin, &claim.constraint, wanted).0 {
        _ if claim.replicas_max == 0 && is_lost_archive(state, away, pin) => PinStatusKind::Failed,
        // Others want more.
        PinStatusKind::Surplus => PinStatusKind::Pinned,
        status => status,
    };
    let (direct, layout) = (claim.is_direct(), Code::of(&claim.metadata));
    let (status, is_kept) =
        layouts::claim_status(state, away, &pin.spec.cid, &claim).unwrap_or((status, true));
    let Claim { id, owner, name, replicas_min, replicas_max, expires_ms, created_ms, .. } = claim;
    let counts = |node: &NodeId| {
        let member = state.members().get(node);
        is_kept
            && member.is_some_and(|member| member.is_present() && claim.constraint.admits(member))
    };
    let copies = pin.pinned_on().filter(counts).count().try_into().unwrap_or(u16::MAX);
    // The parts of an import end with it.
    let of_import = || state.layouts().get(LayoutId::of_claim(&name)?)?.until_ms;
    let expires_ms = if owner == Owner::Parts { of_import() } else { expires_ms };
    let constraint = claim.constraint;
    ClaimInfo {
        id,
        owner,
        name,
        replicas_min,
        replicas_max,
        copies,
        status,
        constraint,
        expires_ms,
        created_ms,
        direct,
        source: Some(claim.source),
        layout,
    }
}

/// One pin of a state with its copies and claims; `away` as in [`pin_status`].
pub fn pin_info(state: &ClusterState, away: &BTreeSet<NodeId>, pin: &Pin) -> PinInfo {
    let (status, live, risk) = pin_health(state, away, pin);
    let replica_info = |(node, replica): (&NodeId, &Replica)| {
        let member = state.members().get(node);
        ReplicaInfo {
            node: *node,
            name: member.map(|member| member.spec.name.clone()).unwrap_or_default(),
            liveness: member.map(|member| member.liveness),
            away: away.contains(node),
            state: replica.state.clone(),
        }
    };
    let (claims, claim_count) = state.claims_of(pin, limits::CLAIMS_SHOWN_MAX);
    let constraint = claims.first().map(|claim| claim.constraint.clone()).unwrap_or_default();
    let spec = &pin.spec;
    PinInfo {
        cid: spec.cid.clone(),
        name: spec.name.clone(),
        status,
        replicas_min: spec.replicas_min,
        replicas_max: spec.replicas_max,
        replicas_live: live.try_into().unwrap_or(u16::MAX),
        size_bytes: spec.size_bytes,
        kind: spec.kind,
        revision: pin.revision,
        created_ms: pin.created_ms,
        expires_ms: spec.expires_ms,
        metadata: direct::marked(spec.metadata.clone(), false),
        replicas: pin.replicas.iter().map(replica_info).collect(),
        constraint,
        claims: claims.into_iter().map(|claim| claim_info(state, away, pin, claim)).collect(),
        claim_count: claim_count as u64,
        direct: direct::is_direct(&spec.metadata),
        remotes: state.remotes().copies_of(&spec.cid, &spec.metadata),
        dropped: Vec::new(),
        unavailable: risk == Some(Risk::Unavailable),
        private: spec.cid.is_private(),
        still_public: false,
        layouts: layouts::infos(state, away, &spec.cid),
        split: layout::is_split(&spec.metadata),
    }
}

/// [`pin_info`] without the claims, names and metadata that the caller may not see; `None` if that leaves no claim.
/// The replicas and their status are those of the whole pin.
pub fn visible_pin(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    pin: &Pin,
    visibility: Visibility,
) -> Option<PinInfo> {
    if visibility == Visibility::All
        || state.are_all_owners(&pin.spec.cid, |it| visibility.shows(it))
    {
        return Some(pin_info(state, away, pin));
    }
    let claims = state.claims_where(pin, |claim| visibility.shows(claim.owner));
    let (created_ms, constraint) =
        claims.first().map(|it| (it.created_ms, it.constraint.clone()))?;
    let own = claim::union(&pin.spec.cid, &claims, &pin.spec);
    let claim_count = claims.len() as u64;
    let shown = claims.into_iter().take(limits::CLAIMS_SHOWN_MAX);
    Some(PinInfo {
        name: own.name,
        created_ms,
        expires_ms: own.expires_ms,
        metadata: direct::marked(own.metadata, false),
        constraint,
        claims: shown.map(|claim| claim_info(state, away, pin, claim)).collect(),
        claim_count,
        ..pin_info(state, away, pin)
    })
}

/// A page of a state's pins; `away` as in [`pin_status`].
pub fn pin_page(state: &ClusterState, away: &BTreeSet<NodeId>, request: &PinLsRequest) -> PinPage {
    visible_page(state, away, request, Visibility::All)
}

/// [`pin_page`], as far as a caller may see it.
pub fn visible_page(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    request: &PinLsRequest,
    visibility: Visibility,
) -> PinPage {
    let limit = request.limit.unwrap_or(PAGE_DEFAULT).clamp(1, limits::PAGE_MAX);
    let part = request.name.as_deref().unwrap_or_default();
    let mut items = Vec::new();
    let mut last: Option<&SharedPin> = None;
    for (scanned, pin) in state.pins_to_list(visibility, request.after.as_ref()).enumerate() {
        if items.len() == limit || scanned == SCAN_MAX {
            return PinPage { items, next: last.map(SharedPin::cid) };
        }
        last = Some(pin);
        let pin = pin.read();
        let is_called = || match visibility {
            Visibility::All => !state.claims_called(&pin, |name| name.contains(part)).is_empty(),
            _ => {
                let wanted = |it: &Claim| visibility.shows(it.owner) && it.name.contains(part);
                !state.claims_where(&pin, wanted).is_empty()
            }
        };
        let is_asked_for = (part.is_empty() || is_called())
            && !state.is_internal(&pin.spec.cid)
            && request.archived.is_none_or(|it| it == (pin.spec.replicas_max == 0))
            && request.status.is_none_or(|status| pin_status(state, away, &pin).0 == status);
        if is_asked_for {
            items.extend(visible_pin(state, away, &pin, visibility));
        }
    }
    PinPage { items, next: None }
}

/// One member with the number of pins assigned to it, where that is known. What only the leader knows (who leads, when it was
/// heard, what it stores, where it can't be reached) is left open for the leader to fill in.
pub fn node_info(member: &Member, pins: Option<u64>) -> NodeInfo {
    NodeInfo {
        node: member.id,
        name: member.spec.name.clone(),
        peer: member.spec.key.to_string(),
        role: member.spec.role,
        runs: None,
        raft: member.raft,
        leader: false,
        liveness: member.liveness,
        cordon: member.cordon(),
        away: false,
        zone: member.spec.zone.clone(),
        addrs: member.spec.addrs.clone(),
        pins,
        heard_ms_ago: None,
        usage: None,
        unreachable: None,
        warnings: Vec::new(),
    }
}

/// All tokens that exist, without their secrets.
pub fn token_list(state: &ClusterState) -> TokenList {
    let info = |(id, token): (&TokenId, &TokenRecord)| {
        let shared = state.shared_tokens().get(id);
        TokenInfo {
            id: *id,
            role: token.role_cap,
            expires_ms: token.expires_ms,
            used_by: token.used_by,
            uses: shared.map(|shared| shared.uses),
            used: shared.map_or(token.used_by.iter().len(), |shared| shared.used_by.len()) as u32,
        }
    };
    TokenList { items: state.tokens().iter().map(info).collect() }
}
