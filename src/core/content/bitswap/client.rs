//! The want scheduler: which peer is asked for which block, and when.
//!
//! A *session* is one read or pin transfer. Its *sources* are the connected peers that provide its content, said HAVE or
//! sent a block. Each want goes to one source as a want-block, without a want-have first. After a DONT_HAVE, a timeout or
//! a disconnect, it goes to the next. A want that has no source left is an *orphan*. Only orphans are broadcast, a few at
//! a time, and only they start a provider search.
//!
//! A want lasts until its block arrives or its sessions cancel it, so the caller limits how many it has open and for how
//! long. All other state is limited per peer and per session.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use super::{Entry, Presence};
use crate::id::ParsedCid;

mod peer;
mod receive;
mod schedule;
mod session;
#[cfg(test)]
mod tests;
mod want;

use peer::Peer;
use session::Session;
use want::{Ask, AskState, Want, WantId};

/// How long a session that has providers but never had a want is kept. A search may end after its session was closed.
const UNUSED_SESSION_TTL_MS: u64 = 60_000;
/// Disconnected peers that are remembered because they may still send blocks after reconnecting.
const DEPARTED_MAX: usize = 64;

/// Identifies a session. The caller chooses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SessionId(pub u64);

/// What the caller and the network report.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input<P> {
    /// A session wants blocks, the most urgent first. This opens the session.
    Want(SessionId, Vec<ParsedCid>),
    /// A session no longer wants these blocks.
    Cancel(SessionId, Vec<ParsedCid>),
    /// A session ends, which cancels its wants.
    Close(SessionId),
    /// A peer probably has a session's content. It need not be connected yet.
    Provider(SessionId, P),
    /// Messages can be sent to a peer.
    Connected(P),
    /// A peer is unreachable, and has presumably forgotten our wants.
    Disconnected(P),
    /// A peer sent blocks. Each CID was computed from the data.
    Blocks(P, Vec<(ParsedCid, Bytes)>),
    /// A peer said which blocks it has.
    Presences(P, Vec<Presence>),
    /// Sends what is due. It must follow every batch of other inputs, and [`Effect::WakeAt`].
    Tick,
}

/// What the driver must do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect<P> {
    /// Send these entries as one message.
    Send(P, Vec<Entry>),
    /// Hand a block to a session.
    Deliver {
        /// The session that wanted it.
        session: SessionId,
        /// The CID under which the session wanted it.
        cid: ParsedCid,
        /// The verified bytes.
        data: Bytes,
        /// The sender.
        from: P,
    },
    /// Search for providers of a block, and report them as [`Input::Provider`].
    FindProviders(SessionId, ParsedCid),
    /// Disconnect a peer: it sent data with this CID, which it was never asked for. The client has forgotten the peer.
    WrongBlock(P, ParsedCid),
    /// Send [`Input::Tick`] at this time.
    WakeAt(u64),
}

/// Totals since the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counters {
    /// Blocks received, including duplicate and wrong ones.
    pub blocks: u64,
    /// The size of those blocks.
    pub bytes: u64,
    /// Blocks that were no longer wanted when they arrived.
    pub duplicate_blocks: u64,
    /// The size of those blocks.
    pub duplicate_bytes: u64,
    /// Blocks that matched no request to their sender.
    pub wrong_blocks: u64,
    /// Want-blocks that were not answered in time.
    pub timeouts: u64,
}

/// The client's state. `P` identifies a peer.
#[derive(Clone, Debug)]
pub struct Client<P> {
    wants: BTreeMap<WantId, Want<P>>,
    /// By [`block_key`].
    ids: BTreeMap<ParsedCid, WantId>,
    next_id: WantId,
    sessions: BTreeMap<SessionId, Session<P>>,
    peers: BTreeMap<P, Peer>,
    /// Peers that disconnected, and until when they may still answer old wants.
    departed: VecDeque<(P, u64)>,
    /// Where the round robin over sessions continues.
    last_served: SessionId,
    counters: Counters,
    /// Until then, a block that was not requested is no proof of misbehaviour.
    excused_until_ms: u64,
}

