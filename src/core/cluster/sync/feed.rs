//! What a master has for those who follow: the latest deltas, and now and then the whole view.

use std::collections::{BTreeMap, VecDeque};

use super::messages::{Effect, Question};
use crate::cluster::delta::{Beacon, Change, Delta};
use crate::id::NodeId;
use crate::limits;
use crate::proto::Response;

#[cfg(test)]
mod tests;

/// How long a question is held open at most while nothing happens.
pub(super) const HOLD_MS_MAX: u32 = 2_000;
/// How old a delta is before a question that waits for it is answered: gossip, where it works, is first.
pub(super) const GOSSIP_HEAD_START_MS: u64 = 100;
/// Between two whole views for one member.
pub(super) const WHOLE_VIEW_PAUSE_MS: u64 = 500;
/// Room left in a gossip message for its envelope and signature fields.
const GOSSIP_BODY_BYTES_MAX: usize = limits::GOSSIP_BYTES_MAX - 512;
/// After a larger entry, followers take the whole view, which can be sent in parts.
const DELTA_BYTES_MAX: usize = limits::RESPONSE_BYTES_MAX / 2;
/// Changes in one delta of an answer, unless a single entry has more.
const CHANGES_MERGED_MAX: usize = 512;
/// Changes after which an answer ends: a follower takes them in at once, and has others to serve meanwhile.
const CHANGES_ANSWERED: usize = 8192;

/// After this time, a delta is kept only within the ring's smaller limit.
const RECENT_MS: u64 = 5_000;
/// That limit grows with the view, because the whole view is what a follower needs if the ring does not reach back.
const OLD_BYTES_PER_PIN: usize = 32;

/// The feed of one master.
#[derive(Default)]
pub(super) struct Feed {
    ring: Ring,
    /// When members have taken the whole view, as long as they may not have it again. It costs the thread of all actors
    /// much to make.
    whole: BTreeMap<NodeId, u64>,
    held: Vec<Held>,
}

/// A question that waits for something to happen.
struct Held {
    ticket: u64,
    question: Question,
    /// How long its member waits.
    until_ms: u64,
    /// When it is looked at again.
    due_ms: u64,
    /// Something has happened since it was asked.
    is_awake: bool,
}

impl Feed {
    /// The view has moved by this entry's delta.
    pub fn push(&mut self, now_ms: u64, delta: Delta) {
        self.ring.push(now_ms, delta);
    }

    /// Frees what a burst has left in the ring. The view has this many pins.
    pub fn trim(&mut self, now_ms: u64, pins: usize) {
        self.ring.trim(now_ms, limits::FEED_BYTES_MAX.max(pins * OLD_BYTES_PER_PIN));
    }

    /// The view was taken from elsewhere: what is here does not lead to it.
    pub fn clear(&mut self) {
        self.ring = Ring::default();
    }

    /// What happened after `from`, for everybody.
    pub fn news(&self, from: u64) -> Vec<Delta> {
        self.ring.news(from)
    }

