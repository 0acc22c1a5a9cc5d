//! The disk tier: the shell around [`Ledger`]. What touches files blocks, and belongs on a work lane.
//!
//! Its files are not among the block store's segments. So no eviction can reach a block that is pinned or leased, and
//! no pin can come to rest on a block that may be evicted.

use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_content::cid::verify;
use ipfs_kit_core::cache::disk::{Entry, Ledger};
use ipfs_kit_core::cache::figures::{Amount, LocalTier};
use ipfs_kit_core::cache::heat::Heat;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::CachedBlock;
use ipfs_kit_store::blocks::GivesWay;
use ipfs_kit_store::cached::{CachedFiles, FileName};
use ipfs_kit_store::disk::{AlignedBuf, DiskError};

use super::backlog::Backlog;
use super::freshness::Freshness;
use super::memory::MemoryTier;
use crate::shared::Shared;

/// Blocks that one job writes.
const WRITTEN_AT_ONCE: usize = 16;

/// See the module.
#[derive(Debug)]
pub(super) struct DiskTier {
    files: CachedFiles,
    pub max_bytes: u64,
    /// What it leaves free on the file system.
    floor_bytes: u64,
    /// Knows of the reads that never came as far as the disk.
    memory: Arc<MemoryTier>,
    freshness: Arc<Freshness>,
    /// Locked first, by whoever makes or deletes files. The other locks are never held while the disk works.
    writer: Shared<AlignedBuf>,
    pub ledger: Shared<Ledger>,
    pub backlog: Shared<Backlog>,
}

fn name_of(cid: &Cid, entry: Entry) -> FileName {
    let Entry { len_bytes, since_ms, is_external, .. } = entry;
    FileName { block: cid.to_string(), len_bytes, since_ms, is_external }
}

impl DiskTier {
    /// A tier that knows of no file yet.
    pub fn new(
        files: CachedFiles,
        max_bytes: u64,
        floor_bytes: u64,
        memory: Arc<MemoryTier>,
        freshness: Arc<Freshness>,
    ) -> Self {
        let (ledger, (writer, backlog)) = (Shared::new(Ledger::new(max_bytes)), Default::default());
        Self { files, max_bytes, floor_bytes, memory, freshness, writer, ledger, backlog }
    }

    /// Takes over what earlier runs have left, as far as it fits.
    pub fn load(&self, now_ms: u64) -> Result<(), DiskError> {
        for name in self.files.list()? {
            let FileName { len_bytes, since_ms, is_external, .. } = name;
            let heat = Heat::first(since_ms.min(now_ms));
            let entry = Entry { len_bytes, since_ms, heat, is_external };
            let Some(cid) = name.block.parse().ok().filter(|cid| name_of(cid, entry) == name)
            else {
                continue;
            };
            // A power cut can bring back a file that was deleted and written again.
            if !self.ledger.write(|ledger| ledger.insert(&cid, entry)) {
                self.files.remove(&name)?;
            } else if is_external {
                self.freshness.confirm(now_ms, cid, true);
            }
        }
        // Files that can't be deleted stay in the ledger, so that evicting them fails too.
        self.give_way();
        Ok(())
    }

    pub fn entry(&self, cid: &Cid) -> Option<Entry> {
        self.ledger.read(|ledger| ledger.get(cid))
    }

    /// The entry, unless its file has to be written again because the block has since come from outside.
    pub fn current(&self, cid: &Cid) -> Option<Entry> {
        self.entry(cid).filter(|it| it.is_external || !self.freshness.is_external(cid))
    }

    /// A verified block. One that is damaged or can't be read is dropped: it can be fetched again.
    pub fn get(&self, cid: &Cid) -> Option<Bytes> {
        let entry = self.entry(cid)?;
        match self.files.read(&name_of(cid, entry)) {
            Ok(bytes) if verify(&cid.to_cid(), &bytes).is_ok() => return Some(bytes),
            Ok(_) => tracing::warn!(%cid, "a cached block is damaged, and is dropped"),
            Err(error) if error.is_not_found() => tracing::debug!(%cid, "a cached block is gone"),
            Err(error) => tracing::warn!(%error, "a cached block can't be read, and is dropped"),
        }
        let is_same = || self.entry(cid).is_some_and(|now| now.since_ms == entry.since_ms);
        let dropped =
            self.writer.write(|_| if is_same() { self.delete(cid, entry) } else { Ok(()) });
        if let Err(error) = dropped {
            tracing::warn!(%error, "a cached block can't be deleted");
        }
        None
    }

    /// Writes a block as one of the hottest; `false` if there is no room for it.
    pub fn put_wanted(&self, now_ms: u64, cid: &Cid, bytes: &[u8]) -> Result<bool, DiskError> {
        let hottest = self.ledger.read(|ledger| ledger.by_heat().next_back());
        let fresh = Heat::first(now_ms);
        let heat = hottest.map_or(fresh, |(_, entry)| entry.heat.max(fresh));
        self.writer.write(|buffer| self.put(now_ms, cid, bytes, heat, buffer))
    }

