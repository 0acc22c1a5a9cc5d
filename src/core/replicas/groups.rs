//! Placement of a group of parts, and the size of parts.

use std::collections::BTreeSet;

use super::placement::{Fleet, Wish, capacity};
use crate::id::{Cid, NodeId};
use crate::layout::{Code, PlacedPart, Scheme};
use crate::member::Member;
use crate::state::ClusterState;

#[cfg(test)]
mod tests;

/// New groups have about this many holder sets for each member.
const SLOTS_PER_MEMBER: u64 = 4;
/// An average group takes at most this fraction of the smallest member, where a builder keeps several.
const GROUPS_PER_MEMBER: u64 = 16;
const PART_BYTES_MIN: u64 = 16 << 10;
/// Up to this size, content is spread only on request.
pub const SPREAD_BYTES_MIN: u64 = 16 << 20;

/// Too few members can hold a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Shortage {
    #[error("the erasure code {code} needs {} failure domains, but the members that can hold its shards are in only {found}", code.shards())]
    Domains { code: Code, found: usize },
    #[error("each part needs at least {needed} replicas, but only {found} members can hold one")]
    Members { needed: u16, found: usize },
}

/// The largest average size of a part for members with these capacities. It is a power of two, so that it seldom
/// differs between the versions of a data set.
pub fn part_bytes_max(code: Code, capacities: impl Iterator<Item = u64>) -> u64 {
    let bytes = capacities.min().unwrap_or(u64::MAX) / GROUPS_PER_MEMBER / code.shards() as u64;
    1 << bytes.max(PART_BYTES_MIN).ilog2()
}

/// How content fits the members that would hold it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fit {
    Whole,
    Spread,
    Neither,
}

/// `room` gives the bytes that a member could take, if they are known.
pub fn fit(
    state: &ClusterState,
    fleet: &Fleet<'_>,
    scheme: &Scheme,
    bytes: u64,
    room: impl Fn(NodeId) -> Option<u64>,
) -> Fit {
    let holders = state
        .members()
        .keys()
        .copied()
        .filter(|it| fleet.is_first_choice(*it) && fleet.admits(&scheme.constraint, *it));
    let shares = Vec::from_iter(holders.map(|it| room(it).unwrap_or(bytes).min(bytes)));
    let (min, max) = scheme.replicas;
    if shares.iter().filter(|it| **it == bytes).count() >= min.into() {
        Fit::Whole
    } else if shares.into_iter().map(u128::from).sum::<u128>()
        >= u128::from(bytes) * u128::from(max)
    {
        Fit::Spread
    } else {
        Fit::Neither
    }
}

/// What a group is ranked by. Groups with the same key get the same holders while their loads allow it, which limits
/// the combinations of failures that damage a pin.
fn slot_key(state: &ClusterState, scheme: &Scheme, first: &Cid) -> Cid {
    let slots = SLOTS_PER_MEMBER
        * u64::from(capacity(state.members(), &scheme.constraint)).next_power_of_two();
    let hash = first.as_bytes().last_chunk().map_or(0, |it| u64::from_le_bytes(*it));
    // An inline raw block with the slot's number.
    Cid::of_checked(&[&[1, 0x55, 0, 8], &(hash % slots).to_le_bytes()[..]].concat())
}

/// Chooses the holders that the parts of a group lack, of those in `avoid` only if the others are too few.
pub fn place_group(
    state: &ClusterState,
    fleet: &Fleet<'_>,
    scheme: &Scheme,
    parts: &[(Cid, u64)],
    avoid: &BTreeSet<NodeId>,
) -> Result<Vec<PlacedPart>, Shortage> {
    let Some((first, size_bytes)) = parts.first() else { return Ok(Vec::new()) };
    let (min, max) = scheme.replicas_in(parts.len());
    let (mut beside, mut held) = (BTreeSet::new(), Vec::new());
    for (list, _) in parts {
        let listed = state
            .pins()
            .get(list)
            .map(|it| Vec::from_iter(it.read().replicas.keys().copied()))
            .unwrap_or_default();
        let counts = |node: &&NodeId| {
            fleet.admits(&scheme.constraint, **node)
                && state.members().get(node).is_some_and(Member::is_present)
        };
        held.push(listed.iter().filter(counts).count().min(max.into()));
        beside.extend(if parts.len() > 1 {
            listed
        } else {
            listed.iter().filter(counts).copied().collect()
        });
    }
    let (key, found) = (slot_key(state, scheme, first), held.iter().sum::<usize>());
    let (wanted, mut chosen) = (usize::from(max) * parts.len() - found, Vec::new());
    for avoid in [avoid, &BTreeSet::new()] {
        let copies = wanted - chosen.len();
        let wish = Wish {
            cid: &key,
            size_bytes: Some(*size_bytes),
            copies,
            beside: &beside,
            avoid,
            constraint: &scheme.constraint,
        };
        let mut holders =
            if scheme.code.is_erasure() { fleet.choose_apart(&wish) } else { fleet.choose(&wish) }
                .holders;
        // Masters don't stand in for workers that are back in a moment.
        holders.retain(|node| avoid.is_empty() || !fleet.is_reserve(*node));
        beside.extend(&holders);
        chosen.extend(holders);
    }
    let found = found + chosen.len();
    if found < usize::from(min) * parts.len() {
        return Err(match scheme.code.is_erasure() {
            true => Shortage::Domains { code: scheme.code, found },
            false => Shortage::Members { needed: min, found },
        });
    }
    let mut chosen = chosen.into_iter();
    let place = |((list, size_bytes), held): (&(Cid, u64), usize)| PlacedPart {
        list: list.clone(),
        size_bytes: *size_bytes,
        holders: chosen.by_ref().take(usize::from(max) - held).collect(),
    };
    Ok(parts.iter().zip(held).map(place).collect())
}

/// Whether a new group would find its holders.
pub fn check_scheme(state: &ClusterState, scheme: &Scheme) -> Result<(), Shortage> {
    let parts = vec![(Cid::of_checked(&[1, 0x55, 0, 1, 0xff]), 0); scheme.code.shards()];
    place_group(state, &Fleet::of(state), scheme, &parts, &BTreeSet::new()).map(drop)
}
