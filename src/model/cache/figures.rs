//! The cache in figures, counted since the node started.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The source of a block that is not in the block store, nearest first.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Tier {
    /// This node's memory.
    Memory,
    /// This node's disk.
    Disk,
    /// Other members.
    Members,
    /// Servers outside the cluster.
    Remote,
}

impl Tier {
    /// All, nearest first.
    pub const ALL: [Self; 4] = [Self::Memory, Self::Disk, Self::Members, Self::Remote];

    /// Its name for people.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Disk => "disk",
            Self::Members => "members",
            Self::Remote => "remote",
        }
    }
}

/// A cache tier on this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LocalTier {
    /// Its memory.
    Memory,
    /// Its disk.
    Disk,
}

impl LocalTier {
    /// Both, nearest first.
    pub const ALL: [Self; 2] = [Self::Memory, Self::Disk];

    /// The one that this is not.
    #[must_use]
    pub const fn other(self) -> Self {
        match self {
            Self::Memory => Self::Disk,
            Self::Disk => Self::Memory,
        }
    }

    /// The setting that bounds it.
    pub const fn setting(self) -> &'static str {
        match self {
            Self::Memory => "cache.max",
            Self::Disk => "cache.disk_max",
        }
    }
}

/// The access pattern that triggers prefetching.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Pattern {
    /// A file is read range after range.
    File,
    /// A directory's files are read in listing order.
    Folder,
    /// The file has previously been read after the current one.
    Successor,
}

impl Pattern {
    /// All.
    pub const ALL: [Self; 3] = [Self::File, Self::Folder, Self::Successor];

    /// Its name for people.
    pub const fn name(self) -> &'static str {
        match self {
            Self::File => "file",
            Self::Folder => "folder",
            Self::Successor => "successor",
        }
    }
}

/// Cache statistics.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CacheFigures {
    /// Every tier, nearest first.
    pub tiers: Vec<TierFigures>,
    /// Prefetching, by pattern.
    pub prefetch: Vec<PrefetchFigures>,
    /// Blocks that wait to be written to the disk tier.
    pub unwritten_blocks: u64,
    /// Blocks that were not written there, because the disk was too slow, too full or failing.
    pub skipped_blocks: u64,
    /// Microseconds that readers of files have waited for blocks.
    pub stall_us: u64,
}

/// Statistics of one cache tier.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TierFigures {
    /// The tier that these statistics describe.
    pub tier: Tier,
    /// Blocks that readers got from it.
    pub hits: u64,
    /// Total size of those blocks, in bytes.
    pub hit_bytes: u64,
    /// Blocks that readers got from a later tier, or not at all.
    pub misses: u64,
    /// Its occupancy; only for memory and disk.
    pub held: Option<Held>,
}

/// The occupancy of a local tier.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Held {
    /// Number of cached blocks.
    pub blocks: u64,
    /// Bytes used, including overhead.
    pub used_bytes: u64,
    /// Capacity in bytes.
    pub max_bytes: u64,
    /// Number of blocks evicted to free space.
    pub evictions: u64,
    /// Average age of its blocks, in milliseconds.
    pub age_ms: u64,
}

/// Counts what enters and leaves a tier, so that its figures need no walk over it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Census {
    blocks: u64,
    since_ms_sum: u128,
    /// Blocks that had to make room.
    pub evictions: u64,
}

impl Census {
    /// A block has entered at that time.
    pub fn enter(&mut self, since_ms: u64) {
        self.blocks += 1;
        self.since_ms_sum += u128::from(since_ms);
    }

    /// A block that had entered at that time is gone.
    pub fn leave(&mut self, since_ms: u64) {
        self.blocks -= 1;
        self.since_ms_sum -= u128::from(since_ms);
    }

    /// The tier's figures.
    pub fn held(&self, now_ms: u64, used_bytes: u64, max_bytes: u64) -> Held {
        let since_ms = self.since_ms_sum.checked_div(self.blocks.into());
        let age_ms = since_ms.map_or(0, |since_ms| now_ms.saturating_sub(since_ms as u64));
        Held { blocks: self.blocks, used_bytes, max_bytes, evictions: self.evictions, age_ms }
    }
}

/// Prefetching by one pattern. What is neither used nor wasted still waits for its reader.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PrefetchFigures {
    /// The access pattern that these statistics describe.
    pub pattern: Pattern,
    /// Bytes fetched before they were requested.
    pub prefetched_bytes: u64,
    /// Those of them that were read.
    pub used_bytes: u64,
    /// Those of them that were dropped unread.
    pub wasted_bytes: u64,
    /// Whether it is disabled, or was stopped for being ineffective.
    pub stopped: bool,
}

/// A block count and size.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Amount {
    /// Number of blocks.
    pub blocks: u64,
    /// Total size of those blocks, in bytes.
    pub bytes: u64,
}

impl Amount {
    /// Counts one more.
    pub fn add(&mut self, len_bytes: u64) {
        self.blocks += 1;
        self.bytes += len_bytes;
    }
}

/// The blocks that one read touched, by where they came from.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ReadFigures {
    /// From the block store.
    pub store: Amount,
    /// From memory, prefetched ones among them.
    pub memory: Amount,
    /// From the disk tier.
    pub disk: Amount,
    /// From other members.
    pub members: Amount,
    /// From outside the cluster.
    pub remote: Amount,
    /// Microseconds that it waited for blocks.
    pub stall_us: u64,
}

impl ReadFigures {
    /// What came from a tier.
    pub fn of(&mut self, tier: Tier) -> &mut Amount {
        match tier {
            Tier::Memory => &mut self.memory,
            Tier::Disk => &mut self.disk,
            Tier::Members => &mut self.members,
            Tier::Remote => &mut self.remote,
        }
    }
}
