//! Pins that follow an IPNS name or a DNSLink domain.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::RecordUsed;
use crate::constraint::Constraint;
use crate::id::Cid;

/// A path to follow, with the pin options for each of its versions. Repeating it replaces the options.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinFollowRequest {
    /// `/ipns/NAME` or `/ipns/DOMAIN`, optionally followed by a path below it.
    pub path: String,
    /// Time between resolutions, in milliseconds: 10 seconds to 365 days, and 5 minutes by default.
    #[serde(default)]
    pub every_ms: Option<u64>,
    /// The names of the follow's claims begin with this, or with the path if it is empty. It can't be changed.
    #[serde(default)]
    pub name: String,
    /// Minimum number of replicas; the cluster's default if omitted.
    #[serde(default)]
    pub replicas_min: Option<u16>,
    /// Target number of replicas; the cluster's default if omitted.
    #[serde(default)]
    pub replicas_max: Option<u16>,
    /// User-defined key-value pairs.
    #[serde(default)]
    pub metadata: BTreeMap<String, String>,
    /// Where the replicas have to be.
    #[serde(default)]
    pub constraint: Constraint,
}

/// A follow with the result of its first resolution.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FollowStartRequest {
    /// What the user asked for.
    pub follow: PinFollowRequest,
    /// What the path leads to now.
    pub cid: Cid,
    /// The first IPNS record on the way.
    #[serde(default)]
    pub record: Option<RecordUsed>,
}

/// A follow of a standalone node that has joined the cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FollowImportRequest {
    /// The followed path.
    pub path: String,
    /// The row as that node stored it.
    pub row: String,
}

/// A followed path that a member resolves for the leader.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FollowResolveRequest {
    /// The followed path.
    pub path: String,
    /// Ask the DHT even if a cached record's TTL has not run out.
    #[serde(default)]
    pub nocache: bool,
    /// Decline if the member's IPFS network is off.
    #[serde(default)]
    pub needs_network: bool,
    /// The revision of the stored IPNS records that the member must have received first.
    #[serde(default)]
    pub names_revision: u64,
}

/// What a followed path leads to.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct FollowResolved {
    /// `None` if the member declined.
    pub cid: Option<Cid>,
    /// The first IPNS record on the way.
    #[serde(default)]
    pub record: Option<RecordUsed>,
}

/// A followed path and its pinned versions.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
pub struct FollowInfo {
    /// The path, with an IPNS name in base36.
    pub path: String,
    /// The name of the follow's claims.
    pub claim: String,
    /// Time between resolutions, in milliseconds.
    pub every_ms: u64,
    /// The latest version that reached its minimum number of replicas, or else the first one once it is superseded.
    pub current: Option<Cid>,
    /// A newer version that is being pinned.
    pub pending: Option<Cid>,
    /// Whether it was unfollowed, and its claims are still being removed.
    pub ending: bool,
    /// Why the last resolution or pin failed; `None` once it has succeeded.
    pub error: Option<String>,
}

/// A page of the follows.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct FollowPage {
    /// Sorted by path.
    pub items: Vec<FollowInfo>,
    /// `after` for the next page; absent on the last one.
    pub next: Option<String>,
}

/// A follow to remove.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinUnfollowRequest {
    /// The followed path.
    pub path: String,
    /// Keep the current version, or the pending one if there is no other, as an ordinary pin.
    #[serde(default)]
    pub keep: bool,
}

/// A follow that was removed together with its claims.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct PinUnfollowed {
    /// The path, with an IPNS name in base36.
    pub path: String,
    /// The version that was kept as an ordinary pin.
    pub kept: Option<Cid>,
}
