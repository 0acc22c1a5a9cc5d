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

/// A path to publish under one of this node's keys.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NamePublishRequest {
    /// `CID`, `/ipfs/CID/name/…` or `/ipns/NAME/name/…`. It is not checked that it exists.
    pub path: String,
    /// The name of the key; `self` by default.
    #[serde(default)]
    pub key: Option<String>,
    /// How long the record and each renewal are valid, in milliseconds: 10 s to 3650 days, and 48 hours by default.
    #[serde(default)]
    pub lifetime_ms: Option<u64>,
    /// How long resolvers may cache it, in milliseconds: at most the lifetime, and 5 minutes by default.
    #[serde(default)]
    pub ttl_ms: Option<u64>,
}

/// A record that is signed and durable on this node, and where else it has arrived.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct NamePublished {
    /// The IPNS name in base36.
    pub name: String,
    /// The path that it points to.
    pub value: String,
    /// A record replaces those with lower numbers.
    pub sequence: u64,
    /// How long resolvers may cache it, in milliseconds.
    pub ttl_ms: u64,
    /// When it expires unless it is renewed, in milliseconds since 1970.
    pub expires_ms: u64,
    /// Whether it is in the names table, from which members and gateways resolve it. A leecher can't write there.
    pub stored: bool,
    /// How many DHT peers took it; `None` if the IPFS network is off.
    pub dht_peers: Option<usize>,
    /// Why others may not find it; empty if every step succeeded. The node retries the steps that failed.
    pub warnings: Vec<String>,
}

/// A name to resolve.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NameResolveRequest {
    /// An IPNS name or a DNSLink domain, with or without `/ipns/`, optionally followed by a path below it.
    pub name: String,
    /// Ask the DHT even if a cached record's TTL has not run out.
    #[serde(default)]
    pub nocache: bool,
}

/// What a name points to, after following all further names.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct NameResolved {
    /// `/ipfs/CID` or `/ipfs/CID/name/…`.
    pub path: String,
    /// The shortest TTL on the way, in milliseconds; `None` if only configured DNSLink names were used.
    pub ttl_ms: Option<u64>,
    /// The first IPNS record on the way.
    pub record: Option<RecordUsed>,
}

/// An IPNS record that a resolution used.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct RecordUsed {
    /// Its name, in base36.
    pub name: String,
    /// Its sequence number.
    pub sequence: u64,
}