impl<P> Default for Client<P> {
    fn default() -> Self {
        Self {
            wants: BTreeMap::new(),
            ids: BTreeMap::new(),
            next_id: 0,
            sessions: BTreeMap::new(),
            peers: BTreeMap::new(),
            departed: VecDeque::new(),
            last_served: SessionId(0),
            counters: Counters::default(),
            excused_until_ms: 0,
        }
    }
}

impl<P: Copy + Ord> Client<P> {
    /// For a node whose last run may have left wants at peers. Kubo answers those on the new connection, for as long as a
    /// window of blocks takes on a slow link.
    #[must_use]
    pub fn after_restart() -> Self {
        Self { excused_until_ms: 180_000, ..Self::default() }
    }

    /// Applies one input and appends its effects.
    pub fn step(&mut self, now_ms: u64, input: Input<P>, effects: &mut Vec<Effect<P>>) {
        match input {
            Input::Want(session, cids) => {
                cids.into_iter().for_each(|cid| self.want(session, cid));
            }
            Input::Cancel(session, cids) => {
                for cid in cids {
                    if let Some(id) = self.id_of(&cid) {
                        self.withdraw(now_ms, session, id, Some(&cid));
                    }
                }
            }
            Input::Close(session) => {
                for id in self.sessions.remove(&session).map(|s| s.wants).unwrap_or_default() {
                    self.withdraw(now_ms, session, id, None);
                }
            }
            Input::Provider(session, peer) => self.provider(now_ms, session, peer),
            Input::Connected(peer) => self.connected(now_ms, peer),
            Input::Disconnected(peer) => self.disconnected(now_ms, peer),
            Input::Blocks(peer, blocks) => {
                for (cid, data) in blocks {
                    self.block(now_ms, peer, &cid, &data, effects);
                }
            }
            Input::Presences(peer, presences) => {
                presences.iter().for_each(|presence| self.presence(now_ms, peer, presence));
            }
            Input::Tick => self.tick(now_ms, effects),
        }
    }

    /// Totals since the start.
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// The wanted blocks, oldest first.
    pub fn wantlist(&self) -> impl ExactSizeIterator<Item = ParsedCid> {
        self.wants.values().map(|want| want.cid)
    }

    /// The number of open sessions.
    pub fn sessions(&self) -> usize {
        self.sessions.len()
    }

    fn id_of(&self, cid: &ParsedCid) -> Option<WantId> {
        self.ids.get(&block_key(cid)).copied()
    }

    fn want(&mut self, session_id: SessionId, cid: ParsedCid) {
        let id = *self.ids.entry(block_key(&cid)).or_insert(self.next_id);
        if id == self.next_id {
            self.next_id += 1;
        }
        let want = self.wants.entry(id).or_insert_with(|| Want::new(cid));
        if !want.waiters.contains(&(session_id, cid)) {
            want.waiters.push((session_id, cid));
        }
        let session = self.sessions.entry(session_id).or_insert_with(|| Session::new(0));
        session.root = session.root.or(Some(cid));
        session.wants.insert(id);
        session.place(id, want);
    }

    /// Ends a session's interest in a want: under one CID, or under all of them.
    fn withdraw(&mut self, now_ms: u64, session: SessionId, id: WantId, cid: Option<&ParsedCid>) {
        let Some(want) = self.wants.get_mut(&id) else { return };
        want.waiters.retain(|(of, named)| *of != session || cid.is_some_and(|cid| cid != named));
        if want.waiters.iter().all(|(of, _)| *of != session)
            && let Some(session) = self.sessions.get_mut(&session)
        {
            session.forget(id);
        }
        if want.waiters.is_empty() {
            self.remove(now_ms, id, None);
        }
    }

    /// Removes a want, and cancels it at every peer but the one that delivered it.
    fn remove(&mut self, now_ms: u64, id: WantId, from: Option<P>) -> Option<Want<P>> {
        let want = self.wants.remove(&id)?;
        self.ids.remove(&block_key(&want.cid));
        for (session, _) in &want.waiters {
            if let Some(session) = self.sessions.get_mut(session) {
                session.forget(id);
            }
        }
        for (peer_id, ask) in &want.asks {
            let Some(peer) = self.peers.get_mut(peer_id) else { continue };
            peer.release(ask.slot);
            if from == Some(*peer_id) {
                peer.remember_delivered(&want.cid);
            } else if ask.slot.is_some() {
                peer.cancel(now_ms, &want.cid, want.first_session());
            }
        }
        Some(want)
    }

