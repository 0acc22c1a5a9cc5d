//! The sizes that holders report for their replicas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::Cid;
use crate::pin::ContentKind;

/// Most roots in one [`SizesRequest`].
pub const SIZES_MAX: usize = 1000;

/// The blocks that a pin keeps.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PinnedRoot {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// Whether only the root block counts.
    pub is_direct: bool,
}

/// Replicas to measure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SizesRequest {
    /// At most 1000.
    pub roots: Vec<PinnedRoot>,
}

/// What a holder has counted of a complete replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReplicaSize {
    /// The sum of the distinct blocks.
    pub block_bytes: u64,
    /// The sum of the files, or `block_bytes` if it is not UnixFS.
    pub content_bytes_min: u64,
    /// The same, unless a directory has too many entries to count them all.
    pub content_bytes_max: u64,
    /// `unknown` if it is not UnixFS, or the pin is direct.
    pub kind: ContentKind,
}

/// The sizes of as many roots as there was time for. A request that begins with the next root continues its count.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PinSizeList {
    /// In the order of the request; `None` where a block is missing.
    pub items: Vec<Option<ReplicaSize>>,
}

impl ReplicaSize {
    /// For a DAG of which nothing else is known.
    pub fn of_blocks(block_bytes: u64) -> Self {
        Self {
            block_bytes,
            content_bytes_min: 0,
            content_bytes_max: u64::MAX,
            kind: ContentKind::Unknown,
        }
    }
}
