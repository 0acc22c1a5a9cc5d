//! The denylist.

use std::iter;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The text that clients put in one part. Hashes then make a log entry of about 64 KiB. The allocator takes larger ones
/// from pages of 4 MiB, and each idle thread of a master would keep some of those after the import.
const PART_BYTES: usize = 112 << 10;

/// Rules in the compact denylist format (IPIP-383), such as `/ipfs/CID`, `/ipns/NAME/path*` or `//HASH`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DenyRequest {
    /// At most 256. A leading `!` makes a rule an exception, and a later rule overrides an earlier one.
    pub rules: Vec<String>,
}

/// Rules that were added or removed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct DenyChanged {
    /// The rules in their canonical form.
    pub rules: Vec<String>,
}

/// An import in progress. Its parts have no effect until `deny.import`, which must follow within 15 minutes.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DenyUpload {
    /// Chosen by the cluster.
    pub id: String,
    /// The number of parts so far.
    pub parts: u32,
}

/// Completes an import.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DenyImportRequest {
    /// From the response to the last part.
    pub id: String,
    /// From the response to the last part.
    pub parts: u32,
    /// If the denylist has any rule, discard the upload and fail with `E_CONFLICT`.
    #[serde(default)]
    #[schemars(skip_serializing_if = "std::ops::Not::not")]
    pub if_empty: bool,
}

impl From<DenyUpload> for DenyImportRequest {
    fn from(DenyUpload { id, parts }: DenyUpload) -> Self {
        Self { id, parts, if_empty: false }
    }
}

/// The next part of an import.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DenyStageRequest {
    /// At most 256 KiB of text in all.
    pub rules: Vec<String>,
    /// The response to the previous part; absent for the first one.
    #[serde(default)]
    pub upload: Option<DenyUpload>,
}

impl DenyStageRequest {
    /// Splits rules into parts that are accepted.
    pub fn parts(rules: impl Iterator<Item = String>) -> impl Iterator<Item = Vec<String>> {
        let mut rules = rules.peekable();
        iter::from_fn(move || {
            let first = rules.next()?;
            let (mut bytes, mut part) = (first.len(), vec![first]);
            while let Some(rule) = rules.next_if(|rule| bytes + rule.len() <= PART_BYTES) {
                bytes += rule.len();
                part.push(rule);
            }
            Some(part)
        })
    }
}

/// Asks for a page of a list that is sorted by key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KeyPageRequest {
    /// `next` of the previous page; empty for the first page.
    #[serde(default)]
    pub after: String,
}

/// One rule of the denylist.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct DenyRule {
    /// The rule in its canonical form.
    pub rule: String,
    /// Of the rules that match a request, the one with the highest number decides.
    pub order: u64,
}

/// A page of the denylist.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct DenyPage {
    /// Sorted by pattern.
    pub items: Vec<DenyRule>,
    /// `after` for the next page; absent on the last one.
    pub next: Option<String>,
}
