//! Claims: who wants a root to be kept, and how.
//!
//! A root may have many. The cluster keeps their union, which is the root's pin: the most copies that anybody asks for,
//! until the last of them ends. So nobody's change or end takes anything away from another.

use std::collections::BTreeMap;

pub use ipfs_kit_model::claim::*;
use serde::{Deserialize, Serialize};

use crate::constraint::Constraint;
use crate::id::{Cid, NodeId};
use crate::pin::{PinSpec, direct};
use crate::remote::marks;
use crate::{layout, limits};

pub mod joining;
#[cfg(test)]
mod tests;

/// Whether an owner's claims with this name, or with any name that begins with it, are indexed by creation time.
pub fn is_indexed(owner: Owner, name: &str) -> bool {
    matches!(owner, Owner::User(_)) || name.starts_with(REQUEST_PREFIX)
}

/// Which of a root's claims somebody ends.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum Which {
    /// The owner's only one; refused if there are several.
    Only,
    /// The owner's of this name; if several sources use it, the first of those.
    Named(String),
    /// The one with this number, if it is the owner's.
    Numbered(ClaimId),
    /// Everybody's, except those that keep mutable files or sites.
    All,
    /// The owner's that pass a filter.
    Matching(Filter),
}

/// Identifies a claim on a root.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Key<'a> {
    pub(crate) owner: Owner,
    /// `None` at cluster versions that do not record sources.
    pub(crate) source: Option<Source>,
    pub(crate) name: &'a str,
    /// It stands for the one claim on a root that [`is_shared`], whatever its name and source.
    pub(crate) is_shared: bool,
}

/// On a standalone node, callers without a named user share one claim on each root.
pub fn is_shared(owner: Owner, source: Source) -> bool {
    owner == Owner::Cluster && !matches!(source, Source::Follow | Source::Site)
}

impl Key<'_> {
    pub(crate) fn is(&self, claim: &Claim) -> bool {
        if self.is_shared {
            return is_shared(claim.owner, claim.source);
        }
        claim.owner == self.owner
            && claim.name == self.name
            && self.source.is_none_or(|source| source == claim.source)
    }

    /// Whether a request with this key updates or removes the claim.
    pub(crate) fn supersedes(&self, claim: &Claim) -> bool {
        let is_alike = claim.owner == self.owner && self.source == Some(claim.source);
        self.is(claim) || is_alike && claim.source.is_one_per_root()
    }
}

/// The name of a claim that comes from a member, where the cluster has one that is called that.
pub(crate) fn renamed(name: &str, node: NodeId, again: u32) -> String {
    let suffix = if again == 1 { format!(" ({node})") } else { format!(" ({node}, {again})") };
    let end = name.floor_char_boundary(limits::PIN_NAME_LEN_BYTES_MAX - suffix.len());
    format!("{}{suffix}", &name[..end])
}

/// Lets a claim ask for what another one does as well.
pub(crate) fn join(claim: &mut Claim, other: &Claim) {
    claim.replicas_min = claim.replicas_min.max(other.replicas_min);
    claim.replicas_max = claim.replicas_max.max(other.replicas_max);
    claim.expires_ms = claim.expires_ms.zip(other.expires_ms).map(|(one, next)| one.max(next));
    if !other.is_direct() {
        claim.metadata.remove(direct::DIRECT_KEY);
    }
}

/// Until when users want a root on each remote, in milliseconds; `u64::MAX` is for ever. Claims that the cluster
/// removes by itself do not count, except the versions of sites, which are listed separately under `true`.
pub fn remote_deadlines(claims: &[Claim]) -> BTreeMap<(String, bool), u64> {
    let mut deadlines = BTreeMap::new();
    let counts =
        |it: &&Claim| it.owner != Owner::Files && (!it.source.is_automatic() || it.keeps_site());
    for claim in claims.iter().filter(counts) {
        for remote in claim.remotes() {
            let latest = deadlines.entry((remote.to_owned(), claim.keeps_site())).or_default();
            *latest = claim.expires_ms.unwrap_or(u64::MAX).max(*latest);
        }
    }
    deadlines
}