    /// Writes some of the blocks that wait.
    pub fn write_some(&self, now_ms: u64) -> Result<(), DiskError> {
        let write_next = |buffer: &mut AlignedBuf| {
            let Some((cid, bytes)) = self.backlog.read(Backlog::first) else { return Ok(()) };
            let block = self.memory.peek(&cid).or(bytes.map(|bytes| (bytes, Heat::first(now_ms))));
            let put = |(bytes, heat): (Bytes, _)| self.put(now_ms, &cid, &bytes, heat, buffer);
            let written = block.map_or(Ok(false), put);
            self.backlog.write(|backlog| backlog.done(matches!(written, Ok(true))));
            written.map(drop)
        };
        (0..WRITTEN_AT_ONCE).try_for_each(|_| self.writer.write(write_next))
    }

    /// Evicts until the tier is within its bound and leaves enough free, or is empty.
    pub fn trim(&self) -> Result<(), DiskError> {
        // As a rule there is nothing to do, and then nobody waits for a write.
        if self.ledger.read(|ledger| ledger.by_heat().next().is_none()) || self.has_room(0)? {
            return Ok(());
        }
        self.writer.write(|_| self.make_room(0).map(drop))
    }

    /// Drops the blocks that `goes` names, also those that are not written yet.
    pub fn remove(&self, goes: impl Fn(&Cid) -> bool) -> Result<Amount, DiskError> {
        self.writer.write(|_| self.backlog.write(|backlog| backlog.remove(&goes)));
        let going: Vec<_> =
            self.ledger.read(|ledger| ledger.iter().filter(|(cid, _)| goes(cid)).collect());
        let mut gone = Amount::default();
        for (cid, entry) in going {
            // File by file: the block store may be waiting for room.
            self.writer.write(|_| self.entry(&cid).map_or(Ok(()), |now| self.delete(&cid, now)))?;
            gone.add(entry.len_bytes.into());
        }
        Ok(gone)
    }

    pub fn hottest(&self, now_ms: u64, limit: usize) -> Vec<CachedBlock> {
        let listed = |(cid, entry): (Cid, Entry)| CachedBlock {
            tier: LocalTier::Disk,
            size_bytes: entry.len_bytes.into(),
            heat: self.heat_of(&cid, entry).at(now_ms),
            age_ms: now_ms.saturating_sub(entry.since_ms),
            cid,
        };
        self.ledger.read(|ledger| ledger.by_heat().rev().take(limit).map(listed).collect())
    }

    fn heat_of(&self, cid: &Cid, entry: Entry) -> Heat {
        self.memory.peek(cid).map_or(entry.heat, |(_, heat)| heat.max(entry.heat))
    }

    fn put(
        &self,
        now_ms: u64,
        cid: &Cid,
        bytes: &[u8],
        heat: Heat,
        buffer: &mut AlignedBuf,
    ) -> Result<bool, DiskError> {
        if let (Some(outdated), None) = (self.entry(cid), self.current(cid)) {
            self.delete(cid, outdated)?;
        }
        if self.ledger.write(|ledger| ledger.heat_up(cid, heat)) {
            return Ok(true);
        }
        let Ok(len_bytes) = u32::try_from(bytes.len()) else { return Ok(false) };
        let cost_bytes = self.ledger.read(|ledger| ledger.cost_bytes(len_bytes.into()));
        if cost_bytes > self.max_bytes || !self.make_room(cost_bytes)? {
            return Ok(false);
        }
        let is_external = self.freshness.is_external(cid);
        let entry = Entry { len_bytes, since_ms: now_ms, heat, is_external };
        let written = self.files.write(&name_of(cid, entry), bytes, buffer);
        // Half a file takes room too, until it is deleted.
        self.ledger.write(|ledger| ledger.insert(cid, entry));
        if written.is_err() {
            self.delete(cid, entry)?;
        }
        written.map(|()| true)
    }

    fn has_room(&self, cost_bytes: u64) -> Result<bool, DiskError> {
        Ok(self.ledger.read(|ledger| ledger.has_room(cost_bytes))
            && self.files.free_bytes()? >= self.floor_bytes.saturating_add(cost_bytes))
    }

    fn make_room(&self, cost_bytes: u64) -> Result<bool, DiskError> {
        // Readers go on heating blocks meanwhile, and must not be able to keep this from ending.
        let mut chances = self.ledger.read(|ledger| ledger.held(0).blocks);
        while !self.has_room(cost_bytes)? {
            let coldest = self.ledger.read(|ledger| ledger.by_heat().next());
            let Some((cid, entry)) = coldest else { return Ok(false) };
            let heat = self.heat_of(&cid, entry);
            if heat > entry.heat && chances > 0 {
                chances -= 1;
                self.ledger.write(|ledger| ledger.heat_up(&cid, heat));
            } else {
                self.delete(&cid, entry)?;
                self.ledger.write(Ledger::count_eviction);
            }
        }
        Ok(true)
    }

    fn delete(&self, cid: &Cid, entry: Entry) -> Result<(), DiskError> {
        self.files.remove(&name_of(cid, entry))?;
        self.ledger.write(|ledger| ledger.remove(cid));
        Ok(())
    }
}

impl GivesWay for DiskTier {
    fn held_bytes(&self) -> u64 {
        self.ledger.read(Ledger::block_bytes)
    }

    fn give_way(&self) {
        if let Err(error) = self.trim() {
            tracing::warn!(%error, "the cache can't make room");
        }
    }
}
