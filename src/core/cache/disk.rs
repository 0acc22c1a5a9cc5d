//! What the disk tier keeps: the hottest blocks that fit.

use std::collections::BTreeMap;

use super::figures::{Census, Held};
use super::heat::Heat;
use crate::id::Cid;

/// Files take whole pages.
const PAGE_BYTES: u64 = 4096;
/// The least that a block counts. It is a file, and file systems commonly have one inode for so many bytes.
const COST_BYTES_MIN: u64 = 16 << 10;
/// Blocks of the largest tier: each takes memory here.
const BLOCKS_MAX: u64 = 1 << 20;

/// A block on the disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry {
    /// Its length.
    pub len_bytes: u32,
    /// When it was written.
    pub since_ms: u64,
    /// How much it is in use.
    pub heat: Heat,
    /// Whether it came from outside the cluster.
    pub is_external: bool,
}

/// The blocks on the disk, by name and by heat. Its owner deletes a file before it removes the entry, so that the
/// ledger never says less than the disk has.
#[derive(Debug)]
pub struct Ledger {
    max_bytes: u64,
    used_bytes: u64,
    block_bytes: u64,
    /// Each with its turn, by which the older of equally hot ones goes first.
    entries: BTreeMap<Cid, (Entry, u64)>,
    order: BTreeMap<(Heat, u64), Cid>,
    turns: u64,
    census: Census,
}

impl Ledger {
    /// Of an empty tier of at most `max_bytes`.
    pub fn new(max_bytes: u64) -> Self {
        let (entries, order, census) = Default::default();
        Self { max_bytes, used_bytes: 0, block_bytes: 0, entries, order, turns: 0, census }
    }

    /// What a block of this length counts towards the bound.
    pub fn cost_bytes(&self, len_bytes: u64) -> u64 {
        len_bytes.next_multiple_of(PAGE_BYTES).max(COST_BYTES_MIN).max(self.max_bytes / BLOCKS_MAX)
    }

    /// Whether so much more keeps within the bound.
    pub fn has_room(&self, cost_bytes: u64) -> bool {
        self.used_bytes + cost_bytes <= self.max_bytes
    }

    /// Notes a block; `false`, and nothing changes, if it is there already.
    pub fn insert(&mut self, cid: &Cid, entry: Entry) -> bool {
        if self.entries.contains_key(cid) {
            return false;
        }
        self.turns += 1;
        self.entries.insert(cid.clone(), (entry, self.turns));
        self.order.insert((entry.heat, self.turns), cid.clone());
        self.used_bytes += self.cost_bytes(entry.len_bytes.into());
        self.block_bytes += u64::from(entry.len_bytes);
        self.census.enter(entry.since_ms);
        true
    }

    /// Forgets a block.
    pub fn remove(&mut self, cid: &Cid) -> Option<Entry> {
        let (entry, turn) = self.entries.remove(cid)?;
        self.order.remove(&(entry.heat, turn));
        self.used_bytes -= self.cost_bytes(entry.len_bytes.into());
        self.block_bytes -= u64::from(entry.len_bytes);
        self.census.leave(entry.since_ms);
        Some(entry)
    }

    /// Counts a block that was removed to make room.
    pub fn count_eviction(&mut self) {
        self.census.evictions += 1;
    }

    /// Makes a block at least so hot; says whether it is there.
    pub fn heat_up(&mut self, cid: &Cid, heat: Heat) -> bool {
        let Some(entry) = self.remove(cid) else { return false };
        self.insert(cid, Entry { heat: entry.heat.max(heat), ..entry })
    }

    /// A block.
    pub fn get(&self, cid: &Cid) -> Option<Entry> {
        self.entries.get(cid).map(|(entry, _)| *entry)
    }

    /// All blocks.
    pub fn iter(&self) -> impl Iterator<Item = (Cid, Entry)> {
        self.entries.iter().map(|(cid, (entry, _))| (cid.clone(), *entry))
    }

    /// All blocks in the order in which they would go, coldest first.
    pub fn by_heat(&self) -> impl DoubleEndedIterator<Item = (Cid, Entry)> {
        self.order.values().filter_map(|cid| Some((cid.clone(), self.get(cid)?)))
    }

    /// The bytes of all blocks, without overhead.
    pub fn block_bytes(&self) -> u64 {
        self.block_bytes
    }

    /// The figures.
    pub fn held(&self, now_ms: u64) -> Held {
        self.census.held(now_ms, self.used_bytes, self.max_bytes)
    }
}
