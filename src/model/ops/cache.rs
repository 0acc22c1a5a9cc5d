//! Looking into a node's cache, and changing what is in it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cache::figures::LocalTier;
use crate::id::Cid;

/// Which cached blocks to list.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CacheLsRequest {
    /// List only this tier. Default: both.
    #[serde(default)]
    pub tier: Option<LocalTier>,
    /// Maximum number of blocks, capped at one page.
    #[serde(default)]
    pub limit: Option<usize>,
}

/// The hottest blocks, hottest first. A block that is in both tiers is listed twice.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CacheList {
    /// The blocks.
    pub items: Vec<CachedBlock>,
    /// Total number of blocks, including those not listed.
    pub total: u64,
}

/// A block in a tier.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CachedBlock {
    /// The block's CID.
    pub cid: Cid,
    /// The tier that holds the block.
    pub tier: LocalTier,
    /// Block size in bytes.
    pub size_bytes: u64,
    /// Read count, decayed with a half-life of ten minutes.
    pub heat: f64,
    /// Time since the block entered the tier, in milliseconds.
    pub age_ms: u64,
}

/// A DAG and its target cache tier.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CachePlaceRequest {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// The target tier. Default: disk.
    #[serde(default)]
    pub to: Option<LocalTier>,
}

/// What to evict from the cache: either `cid` or `all`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CacheEvictRequest {
    /// The root of a DAG.
    #[serde(default)]
    pub cid: Option<Cid>,
    /// Evict all cached blocks.
    #[serde(default)]
    pub all: bool,
    /// Evict only from this tier. Default: both.
    #[serde(default)]
    pub tier: Option<LocalTier>,
}
