//! The memory tier. Any thread looks blocks up and counts its reads in them; only changes take turns.

use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU32, AtomicU64};

use bytes::Bytes;
use dashmap::DashMap;
use ipfs_kit_core::cache::figures::{Amount, Census, Held, LocalTier};
use ipfs_kit_core::cache::heat::Heat;
use ipfs_kit_core::cache::memory::{Queues, Reason, Resident};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::CachedBlock;

use crate::shared::Shared;

/// What a block costs beside its bytes: its name, its counters, and its places in the table and the queues.
pub const OVERHEAD_BYTES: u64 = 256;
/// Locks of the table: so many that two readers seldom touch the same one.
const SHARDS: usize = 256;

#[derive(Debug)]
struct Block {
    cid: Cid,
    bytes: Bytes,
    since_ms: u64,
    reads: AtomicU32,
    heat: AtomicU64,
}

impl Block {
    fn heat(&self) -> Heat {
        Heat(self.heat.load(Relaxed))
    }
}

#[derive(Debug)]
struct Queued(Arc<Block>);

impl Resident for Queued {
    /// A CID ends with its digest.
    fn fingerprint(&self) -> u64 {
        self.0.cid.as_bytes().last_chunk().copied().map_or(0, u64::from_le_bytes)
    }

    fn cost_bytes(&self) -> u64 {
        self.0.bytes.len() as u64 + OVERHEAD_BYTES
    }

    fn take_reads(&self) -> u32 {
        self.0.reads.swap(0, Relaxed)
    }
}

/// See the module.
#[derive(Debug)]
pub struct MemoryTier {
    max_bytes: u64,
    /// For look-ups only: its order differs from run to run. It changes under the lock of `kept`.
    table: DashMap<Cid, Arc<Block>>,
    kept: Shared<(Queues<Queued>, Census)>,
}

impl MemoryTier {
    /// An empty tier of at most `max_bytes`, overhead included.
    pub fn new(max_bytes: u64) -> Self {
        let kept = Shared::new((Queues::new(max_bytes), Census::default()));
        Self { max_bytes, table: DashMap::with_shard_amount(SHARDS), kept }
    }

    /// A block for a reader.
    pub fn get(&self, now_ms: u64, cid: &Cid) -> Option<Bytes> {
        let block = self.table.get(cid)?;
        // Two reads at the same instant may count as one, which is cheaper than making them take turns.
        block.reads.store(block.reads.load(Relaxed).saturating_add(1), Relaxed);
        block.heat.store(block.heat().read(now_ms).0, Relaxed);
        Some(block.bytes.clone())
    }

    /// A block and its heat; this is no read.
    pub fn peek(&self, cid: &Cid) -> Option<(Bytes, Heat)> {
        self.table.get(cid).map(|block| (block.bytes.clone(), block.heat()))
    }

    /// Whether a block is here.
    pub fn has(&self, cid: &Cid) -> bool {
        self.table.contains_key(cid)
    }

    /// Keeps a verified block, unless it is larger than the tier. Returns the heat of those that went for it and had
    /// been read more than once.
    pub fn put(
        &self,
        now_ms: u64,
        cid: Cid,
        bytes: Bytes,
        heat: Heat,
        reason: Reason,
    ) -> Vec<(Cid, Heat)> {
        let mut evicted = Vec::new();
        self.kept.write(|(queues, census)| {
            if let Some(block) = self.table.get(&cid) {
                if reason == Reason::Wanted {
                    block.reads.store(u32::MAX, Relaxed);
                }
                return;
            }
            let (reads, heat) = (AtomicU32::new(0), AtomicU64::new(heat.0));
            let block = Arc::new(Block { cid: cid.clone(), bytes, since_ms: now_ms, reads, heat });
            if !queues.insert(Queued(Arc::clone(&block)), reason, &mut evicted) {
                return;
            }
            for Queued(gone) in &evicted {
                self.table.remove(&gone.cid);
                census.leave(gone.since_ms);
                census.evictions += 1;
            }
            census.enter(now_ms);
            self.table.insert(cid, block);
        });
        let warm = evicted.iter().filter(|Queued(gone)| gone.heat() > Heat::first(gone.since_ms));
        warm.map(|Queued(gone)| (gone.cid.clone(), gone.heat())).collect()
    }

    /// Drops the blocks that `goes` names.
    pub fn remove(&self, goes: impl Fn(&Cid) -> bool) -> Amount {
        let mut gone = Amount::default();
        self.kept.write(|(queues, census)| {
            queues.retain(|Queued(block)| {
                let goes = goes(&block.cid);
                if goes {
                    self.table.remove(&block.cid);
                    census.leave(block.since_ms);
                    gone.add(block.bytes.len() as u64);
                }
                !goes
            });
        });
        gone
    }

    /// The hottest blocks.
    pub fn hottest(&self, now_ms: u64, limit: usize) -> Vec<CachedBlock> {
        let mut all: Vec<_> = self.kept.read(|(queues, _)| {
            queues.iter().map(|Queued(block)| (block.heat(), Arc::clone(block))).collect()
        });
        all.sort_by_key(|(heat, _)| Reverse(*heat));
        let listed = all.into_iter().take(limit).map(|(heat, block)| CachedBlock {
            cid: block.cid.clone(),
            tier: LocalTier::Memory,
            size_bytes: block.bytes.len() as u64,
            heat: heat.at(now_ms),
            age_ms: now_ms.saturating_sub(block.since_ms),
        });
        listed.collect()
    }

    /// The figures.
    pub fn held(&self, now_ms: u64) -> Held {
        self.kept.read(|(queues, census)| census.held(now_ms, queues.used_bytes(), self.max_bytes))
    }
}
