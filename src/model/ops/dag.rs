//! What blocks, DAGs and the store answer with.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::Cid;

/// One block.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BlockInfo {
    /// The block's CID.
    pub cid: Cid,
    /// Block size in bytes.
    pub size_bytes: u64,
}

/// A page of this node's blocks.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BlockPageRequest {
    /// The `next` of the previous page.
    #[serde(default)]
    pub after: Option<Cid>,
}

/// Up to 4,096 stored blocks, in a fixed order.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BlockPage {
    /// Each has a raw CIDv1, because the store knows only the hash.
    pub items: Vec<BlockInfo>,
    /// Where the next page begins; `None` after the last one.
    pub next: Option<Cid>,
}

/// A block that was deleted from this node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BlockRemoved {
    /// The block's CID.
    pub cid: Cid,
}

/// Takes, renews or ends a lease. It fetches nothing, and makes no replicas.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StoreLeaseRequest {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// A random number that tells this lease from others on the same root.
    pub id: u64,
    /// Milliseconds until it ends, at most a day; 0 ends it now.
    pub expires_in_ms: u64,
}

/// Statistics of a whole DAG.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DagFigures {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// Number of distinct blocks, excluding those inlined in their CIDs.
    pub blocks: u64,
    /// Total size of those blocks, in bytes.
    pub size_bytes: u64,
}

/// Block store statistics.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct StoreFigures {
    /// Number of stored blocks.
    pub blocks: u64,
    /// Total size of those blocks, in bytes.
    pub block_bytes: u64,
    /// Disk usage in bytes, including framing and garbage.
    pub used_bytes: u64,
    /// Remaining capacity in bytes.
    pub free_bytes: u64,
    /// The storage limit in bytes; `None` if unlimited.
    pub max_bytes: Option<u64>,
    /// Segment files.
    pub segments: u64,
    /// Number of blocks known to be corrupt; they are treated as missing.
    pub damaged: u64,
    /// Number of roots that this node holds.
    pub roots: u64,
    /// Number of leases for imports whose pins have no replica yet.
    pub leases: u64,
    /// Progress of the background scrub; `None` before the first round.
    #[serde(default)]
    pub scrub: Option<ScrubFigures>,
    /// The directories of `storage.dirs`.
    #[serde(default)]
    pub dirs: Vec<StoreDir>,
}

/// One directory of the block store.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct StoreDir {
    /// As in `storage.dirs`.
    pub path: String,
    /// `active`, `draining`, `drained` or `failed`.
    pub state: String,
    /// Disk usage in bytes.
    pub used_bytes: u64,
    /// Remaining capacity in bytes, by its limit and its file system.
    pub free_bytes: u64,
    /// Its own limit in bytes, if it has one.
    pub max_bytes: Option<u64>,
    /// Why it has failed, or why draining it makes no progress.
    pub error: Option<String>,
}

/// Progress of the background scrub, which verifies all stored blocks in rounds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScrubFigures {
    /// Progress of the latest round, in percent. At 100, the next round is waiting for its scheduled time.
    pub percent: u8,
    /// Number of blocks found intact.
    pub blocks: u64,
    /// Total size of those blocks, in bytes.
    pub bytes: u64,
    /// Number of blocks found corrupt.
    pub damaged: u64,
    /// When the last complete scrub finished, as Unix time in milliseconds.
    pub finished_ms: Option<u64>,
    /// How far the round is behind `storage.scrub`, in milliseconds; `None` while it keeps up.
    #[serde(default)]
    pub late_ms: Option<u64>,
}

/// The result of a garbage collection.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CollectReport {
    /// Blocks that were deleted.
    pub removed_blocks: u64,
    /// Total size of those blocks, in bytes.
    pub removed_bytes: u64,
    /// Disk space reclaimed, in bytes, including framing.
    pub freed_bytes: u64,
    /// Segment files that were deleted.
    pub removed_segments: u64,
    /// Number of live blocks copied out of those segments.
    pub moved_blocks: u64,
    /// Number of live blocks found corrupt.
    pub damaged_blocks: u64,
    /// Number of segments not compacted for lack of free disk space.
    pub postponed_segments: u64,
    /// Held roots whose DAGs are missing blocks.
    pub incomplete_roots: Vec<Cid>,
    /// Whether nothing was deleted because a corrupt block in one of those DAGs hides its links.
    #[serde(default)]
    pub held_up: bool,
}
