//! Claims: who wants a root to be kept, and how.
//!
//! A root may have many. The cluster keeps their union, which is the root's pin: the most copies that anybody asks for,
//! until the last of them ends. So nobody's change or end takes anything away from another.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::constraint::Constraint;
use crate::id::{Cid, NodeId};
use crate::limits;
use crate::pin::{Pin, PinSpec, direct};
use crate::remote::marks;

pub mod joining;
pub mod kubo;
pub mod options;
mod source;
#[cfg(test)]
mod tests;

pub use source::{RECOVERED, REPLACED_PREFIX, REPLACED_TTL_MS, REQUEST_PREFIX, Source};

/// A claim's id. A root's first claim may have id 0; all other ids are never reused.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, Default, JsonSchema,
)]
#[serde(transparent)]
pub struct ClaimId(pub u64);

impl ClaimId {
    /// That of the claim by which the cluster itself began to keep a root.
    pub const FIRST: Self = Self(0);
}

/// Whether an owner's claims with this name, or with any name that begins with it, are indexed by creation time.
pub fn is_indexed(owner: Owner, name: &str) -> bool {
    matches!(owner, Owner::User(_)) || name.starts_with(REQUEST_PREFIX)
}

/// A named user's number. It is never reused.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, JsonSchema,
)]
#[serde(transparent)]
pub struct UserId(pub u64);

impl fmt::Display for UserId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "u{}", self.0)
    }
}

/// A claim's owner. New kinds are added at the end.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Owner {
    /// The users of masters and workers, together.
    Cluster,
    /// The users of one leecher.
    Node(NodeId),
    /// The metadata index, for its own files.
    Index,
    /// The namespaces of mutable files, for their roots.
    Files,
    /// A named user.
    User(UserId),
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster => f.write_str("the cluster"),
            Self::Node(node) => node.fmt(f),
            Self::Index => f.write_str("the index"),
            Self::Files => f.write_str("the mutable files"),
            Self::User(user) => user.fmt(f),
        }
    }
}

/// What one owner asks for a root under one name.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Claim {
    /// Its number.
    pub id: ClaimId,
    /// Whose it is.
    pub owner: Owner,
    /// Saved apart from the other fields, and only where it is not [implied](Source::implied).
    #[serde(skip)]
    pub source: Source,
    /// Tells apart an owner's claims on a root that have the same source.
    pub name: String,
    /// Free key-value pairs, and the encoding of its depth and its remotes.
    pub metadata: BTreeMap<String, String>,
    /// Fewest copies.
    pub replicas_min: u16,
    /// Copies aimed at.
    pub replicas_max: u16,
    /// Where its copies have to be.
    pub constraint: Constraint,
    /// Committed time at which it ends, in milliseconds.
    pub expires_ms: Option<u64>,
    /// Committed time of the first request, in milliseconds.
    pub created_ms: u64,
}

impl Claim {
    /// What a request claims.
    pub(crate) fn of(
        spec: &PinSpec,
        constraint: &Constraint,
        owner: Owner,
        id: ClaimId,
        created_ms: u64,
    ) -> Self {
        Self { constraint: constraint.clone(), ..Self::anywhere(spec, owner, id, created_ms) }
    }

    fn anywhere(spec: &PinSpec, owner: Owner, id: ClaimId, created_ms: u64) -> Self {
        Self {
            id,
            owner,
            source: Source::implied(&spec.name, spec.expires_ms.is_some()),
            name: spec.name.clone(),
            metadata: spec.metadata.clone(),
            replicas_min: spec.replicas_min,
            replicas_max: spec.replicas_max,
            constraint: Constraint::default(),
            expires_ms: spec.expires_ms,
            created_ms,
        }
    }

    /// The only claim on a root, which its pin tells of.
    pub(crate) fn only(
        pin: &Pin,
        owner: Owner,
        id: ClaimId,
        constraint: Option<&Constraint>,
    ) -> Self {
        let claim = Self::anywhere(&pin.spec, owner, id, pin.created_ms);
        Self { constraint: constraint.cloned().unwrap_or_default(), ..claim }
    }

    /// Whether it keeps only the root block.
    pub fn is_direct(&self) -> bool {
        direct::is_direct(&self.metadata)
    }

    /// The remotes on which it wants a copy.
    pub fn remotes(&self) -> impl Iterator<Item = &str> {
        marks::remotes(&self.metadata)
    }

    /// Whether it wants a copy on this remote.
    pub fn has_remote(&self, name: &str) -> bool {
        marks::names(&self.metadata, name)
    }

    /// Whether it gives up its replicas once it has a remote copy.
    pub fn is_archived(&self) -> bool {
        marks::is_archived(&self.metadata)
    }

    pub(crate) fn implied_source(&self) -> Source {
        Source::implied(&self.name, self.expires_ms.is_some())
    }

    /// The source, if it has to be stored.
    pub(crate) fn explicit_source(&self) -> Option<Source> {
        Some(self.source).filter(|source| *source != self.implied_source())
    }

    /// Bytes of its texts.
    pub(crate) fn text_len(&self) -> usize {
        let metadata = self.metadata.iter().map(|(key, value)| key.len() + value.len());
        let zones = self.constraint.zones.iter().map(String::len);
        self.name.len() + metadata.chain(zones).sum::<usize>()
    }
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
    /// Everybody's, except those that keep mutable files.
    All,
    /// The owner's that pass a filter.
    Matching(Filter),
}

/// Selects some of an owner's claims on a root. `None` matches anything.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Filter {
    /// Only those that this interface or feature has made.
    pub source: Option<Source>,
    /// Only those with exactly this name.
    pub name: Option<String>,
    /// Only the one with this id.
    pub id: Option<ClaimId>,
    /// Only those that keep nothing but the root block.
    pub only_direct: bool,
}

impl Filter {
    /// Whether a claim with these properties passes.
    pub fn matches(&self, source: Source, name: &str, id: ClaimId, is_direct: bool) -> bool {
        self.source.is_none_or(|it| it == source)
            && self.name.as_ref().is_none_or(|it| it == name)
            && self.id.is_none_or(|it| it == id)
            && (is_direct || !self.only_direct)
    }
}

/// Identifies a claim on a root.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Key<'a> {
    pub(crate) owner: Owner,
    /// `None` at cluster versions that do not record sources.
    pub(crate) source: Option<Source>,
    pub(crate) name: &'a str,
}

impl Key<'_> {
    pub(crate) fn is(&self, claim: &Claim) -> bool {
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
/// removes by itself do not count.
pub fn remote_deadlines(claims: &[Claim]) -> BTreeMap<String, u64> {
    let mut deadlines = BTreeMap::new();
    for claim in claims.iter().filter(|it| it.owner != Owner::Files && !it.source.is_automatic()) {
        for remote in claim.remotes() {
            let latest = deadlines.entry(remote.to_owned()).or_default();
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
    let oldest = claims.iter().find(|claim| claim.owner != Owner::Files).or(claims.first());
    let mut metadata = oldest.map(|claim| claim.metadata.clone()).unwrap_or_default();
    if !claims.iter().all(Claim::is_direct) {
        metadata.remove(direct::DIRECT_KEY);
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
