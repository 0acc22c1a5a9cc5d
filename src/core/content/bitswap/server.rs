//! The server's queue: which peer's wants are answered next.
//!
//! Peers get equal shares of bytes, and each peer's wants are answered by priority. Answers leave in batches, one message
//! each, and count as in flight until they are written. A peer that does not read therefore stops only its own answers. A
//! want for a missing block waits until the block is stored, the peer cancels it, or a newer want needs the space.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{Action, Entry, Presence, fingerprint};
use crate::id::ParsedCid;
use crate::throttle::Throttle;

mod batch;
#[cfg(test)]
mod tests;

/// Most wants of one peer: four times Kubo's limit, which its own client can exceed.
pub const PEER_WANTS_MAX: usize = 4_096;
/// Most wants of all peers together; about 20 MB.
pub const TOTAL_WANTS_MAX: usize = 32_768;

/// Identifies a queued want. Ascends with arrival.
pub type WantId = u64;

/// What the network and the store report.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input<P> {
    /// A peer sent wantlist entries.
    Wantlist {
        /// The sender.
        peer: P,
        /// Whether they replace its earlier wants.
        full: bool,
        /// Each with the size of its block, or `None` if we do not serve it.
        entries: Vec<(Entry, Option<u64>)>,
    },
    /// The block of a want from [`Server::waiting_for`] is now served, and has this size.
    Available(WantId, u64),
    /// A batch was written or has failed. Every batch must be reported once, even after a disconnect.
    Sent(Receipt<P>),
    /// A peer's last connection has closed.
    Disconnected(P),
    /// Sends what is due. It must follow every batch of other inputs, and [`Effect::WakeAt`].
    Tick,
}

/// What the driver must do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect<P> {
    /// Read the blocks, send one message, and report [`Input::Sent`].
    Send(Batch<P>),
    /// Send [`Input::Tick`] at this time.
    WakeAt(u64),
}

/// The answers for one message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Batch<P> {
    /// The receiver.
    pub peer: P,
    /// Each with whether to send DONT_HAVE if it cannot be read.
    pub blocks: Vec<(ParsedCid, bool)>,
    /// HAVEs and DONT_HAVEs.
    pub presences: Vec<Presence>,
    /// The expected size of the message.
    pub reserved_bytes: u64,
}

/// The outcome of a [`Batch`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Receipt<P> {
    /// As in the batch.
    pub peer: P,
    /// As in the batch.
    pub reserved_bytes: u64,
    /// Blocks that were written; 0 after a failure.
    pub blocks: u64,
    /// The size of those blocks.
    pub bytes: u64,
}

/// Totals since the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counters {
    /// Blocks sent.
    pub blocks: u64,
    /// The size of those blocks.
    pub bytes: u64,
    /// Wants that were refused or evicted because a queue was full.
    pub dropped_wants: u64,
}

#[derive(Clone, Debug)]
struct Want<P> {
    peer: P,
    entry: Entry,
    /// `None` while we lack the block.
    size: Option<u64>,
}

#[derive(Clone, Debug, Default)]
struct Peer {
    ids: BTreeMap<ParsedCid, WantId>,
    /// Wants that have an answer to send, in the order of sending.
    ready: BTreeSet<(Reverse<i32>, WantId)>,
    /// The other wants.
    waiting: BTreeSet<WantId>,
    batches_in_flight: usize,
    bytes_in_flight: u64,
    /// The peer's position on the scale of [`Server::served_bytes`]. The lowest is served next.
    served_bytes: u64,
}

/// The server's state. `P` identifies a peer.
#[derive(Clone, Debug)]
pub struct Server<P> {
    wants: BTreeMap<WantId, Want<P>>,
    next_id: WantId,
    /// Only peers with wants or with batches in flight.
    peers: BTreeMap<P, Peer>,
    /// The peers with wants, by their number.
    by_load: BTreeSet<(usize, P)>,
    /// The wants without a size, by fingerprint.
    missing: BTreeSet<(u64, WantId)>,
    /// The furthest position of any peer, and where a new one starts.
    served_bytes: u64,
    bytes_in_flight: u64,
    batch_bytes: u64,
    throttle: Throttle,
    has_store: bool,
    counters: Counters,
}

impl<P: Copy + Ord> Server<P> {
    /// A bandwidth of 0 is unlimited. Without a store no block will ever arrive, so no want waits for one.
    pub fn new(bandwidth_bytes_per_s: u64, has_store: bool) -> Self {
        Self {
            wants: BTreeMap::new(),
            next_id: 0,
            peers: BTreeMap::new(),
            by_load: BTreeSet::new(),
            missing: BTreeSet::new(),
            served_bytes: 0,
            bytes_in_flight: 0,
            batch_bytes: batch::target_bytes(bandwidth_bytes_per_s),
            throttle: Throttle::new(bandwidth_bytes_per_s),
            has_store,
            counters: Counters::default(),
        }
    }