/// Gives a pin the remotes of all its claims. It is archived if all of them are.
pub(crate) fn merge_remotes(metadata: &mut BTreeMap<String, String>, claims: &[Claim]) {
    // The pin's metadata is all that is stored of an only claim.
    if claims.len() > 1 {
        marks::merge(metadata, claims.iter().flat_map(Claim::remotes));
        if !claims.iter().all(Claim::is_archived) {
            metadata.remove(marks::ARCHIVE_KEY);
        }
    }
}

/// What is kept of a root: the union of its claims, of which there is at least one, the oldest first. The name and
/// metadata are the oldest user's; what the content is and where it came from is known as `known` says.
pub(crate) fn union(cid: &Cid, claims: &[Claim], known: &PinSpec) -> PinSpec {
    let max = |of: fn(&Claim) -> u16| claims.iter().map(of).max().unwrap_or_default();
    let ends: Option<Vec<u64>> = claims.iter().map(|claim| claim.expires_ms).collect();
    let oldest = claims
        .iter()
        .find(|claim| !matches!(claim.owner, Owner::Files | Owner::Parts))
        .or(claims.first());
    let mut metadata = oldest.map(|claim| claim.metadata.clone()).unwrap_or_default();
    if !claims.iter().all(Claim::is_direct) {
        metadata.remove(direct::DIRECT_KEY);
    }
    let of_layouts = claims.iter().filter(|claim| claim.owner == Owner::Parts);
    if let Some(index) = of_layouts.filter_map(|claim| layout::part_index(&claim.metadata)).max() {
        metadata.insert(layout::PART_KEY.to_owned(), index.to_string());
    }
    // A pin that is being archived stays split, so that its holders fetch nothing meanwhile.
    if layout::is_split(&known.metadata)
        && !claims.iter().any(Claim::wants_whole)
        && (claims.iter().any(|it| it.scheme().is_some())
            || claims.iter().all(|it| it.replicas_max == 0))
    {
        layout::set_split(&mut metadata, true);
    }
    PinSpec {
        cid: cid.clone(),
        name: oldest.map(|claim| claim.name.clone()).unwrap_or_default(),
        metadata,
        replicas_min: max(|claim| claim.replicas_min),
        replicas_max: max(|claim| claim.replicas_max),
        expires_ms: ends.and_then(|ends| ends.into_iter().max()),
        size_bytes: known.size_bytes,
        kind: known.kind,
        origin: known.origin,
    }
}

/// Copies that are wanted in one place.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Placement {
    /// Where.
    pub constraint: Constraint,
    /// Fewest copies there.
    pub replicas_min: u16,
    /// Copies aimed at there.
    pub replicas_max: u16,
}

/// What a root's claims want where, the particular places first; empty if none of them minds.
pub(crate) fn placements<'a>(claims: impl Iterator<Item = &'a Claim> + Clone) -> Vec<Placement> {
    let mut placements: Vec<Placement> = Vec::new();
    // An archived claim wants no replica anywhere.
    let claims = claims.filter(|claim| claim.replicas_max > 0);
    if claims.clone().all(|claim| claim.constraint.is_anywhere()) {
        return placements;
    }
    for claim in claims {
        let known = placements.iter_mut().find(|known| known.constraint == claim.constraint);
        if let Some(known) = known {
            known.replicas_min = known.replicas_min.max(claim.replicas_min);
            known.replicas_max = known.replicas_max.max(claim.replicas_max);
        } else {
            placements.push(Placement {
                constraint: claim.constraint.clone(),
                replicas_min: claim.replicas_min,
                replicas_max: claim.replicas_max,
            });
        }
    }
    placements.sort_by(|one, next| next.constraint.cmp(&one.constraint));
    placements
}
