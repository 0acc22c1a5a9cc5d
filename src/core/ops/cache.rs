//! Looking into a node's cache, and changing what is in it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cache::figures::LocalTier;
use crate::id::Cid;

/// Which cached blocks to list.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CacheLsRequest {
    /// Those of this tier; of both without it.
    #[serde(default)]
    pub tier: Option<LocalTier>,
    /// At most so many, and no more than a page.
    #[serde(default)]
    pub limit: Option<usize>,
}

/// The hottest blocks, hottest first. A block that is in both tiers is there twice.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CacheList {
    /// The blocks.
    pub items: Vec<CachedBlock>,
    /// How many there are, with those that are not listed.
    pub total: u64,
}

/// A block in a tier.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CachedBlock {
    /// Which.
    pub cid: Cid,
    /// Where.
    pub tier: LocalTier,
    /// Its length.
    pub size_bytes: u64,
    /// Its reads, each halved for every ten minutes since.
    pub heat: f64,
    /// How long it has been there, in milliseconds.
    pub age_ms: u64,
}

/// A DAG, and the tier that it is to be in.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CachePlaceRequest {
    /// Its root.
    pub cid: Cid,
    /// The tier; the disk without it.
    #[serde(default)]
    pub to: Option<LocalTier>,
}

/// What to drop from the cache: either `cid` or `all`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CacheEvictRequest {
    /// The root of a DAG.
    #[serde(default)]
    pub cid: Option<Cid>,
    /// Everything.
    #[serde(default)]
    pub all: bool,
    /// From this tier; from both without it.
    #[serde(default)]
    pub tier: Option<LocalTier>,
}
