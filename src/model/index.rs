//! The shards of the metadata index.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::Cid;

pub mod facts;

/// How many shards there are. Part of the format.
pub const SHARDS: usize = 8;

/// One of the [`SHARDS`].
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, JsonSchema,
)]
#[serde(try_from = "u8")]
pub struct ShardId(u8);

impl ShardId {
    pub const FIRST: Self = Self(0);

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
