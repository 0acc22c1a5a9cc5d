//! The denylist.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