    /// Applies one input and appends its effects.
    pub fn step(&mut self, now_ms: u64, input: Input<P>, effects: &mut Vec<Effect<P>>) {
        match input {
            Input::Wantlist { peer, full, entries } => {
                if full {
                    self.clear(peer);
                }
                entries.into_iter().for_each(|(entry, size)| self.apply(peer, entry, size));
            }
            Input::Available(id, size) => {
                if let Some(want) = self.remove(id) {
                    self.insert(id, Want { size: Some(size), ..want }, true);
                }
            }
            Input::Sent(receipt) => self.sent(&receipt),
            Input::Disconnected(peer) => self.clear(peer),
            Input::Tick => self.tick(now_ms, effects),
        }
    }

    /// The wants that wait for a block with the multihash of `cid`, each with the CID that its peer asked for.
    pub fn waiting_for(&self, cid: &ParsedCid) -> Vec<(WantId, ParsedCid)> {
        let key = fingerprint(cid);
        let similar = self.missing.range((key, 0)..=(key, WantId::MAX));
        similar
            .filter_map(|(_, id)| Some((*id, self.wants.get(id)?.entry.cid)))
            .filter(|(_, wanted)| wanted.hash() == cid.hash())
            .collect()
    }

    /// Totals since the start.
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// The blocks that a peer wants and has no answer for, or that we lack.
    pub fn wantlist(&self, peer: P) -> Vec<ParsedCid> {
        self.peers.get(&peer).map(|peer| peer.ids.keys().copied().collect()).unwrap_or_default()
    }

    /// The number of wants of all peers, including those that wait for a block.
    pub fn queued(&self) -> usize {
        self.wants.len()
    }

    fn apply(&mut self, peer: P, mut entry: Entry, size: Option<u64>) {
        let known = self.peers.get(&peer).and_then(|peer| peer.ids.get(&entry.cid)).copied();
        let earlier = known.and_then(|id| self.remove(id));
        if entry.action == Action::Cancel {
            return;
        }
        if earlier.is_some_and(|earlier| earlier.entry.action == Action::WantBlock) {
            entry.action = Action::WantBlock;
        }
        let is_ready = size.is_some() || entry.send_dont_have;
        if (is_ready || self.has_store) && self.make_space(peer) {
            self.next_id += 1;
            self.insert(known.unwrap_or(self.next_id), Want { peer, entry, size }, is_ready);
        }
    }

    /// Returns whether `peer` may add a want. When the whole queue is full, the peer with the most wants loses one.
    fn make_space(&mut self, peer: P) -> bool {
        let load = self.peers.get(&peer).map_or(0, |peer| peer.ids.len());
        if load < PEER_WANTS_MAX && self.wants.len() < TOTAL_WANTS_MAX {
            return true;
        }
        self.counters.dropped_wants += 1;
        let heavier = self.by_load.last().filter(|(most, _)| *most > load + 1);
        let loser = heavier.map_or(peer, |(_, heavier)| *heavier);
        let evicted = self.peers.get(&loser).and_then(|queue| {
            let least_urgent = queue.ready.last().filter(|_| loser != peer).map(|(_, id)| *id);
            queue.waiting.first().copied().or(least_urgent)
        });
        evicted.and_then(|id| self.remove(id)).is_some()
    }

    fn insert(&mut self, id: WantId, want: Want<P>, is_ready: bool) {
        let served_bytes = self.served_bytes;
        let new_peer = || Peer { served_bytes, ..Peer::default() };
        let peer = self.peers.entry(want.peer).or_insert_with(new_peer);
        self.by_load.remove(&(peer.ids.len(), want.peer));
        peer.ids.insert(want.entry.cid, id);
        self.by_load.insert((peer.ids.len(), want.peer));
        if is_ready {
            peer.ready.insert((Reverse(want.entry.priority), id));
        } else {
            peer.waiting.insert(id);
        }
        if want.size.is_none() {
            self.missing.insert((fingerprint(&want.entry.cid), id));
        }
        self.wants.insert(id, want);
    }

    /// The peer's record stays until the next tick, even if it is now empty.
    fn remove(&mut self, id: WantId) -> Option<Want<P>> {
        let want = self.wants.remove(&id)?;
        self.missing.remove(&(fingerprint(&want.entry.cid), id));
        let peer = self.peers.get_mut(&want.peer)?;
        self.by_load.remove(&(peer.ids.len(), want.peer));
        peer.ids.remove(&want.entry.cid);
        if !peer.ids.is_empty() {
            self.by_load.insert((peer.ids.len(), want.peer));
        }
        peer.ready.remove(&(Reverse(want.entry.priority), id));
        peer.waiting.remove(&id);
        Some(want)
    }

    fn clear(&mut self, peer: P) {
        let Some(peer) = self.peers.get(&peer) else { return };
        for id in peer.ids.values().copied().collect::<Vec<_>>() {
            self.remove(id);
        }
    }
}
