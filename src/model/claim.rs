//! Claims: who wants a root to be kept, and how.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::constraint::Constraint;
use crate::id::NodeId;
use crate::layout::{self, Code, Scheme};
use crate::pin::{Pin, PinSpec, direct};
use crate::remote::marks;

pub mod kubo;
pub mod options;
mod source;

pub use source::{
    RECOVERED, REPLACED_PREFIX, REPLACED_TTL_MS, REQUEST_PREFIX, SITE_PREFIX, Source,
};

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
    /// The layouts of spread and erasure-coded pins, for their parts.
    Parts,
}

impl Owner {
    /// Whether the cluster makes its claims by itself, and users do not list them.
    pub fn is_internal(self) -> bool {
        matches!(self, Self::Index | Self::Files | Self::Parts)
    }

    /// The named user that it is.
    pub fn user(self) -> Option<UserId> {
        if let Self::User(user) = self { Some(user) } else { None }
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster => f.write_str("the cluster"),
            Self::Node(node) => node.fmt(f),
            Self::Index => f.write_str("the index"),
            Self::Files => f.write_str("the mutable files"),
            Self::User(user) => user.fmt(f),
            Self::Parts => f.write_str("a layout"),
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
    pub fn of(
        spec: &PinSpec,
        constraint: &Constraint,
        owner: Owner,
        id: ClaimId,
        created_ms: u64,
    ) -> Self {
        Self { constraint: constraint.clone(), ..Self::anywhere(spec, owner, id, created_ms) }
    }

    pub fn anywhere(spec: &PinSpec, owner: Owner, id: ClaimId, created_ms: u64) -> Self {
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
    pub fn only(pin: &Pin, owner: Owner, id: ClaimId, constraint: Option<&Constraint>) -> Self {
        let mut claim = Self::anywhere(&pin.spec, owner, id, pin.created_ms);
        layout::set_split(&mut claim.metadata, false);
        Self { constraint: constraint.cloned().unwrap_or_default(), ..claim }
    }

    /// Whether it keeps a published version of a site, and so goes only with that version.
    pub fn keeps_site(&self) -> bool {
        self.source == Source::Site && self.expires_ms.is_none()
    }

    /// Whether it keeps only the root block.
    pub fn is_direct(&self) -> bool {
        direct::is_direct(&self.metadata)
    }

    /// How it wants its parts kept, if it wants parts.
    pub fn scheme(&self) -> Option<Scheme> {
        let code =
            Code::of(&self.metadata).filter(|_| self.replicas_max > 0 && !self.is_direct())?;
        Some(Scheme::new(code, (self.replicas_min, self.replicas_max), self.constraint.clone()))
    }

    /// Whether it wants replicas of the whole DAG.
    pub fn wants_whole(&self) -> bool {
        self.replicas_max > 0 && !self.is_direct() && Code::of(&self.metadata).is_none()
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

    pub fn implied_source(&self) -> Source {
        Source::implied(&self.name, self.expires_ms.is_some())
    }

    /// The source, if it has to be stored.
    pub fn explicit_source(&self) -> Option<Source> {
        Some(self.source).filter(|source| *source != self.implied_source())
    }

    /// Bytes of its texts.
    pub fn text_len(&self) -> usize {
        let metadata = self.metadata.iter().map(|(key, value)| key.len() + value.len());
        let zones = self.constraint.zones.iter().map(String::len);
        self.name.len() + metadata.chain(zones).sum::<usize>()
    }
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
