//! Listings of a caller's own claims.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::{PAGE_DEFAULT, claim_info};
use crate::claim::{self, Claim, Owner, Source};
use crate::id::{Cid, NodeId};
use crate::limits;
use crate::ops::{
    ClaimList, ClaimLsRequest, OwnClaim, PinClaimsRequest, PinStatusKind, TextFilter,
};
use crate::pin::{Pin, SharedPin, direct};
use crate::state::ClusterState;
use crate::state::claims::search::{Search, Term};

/// Bytes of names and metadata in one list.
const LIST_BYTES_MAX: usize = limits::RESPONSE_BYTES_MAX / 4;
/// Pins that one step of a [`ClaimScan`] reads.
const STEP_PINS: usize = if cfg!(test) { 3 } else { 4096 };

fn own_claim(state: &ClusterState, away: &BTreeSet<NodeId>, pin: &Pin, claim: Claim) -> OwnClaim {
    OwnClaim {
        cid: pin.spec.cid.clone(),
        metadata: direct::marked(claim.metadata.clone(), false),
        claim: claim_info(state, away, pin, claim),
        size_bytes: state.known_bytes(&pin.spec),
        holders: pin.replicas.keys().copied().collect(),
        private: pin.spec.cid.is_private(),
    }
}

/// An owner's claims on one root, oldest first.
pub fn claims_on(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    owner: Owner,
    request: &PinClaimsRequest,
) -> ClaimList {
    let Some(pin) = state.pins().get(&request.cid).map(SharedPin::read) else {
        return ClaimList::default();
    };
    let claims =
        state.claims_where(&pin, |it| it.owner == owner && it.name.starts_with(&request.prefix));
    claim_list(
        claims.into_iter().map(|claim| own_claim(state, away, &pin, claim)),
        limits::PAGE_MAX,
    )
}

/// An owner's claims, newest first. Claims that are not indexed ([`claim::is_indexed`]) take a scan of all pins. That goes in
/// steps, because consensus waits while the state is read.
#[derive(Default)]
pub struct ClaimScan {
    after: Option<Cid>,
    found: ClaimList,
}

impl ClaimScan {
    /// Returns the list after the last step.
    pub fn step(
        &mut self,
        state: &ClusterState,
        away: &BTreeSet<NodeId>,
        owner: Owner,
        request: &ClaimLsRequest,
    ) -> Option<ClaimList> {
        let claims = |pin: &SharedPin| {
            let pin = pin.read();
            let wanted = |it: &Claim| it.owner == owner && it.name.starts_with(&request.prefix);
            let claims = state.claims_where(&pin, wanted).into_iter();
            claims.map(move |claim| own_claim(state, away, &pin, claim))
        };
        if !request.cids.is_empty() {
            let pins = BTreeSet::from_iter(&request.cids)
                .into_iter()
                .filter_map(|cid| state.pins().get(cid));
            return Some(newest_matching(pins.flat_map(claims), request));
        }
        if claim::is_indexed(owner, &request.prefix) {
            let own = |(pin, claim): (Pin, Claim)| own_claim(state, away, &pin, claim);
            let search = state.search(owner, away);
            return Some(
                search.map(|search| search_index(&search, request, own)).unwrap_or_default(),
            );
        }
        let (after, before) = (self.after.take(), std::mem::take(&mut self.found));
        let pins = Vec::from_iter(state.pins().after(after.as_ref()).take(STEP_PINS));
        self.after = pins.get(STEP_PINS - 1).map(|last| last.cid());
        let unlisted = before.count - before.items.len() as u64;
        self.found = newest_matching(
            before.items.into_iter().chain(pins.into_iter().flat_map(claims)),
            request,
        );
        self.found.count += unlisted;
        self.after.is_none().then(|| std::mem::take(&mut self.found))
    }
}

#[cfg(test)]
pub fn claims_by_time(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    owner: Owner,
    request: &ClaimLsRequest,
) -> ClaimList {
    let mut scan = ClaimScan::default();
    (0..).find_map(|_| scan.step(state, away, owner, request)).unwrap()
}