    /// Answers a question, or holds it. `beacon` is where this master's view is, or else the answer to everybody.
    pub fn answer(
        &mut self,
        now_ms: u64,
        beacon: &Result<Beacon, Response>,
        ticket: u64,
        question: Question,
        out: &mut Vec<Effect>,
    ) {
        let beacon = match beacon {
            Ok(beacon) => beacon.clone(),
            Err(refusal) => return out.push(Effect::Answer { ticket, answer: refusal.clone() }),
        };
        let Question { member, from, epoch, scope, wait_ms } = question;
        if epoch != beacon.epoch || !self.ring.leads(from, beacon.index) {
            out.push(if self.may_take_whole(now_ms, member) {
                Effect::AnswerWhole { ticket, member, scope }
            } else {
                let reason = "it had the whole view a moment ago".to_owned();
                Effect::Answer { ticket, answer: Response::Unavailable { reason } }
            });
            return;
        }
        if wait_ms == 0 {
            let deltas = self.ring.since(from, now_ms);
            out.push(Effect::Answer { ticket, answer: Response::Feed { deltas, beacon } });
            return;
        }
        // What is younger is not in the answer, nor does its beacon speak of it: the follower waits for gossip, and
        // asks again. Only what is too much for gossip comes at once.
        let settled_ms = match self.ring.is_too_much_for_gossip(from) {
            true => Some(now_ms),
            false => now_ms.checked_sub(GOSSIP_HEAD_START_MS),
        };
        let deltas = settled_ms.map_or_else(Vec::new, |at_ms| self.ring.since(from, at_ms));
        if let Some(last) = deltas.last() {
            let (index, hash, clock_ms) = (last.to, last.hash, last.clock_ms);
            let beacon = Beacon { index, hash, clock_ms, ..beacon };
            out.push(Effect::Answer { ticket, answer: Response::Feed { deltas, beacon } });
            return;
        }
        let until_ms = now_ms + u64::from(wait_ms.min(HOLD_MS_MAX));
        let next_ms = self.ring.next_since(from).map(|since_ms| since_ms + GOSSIP_HEAD_START_MS);
        let (due_ms, is_awake) = (next_ms.unwrap_or(until_ms), next_ms.is_some());
        self.held.push(Held { ticket, question, until_ms, due_ms, is_awake });
    }

    /// Something has happened: what is held is answered when gossip had time to bring it, or at once if it can't.
    pub fn wake_held(&mut self, now_ms: u64) {
        for held in &mut self.held {
            if self.ring.is_too_much_for_gossip(held.question.from) {
                held.due_ms = now_ms;
            } else if !held.is_awake {
                held.due_ms = now_ms + GOSSIP_HEAD_START_MS;
            }
            held.is_awake = true;
        }
    }

    /// When a held question is to be looked at.
    pub fn due_ms(&self) -> Option<u64> {
        self.held.iter().map(|held| held.due_ms).min()
    }

    /// Looks at the held questions that are due.
    pub fn answer_held(
        &mut self,
        now_ms: u64,
        beacon: &Result<Beacon, Response>,
        out: &mut Vec<Effect>,
    ) {
        let due: Vec<Held> = self.held.extract_if(.., |held| held.due_ms <= now_ms).collect();
        for Held { ticket, question, until_ms, is_awake, .. } in due {
            // What has happened is there, unless the ring began anew; then it waits for the rest. Where nothing has, the
            // member hears where the log is.
            let rest_ms = until_ms.saturating_sub(now_ms).max(1) as u32;
            let wait_ms = if is_awake { rest_ms } else { 0 };
            self.answer(now_ms, beacon, ticket, Question { wait_ms, ..question }, out);
        }
    }

    /// Whether a member may have the whole view now; then it has.
    fn may_take_whole(&mut self, now_ms: u64, member: NodeId) -> bool {
        self.whole.retain(|_, taken_ms| now_ms < *taken_ms + WHOLE_VIEW_PAUSE_MS);
        let may_take = !self.whole.contains_key(&member);
        if may_take {
            self.whole.insert(member, now_ms);
        }
        may_take
    }
}

/// A bounded ring of one delta for each log index, without gaps.
#[derive(Default)]
struct Ring {
    deltas: VecDeque<Kept>,
    size_bytes: usize,
}

struct Kept {
    delta: Delta,
    len_bytes: usize,
    since_ms: u64,
}

impl Ring {
    /// Appends the next entry's delta and lets the oldest go. One that does not follow the last begins
    /// anew: the view may have moved by a feed of its own meanwhile.
    fn push(&mut self, now_ms: u64, mut delta: Delta) {
        delta.changes.shrink_to_fit();
        if self.deltas.back().is_some_and(|last| last.delta.to + 1 != delta.from) {
            *self = Self::default();
        }
        let len_bytes = size_of(&delta);
        if len_bytes > DELTA_BYTES_MAX {
            *self = Self::default();
            return;
        }
        self.size_bytes += len_bytes;
        self.deltas.push_back(Kept { delta, len_bytes, since_ms: now_ms });
        while self.size_bytes > limits::FEED_RING_BYTES_MAX
            || self.deltas.len() > limits::FEED_RING_DELTAS_MAX
        {
            let Some(oldest) = self.deltas.pop_front() else { break };
            self.size_bytes -= oldest.len_bytes;
        }
    }

