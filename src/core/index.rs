//! What the masters agree on about the metadata index. Its records and files are in the package `ipfs-kit-index`.
//!
//! The index is derived from claims and content, so the state only says where each shard's segments are and how far
//! they reach. Roots that have changed since are the shard's tail.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::Cid;
use crate::pin::direct::is_direct;

pub mod facts;
pub mod schedule;
#[cfg(test)]
mod tests;

/// How many shards there are. Part of the format.
pub const SHARDS: usize = 8;
/// The key of a claim's metadata under which its tags stand, separated by commas.
pub const TAGS_KEY: &str = "tags";
/// The key of a claim's metadata that says how many levels of a folder get records: a number, [`ALL_LEVELS`] or
/// [`UNLISTED`].
pub const DEPTH_KEY: &str = "ipfs-kit.index";
/// Every level of a folder.
pub const ALL_LEVELS: &str = "all";
/// Not even the root gets a record.
pub const UNLISTED: &str = "none";

/// One of the [`SHARDS`].
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, JsonSchema,
)]
#[serde(try_from = "u8")]
pub struct ShardId(u8);

impl ShardId {
    /// All of them, in order.
    pub fn all() -> impl Iterator<Item = Self> {
        (0..SHARDS as u8).map(Self)
    }

    /// The one that has a root's records, by the end of its digest.
    pub fn of(root: &Cid) -> Self {
        Self(root.as_bytes().last().map_or(0, |byte| byte % SHARDS as u8))
    }

    /// Its number, from 0.
    pub fn number(self) -> usize {
        self.0.into()
    }
}

impl TryFrom<u8> for ShardId {
    type Error = String;

    fn try_from(number: u8) -> Result<Self, String> {
        let shard = Self::all().nth(number.into());
        shard.ok_or_else(|| format!("shards have the numbers 0 to {}", SHARDS - 1))
    }
}

/// The persisted state of a shard.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
pub struct Head {
    /// The directory with its manifest and segments; `None` while it has no records.
    pub manifest: Option<Cid>,
    /// The segments have every change up to this log index.
    pub version: u64,
    /// Number of roots in them that have a replica and are not indexed yet.
    pub pending: u64,
}

/// How many levels below its root a claim with this metadata wants records for; `None` if it wants none at all.
pub fn depth(metadata: &BTreeMap<String, String>) -> Option<u8> {
    match metadata.get(DEPTH_KEY).map(String::as_str) {
        // No holder has the blocks that would describe it.
        _ if is_direct(metadata) => None,
        Some(UNLISTED) => None,
        Some(ALL_LEVELS) => Some(u8::MAX),
        levels => Some(levels.and_then(|levels| levels.parse().ok()).unwrap_or(0)),
    }
}

/// Whether a value of [`DEPTH_KEY`] has a meaning. Requests are checked with it; [`depth`] still takes any other value
/// for 0, because committed claims may have one.
pub fn is_depth(value: &str) -> bool {
    [ALL_LEVELS, UNLISTED].contains(&value) || value.parse::<u8>().is_ok()
}

/// The metadata of a claim that the index leaves out.
pub fn unlisted() -> BTreeMap<String, String> {
    [(DEPTH_KEY.to_owned(), UNLISTED.to_owned())].into()
}
