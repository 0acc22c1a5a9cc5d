//! Regions of the Kademlia key space, and how to find all peers of one with few lookups.
//!
//! A *position* is the first 64 bits of the SHA2-256 of a key or a peer ID. If a region has at least [`REPLICATION`]
//! peers, they include the closest peers of every key in it. A [`Survey`] finds such a region and all of its peers.

use std::ops::RangeInclusive;

/// How many peers store a record, and how many a lookup returns.
pub const REPLICATION: usize = 20;

/// All positions with a common prefix.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Region {
    start: u64,
    bits: u32,
}

impl Region {
    /// The positions that share their first `bits` bits with `position`.
    #[must_use]
    pub fn around(position: u64, bits: u32) -> Self {
        let bits = bits.min(u64::BITS);
        Self { start: position & !suffix_mask(bits), bits }
    }

    /// The length of the prefix; 0 for the whole key space.
    #[must_use]
    pub fn bits(self) -> u32 {
        self.bits
    }

    /// Its positions, for a range query.
    #[must_use]
    pub fn range(self) -> RangeInclusive<u64> {
        self.start..=self.start | suffix_mask(self.bits)
    }

    /// Whether `position` has the prefix.
    #[must_use]
    pub fn contains(self, position: u64) -> bool {
        self.range().contains(&position)
    }
}

fn suffix_mask(bits: u32) -> u64 {
    u64::MAX.checked_shr(bits).unwrap_or(0)
}

/// The search for all peers of a region. The caller looks up a target in each gap until none is left.
#[derive(Clone, Debug)]
pub struct Survey {
    region: Region,
    gaps: Vec<Region>,
}

impl Survey {
    /// Starts from a lookup of `target` that returned the peers at `found`.
    #[must_use]
    pub fn new(target: u64, found: &[u64]) -> Self {
        let region = Region::around(target, shared_bits(target, found).unwrap_or(0));
        let mut survey = Self { region, gaps: Vec::new() };
        survey.record(region, target, found);
        survey
    }

    /// The smallest region around the first target that has [`REPLICATION`] peers, or the whole key space.
    #[must_use]
    pub fn region(&self) -> Region {
        self.region
    }

    /// Whether no gap is left.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.gaps.is_empty()
    }

    /// Takes a part of the region that may have unknown peers.
    pub fn next_gap(&mut self) -> Option<Region> {
        self.gaps.pop()
    }

    /// Records that a lookup of `target`, which lies in `gap`, returned the peers at `found`.
    pub fn record(&mut self, gap: Region, target: u64, found: &[u64]) {
        let Some(shared) = shared_bits(target, found) else { return };
        // The lookup saw every peer that shares more bits with the target than the farthest one does.
        for bits in gap.bits + 1..=(shared + 1).min(u64::BITS) {
            self.gaps.push(Region::around(target ^ (1 << (u64::BITS - bits)), bits));
        }
    }
}

/// The prefix that all of `found` share with `target`. `None` if they are so few that they are the whole network.
fn shared_bits(target: u64, found: &[u64]) -> Option<u32> {
    let shared = found.iter().map(|peer| (peer ^ target).leading_zeros()).min();
    shared.filter(|_| found.len() >= REPLICATION)
}

/// The indexes of the [`REPLICATION`] peers that are closest to `key`, in no particular order.
#[must_use]
pub fn closest(key: u64, peers: &[u64]) -> Vec<usize> {
    let mut indexes: Vec<usize> = (0..peers.len()).collect();
    if indexes.len() > REPLICATION {
        indexes.select_nth_unstable_by_key(REPLICATION, |index| peers[*index] ^ key);
        indexes.truncate(REPLICATION);
    }
    indexes
}
