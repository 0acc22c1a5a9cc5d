//! The server's tick: chooses the next peer and fills a message for it, within the limits on memory and bandwidth.

use super::{Batch, Effect, Peer, Receipt, Server, Want};
use crate::content::bitswap::{Action, Presence};

/// The size up to which a batch is filled. A larger block travels alone, so no message exceeds the protocol's 4 MiB.
const BATCH_BYTES: u64 = 512 << 10;
/// The same under the lowest bandwidth limits.
const BATCH_BYTES_MIN: u64 = 16 << 10;
/// The approximate size of a presence, or of the framing of a block.
pub(super) const ANSWER_BYTES: u64 = 48;
const BATCH_ANSWERS_MAX: usize = 1_024;
/// A want-have for a block up to this size is answered with the block, which saves a round trip. Kubo does the same.
const INLINE_BYTES_MAX: u64 = 1_024;
/// A peer gets no further batch while so much is in flight to it. This is enough to overlap reading and writing.
pub(super) const PEER_BYTES_MAX: u64 = 4 << 20;
const PEER_BATCHES_MAX: usize = 8;
/// Beyond this total in flight each peer gets one batch at a time, so peers that do not read cannot block the others.
const TOTAL_BYTES_SHARED: u64 = 16 << 20;
/// Beyond this total nobody gets a batch.
pub(super) const TOTAL_BYTES_MAX: u64 = 128 << 20;
/// How much of an unused share a peer may claim later.
const CREDIT_BYTES_MAX: u64 = 4 << 20;

/// Under a bandwidth limit a batch takes about 100 ms, so that peers take turns often.
pub(super) fn target_bytes(bandwidth_bytes_per_s: u64) -> u64 {
    match bandwidth_bytes_per_s {
        0 => BATCH_BYTES,
        rate => (rate / 10).clamp(BATCH_BYTES_MIN, BATCH_BYTES),
    }
}

impl<P> Want<P> {
    /// The size of the block, if the block is the answer.
    fn block_bytes(&self) -> Option<u64> {
        self.size.filter(|size| self.entry.action == Action::WantBlock || *size <= INLINE_BYTES_MAX)
    }
}

impl<P: Copy + Ord> Server<P> {
    pub(super) fn tick(&mut self, now_ms: u64, effects: &mut Vec<Effect<P>>) {
        while let Some(peer) = self.next_peer() {
            let wait_ms = self.throttle.wait_ms(now_ms);
            if wait_ms > 0 {
                effects.push(Effect::WakeAt(now_ms.saturating_add(wait_ms)));
                break;
            }
            let batch = self.fill(peer);
            self.reserve(now_ms, peer, batch.reserved_bytes);
            effects.push(Effect::Send(batch));
        }
        self.peers.retain(|_, peer| !peer.ids.is_empty() || peer.batches_in_flight > 0);
    }

    fn next_peer(&self) -> Option<P> {
        let eligible = self.peers.iter().filter(|(_, peer)| self.may_send(peer));
        eligible.min_by_key(|(_, peer)| peer.served_bytes).map(|(id, _)| *id)
    }

    fn may_send(&self, peer: &Peer) -> bool {
        let total_max = match peer.batches_in_flight {
            0 => TOTAL_BYTES_MAX,
            _ => TOTAL_BYTES_SHARED,
        };
        !peer.ready.is_empty()
            && peer.batches_in_flight < PEER_BATCHES_MAX
            && peer.bytes_in_flight < PEER_BYTES_MAX
            && self.bytes_in_flight < total_max
    }

    fn fill(&mut self, peer: P) -> Batch<P> {
        let mut batch =
            Batch { peer, blocks: Vec::new(), presences: Vec::new(), reserved_bytes: 0 };
        for _ in 0..BATCH_ANSWERS_MAX {
            let next = self.peers.get(&peer).and_then(|peer| peer.ready.first());
            let Some(&(_, id)) = next else { break };
            let block_bytes = self.wants.get(&id).and_then(|want| want.block_bytes());
            let bytes = ANSWER_BYTES + block_bytes.unwrap_or(0);
            if batch.reserved_bytes > 0 && batch.reserved_bytes + bytes > self.batch_bytes {
                break;
            }
            let Some(want) = self.remove(id) else { break };
            batch.reserved_bytes += bytes;
            let cid = want.entry.cid;
            match block_bytes {
                Some(_) => batch.blocks.push((cid, want.entry.send_dont_have)),
                None => batch.presences.push(Presence { cid, has: want.size.is_some() }),
            }
            if want.size.is_none() && self.has_store {
                self.insert(id, want, false);
            }
        }
        batch
    }

    fn reserve(&mut self, now_ms: u64, peer: P, bytes: u64) {
        let Some(peer) = self.peers.get_mut(&peer) else { return };
        let earliest = self.served_bytes.saturating_sub(CREDIT_BYTES_MAX);
        peer.served_bytes = peer.served_bytes.max(earliest) + bytes;
        peer.batches_in_flight += 1;
        peer.bytes_in_flight += bytes;
        self.served_bytes = self.served_bytes.max(peer.served_bytes);
        self.bytes_in_flight += bytes;
        self.throttle.take(now_ms, bytes);
    }

    pub(super) fn sent(&mut self, receipt: &Receipt<P>) {
        self.counters.blocks += receipt.blocks;
        self.counters.bytes += receipt.bytes;
        self.bytes_in_flight = self.bytes_in_flight.saturating_sub(receipt.reserved_bytes);
        if let Some(peer) = self.peers.get_mut(&receipt.peer) {
            peer.batches_in_flight = peer.batches_in_flight.saturating_sub(1);
            peer.bytes_in_flight = peer.bytes_in_flight.saturating_sub(receipt.reserved_bytes);
        }
    }
}
