//! One connected peer: our wantlist as it knows it, its window, and its measured speed.

use std::collections::{BTreeMap, VecDeque};

use super::SessionId;
use super::want::WantId;
use crate::content::bitswap::{Action, Entry, fingerprint};
use crate::id::ParsedCid;

/// Most unanswered want-blocks. Kubo opens a stream for each response, and Yamux drops inbound streams when more than 256
/// are waiting.
pub(super) const WINDOW_MAX: usize = 256;
const WINDOW_INITIAL: usize = 8;
const WINDOW_MIN: usize = 4;
/// Most other entries on the peer's copy of our wantlist. Kubo silently drops entries beyond 1,024 in total.
pub(super) const PARKED_MAX: usize = 512;
/// Most bytes requested from one peer, by estimate: 160 MiB/s at a round-trip time of 100 ms.
pub(super) const PEER_BYTES_MAX: u64 = 16 << 20;
/// The same for all peers together.
pub(super) const TOTAL_BYTES_MAX: u64 = 64 << 20;
/// The window shrinks when blocks queue at the peer for longer than this, so a slow peer holds few wants.
const QUEUE_DELAY_MS: u64 = 500;
/// Limits for how long a peer may send no block while it owes some.
const SILENCE_MIN_MS: u64 = 1_000;
const SILENCE_MAX_MS: u64 = 10_000;
/// The timeout for one block while others keep arriving.
const REQUEST_TIMEOUT_MS: u64 = 15_000;
/// How long after a cancel its block is still expected.
const LATE_MS: u64 = 60_000;
/// Finished wants that are remembered, to tell a late block from a wrong one.
pub(super) const HISTORY_MAX: usize = 1_024;
/// How many of them are searched for a late HAVE, which a peer can send much more cheaply than a block.
const HISTORY_RECENT: usize = 64;

#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    pub(super) want: WantId,
    pub(super) sent_ms: u64,
    bytes: u64,
}

/// A want that is no longer on the peer's wantlist.
#[derive(Clone, Copy, Debug)]
struct Finished {
    fingerprint: u64,
    /// The session for which a late answer makes the peer a source.
    session: Option<SessionId>,
    expected_until_ms: u64,
}

/// How a block that is no longer wanted is judged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Unwanted {
    /// It was requested, or may have been. The first such answer shows that the peer has this session's content.
    Late(Option<SessionId>),
    Wrong,
}

#[derive(Clone, Debug)]
pub(super) struct Peer {
    /// By slot. Slots ascend, so the first entry is the oldest.
    in_flight: BTreeMap<u64, Request>,
    parked: BTreeMap<u64, WantId>,
    next_slot: u64,
    /// The estimated size of `in_flight`.
    pub(super) bytes: u64,
    window: usize,
    /// Set until a quarter of the window is free again, so that wants are sent in batches.
    is_full: bool,
    /// It timed out and has sent no block since.
    pub(super) is_stalled: bool,
    /// Moving average of the time that one block takes while the peer is busy.
    interval_us: u64,
    /// Moving average of the time from request to block.
    latency_ms: u64,
    min_latency_ms: Option<u64>,
    last_block_ms: u64,
    history: VecDeque<Finished>,
    /// Until then, an unknown block may answer a want that is missing from `history`.
    excused_until_ms: u64,
    /// One entry per CID, because Kubo lets a cancel override a later want in the same message.
    outbox: BTreeMap<ParsedCid, Entry>,
}

impl Peer {
    pub(super) fn new(excused_until_ms: u64) -> Self {
        Self {
            in_flight: BTreeMap::new(),
            parked: BTreeMap::new(),
            next_slot: 0,
            bytes: 0,
            window: WINDOW_INITIAL,
            is_full: false,
            is_stalled: false,
            interval_us: 10_000,
            latency_ms: 500,
            min_latency_ms: None,
            last_block_ms: 0,
            history: VecDeque::new(),
            excused_until_ms,
            outbox: BTreeMap::new(),
        }
    }

    /// Whether another block may be requested. An idle peer always gets one, so others cannot starve it of `total_bytes`.
    pub(super) fn has_capacity(&self, block_bytes: u64, total_bytes: u64) -> bool {
        self.in_flight.is_empty()
            || (!self.is_full
                && self.in_flight.len() < self.window
                && self.bytes + block_bytes <= PEER_BYTES_MAX
                && total_bytes + block_bytes <= TOTAL_BYTES_MAX)
    }

    /// How long a block that is requested now would take.
    pub(super) fn expected_us(&self) -> u64 {
        (self.in_flight.len() as u64 + 1) * self.interval_us.max(1)
    }

    pub(super) fn requested(&self) -> impl Iterator<Item = WantId> {
        self.in_flight.values().map(|request| request.want)
    }

    /// Takes a slot in the window.
    pub(super) fn request(&mut self, now_ms: u64, want: WantId, bytes: u64) -> u64 {
        self.next_slot += 1;
        self.in_flight.insert(self.next_slot, Request { want, sent_ms: now_ms, bytes });
        self.bytes += bytes;
        self.is_full = self.in_flight.len() >= self.window || self.bytes + bytes > PEER_BYTES_MAX;
        self.next_slot
    }

    /// Takes a slot outside the window.
    pub(super) fn park(&mut self, want: WantId) -> u64 {
        self.next_slot += 1;
        self.parked.insert(self.next_slot, want);
        self.next_slot
    }

    /// Frees the oldest parked slot if there are too many.
    pub(super) fn evict(&mut self) -> Option<WantId> {
        if self.parked.len() <= PARKED_MAX {
            return None;
        }
        self.parked.pop_first().map(|(_, want)| want)
    }

