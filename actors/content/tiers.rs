//! The tiers of the cache, as every thread of a node shares them. They outlive the restarts of actors.
//!
//! [`sources`] is how a search asks each tier, [`placing`] what users do to them.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_core::cache::ahead::Ahead;
use ipfs_kit_core::cache::figures::{
    CacheFigures, Held, LocalTier, Pattern, ReadFigures, Tier, TierFigures,
};
use ipfs_kit_core::cache::heat::Heat;
use ipfs_kit_core::cache::memory::Reason;
use ipfs_kit_core::id::{Cid, ParsedCid};
use ipfs_kit_store::blocks::BlockStore;
use ipfs_kit_store::cached::CachedFiles;
use ipfs_kit_store::disk::{Disk, DiskError};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::shared::Shared;

mod backlog;
mod disk;
mod freshness;
pub mod memory;
pub mod placing;
pub mod revalidation;
pub mod sources;
mod under_way;

use backlog::Backlog;
use disk::DiskTier;
use freshness::Freshness;
use memory::MemoryTier;
use under_way::UnderWay;

/// The disk tier's folder in the node's.
pub const FOLDER: &str = "cache";
const READ_AHEAD_MIB: usize = 128;
/// Blocks that may have left the cache before their freshness is forgotten.
const UNPRUNED_MAX: u64 = 1024;

/// What the cache may take; 0 switches a part off.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// The memory tier.
    pub memory_bytes: u64,
    /// The disk tier.
    pub disk_bytes: u64,
    /// Prefetched blocks that wait for their reader.
    pub prefetch_bytes: u64,
}

/// For whom blocks are looked for.
#[derive(Clone, Debug)]
pub enum Purpose {
    /// A reader: they get hotter, are kept, and are counted here.
    Read(Shared<ReadFigures>),
    /// The prefetcher: they wait for their reader.
    Prefetch(Pattern),
    /// Somebody who puts them into a tier by hand: the search leaves no trace.
    Warm,
}

#[derive(Default)]
struct Counters {
    hits: AtomicU64,
    hit_bytes: AtomicU64,
    misses: AtomicU64,
}

/// See the module.
pub struct Tiers {
    store: BlockStore,
    memory: Arc<MemoryTier>,
    disk: Arc<DiskTier>,
    freshness: Arc<Freshness>,
    pub(crate) ahead: Shared<Ahead>,
    pub(crate) under_way: UnderWay,
    /// Permits for what readers request ahead beyond their least window.
    pub(crate) read_ahead_mib: Arc<Semaphore>,
    counters: [Counters; Tier::ALL.len()],
    stall_us: AtomicU64,
    /// The wall clock at the start, from which time runs evenly.
    began: (u64, Instant),
    wake_writer: Box<dyn Fn() + Send + Sync>,
}

impl Tiers {
    /// Opens the cache beside a block store on the same disk. A disk tier that can't be opened is off for this run:
    /// the node can do without. Blocks stay fresh for `max_age_ms`. `wake_writer` is called when blocks begin to wait
    /// for the disk.
    pub fn open(
        disk: &Arc<dyn Disk>,
        store: BlockStore,
        bounds: Bounds,
        max_age_ms: u64,
        wall_ms: u64,
        wake_writer: Box<dyn Fn() + Send + Sync>,
    ) -> Self {
        let memory = Arc::new(MemoryTier::new(bounds.memory_bytes));
        let freshness = Arc::new(Freshness::new(max_age_ms));
        let disk_tier = |max_bytes| {
            let files = CachedFiles::new(Arc::clone(disk), FOLDER);
            let (memory, freshness) = (Arc::clone(&memory), Arc::clone(&freshness));
            Arc::new(DiskTier::new(files, max_bytes, store.headroom_bytes(), memory, freshness))
        };
        let mut disk = disk_tier(bounds.disk_bytes);
        if let Err(error) = disk.load(wall_ms) {
            tracing::error!(%error, "the cache's disk tier is off until the next start");
            disk = disk_tier(0);
        }
        store.go_before(disk.clone());
        let ahead = Shared::new(Ahead::new(bounds.prefetch_bytes));
        let (under_way, counters, stall_us) = Default::default();
        let began = (wall_ms, Instant::now());
        let read_ahead_mib = Arc::new(Semaphore::new(READ_AHEAD_MIB));
        Self {
            store,
            memory,
            disk,
            freshness,
            ahead,
            read_ahead_mib,
            under_way,
            counters,
            stall_us,
            began,
            wake_writer,
        }
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.began.0 + self.began.1.elapsed().as_millis() as u64
    }

