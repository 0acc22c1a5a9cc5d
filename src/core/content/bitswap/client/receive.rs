//! What the client does with blocks, HAVEs and DONT_HAVEs.

use bytes::Bytes;

use super::peer::Unwanted;
use super::want::AskState;
use super::{Client, Effect, SessionId};
use crate::content::bitswap::Presence;
use crate::id::ParsedCid;

impl<P: Copy + Ord> Client<P> {
    /// A wanted block is accepted from any peer, asked or not, because its hash is its proof.
    pub(super) fn block(
        &mut self,
        now_ms: u64,
        from: P,
        cid: &ParsedCid,
        data: &Bytes,
        effects: &mut Vec<Effect<P>>,
    ) {
        let bytes = data.len() as u64;
        self.counters.blocks += 1;
        self.counters.bytes += bytes;
        let Some(want) = self.id_of(cid).and_then(|id| self.remove(now_ms, id, Some(from))) else {
            self.unwanted(now_ms, from, cid, bytes, effects);
            return;
        };
        if let Some(peer) = self.peers.get_mut(&from) {
            let ask = want.asks.get(&from);
            let request =
                ask.filter(|ask| matches!(ask.state, AskState::Requested | AskState::Overdue));
            peer.record_block(now_ms, request.map(|ask| ask.sent_ms));
        }
        for (session, cid) in want.waiters {
            self.add_source(session, from, false);
            if let Some(session) = self.sessions.get_mut(&session) {
                session.record_block(from, bytes);
            }
            effects.push(Effect::Deliver { session, cid, data: data.clone(), from });
        }
    }

    /// Blocks arrive without their CID, so a corrupt one shows only as a block that was never requested.
    fn unwanted(
        &mut self,
        now_ms: u64,
        from: P,
        cid: &ParsedCid,
        bytes: u64,
        effects: &mut Vec<Effect<P>>,
    ) {
        let peer = self.peers.get_mut(&from);
        match peer.map_or(Unwanted::Late(None), |peer| peer.judge(now_ms, cid)) {
            Unwanted::Late(session) => {
                self.counters.duplicate_blocks += 1;
                self.counters.duplicate_bytes += bytes;
                if let Some(session) = session {
                    self.add_source(session, from, false);
                }
            }
            Unwanted::Wrong if now_ms < self.excused_until_ms => self.counters.wrong_blocks += 1,
            Unwanted::Wrong => {
                self.counters.wrong_blocks += 1;
                self.remove_peer(from);
                for session in self.sessions.values_mut() {
                    session.providers.remove(&from);
                }
                effects.push(Effect::WrongBlock(from, *cid));
            }
        }
    }

    pub(super) fn presence(&mut self, now_ms: u64, from: P, presence: &Presence) {
        let asked = self.id_of(&presence.cid).and_then(|id| {
            let want = self.wants.get(&id)?;
            let sessions: Vec<SessionId> = want.waiters.iter().map(|(of, _)| *of).collect();
            Some((id, *want.asks.get(&from)?, sessions))
        });
        let Some((id, ask, sessions)) = asked else {
            // Another peer delivered first, but this one can share the rest of the session.
            let peer = self.peers.get_mut(&from).filter(|_| presence.has);
            if let Some(session) = peer.and_then(|peer| peer.late_have(&presence.cid)) {
                self.add_source(session, from, false);
            }
            return;
        };
        match (presence.has, ask.state) {
            (true, AskState::Probed | AskState::Absent) => {
                self.park(now_ms, id, from, AskState::Present, ask.sent_ms);
                for session in sessions {
                    self.add_source(session, from, true);
                }
            }
            // Repeating a HAVE does not earn a peer another turn after a timeout.
            (true, _) | (false, AskState::Absent) => return,
            (false, _) => {
                self.park(now_ms, id, from, AskState::Absent, ask.sent_ms);
                for session in sessions {
                    let session = self.sessions.get_mut(&session);
                    if let Some(source) = session.and_then(|s| s.sources.get_mut(&from)) {
                        source.misses += 1;
                    }
                }
            }
        }
        self.place(id);
    }
}