    /// Drops the oldest deltas that are not recent, until the ring has at most `bytes_max`.
    fn trim(&mut self, now_ms: u64, bytes_max: usize) {
        while self.size_bytes > bytes_max
            && self.deltas.front().is_some_and(|kept| kept.since_ms + RECENT_MS <= now_ms)
            && let Some(oldest) = self.deltas.pop_front()
        {
            self.size_bytes -= oldest.len_bytes;
        }
    }

    /// Whether everything after `from` up to `index` is here. A follower may have heard of more than this master.
    fn leads(&self, from: u64, index: u64) -> bool {
        let first = self.deltas.front().map(|kept| kept.delta.from);
        let last = self.deltas.back().map(|kept| kept.delta.to);
        from >= index || (first.is_some_and(|first| first <= from + 1) && last == Some(index))
    }

    /// Since when the first entry after `from` is here.
    fn next_since(&self, from: u64) -> Option<u64> {
        self.after(from).next().map(|kept| kept.since_ms)
    }

    /// What happened after `from` and was here at `until_ms`, merged into few deltas: about as much as an answer may
    /// have.
    fn since(&self, from: u64, until_ms: u64) -> Vec<Delta> {
        let mut out: Vec<Delta> = Vec::new();
        let (mut total, mut changes) = (0, 0);
        for kept in self.after(from).take_while(|kept| kept.since_ms <= until_ms) {
            let delta = &kept.delta;
            total += kept.len_bytes;
            changes += delta.changes.len();
            let is_full = total > limits::FEED_BYTES_MAX || changes > CHANGES_ANSWERED;
            if is_full && !out.is_empty() {
                break;
            }
            match out.last_mut() {
                Some(last) if last.changes.len() + delta.changes.len() <= CHANGES_MERGED_MAX => {
                    append(last, delta);
                }
                _ => out.push(delta.clone()),
            }
        }
        out
    }

    /// What happened after `from`, as few deltas that each fit a gossip message. An entry that fits none ends the run:
    /// what comes after it could not be applied without it, so the followers have to ask.
    fn news(&self, from: u64) -> Vec<Delta> {
        let mut out: Vec<Delta> = Vec::new();
        let mut room = 0;
        for Kept { delta, len_bytes, .. } in self.after(from) {
            if *len_bytes > GOSSIP_BODY_BYTES_MAX {
                break;
            }
            match out.last_mut() {
                Some(last) if *len_bytes <= room => append(last, delta),
                _ => {
                    out.push(delta.clone());
                    room = GOSSIP_BODY_BYTES_MAX;
                }
            }
            room -= len_bytes;
        }
        out
    }

    /// Whether something after `from` fits no gossip message.
    fn is_too_much_for_gossip(&self, from: u64) -> bool {
        self.after(from).any(|kept| kept.len_bytes > GOSSIP_BODY_BYTES_MAX)
    }

    fn after(&self, from: u64) -> impl Iterator<Item = &Kept> {
        let first = self.deltas.front().map_or(0, |kept| kept.delta.from);
        self.deltas.iter().skip((from + 1).saturating_sub(first) as usize)
    }
}

fn append(to: &mut Delta, next: &Delta) {
    to.to = next.to;
    to.clock_ms = next.clock_ms;
    to.hash = next.hash;
    to.changes.extend_from_slice(&next.changes);
}

/// No less than its encoded size.
fn size_of(delta: &Delta) -> usize {
    80 + delta.changes.iter().map(Change::size_bytes_max).sum::<usize>()
}