    /// Whether a local tier has a block, and serves it without asking anybody.
    pub fn is_cached(&self, cid: &ParsedCid) -> bool {
        self.is_held(&cid.into()) && self.is_fresh(&cid.into())
    }

    fn is_held(&self, cid: &Cid) -> bool {
        self.memory.has(cid) || self.disk.entry(cid).is_some()
    }

    fn is_fresh(&self, cid: &Cid) -> bool {
        // Most clusters have no private content, and need not read the clock.
        !self.freshness.is_required() || self.freshness.is_fresh(self.now_ms(), cid)
    }

    /// Whether [`Tiers::prune`] is worth its time.
    pub(crate) fn needs_pruning(&self) -> bool {
        let held: u64 = LocalTier::ALL.into_iter().map(|tier| self.held(tier).blocks).sum();
        self.freshness.count() > held + held / 4 + UNPRUNED_MAX
    }

    /// Forgets the freshness of blocks that have left. Blocks.
    pub(crate) fn prune(&self) {
        let is_ahead = |cid: &Cid| self.ahead.read(|ahead| ahead.peek(cid)).is_some();
        self.freshness.prune(self.now_ms(), |cid| self.is_held(cid) || is_ahead(cid));
    }

    /// All of these blocks, if the memory tier has them all.
    pub(crate) fn all_in_memory(
        &self,
        cids: &[ParsedCid],
        purpose: &Purpose,
    ) -> Option<Vec<(ParsedCid, Bytes)>> {
        let is_there = |cid: Cid| self.memory.has(&cid) && self.is_fresh(&cid);
        // Looked at first, since a search that begins anew would count the reads twice.
        if !matches!(purpose, Purpose::Read(_)) || !cids.iter().all(|cid| is_there(cid.into())) {
            return None;
        }
        let now_ms = self.now_ms();
        let found = cids.iter().map(|cid| Some((*cid, self.memory.get(now_ms, &cid.into())?)));
        let found = found.collect::<Option<Vec<_>>>()?;
        self.came(Tier::Memory, &found, purpose);
        Some(found)
    }

    /// A block from the memory tier, or one that was prefetched.
    fn in_memory(&self, cid: &Cid, purpose: &Purpose) -> Option<Bytes> {
        if !self.is_fresh(cid) {
            return None;
        }
        if !matches!(purpose, Purpose::Read(_)) {
            return self.peek(cid);
        }
        if let Some(bytes) = self.memory.get(self.now_ms(), cid) {
            return Some(bytes);
        }
        let bytes = self.ahead.write(|ahead| ahead.take(cid))?;
        self.keep(cid.clone(), bytes.clone());
        Some(bytes)
    }

    fn peek(&self, cid: &Cid) -> Option<Bytes> {
        let kept = self.memory.peek(cid).map(|(bytes, _)| bytes);
        kept.or_else(|| self.ahead.read(|ahead| ahead.peek(cid)))
    }

    /// Makes blocks fresh that came from the cluster or, if `is_external`, from outside it.
    pub(crate) fn fetched(&self, blocks: &[(ParsedCid, Bytes)], is_external: bool) {
        let now_ms = self.now_ms();
        blocks.iter().for_each(|(cid, _)| self.freshness.confirm(now_ms, cid.into(), is_external));
    }

    /// Counts and keeps verified blocks that a tier has given.
    pub(crate) fn came(&self, tier: Tier, blocks: &[(ParsedCid, Bytes)], purpose: &Purpose) {
        let new = if tier == Tier::Memory { &[] } else { blocks };
        match purpose {
            Purpose::Read(figures) => {
                let count = blocks.len() as u64;
                let bytes: u64 = blocks.iter().map(|(_, bytes)| bytes.len() as u64).sum();
                figures.write(|figures| {
                    figures.of(tier).blocks += count;
                    figures.of(tier).bytes += bytes;
                });
                self.counters[tier as usize].hits.fetch_add(count, Relaxed);
                self.counters[tier as usize].hit_bytes.fetch_add(bytes, Relaxed);
                for nearer in &self.counters[..tier as usize] {
                    nearer.misses.fetch_add(count, Relaxed);
                }
                for (cid, bytes) in new {
                    self.ahead.write(|ahead| ahead.missed(bytes));
                    self.keep(cid.into(), bytes.clone());
                }
            }
            Purpose::Prefetch(pattern) => self.ahead.write(|ahead| {
                for (cid, bytes) in new {
                    ahead.put(self.now_ms(), *pattern, cid.into(), bytes.clone());
                }
            }),
            Purpose::Warm => {}
        }
    }

