//! Single blocks: there is nothing below them, so that many are fetched at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use crate::id::{Cid, NodeId};

/// Blocks that are fetched together.
const BLOCKS_MAX: usize = 256;
/// Their bytes, as far as those are known; a larger block goes alone.
const BYTES_MAX: u64 = 16 * 1024 * 1024;

/// Blocks of each kind have places of their own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Kind {
    /// Nobody has a copy yet.
    First,
    /// Others have one: these may be fetched more slowly.
    Further,
    /// They could not be had before.
    Retry,
}

impl Kind {
    pub(super) const ALL: [Self; 3] = [Self::First, Self::Further, Self::Retry];
}

/// What blocks that are fetched together have in common.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Source {
    pub(super) kind: Kind,
    /// Who is asked first.
    pub(super) first: Option<NodeId>,
}

/// A block that may be fetched from a time on, in the order of arrival.
type Waiting = (u64, u64, Cid);

/// Blocks of one source.
#[derive(Default)]
struct Queue {
    waiting: BTreeSet<Waiting>,
    /// The next ones are those that came last.
    newest_next: bool,
}

/// Blocks that wait, and those that are being fetched.
#[derive(Default)]
pub(super) struct Together {
    queues: BTreeMap<Source, Queue>,
    /// By attempt.
    under_way: BTreeMap<u64, (Kind, Vec<Cid>)>,
    /// Whose turn it was last.
    last: BTreeMap<Kind, Source>,
}

impl Together {
    pub(super) fn insert(&mut self, source: Source, block: Waiting) {
        self.queues.entry(source).or_default().waiting.insert(block);
    }

    pub(super) fn remove(&mut self, source: Source, block: &Waiting) {
        if let Some(queue) = self.queues.get_mut(&source) {
            queue.waiting.remove(block);
            if queue.waiting.is_empty() {
                self.queues.remove(&source);
            }
        }
    }

    /// What to fetch next. Every other time these are the newest ones of a source, so that a few that come behind very many
    /// don't wait for all of those.
    pub(super) fn next(
        &mut self,
        now_ms: u64,
        kind: Kind,
        size_bytes: impl Fn(&Cid) -> u64,
    ) -> Option<Vec<Cid>> {
        let behind = self.last.get(&kind).map_or(Bound::Unbounded, Bound::Excluded);
        let turns = self.queues.range((behind, Bound::Unbounded)).chain(&self.queues);
        let is_time = |block: &Waiting| block.0 <= now_ms;
        let mut turns = turns.filter(|(source, queue)| {
            source.kind == kind && queue.waiting.first().is_some_and(is_time)
        });
        let source = *turns.next()?.0;
        self.last.insert(kind, source);
        let Queue { waiting, newest_next } = self.queues.get_mut(&source)?;
        let newest = *newest_next && waiting.last().is_some_and(is_time);
        *newest_next = !newest;
        let (mut next, mut bytes) = (Vec::new(), 0);
        while next.len() < BLOCKS_MAX {
            let Some(block) = (if newest { waiting.last() } else { waiting.first() }) else {
                break;
            };
            bytes += size_bytes(&block.2);
            if !is_time(block) || (bytes > BYTES_MAX && !next.is_empty()) {
                break;
            }
            let taken = if newest { waiting.pop_last() } else { waiting.pop_first() };
            next.extend(taken.map(|(.., cid)| cid));
        }
        if waiting.is_empty() {
            self.queues.remove(&source);
        }
        Some(next)
    }

    pub(super) fn begin(&mut self, attempt: u64, kind: Kind, blocks: Vec<Cid>) {
        self.under_way.insert(attempt, (kind, blocks));
    }

    /// What was fetched.
    pub(super) fn end(&mut self, attempt: u64) -> Vec<Cid> {
        self.under_way.remove(&attempt).map(|(_, blocks)| blocks).unwrap_or_default()
    }

    /// Fetches under way.
    pub(super) fn under_way(&self, kind: Kind) -> usize {
        self.under_way.values().filter(|(other, _)| *other == kind).count()
    }

    /// Blocks that are being fetched.
    pub(super) fn fetching(&self) -> usize {
        self.under_way.values().map(|(_, blocks)| blocks.len()).sum()
    }

    /// Blocks that wait.
    pub(super) fn waiting(&self, kind: Kind) -> usize {
        let queues = self.queues.iter().filter(|(source, _)| source.kind == kind);
        queues.map(|(_, queue)| queue.waiting.len()).sum()
    }

    /// When the next retry may begin. All others that wait do so for want of a place.
    pub(super) fn next_retry_ms(&self) -> Option<u64> {
        let retries = self.queues.iter().filter(|(source, _)| source.kind == Kind::Retry);
        let next = retries.filter_map(|(_, queue)| queue.waiting.first());
        next.map(|(ready_ms, ..)| *ready_ms).min().filter(|_| self.under_way(Kind::Retry) == 0)
    }
}
