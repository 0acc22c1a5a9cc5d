//! One wanted block: who waits for it, and what each peer was asked.

use std::collections::BTreeMap;

use super::SessionId;
use crate::content::bitswap::{Action, Entry};
use crate::id::ParsedCid;

/// Before a peer that said DONT_HAVE, or ignored a want-have, is asked again.
const REPROBE_MS: u64 = 30_000;
/// Before a peer that should have the block is asked again. The request or the response may have been lost.
const RETRY_MS: u64 = 2_000;

/// Ascends in the order in which blocks were wanted.
pub(super) type WantId = u64;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum AskState {
    /// A want-have is unanswered.
    Probed,
    /// The peer said HAVE.
    Present,
    /// The peer said DONT_HAVE. It keeps the want, and answers again if it gets the block.
    Absent,
    /// A want-block is unanswered.
    Requested,
    /// A want-block has timed out. The block is still accepted.
    Overdue,
}

/// The state of one want at one peer.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ask {
    pub(super) state: AskState,
    pub(super) sent_ms: u64,
    /// The key in the peer's record of our wantlist; `None` once it was cancelled there.
    pub(super) slot: Option<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct Want<P> {
    /// The CID that peers are asked for.
    pub(super) cid: ParsedCid,
    pub(super) waiters: Vec<(SessionId, ParsedCid)>,
    pub(super) asks: BTreeMap<P, Ask>,
    /// The peer that is expected to deliver. While there is one, no other is asked.
    pub(super) owner: Option<P>,
}

impl<P: Copy + Ord> Want<P> {
    pub(super) fn new(cid: ParsedCid) -> Self {
        // There is nearly always one waiter, and a first push would allocate four.
        Self { cid, waiters: Vec::with_capacity(1), asks: BTreeMap::new(), owner: None }
    }

    pub(super) fn first_session(&self) -> Option<SessionId> {
        self.waiters.first().map(|(session, _)| *session)
    }

    /// Older wants get higher priorities, so that blocks arrive in the order in which they are read.
    pub(super) fn entry(&self, id: WantId, action: Action) -> Entry {
        let priority = i32::MAX - (id % i32::MAX as u64) as i32;
        Entry { cid: self.cid, action, priority, send_dont_have: true }
    }

    pub(super) fn may_request(&self, peer: &P) -> bool {
        let ask = self.asks.get(peer);
        ask.is_none_or(|ask| matches!(ask.state, AskState::Probed | AskState::Present))
    }

    pub(super) fn may_probe(&self, now_ms: u64, peer: &P) -> bool {
        self.asks.get(peer).is_none_or(|ask| match ask.state {
            AskState::Requested => false,
            AskState::Present | AskState::Overdue => now_ms >= ask.sent_ms + RETRY_MS,
            AskState::Probed | AskState::Absent => now_ms >= ask.sent_ms + REPROBE_MS,
        })
    }

    /// The want was cancelled at a peer to make space. A DONT_HAVE is kept, or two sources would be asked in turn forever.
    pub(super) fn unlist(&mut self, peer: P) {
        if let Some(ask) = self.asks.remove(&peer).filter(|ask| ask.state == AskState::Absent) {
            self.asks.insert(peer, Ask { slot: None, ..ask });
        }
    }
}
