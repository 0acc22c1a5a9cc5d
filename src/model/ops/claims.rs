//! Requests and responses about the caller's own claims.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::later;
use super::pin_add::PinAddRequest;
use super::pins::{ClaimInfo, PinStatusKind};
use crate::claim::Source;
use crate::claim::options::{Options, Predecessor};
use crate::constraint::Constraint;
use crate::id::{Cid, NodeId};
use crate::layout::{Code, LAYOUT_KEY, WHOLE};
use crate::pin::direct;
use crate::remote::marks;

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
    /// Whether it is a claim on the private pin of its CID.
    #[serde(default, with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "bool")]
    pub private: bool,
}

impl OwnClaim {
    /// Its options as the state has them.
    pub fn options(&self) -> Options {
        Options {
            metadata: direct::marked(self.metadata.clone(), self.claim.direct),
            replicas: (self.claim.replicas_min, self.claim.replicas_max),
            constraint: self.claim.constraint.clone(),
            expires_ms: self.claim.expires_ms,
        }
    }

    /// The request that makes this claim.
    pub fn request(&self) -> PinAddRequest {
        PinAddRequest {
            name: self.claim.name.clone(),
            source: self.claim.source(),
            replicas_min: Some(self.claim.replicas_min),
            replicas_max: Some(self.claim.replicas_max),
            expires_ms: self.claim.expires_ms,
            metadata: self.metadata.clone(),
            constraint: self.claim.constraint.clone(),
            direct: self.claim.direct,
            ..PinAddRequest::of(self.cid.clone())
        }
    }

    /// Names it in a request that replaces it.
    pub fn predecessor(&self, expected: Option<Options>) -> Box<Predecessor> {
        let (cid, name) = (self.cid.clone(), self.claim.name.clone());
        Box::new(Predecessor {
            cid,
            source: self.claim.source(),
            name,
            expected,
            has_successor: false,
        })
    }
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
    /// Only claims from this source.
    #[serde(with = "later", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Option<Source>")]
    pub source: Option<Source>,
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
    /// Which claim is meant if several sources use the name.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub source: Source,
}

/// Changes to one of the caller's claims. Whatever is omitted stays as it is.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinSetRequest {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// The name of the claim. If omitted, the caller must have exactly one.
    #[serde(default)]
    pub name: Option<String>,
    /// Minimum number of replicas.
    #[serde(default)]
    pub replicas_min: Option<u16>,
    /// Target number of replicas; 0 archives the claim, and more restores it.
    #[serde(default)]
    pub replicas_max: Option<u16>,
    /// Milliseconds from now until it expires.
    #[serde(default)]
    pub expires_in_ms: Option<u64>,
    /// Make it permanent.
    #[serde(default)]
    pub no_expire: bool,
    /// Metadata entries to add or overwrite.
    #[serde(default)]
    pub metadata: BTreeMap<String, String>,
    /// Metadata keys to remove.
    #[serde(default)]
    pub unset: Vec<String>,
    /// The new placement constraint; an empty one allows any member.
    #[serde(default)]
    pub constraint: Option<Constraint>,
}

impl PinSetRequest {
    /// The request that gives a claim these changes.
    pub fn applied_to(&self, own: &OwnClaim) -> PinAddRequest {
        let (mut new, old) = (own.request(), &own.claim);
        new.metadata.retain(|key, _| !self.unset.contains(key));
        new.metadata.extend(self.metadata.clone());
        if let Some(max) =
            self.replicas_max.or(self.replicas_min.map(|it| it.max(old.replicas_max)))
        {
            new.replicas_min = self.replicas_min.or(Some(old.replicas_min.max(1).min(max)));
            new.replicas_max = Some(max);
            if max > 0 {
                new.metadata.remove(marks::ARCHIVE_KEY);
            }
            // Shards have no replicas, so this asks for whole ones.
            let is_coded = Code::of(&own.metadata).is_some_and(Code::is_erasure);
            if max > 0 && is_coded && !self.metadata.contains_key(LAYOUT_KEY) {
                new.metadata.insert(LAYOUT_KEY.to_owned(), WHOLE.to_owned());
            }
        }
        if self.no_expire || self.expires_in_ms.is_some() {
            (new.expires_ms, new.expires_in_ms) = (None, self.expires_in_ms);
        }
        new.constraint = self.constraint.clone().unwrap_or(new.constraint);
        new
    }
}