    /// Counts a block that no tier has.
    pub(crate) fn nowhere(&self, purpose: &Purpose) {
        if let Purpose::Read(_) = purpose {
            for counters in &self.counters {
                counters.misses.fetch_add(1, Relaxed);
            }
        }
    }

    /// Counts the time that a reader has waited.
    pub fn stalled(&self, waited: Duration, purpose: &Purpose) {
        if let Purpose::Read(figures) = purpose {
            let waited_us = waited.as_micros() as u64;
            figures.write(|figures| figures.stall_us += waited_us);
            self.stall_us.fetch_add(waited_us, Relaxed);
        }
    }

    /// Keeps a block that was just read: in memory now, on the disk soon.
    fn keep(&self, cid: Cid, bytes: Bytes) {
        let now_ms = self.now_ms();
        let known = self.disk.current(&cid).map(|entry| entry.heat.read(now_ms));
        if let Some(heat) = known {
            self.disk.ledger.write(|ledger| ledger.heat_up(&cid, heat));
        }
        let heat = known.unwrap_or(Heat::first(now_ms));
        self.put_in_memory(cid.clone(), bytes.clone(), heat, Reason::Read);
        if known.is_none()
            && self.disk.max_bytes > 0
            && self.disk.backlog.write(|backlog| backlog.push(cid, bytes))
        {
            (self.wake_writer)();
        }
    }

    fn put_in_memory(&self, cid: Cid, bytes: Bytes, heat: Heat, reason: Reason) {
        for (gone, heat) in self.memory.put(self.now_ms(), cid, bytes, heat, reason) {
            self.disk.ledger.write(|ledger| ledger.heat_up(&gone, heat));
        }
    }

    /// Blocks that wait for the disk.
    pub(crate) fn unwritten_blocks(&self) -> u64 {
        self.disk.backlog.read(Backlog::count)
    }

    /// Blocks that were ever meant for it.
    pub(crate) fn queued_blocks(&self) -> u64 {
        self.disk.backlog.read(|backlog| backlog.queued)
    }

    /// Gives back room that the file system lacks, and writes some of the blocks that wait. Blocks.
    pub(crate) fn tend_disk(&self) -> Result<(), DiskError> {
        self.disk.trim().and(self.disk.write_some(self.now_ms()))
    }

    /// What is in a local tier.
    pub fn held(&self, tier: LocalTier) -> Held {
        match tier {
            LocalTier::Memory => self.memory.held(self.now_ms()),
            LocalTier::Disk => self.disk.ledger.read(|ledger| ledger.held(self.now_ms())),
        }
    }

    /// All figures.
    pub fn figures(&self) -> CacheFigures {
        // First, so that what waits no longer is in the tier's figures.
        let (unwritten_blocks, skipped_blocks) =
            self.disk.backlog.read(|backlog| (backlog.count(), backlog.skipped));
        let of = |(tier, counters): (Tier, &Counters)| TierFigures {
            tier,
            hits: counters.hits.load(Relaxed),
            hit_bytes: counters.hit_bytes.load(Relaxed),
            misses: counters.misses.load(Relaxed),
            held: match tier {
                Tier::Memory => Some(self.held(LocalTier::Memory)),
                Tier::Disk => Some(self.held(LocalTier::Disk)),
                Tier::Members | Tier::Remote => None,
            },
        };
        CacheFigures {
            tiers: Tier::ALL.into_iter().zip(&self.counters).map(of).collect(),
            prefetch: self.ahead.read(Ahead::figures),
            unwritten_blocks,
            skipped_blocks,
            stall_us: self.stall_us.load(Relaxed),
        }
    }
}

#[cfg(test)]
mod tests;
