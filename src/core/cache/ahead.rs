//! Prefetched blocks until they are read, and whether prefetching pays.
//!
//! They wait apart from the memory tier, within a budget of their own, so a wrong guess displaces nothing that was
//! read. Each pattern has a credit: a prefetched block costs its size, and earns twice that when it is read. A pattern
//! of which less than half is used therefore runs out and stops. What readers have to fetch themselves earns a little,
//! so that it is tried again.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::figures::{Pattern, PrefetchFigures};
use crate::id::Cid;

/// How long a block waits for its reader, in milliseconds.
pub const WAITS_MS: u64 = 30_000;
/// The least that a block counts: asking for a tiny one is not free.
const COST_BYTES_MIN: u64 = 4096;
/// Part of the budget that a pattern has as its first credit, as a divisor.
const FIRST_PART: u64 = 4;
/// Part of what readers fetch themselves that each pattern earns, as a divisor.
const RETRY_PART: u64 = 128;

#[derive(Debug)]
struct Waiting {
    bytes: Bytes,
    pattern: Pattern,
    since_ms: u64,
    turn: u64,
}

#[derive(Clone, Copy, Debug, Default)]
struct Account {
    credit_bytes: i64,
    prefetched_bytes: u64,
    used_bytes: u64,
    wasted_bytes: u64,
}

impl Account {
    fn earn(&mut self, bytes: u64, up_to_bytes: u64) {
        let more = self.credit_bytes.saturating_add_unsigned(bytes).min(up_to_bytes.cast_signed());
        self.credit_bytes = self.credit_bytes.max(more);
    }
}

/// See the module.
#[derive(Debug)]
pub struct Ahead {
    budget_bytes: u64,
    used_bytes: u64,
    waiting: BTreeMap<Cid, Waiting>,
    order: BTreeMap<u64, Cid>,
    turns: u64,
    accounts: [Account; Pattern::ALL.len()],
}

fn cost_of(bytes: &Bytes) -> u64 {
    (bytes.len() as u64).max(COST_BYTES_MIN)
}

impl Ahead {
    /// With room for `budget_bytes`; with 0 nothing ever pays.
    pub fn new(budget_bytes: u64) -> Self {
        let credit_bytes = (budget_bytes / FIRST_PART).cast_signed();
        let accounts = Pattern::ALL.map(|_| Account { credit_bytes, ..Account::default() });
        let (waiting, order) = Default::default();
        Self { budget_bytes, used_bytes: 0, waiting, order, turns: 0, accounts }
    }

    /// How much more a pattern may prefetch now.
    pub fn allowance_bytes(&self, pattern: Pattern) -> u64 {
        self.accounts[pattern as usize].credit_bytes.max(0).cast_unsigned()
    }

    /// Takes a prefetched block; the oldest ones make room for it.
    pub fn put(&mut self, now_ms: u64, pattern: Pattern, cid: Cid, bytes: Bytes) {
        self.waste(&cid);
        let account = &mut self.accounts[pattern as usize];
        account.prefetched_bytes += bytes.len() as u64;
        account.credit_bytes = account.credit_bytes.saturating_sub_unsigned(cost_of(&bytes));
        self.used_bytes += cost_of(&bytes);
        self.turns += 1;
        self.order.insert(self.turns, cid.clone());
        self.waiting.insert(cid, Waiting { bytes, pattern, since_ms: now_ms, turn: self.turns });
        self.expire(now_ms);
    }

    /// A block that stays here.
    pub fn peek(&self, cid: &Cid) -> Option<Bytes> {
        self.waiting.get(cid).map(|waiting| waiting.bytes.clone())
    }

    /// Hands a block to its reader.
    pub fn take(&mut self, cid: &Cid) -> Option<Bytes> {
        let Waiting { bytes, pattern, .. } = self.remove(cid)?;
        let account = &mut self.accounts[pattern as usize];
        account.used_bytes += bytes.len() as u64;
        account.earn(2 * cost_of(&bytes), self.budget_bytes);
        Some(bytes)
    }

    /// A reader had to fetch this block itself.
    pub fn missed(&mut self, bytes: &Bytes) {
        for account in &mut self.accounts {
            account.earn(cost_of(bytes) / RETRY_PART, self.budget_bytes / FIRST_PART);
        }
    }

    /// Drops a block unread.
    pub fn waste(&mut self, cid: &Cid) {
        if let Some(Waiting { bytes, pattern, .. }) = self.remove(cid) {
            self.accounts[pattern as usize].wasted_bytes += bytes.len() as u64;
        }
    }

    /// Drops what has waited too long, or is beyond the budget.
    pub fn expire(&mut self, now_ms: u64) {
        let is_old = |waiting: &Waiting| now_ms.saturating_sub(waiting.since_ms) >= WAITS_MS;
        while let Some(oldest) = self.order.values().next().cloned()
            && (self.used_bytes > self.budget_bytes
                || self.waiting.get(&oldest).is_some_and(is_old))
        {
            self.waste(&oldest);
        }
    }

    /// Drops everything.
    pub fn clear(&mut self) {
        self.expire(u64::MAX);
    }

    /// The figures of every pattern.
    pub fn figures(&self) -> Vec<PrefetchFigures> {
        let of = |(pattern, account): (Pattern, Account)| PrefetchFigures {
            pattern,
            prefetched_bytes: account.prefetched_bytes,
            used_bytes: account.used_bytes,
            wasted_bytes: account.wasted_bytes,
            stopped: account.credit_bytes <= 0,
        };
        Pattern::ALL.into_iter().zip(self.accounts).map(of).collect()
    }

    fn remove(&mut self, cid: &Cid) -> Option<Waiting> {
        let waiting = self.waiting.remove(cid)?;
        self.order.remove(&waiting.turn);
        self.used_bytes -= cost_of(&waiting.bytes);
        Some(waiting)
    }
}

#[cfg(test)]
mod tests;
