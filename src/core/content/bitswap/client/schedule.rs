//! The client's tick: timeouts, requests to sources, broadcasts and provider searches.

use std::collections::VecDeque;

use super::peer::Peer;
use super::want::{Ask, AskState, WantId};
use super::{Client, Effect, SessionId};
use crate::content::bitswap::Action;

/// Orphans that one session broadcasts at a time. One HAVE is enough to make a peer a source for all of them.
pub(super) const PROBES_PER_SESSION: usize = 16;
/// Beyond so many broadcasts in total, a session gets only one. This keeps them from evicting each other at the peers.
const PROBES_MAX: usize = 256;
/// Kubo ignores the wants of a message beyond this number.
const MESSAGE_ENTRIES_MAX: usize = 1_024;

impl<P: Copy + Ord> Client<P> {
    pub(super) fn tick(&mut self, now_ms: u64, effects: &mut Vec<Effect<P>>) {
        self.expire(now_ms);
        self.dispatch(now_ms);
        self.discover(now_ms, effects);
        for (id, peer) in &mut self.peers {
            for entries in peer.take_outbox().chunks(MESSAGE_ENTRIES_MAX) {
                effects.push(Effect::Send(*id, entries.to_vec()));
            }
        }
        let timeouts = self.peers.values().filter_map(Peer::deadline_ms);
        let searches = self.sessions.values().filter_map(|session| session.search_at_ms);
        effects.extend(timeouts.chain(searches).min().map(Effect::WakeAt));
    }

    /// Offers overdue wants to other sources. They are not cancelled, since the slow peer may be the only one.
    fn expire(&mut self, now_ms: u64) {
        let mut overdue = Vec::new();
        for (id, peer) in &mut self.peers {
            overdue.extend(peer.overdue(now_ms).into_iter().map(|request| (*id, request)));
        }
        for (peer, request) in overdue {
            self.counters.timeouts += 1;
            self.park(now_ms, request.want, peer, AskState::Overdue, request.sent_ms);
            self.place(request.want);
        }
    }

    /// Fills the windows, with one want from each session in turn.
    fn dispatch(&mut self, now_ms: u64) {
        let mut total_bytes: u64 = self.peers.values().map(|peer| peer.bytes).sum();
        let mut turns: VecDeque<SessionId> = self.sessions.keys().copied().collect();
        let served = turns.partition_point(|id| *id <= self.last_served);
        turns.rotate_left(served);
        while let Some(session_id) = turns.pop_front() {
            let Some(session) = self.sessions.get(&session_id) else { continue };
            let Some((peer, id)) = session.choose(&self.peers, total_bytes) else { continue };
            let bytes = session.block_bytes;
            if self.request(now_ms, id, peer, bytes).is_some() {
                total_bytes += bytes;
                self.last_served = session_id;
                turns.push_back(session_id);
            }
        }
    }

    fn request(&mut self, now_ms: u64, id: WantId, peer_id: P, bytes: u64) -> Option<()> {
        let want = self.wants.get_mut(&id)?;
        let peer = self.peers.get_mut(&peer_id)?;
        peer.release(want.asks.get(&peer_id).and_then(|ask| ask.slot));
        let slot = Some(peer.request(now_ms, id, bytes));
        want.asks.insert(peer_id, Ask { state: AskState::Requested, sent_ms: now_ms, slot });
        peer.send(want.entry(id, Action::WantBlock));
        // Nothing waits for a stalled peer: the want stays available to other sources.
        want.owner = (!peer.is_stalled).then_some(peer_id);
        self.place(id);
        Some(())
    }

    /// Looks for sources of orphans, among the connected peers and through provider searches.
    fn discover(&mut self, now_ms: u64, effects: &mut Vec<Effect<P>>) {
        let mut total: usize = self.sessions.values().map(|session| session.probed.len()).sum();
        let mut probes = Vec::new();
        for (id, session) in &mut self.sessions {
            total -= session.probed.len();
            if let Some(orphan) = session.search_due(now_ms, !self.peers.is_empty()) {
                // Many providers announce only roots, so every second search is for the root.
                let root = session.root.filter(|_| session.searches.is_multiple_of(2));
                let cid = root.or_else(|| self.wants.get(&orphan).map(|want| want.cid));
                effects.extend(cid.map(|cid| Effect::FindProviders(*id, cid)));
            }
            let limit = PROBES_MAX.saturating_sub(total).clamp(1, PROBES_PER_SESSION);
            probes.extend(session.select_probes(limit));
            total += session.probed.len();
        }
        if probes.is_empty() {
            return;
        }
        for peer in self.peers.keys().copied().collect::<Vec<_>>() {
            probes.iter().for_each(|id| self.probe(now_ms, *id, peer));
        }
    }

    /// Sends a want-have, unless the peer was asked recently.
    pub(super) fn probe(&mut self, now_ms: u64, id: WantId, peer_id: P) {
        if let Some(want) = self.wants.get(&id).filter(|want| want.may_probe(now_ms, &peer_id))
            && let Some(peer) = self.peers.get_mut(&peer_id)
        {
            peer.send(want.entry(id, Action::WantHave));
            self.park(now_ms, id, peer_id, AskState::Probed, now_ms);
        }
    }
}
