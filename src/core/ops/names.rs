//! IPNS names.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An IPNS name.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NameRequest {
    /// A peer ID in any encoding, with or without `/ipns/`.
    pub name: String,
}

/// A signed IPNS record to store.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NameImportRequest {
    /// The name that the record is for.
    pub name: String,
    /// The record, in base64.
    pub record: String,
}

/// A stored IPNS record.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct NameInfo {
    /// The name in base36.
    pub name: String,
    /// The path that it points to.
    pub value: String,
    /// A record replaces those with lower numbers.
    pub sequence: u64,
    /// How long clients may cache it, in milliseconds.
    pub ttl_ms: u64,
    /// When it expires, in milliseconds since 1970.
    pub expires_ms: u64,
    /// How long that is from now by this node's clock, in milliseconds. At 0 the gateway no longer serves it.
    pub valid_ms: u64,
    /// The signed record, in base64.
    pub record: String,
}

/// A page of the stored IPNS records.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct NamePage {
    /// Sorted by name.
    pub items: Vec<NameInfo>,
    /// `after` for the next page; absent on the last one.
    pub next: Option<String>,
}