    pub(super) fn release(&mut self, slot: Option<u64>) {
        let Some(slot) = slot else { return };
        self.parked.remove(&slot);
        if let Some(request) = self.in_flight.remove(&slot) {
            self.bytes -= request.bytes;
            self.is_full &=
                self.in_flight.len() * 4 > self.window * 3 || self.bytes * 4 > PEER_BYTES_MAX * 3;
        }
    }

    pub(super) fn send(&mut self, entry: Entry) {
        self.outbox.insert(entry.cid, entry);
    }

    /// Cancels come first, then wants by descending priority.
    pub(super) fn take_outbox(&mut self) -> Vec<Entry> {
        let mut entries: Vec<Entry> = std::mem::take(&mut self.outbox).into_values().collect();
        entries.sort_by_key(|entry| (entry.action != Action::Cancel, -entry.priority));
        entries
    }

    pub(super) fn cancel(&mut self, now_ms: u64, cid: &ParsedCid, session: Option<SessionId>) {
        self.send(Entry { cid: *cid, action: Action::Cancel, priority: 0, send_dont_have: false });
        let expected_until_ms = now_ms + LATE_MS;
        self.remember(Finished { fingerprint: fingerprint(cid), session, expected_until_ms });
    }

    /// A peer that was asked twice may answer twice.
    pub(super) fn remember_delivered(&mut self, cid: &ParsedCid) {
        let fingerprint = fingerprint(cid);
        self.remember(Finished { fingerprint, session: None, expected_until_ms: 0 });
    }

    fn remember(&mut self, finished: Finished) {
        if self.history.len() == HISTORY_MAX
            && let Some(forgotten) = self.history.pop_front()
        {
            self.excused_until_ms = self.excused_until_ms.max(forgotten.expected_until_ms);
        }
        self.history.push_back(finished);
    }

    pub(super) fn judge(&mut self, now_ms: u64, cid: &ParsedCid) -> Unwanted {
        let wanted = fingerprint(cid);
        match self.history.iter_mut().rev().find(|old| old.fingerprint == wanted) {
            Some(old) => {
                let session = old.session.take();
                self.is_stalled &= session.is_none();
                Unwanted::Late(session)
            }
            None if now_ms < self.excused_until_ms => Unwanted::Late(None),
            None => Unwanted::Wrong,
        }
    }

    /// The session that asked for a block whose HAVE came too late.
    pub(super) fn late_have(&mut self, cid: &ParsedCid) -> Option<SessionId> {
        let wanted = fingerprint(cid);
        let mut recent = self.history.iter_mut().rev().take(HISTORY_RECENT);
        recent.find(|old| old.fingerprint == wanted)?.session.take()
    }

    /// Until when the peer may send blocks for what it has been asked so far.
    pub(super) fn may_answer_until_ms(&self, now_ms: u64) -> u64 {
        if !self.in_flight.is_empty() || !self.parked.is_empty() {
            return now_ms + LATE_MS;
        }
        self.history.iter().map(|old| old.expected_until_ms).fold(self.excused_until_ms, u64::max)
    }

    /// Updates speed and window for a wanted block. `requested_ms` is when its want-block was sent, if one was.
    pub(super) fn record_block(&mut self, now_ms: u64, requested_ms: Option<u64>) {
        let previous_ms = std::mem::replace(&mut self.last_block_ms, now_ms);
        self.is_stalled = false;
        let Some(requested_ms) = requested_ms else { return };
        let latency_ms = now_ms.saturating_sub(requested_ms);
        let interval_us = now_ms.saturating_sub(requested_ms.max(previous_ms)) * 1_000;
        let is_first = self.min_latency_ms.is_none();
        let average = |old: u64, new: u64| if is_first { new } else { (old * 7 + new) / 8 };
        self.latency_ms = average(self.latency_ms, latency_ms);
        self.interval_us = average(self.interval_us, interval_us);
        let min_ms = self.min_latency_ms.map_or(latency_ms, |min_ms| min_ms.min(latency_ms));
        self.min_latency_ms = Some(min_ms);
        // One more for each block doubles the window every round trip.
        self.window = match latency_ms <= 2 * min_ms + QUEUE_DELAY_MS {
            true => (self.window + 1).min(WINDOW_MAX),
            false => (self.window - 1).max(WINDOW_MIN),
        };
    }

    fn silence_ms(&self) -> u64 {
        (4 * self.latency_ms).clamp(SILENCE_MIN_MS, SILENCE_MAX_MS)
    }

    fn stalls_at_ms(&self, oldest: &Request) -> u64 {
        oldest.sent_ms.max(self.last_block_ms) + self.silence_ms()
    }

    /// When the next request times out.
    pub(super) fn deadline_ms(&self) -> Option<u64> {
        let oldest = self.in_flight.values().next()?;
        Some(self.stalls_at_ms(oldest).min(oldest.sent_ms + REQUEST_TIMEOUT_MS))
    }

    /// The requests that have timed out: all of them if the peer has stalled. The caller releases their slots.
    pub(super) fn overdue(&mut self, now_ms: u64) -> Vec<Request> {
        let oldest = self.in_flight.values().next();
        let has_stalled = oldest.is_some_and(|oldest| now_ms >= self.stalls_at_ms(oldest));
        if has_stalled {
            let silence_ms = self.silence_ms();
            self.is_stalled = true;
            self.window = 1;
            self.interval_us = silence_ms * 1_000;
            // Doubles the next timeout, in case the link is merely slow.
            self.latency_ms = silence_ms / 2;
        }
        let is_due = |request: &Request| now_ms >= request.sent_ms + REQUEST_TIMEOUT_MS;
        let requests = self.in_flight.values().copied();
        requests.take_while(|request| has_stalled || is_due(request)).collect()
    }
}
