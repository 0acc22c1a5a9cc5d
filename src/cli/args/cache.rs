//! `cache …`: blocks that were read through this node and are not stored on it.

use clap::{Subcommand, ValueEnum};
use ipfs_kit_core::cache::figures::LocalTier;
use ipfs_kit_core::id::Cid;

/// `cache …`
#[derive(Debug, Subcommand)]
pub enum CacheCommand {
    /// Show hits, misses and size for each tier, and prefetch statistics
    Stats {
        /// Refresh every second
        #[arg(long)]
        watch: bool,
    },
    /// List the hottest blocks
    Ls {
        /// List only this tier
        #[arg(long)]
        tier: Option<TierArg>,
        /// Maximum number of blocks
        #[arg(long, default_value_t = 100)]
        limit: usize,
    },
    /// Fetch a file, directory or other DAG into the cache, without pinning it
    Warm {
        /// CID of the root
        cid: Cid,
        /// Tier to fill
        #[arg(long, value_name = "TIER", default_value = "disk")]
        to: TierArg,
    },
    /// Drop blocks from the cache; pinned content is not affected
    Evict {
        /// CID of the root
        #[arg(required_unless_present = "all")]
        cid: Option<Cid>,
        /// Drop everything
        #[arg(long, conflicts_with = "cid")]
        all: bool,
        /// Drop only from this tier
        #[arg(long)]
        tier: Option<TierArg>,
    },
    /// Move the cached blocks of a DAG to the other tier
    Move {
        /// CID of the root
        cid: Cid,
        /// Tier to move them to
        #[arg(long, value_name = "TIER")]
        to: TierArg,
    },
}

/// A tier on the node itself.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum TierArg {
    /// Up to cache.max
    Memory,
    /// Up to cache.disk_max; survives restarts
    Disk,
}

impl From<TierArg> for LocalTier {
    fn from(tier: TierArg) -> Self {
        match tier {
            TierArg::Memory => Self::Memory,
            TierArg::Disk => Self::Disk,
        }
    }
}
