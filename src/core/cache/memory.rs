//! What the memory tier keeps: S3-FIFO (Yang et al., SOSP 2023) by bytes.
//!
//! Most blocks are read once. New ones enter a small queue; only those that are read again on their way
//! through it reach the main queue, and those that left it too early are remembered as ghosts, so that they
//! enter the main queue directly when they come back. A read costs a counter, not a reordering, and a scan
//! over a large file can't empty the cache.
//!
//! Two rules are ours, both for loops over more than fits. A ghost does not displace a block that is still being read,
//! or each block would be evicted just before its turn. And the small queue gives up room while ghosts are turned away
//! and nothing in it is read.

use std::collections::{BTreeMap, VecDeque};

/// Part of the bytes that the small queue keeps however large the main one grows, as divisors: as a rule, and at
/// least.
const SMALL_PART: u64 = 10;
const SMALL_PART_LEAST: u64 = 200;
/// How many times faster it wins that room back than it loses it.
const REGROWTH: u64 = 4;
/// Rounds through the main queue that reads can earn.
const ROUNDS_MAX: u32 = 3;
/// Ghosts that are remembered, whatever their size.
const GHOSTS_MAX: usize = 65_536;

/// A block as the queues see it. Its owner finds it by name and counts its reads.
pub trait Resident {
    /// Stands for its name. Where two blocks share one, a block may stay longer than it deserves.
    fn fingerprint(&self) -> u64;
    /// The memory that it takes; never 0, and always the same.
    fn cost_bytes(&self) -> u64;
    /// Its reads since the last call.
    fn take_reads(&self) -> u32;
}

/// Why a block enters a tier.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reason {
    /// It was read, and has to earn its place.
    Read,
    /// A user wants it there, so it starts among the last to go.
    Wanted,
}

/// The order in which blocks leave memory.
#[derive(Debug)]
pub struct Queues<T> {
    max_bytes: u64,
    small: VecDeque<T>,
    small_bytes: u64,
    /// What the small queue keeps for now.
    share_bytes: u64,
    /// Each with the rounds that it has left.
    main: VecDeque<(T, u32)>,
    main_bytes: u64,
    ghosts: Ghosts,
}

impl<T: Resident> Queues<T> {
    /// Queues of at most `max_bytes` together.
    pub fn new(max_bytes: u64) -> Self {
        let (small, main) = (VecDeque::new(), VecDeque::new());
        let share_bytes = max_bytes / SMALL_PART;
        Self {
            max_bytes,
            small,
            share_bytes,
            small_bytes: 0,
            main,
            main_bytes: 0,
            ghosts: Ghosts::default(),
        }
    }

    /// Takes a block that is not there, and adds what has to go for it to `evicted`. `false`, and nothing changes, if
    /// it is larger than the bound.
    pub fn insert(&mut self, block: T, reason: Reason, evicted: &mut Vec<T>) -> bool {
        let cost_bytes = block.cost_bytes();
        if cost_bytes > self.max_bytes {
            return false;
        }
        let is_back = self.ghosts.contains(block.fingerprint());
        let rounds = match reason {
            Reason::Wanted => Some(ROUNDS_MAX),
            Reason::Read => (is_back && self.main_takes(cost_bytes)).then_some(1),
        };
        let new_small_bytes = if rounds.is_none() { cost_bytes } else { 0 };
        // Readers go on counting meanwhile, and must not be able to keep this from ending.
        let mut chances = self.main.len() * (ROUNDS_MAX as usize + 1);
        while self.used_bytes() > self.max_bytes - cost_bytes {
            let is_over = matches!(reason, Reason::Wanted)
                || self.small_bytes + new_small_bytes > self.share_bytes;
            if self.main.is_empty() || (is_over && !self.small.is_empty()) {
                evicted.extend(self.leave_small());
            } else if chances > 0 && self.spare_oldest() {
                chances -= 1;
            } else if let Some((oldest, _)) = self.main.pop_front() {
                self.main_bytes -= oldest.cost_bytes();
                evicted.push(oldest);
            }
        }
        match rounds {
            Some(rounds) => self.enter_main(block, rounds),
            None => {
                self.small_bytes += cost_bytes;
                self.small.push_back(block);
            }
        }
        true
    }

