//! What users ask and hear about pins.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::later;
use super::layouts::BuildLimit;
use super::remotes::RemoteCopyInfo;
use crate::claim::{ClaimId, Filter, Owner, Source};
use crate::constraint::Constraint;
use crate::id::{Cid, NodeId};
use crate::layout::Code;
use crate::member::Liveness;
use crate::pin::desire::Desire;
use crate::pin::{ContentKind, ReplicaState};

/// A pin and its replicas.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PinInfo {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// The pin's name; may be empty.
    pub name: String,
    /// The pin's overall replication status.
    pub status: PinStatusKind,
    /// Minimum number of replicas.
    pub replicas_min: u16,
    /// Target number of replicas.
    pub replicas_max: u16,
    /// Number of durable replicas on members that are up.
    pub replicas_live: u16,
    /// Bytes of the content, where known.
    pub size_bytes: Option<u64>,
    /// What the root is, where known.
    pub kind: ContentKind,
    /// Log index of the last change to the pin's options or holders.
    pub revision: u64,
    /// Committed time of the first request, in milliseconds.
    pub created_ms: u64,
    /// Expiry, in milliseconds of committed cluster time; `None` if it does not expire.
    pub expires_ms: Option<u64>,
    /// User-defined key-value pairs.
    pub metadata: BTreeMap<String, String>,
    /// The members that hold it or are assigned to.
    pub replicas: Vec<ReplicaInfo>,
    /// The placement constraint of the oldest claim.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Constraint")]
    pub constraint: Constraint,
    /// Its claims, oldest first, at most 16. The pin is the union of all its claims.
    #[serde(default, with = "later")]
    #[schemars(with = "Vec<ClaimInfo>")]
    pub claims: Vec<ClaimInfo>,
    /// Total number of claims.
    #[serde(default, with = "later")]
    #[schemars(with = "u64")]
    pub claim_count: u64,
    /// Whether only the root block is kept, because every claim is direct.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "bool")]
    pub direct: bool,
    /// Its copies on the remotes that its claims name. An archived pin has these, and a target of 0 replicas.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Vec<RemoteCopyInfo>")]
    pub remotes: Vec<RemoteCopyInfo>,
    /// In the response to `pin.add`: what the claim had before its options were replaced, and no longer has.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Vec<String>")]
    pub dropped: Vec<String>,
    /// Whether it has no replica on a member that is up, and is neither an intact archive nor new and being fetched.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "bool")]
    pub unavailable: bool,
    /// Whether only its owner and administrators may read it. The same CID can have a public pin too.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "bool")]
    pub private: bool,
    /// In the response to `pin.add` for a private pin: whether any owner's public claim keeps the same root readable.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "bool")]
    pub still_public: bool,
    /// Its parts, if it is spread or erasure-coded. There are several during a conversion, or if its claims differ.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Vec<LayoutInfo>")]
    pub layouts: Vec<LayoutInfo>,
    /// Whether only `layouts` keep the content, and its replicas have only the root block.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "bool")]
    pub split: bool,
}

/// The parts of a spread or erasure-coded pin.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LayoutInfo {
    /// `spread`, or the erasure code.
    pub code: Code,
    /// Whether the parts have all of the content yet.
    pub state: LayoutState,
    /// The number of parts so far.
    pub parts: u64,
    /// Their bytes, with parity and without replicas.
    pub bytes: u64,
    /// Those that are below their minimum of replicas.
    pub lacking_parts: u64,
    /// Those with content that no member has, not even one that is down.
    #[serde(default)]
    pub lost_parts: u64,
    /// How many more failure domains can fail; `None` if it is incomplete, or some content cannot be read now.
    pub tolerates: Option<u16>,
    /// Why it has failed.
    pub error: Option<String>,
    /// The limit that the content has exceeded, if that is why.
    #[serde(default)]
    pub exceeded: Option<BuildLimit>,
    /// Whether no claim wants it, and it is kept only until what replaces it is complete.
    pub replaced: bool,
}

/// How far a layout is built.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LayoutState {
    /// The content is being cut into parts.
    Building,
    /// Every block is in a part.
    Complete,
    /// The last attempt has failed; the cluster retries at a low rate.
    Failed,
}

/// One owner's request to keep a root pinned.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClaimInfo {
    /// The claim's stable id.
    pub id: ClaimId,
    /// The claim's owner.
    pub owner: Owner,
    /// The claim's name; may be empty.
    pub name: String,
    /// Minimum number of replicas.
    pub replicas_min: u16,
    /// Target number of replicas.
    pub replicas_max: u16,
    /// Number of durable replicas that satisfy its constraint, whether or not their holders are responding.
    pub copies: u16,
    /// The replication status of those replicas.
    pub status: PinStatusKind,
    /// The claim's placement constraint.
    pub constraint: Constraint,
    /// Expiry, in milliseconds of committed cluster time; `None` if it does not expire.
    pub expires_ms: Option<u64>,
    /// Committed time of the first request, in milliseconds.
    pub created_ms: u64,
    /// Whether it asks for the root block only.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub direct: bool,
    /// What has made it; `None` on a standalone node, or from a master that does not record this.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub source: Option<Source>,
    /// `spread` or an erasure code, if it asks for parts instead of whole replicas.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub layout: Option<Code>,
}