    fn provider(&mut self, now_ms: u64, session_id: SessionId, peer: P) {
        self.sessions.retain(|_, session| session.root.is_some() || now_ms < session.expires_ms);
        let expires_ms = now_ms + UNUSED_SESSION_TTL_MS;
        let session = self.sessions.entry(session_id).or_insert_with(|| Session::new(expires_ms));
        session.add_provider(peer);
        self.add_source(session_id, peer, true);
    }

    fn connected(&mut self, now_ms: u64, peer: P) {
        if self.peers.contains_key(&peer) {
            return;
        }
        let departed = self.departed.iter().rev().find(|(known, _)| *known == peer);
        self.peers.insert(peer, Peer::new(departed.map_or(0, |(_, until_ms)| *until_ms)));
        let provided = self.sessions.iter().filter(|(_, s)| s.providers.contains(&peer));
        for session in provided.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.add_source(session, peer, true);
        }
        let probed: Vec<WantId> = self.sessions.values().flat_map(|s| &s.probed).copied().collect();
        for id in probed {
            self.probe(now_ms, id, peer);
        }
    }

    fn disconnected(&mut self, now_ms: u64, peer_id: P) {
        let Some(peer) = self.remove_peer(peer_id) else { return };
        let until_ms = peer.may_answer_until_ms(now_ms);
        if until_ms > now_ms {
            if self.departed.len() == DEPARTED_MAX {
                self.departed.pop_front();
            }
            self.departed.push_back((peer_id, until_ms));
        }
    }

    /// Forgets a peer, and gives what it was asked for to other sources.
    fn remove_peer(&mut self, peer_id: P) -> Option<Peer> {
        let peer = self.peers.remove(&peer_id)?;
        for want in self.wants.values_mut() {
            want.asks.remove(&peer_id);
            want.owner.take_if(|owner| *owner == peer_id);
        }
        for session in self.sessions.values_mut() {
            if session.sources.remove(&peer_id).is_some() {
                session.place_all(&self.wants);
            }
        }
        peer.requested().for_each(|id| self.place(id));
        Some(peer)
    }

    fn add_source(&mut self, session: SessionId, peer: P, may_replace: bool) {
        if self.peers.contains_key(&peer)
            && let Some(session) = self.sessions.get_mut(&session)
            && session.add_source(peer, may_replace, &self.peers)
        {
            session.place_all(&self.wants);
        }
    }

    /// Updates the queues of a want's sessions after the want has changed.
    fn place(&mut self, id: WantId) {
        let Some(want) = self.wants.get(&id) else { return };
        for (session, _) in &want.waiters {
            if let Some(session) = self.sessions.get_mut(session) {
                session.place(id, want);
            }
        }
    }

    /// Records that a want stays on a peer's wantlist without using its window. If too many do, the oldest is cancelled.
    fn park(&mut self, now_ms: u64, id: WantId, peer_id: P, state: AskState, sent_ms: u64) {
        let Some(want) = self.wants.get_mut(&id) else { return };
        let Some(peer) = self.peers.get_mut(&peer_id) else { return };
        peer.release(want.asks.get(&peer_id).and_then(|ask| ask.slot));
        want.asks.insert(peer_id, Ask { state, sent_ms, slot: Some(peer.park(id)) });
        want.owner.take_if(|owner| *owner == peer_id);
        if let Some(evicted) = peer.evict().and_then(|id| self.wants.get_mut(&id)) {
            peer.cancel(now_ms, &evicted.cid, evicted.first_session());
            evicted.unlist(peer_id);
        }
    }
}

/// CIDs with the same multihash name the same bytes, so they share a want.
fn block_key(cid: &ParsedCid) -> ParsedCid {
    ParsedCid::new_v1(0, *cid.hash())
}