    /// Drops the blocks that `stays` refuses. It looks at all of them, so it is for many at once.
    pub fn retain(&mut self, mut stays: impl FnMut(&T) -> bool) {
        self.small.retain(&mut stays);
        self.main.retain(|(block, _)| stays(block));
        self.small_bytes = self.small.iter().map(T::cost_bytes).sum();
        self.main_bytes = self.main.iter().map(|(block, _)| block.cost_bytes()).sum();
    }

    /// All blocks.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.small.iter().chain(self.main.iter().map(|(block, _)| block))
    }

    /// What they cost together; never above the bound.
    pub fn used_bytes(&self) -> u64 {
        self.small_bytes + self.main_bytes
    }

    /// Whether the main queue has room, or an oldest block that nobody reads any more.
    fn main_takes(&mut self, cost_bytes: u64) -> bool {
        if self.main_bytes + cost_bytes <= self.max_bytes - self.share_bytes {
            return true;
        }
        if self.spare_oldest() {
            // Without room for this one block, it would displace one of the main queue after all.
            let least_bytes =
                cost_bytes.clamp(self.max_bytes / SMALL_PART_LEAST, self.max_bytes / SMALL_PART);
            self.share_bytes = self.share_bytes.saturating_sub(cost_bytes).max(least_bytes);
            return false;
        }
        self.regrow(cost_bytes);
        true
    }

    fn regrow(&mut self, cost_bytes: u64) {
        self.share_bytes =
            (self.share_bytes + REGROWTH * cost_bytes).min(self.max_bytes / SMALL_PART);
    }

    /// Sends the oldest block of the main queue on another round, if it has earned one.
    fn spare_oldest(&mut self) -> bool {
        let Some((block, rounds)) = self.main.front_mut() else { return false };
        let earned = rounds.saturating_add(block.take_reads()).min(ROUNDS_MAX);
        let Some(left) = earned.checked_sub(1) else { return false };
        *rounds = left;
        self.main.rotate_left(1);
        true
    }

    /// Moves the oldest block of the small queue on; returns it if that is out.
    fn leave_small(&mut self) -> Option<T> {
        let block = self.small.pop_front()?;
        self.small_bytes -= block.cost_bytes();
        if block.take_reads() > 0 {
            self.regrow(block.cost_bytes());
            self.enter_main(block, 0);
            return None;
        }
        self.ghosts.remember(block.fingerprint(), block.cost_bytes(), self.max_bytes);
        Some(block)
    }

    fn enter_main(&mut self, block: T, rounds: u32) {
        self.main_bytes += block.cost_bytes();
        self.main.push_back((block, rounds));
    }
}

/// What left the small queue last: as much as the tier could hold.
#[derive(Debug, Default)]
struct Ghosts {
    /// Fingerprints and costs, oldest first.
    order: VecDeque<(u64, u64)>,
    /// How often each fingerprint is among them.
    counts: BTreeMap<u64, u32>,
    bytes: u64,
}

impl Ghosts {
    fn contains(&self, fingerprint: u64) -> bool {
        self.counts.contains_key(&fingerprint)
    }

    fn remember(&mut self, fingerprint: u64, cost_bytes: u64, max_bytes: u64) {
        self.order.push_back((fingerprint, cost_bytes));
        *self.counts.entry(fingerprint).or_default() += 1;
        self.bytes += cost_bytes;
        while (self.order.len() > GHOSTS_MAX || self.bytes > max_bytes)
            && let Some((oldest, cost_bytes)) = self.order.pop_front()
        {
            self.bytes -= cost_bytes;
            if let Some(count @ 2..) = self.counts.remove(&oldest) {
                self.counts.insert(oldest, count - 1);
            }
        }
    }
}

#[cfg(test)]
mod tests;