impl ClaimInfo {
    /// The recorded source, or else the implied one.
    pub fn source(&self) -> Source {
        self.source.unwrap_or_else(|| Source::implied(&self.name, self.expires_ms.is_some()))
    }
}

/// A pin's replication status.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum PinStatusKind {
    /// At the target number of replicas.
    Pinned,
    /// At or above the minimum, below the target.
    Partial,
    /// Below the minimum; being replicated or repaired.
    Pinning,
    /// Above the target; being trimmed.
    Surplus,
    /// Below the minimum, and every assigned holder has failed; or archived, and every copy is damaged.
    Failed,
}

/// One replica of a pin.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReplicaInfo {
    /// The number of the member that holds the replica.
    pub node: NodeId,
    /// The holder's name; empty if it was removed.
    pub name: String,
    /// The holder's liveness; `None` if it was removed.
    pub liveness: Option<Liveness>,
    /// Whether it is currently unresponsive but not yet considered lost.
    #[serde(default)]
    pub away: bool,
    /// The replica's state on this holder.
    pub state: ReplicaState,
}

/// The calling member's assignment for a root.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Assignment {
    /// `None` if the member should not hold a replica.
    pub desire: Option<Desire>,
}

/// Claims to remove.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinRmRequest {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// Remove only the claim with this name. If omitted, the caller must have exactly one.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Option<String>")]
    pub name: Option<String>,
    /// Remove all owners' claims; only for users of masters.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "bool")]
    pub all: bool,
    /// Remove only the claim with this id, and not a later one of the same name.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Option<ClaimId>")]
    pub id: Option<ClaimId>,
    /// Remove only the claims from this source, however many there are.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Option<Source>")]
    pub source: Option<Source>,
    /// Remove only direct claims, however many there are.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "bool")]
    pub direct: bool,
}

impl PinRmRequest {
    /// Ends the asker's only claim on a root.
    pub fn of(cid: Cid) -> Self {
        Self { cid, name: None, all: false, id: None, source: None, direct: false }
    }

    /// The caller's claims that it names.
    pub fn filter(&self) -> Filter {
        Filter {
            source: self.source,
            name: self.name.clone(),
            id: self.id,
            only_direct: self.direct,
        }
    }

    /// Whether it has a condition that members without typed claims do not know.
    pub fn needs_filter(&self) -> bool {
        self.source.is_some() || self.direct
    }
}

/// A claim that was removed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PinRemoved {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// The log index of the removal.
    pub index: u64,
    /// Number of remaining claims that keep the root pinned.
    #[serde(default, with = "later")]
    #[schemars(with = "u64")]
    pub claims_left: u64,
}

/// The claims of a leecher's users became the cluster's.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PinsAdopted {
    /// The leecher.
    pub node: NodeId,
    /// The log index of the last one.
    pub index: u64,
}

/// A page of pins.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinLsRequest {
    /// Only pins after this root.
    #[serde(default)]
    pub after: Option<Cid>,
    /// Page size; at most 1000.
    #[serde(default)]
    pub limit: Option<usize>,
    /// Only pins whose name contains this.
    #[serde(default)]
    pub name: Option<String>,
    /// Only pins that currently have this status.
    #[serde(default)]
    pub status: Option<PinStatusKind>,
    /// Only archived pins, or only others.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Option<bool>")]
    pub archived: Option<bool>,
}

/// Pins from a master's last known state, available even without quorum.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinKnownRequest {
    /// Only the pin with this root.
    #[serde(default)]
    pub cid: Option<Cid>,
    /// Paging and filters for the listing.
    #[serde(default)]
    pub page: PinLsRequest,
}

/// A page of pins.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PinPage {
    /// The pins.
    pub items: Vec<PinInfo>,
    /// The cursor of the next page; `None` at the end.
    pub next: Option<Cid>,
}

impl PinInfo {
    /// Whether only tasks keep it, as a result, log or list. A pin with more claims than are listed does not count.
    pub fn is_system(&self) -> bool {
        self.claim_count == self.claims.len() as u64
            && self.claim_count > 0
            && self.claims.iter().all(|claim| claim.source().is_task())
    }

    /// Copies that a member has durably, whether it is heard of now or not; lost members don't count.
    pub fn durable_copies(&self) -> u16 {
        self.durable_on().count() as u16
    }

    /// The members with those copies.
    pub fn durable_on(&self) -> impl Iterator<Item = NodeId> {
        let is_durable = |replica: &&ReplicaInfo| {
            replica.state == ReplicaState::Pinned
                && replica.liveness.is_some_and(|liveness| liveness != Liveness::Lost)
        };
        self.replicas.iter().filter(is_durable).map(|replica| replica.node)
    }

    /// An owner's claim of this name, as far as it is shown.
    pub fn claim(&self, owner: Owner, name: &str) -> Option<&ClaimInfo> {
        self.claims.iter().find(|claim| claim.owner == owner && claim.name == name)
    }

    /// [`PinInfo::claim`], preferring the one from this source.
    pub fn claim_from(&self, owner: Owner, source: Source, name: &str) -> Option<&ClaimInfo> {
        let named = self.claims.iter().filter(|claim| claim.owner == owner && claim.name == name);
        named.min_by_key(|claim| claim.source() != source)
    }
}