/// Reads only the claims that are listed, and those of which the index cannot tell whether they match.
fn search_index(
    search: &Search<'_>,
    request: &ClaimLsRequest,
    own: impl Fn((Pin, Claim)) -> OwnClaim,
) -> ClaimList {
    let exact = request.name.iter().filter(|filter| !filter.partial);
    let name = exact.filter_map(|filter| Term::of(filter.key.as_deref(), &filter.text));
    let entries = request.metadata.iter().filter_map(|(key, text)| Term::of(Some(key), text));
    let mut terms: Vec<Term> = name.chain(entries).collect();
    let wants = |status| request.statuses.is_empty() || request.statuses.contains(&status);
    let complete = [PinStatusKind::Pinned, PinStatusKind::Partial].map(wants);
    if terms.is_empty() && complete == [false; 2] {
        return newest_matching(search.uncertain().map(own), request);
    }
    let lists_requests = request.source == Some(Source::PinningService);
    if terms.is_empty() && lists_requests {
        terms.push(Term::REQUEST);
    }
    let compares_text = request.name.is_some()
        || !request.metadata.is_empty()
        || ![(None, ""), (Some(Source::PinningService), claim::REQUEST_PREFIX)]
            .contains(&(request.source, request.prefix.as_str()));
    let is_certain = |hit| {
        let has_status =
            request.statuses.is_empty() || complete == [true; 2] && search.has_minimum(hit);
        has_status && !compares_text
    };
    let matching = |hit| search.read(hit).map(&own).filter(|claim| is_match(request, claim));
    let limit = request.limit.unwrap_or(PAGE_DEFAULT).clamp(1, limits::PAGE_MAX);
    let mut hits = search.hits(&terms, request.after_ms, request.before_ms);
    let mut list = claim_list(hits.by_ref().filter_map(matching).take(limit), limit);
    list.count += hits.filter(|hit| is_certain(*hit) || matching(*hit).is_some()).count() as u64;
    list
}

/// The answer to a request from claims in any order.
pub fn newest_matching(
    claims: impl Iterator<Item = OwnClaim>,
    request: &ClaimLsRequest,
) -> ClaimList {
    let limit = request.limit.unwrap_or(PAGE_DEFAULT).clamp(1, limits::PAGE_MAX);
    let (mut newest, mut count) = (Vec::new(), 0);
    let cut = |claims: &mut Vec<OwnClaim>| {
        claims.sort_by_key(|it| Reverse((it.claim.created_ms, it.claim.id)));
        claims.truncate(limit);
    };
    for claim in claims.filter(|claim| is_match(request, claim)) {
        count += 1;
        newest.push(claim);
        if newest.len() == 2 * limits::PAGE_MAX {
            cut(&mut newest);
        }
    }
    cut(&mut newest);
    ClaimList { count, ..claim_list(newest.into_iter(), limit) }
}

/// Lists the first claims and counts all.
pub fn claim_list(claims: impl Iterator<Item = OwnClaim>, limit: usize) -> ClaimList {
    let (mut list, mut bytes) = (ClaimList::default(), 0);
    for claim in claims {
        list.count += 1;
        if list.items.len() < limit.clamp(1, limits::PAGE_MAX) && bytes < LIST_BYTES_MAX {
            let metadata = claim.metadata.iter().map(|(key, value)| key.len() + value.len());
            bytes += claim.claim.name.len() + metadata.sum::<usize>();
            list.items.push(claim);
        }
    }
    list
}

fn is_match(request: &ClaimLsRequest, own: &OwnClaim) -> bool {
    let claim = &own.claim;
    claim.name.starts_with(&request.prefix)
        && request.source.is_none_or(|source| source == claim.source())
        && (request.cids.is_empty() || request.cids.contains(&own.cid))
        && (request.statuses.is_empty() || request.statuses.contains(&claim.status))
        && request.before_ms.is_none_or(|at_ms| claim.created_ms < at_ms)
        && request.after_ms.is_none_or(|at_ms| claim.created_ms > at_ms)
        && request.metadata.iter().all(|(key, value)| own.metadata.get(key) == Some(value))
        && request.name.as_ref().is_none_or(|filter| has_text(filter, own))
}

fn has_text(filter: &TextFilter, own: &OwnClaim) -> bool {
    let text = match &filter.key {
        Some(key) => own.metadata.get(key).map_or("", String::as_str),
        None => own.claim.name.as_str(),
    };
    let compare = |text: &str, wanted: &str| match filter.partial {
        true => text.contains(wanted),
        false => text == wanted,
    };
    match filter.ignore_case {
        true => compare(&text.to_lowercase(), &filter.text.to_lowercase()),
        false => compare(text, &filter.text),
    }
}
