//! Requests and responses about the caller's own claims.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::pins::{ClaimInfo, PinStatusKind};
use crate::id::{Cid, NodeId};

/// One of the caller's claims. On a standalone node, the one pin that callers without a named user share is shown as
/// a claim with id 0.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OwnClaim {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// The claim's options and replication status.
    pub claim: ClaimInfo,
    /// The claim's own key-value pairs.
    pub metadata: BTreeMap<String, String>,
    /// Bytes of the content, where known.
    pub size_bytes: Option<u64>,
    /// The members that hold the root or are assigned to.
    pub holders: Vec<NodeId>,
}

/// The caller's claims on one root.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinClaimsRequest {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// Only claims whose name begins with this.
    #[serde(default)]
    pub prefix: String,
}

/// Claims of the caller.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ClaimList {
    /// At most 1000 claims, and fewer if they have much metadata.
    pub items: Vec<OwnClaim>,
    /// Number of claims that match, including those that are not listed.
    pub count: u64,
}

/// A comparison with a claim's name, or with one of its metadata values.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TextFilter {
    /// The text to look for.
    pub text: String,
    /// Compare the metadata value with this key instead of the name. A missing value is the empty text.
    #[serde(default)]
    pub key: Option<String>,
    /// Match any part instead of the whole text.
    #[serde(default)]
    pub partial: bool,
    /// Ignore the difference between upper and lower case.
    #[serde(default)]
    pub ignore_case: bool,
}

/// The caller's claims, newest first. A claim must pass every filter.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ClaimLsRequest {
    /// Only claims whose name begins with this.
    pub prefix: String,
    /// Only claims on one of these roots; empty means any.
    pub cids: Vec<Cid>,
    /// Only claims whose name, or a metadata value, matches.
    pub name: Option<TextFilter>,
    /// Only claims that have one of these statuses; empty means any.
    pub statuses: Vec<PinStatusKind>,
    /// Only claims that have all these metadata entries.
    pub metadata: BTreeMap<String, String>,
    /// Only claims created strictly before this time, in milliseconds; also the cursor of the next page.
    pub before_ms: Option<u64>,
    /// Only claims created strictly after this time, in milliseconds.
    pub after_ms: Option<u64>,
    /// Page size; 100 by default and at most 1000.
    pub limit: Option<usize>,
}

/// A claim to copy to another root.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinUpdateRequest {
    /// The root that is pinned now.
    pub from: Cid,
    /// The root to pin with the same options.
    pub to: Cid,
    /// The name of the claim on `from`. If omitted, the caller must have exactly one.
    #[serde(default)]
    pub name: Option<String>,
    /// The name of the claim on `to`, if it differs.
    #[serde(default)]
    pub new_name: Option<String>,
    /// Milliseconds until the new claim expires, instead of the old one's expiry.
    #[serde(default)]
    pub expires_in_ms: Option<u64>,
    /// Remove the claim on `from` once `to` has its minimum number of replicas.
    #[serde(default)]
    pub unpin: bool,
}
