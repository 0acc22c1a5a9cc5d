//! Sites: IPNS names whose keys belong to the cluster.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::claim::SITE_PREFIX;
use crate::id::Cid;

/// The name of the claims that keep a site's versions.
pub fn site_claim_name(site: &str) -> String {
    format!("{SITE_PREFIX}{site}")
}

/// The name of an expiring claim with the source `site`, which publishing the root replaces.
pub fn pending_claim_name(site: &str) -> String {
    format!("{SITE_PREFIX}{site} (pending)")
}

/// One site.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteRequest {
    /// Up to 64 letters, digits, `.`, `_` and `-`.
    pub name: String,
}

/// A new version of a site. A new site gets a new key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SitePublishRequest {
    /// Up to 64 letters, digits, `.`, `_` and `-`.
    pub name: String,
    /// It must be pinned, and have its minimum replicas.
    pub root: Cid,
    /// How many versions stay pinned, from 1 to 50; by default as before, or 5.
    #[serde(default)]
    pub keep: Option<u16>,
    /// How long each IPNS record is valid; by default as before, or 48 hours.
    #[serde(default)]
    pub lifetime_ms: Option<u64>,
}

/// A return to an earlier version.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteRollbackRequest {
    /// The site.
    pub name: String,
    /// One of its versions. Later ones move to the end of the list, and are the first to be unpinned.
    pub root: Cid,
}

/// A root that a site has pointed to, and that is still pinned for it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct SiteVersion {
    /// The content.
    pub root: Cid,
    /// In milliseconds since 1970.
    pub published_ms: u64,
}

/// A site.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct SiteInfo {
    /// Its name in this cluster.
    pub name: String,
    /// Its IPNS name.
    pub id: String,
    /// The current one first.
    pub versions: Vec<SiteVersion>,
    /// The sequence number of its IPNS record.
    pub sequence: u64,
    /// False after a restore from a backup, until the key is imported.
    pub has_key: bool,
}

/// All sites, by name.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct SiteList {
    /// At most 500.
    pub items: Vec<SiteInfo>,
}

/// Where browsers reach the gateway.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
pub struct GatewayLocation {
    /// `gateway.url`, or else the URL of this node's gateway on its own machine; null if it has none.
    pub url: Option<String>,
    /// Whether the URL also works with any other address of the node as its host.
    pub any_host: bool,
}
