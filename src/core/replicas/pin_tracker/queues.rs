//! Who waits for a place, and who has one.

use std::collections::{BTreeMap, BTreeSet};

use super::together::{Kind, Source, Together};
use crate::id::{Cid, NodeId};

/// Which places a fetch competes for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Queue {
    /// What somebody waits for.
    Awaited,
    Fast,
    Slow,
    /// What nobody was found to have.
    Search,
}

impl Queue {
    pub(super) const ALL: [Self; 4] = [Self::Awaited, Self::Fast, Self::Slow, Self::Search];

    /// Whether what waits may start. What is awaited has a turn instead of a time.
    fn is_time(self, ready_ms: u64, now_ms: u64) -> bool {
        self == Self::Awaited || ready_ms <= now_ms
    }
}

/// How a root waits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Line {
    /// For a place.
    Place(Queue),
    /// To be fetched together with others.
    Together(Source),
}

/// Where a root stands in a queue: by the time it may start, then in the order of arrival or, where somebody waits for
/// it, of its turn.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Place {
    line: Line,
    /// Or its turn.
    pub(super) ready_ms: u64,
    seq: u64,
}

impl Place {
    pub(super) fn is_search(&self) -> bool {
        self.line == Line::Place(Queue::Search)
    }

    /// Whether it would be sooner if somebody waited for it.
    fn may_hurry(&self) -> bool {
        match self.line {
            Line::Place(queue) => queue == Queue::Fast || queue == Queue::Search,
            Line::Together(source) => source.kind != Kind::Retry,
        }
    }
}

#[derive(Default)]
struct Side {
    waiting: BTreeSet<(u64, u64, Cid)>,
    /// Since when each fetch has had its place.
    fetching: BTreeMap<Cid, u64>,
    /// Since when each of the others has been stalled. They take no slot.
    stalled: BTreeMap<Cid, u64>,
}

/// The turns of members whose users wait for something: one after the other, whoever asks for how much. Start-time fair
/// queueing (Goyal, Vin and Cheng 1996) of pieces of equal size.
#[derive(Default)]
struct Turns {
    /// That of the last one that began.
    now: u64,
    /// The last one of each member that has some to come.
    last: BTreeMap<NodeId, u64>,
}

impl Turns {
    fn next(&mut self, by: NodeId) -> u64 {
        let turn = self.last.get(&by).map_or(self.now, |last| last + 1).max(self.now);
        self.last.insert(by, turn);
        turn
    }

    fn begin(&mut self, turn: u64) {
        if turn > self.now {
            self.now = turn;
            self.last.retain(|_, last| *last >= turn);
        }
    }
}

/// All queues.
#[derive(Default)]
pub(super) struct Queues {
    sides: [Side; Queue::ALL.len()],
    pub(super) together: Together,
    last_seq: u64,
    turns: Turns,
    /// The next one of the fast queue is the one that came last.
    newest_next: bool,
}

impl Queues {
    fn side(&self, queue: Queue) -> &Side {
        &self.sides[queue as usize]
    }

    fn side_mut(&mut self, queue: Queue) -> &mut Side {
        &mut self.sides[queue as usize]
    }

    pub(super) fn enqueue(&mut self, cid: &Cid, line: Line, ready_ms: u64) -> Place {
        self.last_seq += 1;
        let seq = self.last_seq;
        match line {
            Line::Place(queue) => {
                self.side_mut(queue).waiting.insert((ready_ms, seq, cid.clone()));
            }
            Line::Together(source) => self.together.insert(source, (ready_ms, seq, cid.clone())),
        }
        Place { line, ready_ms, seq }
    }

    /// Somebody waits for a root that waits for its first try: it goes to those that others' bulks don't delay.
    pub(super) fn prefer(&mut self, cid: &Cid, place: &mut Place, by: NodeId) {
        if place.may_hurry() {
            self.dequeue(cid, place);
            *place = self.enqueue_awaited(cid, by);
        }
    }

    /// Somebody waits for a root.
    pub(super) fn enqueue_awaited(&mut self, cid: &Cid, by: NodeId) -> Place {
        if self.waiting(Queue::Awaited) == 0 {
            self.turns = Turns::default();
        }
        let turn = self.turns.next(by);
        self.enqueue(cid, Line::Place(Queue::Awaited), turn)
    }

    pub(super) fn dequeue(&mut self, cid: &Cid, place: &Place) {
        match place.line {
            Line::Place(queue) => {
                let waiting = &mut self.side_mut(queue).waiting;
                waiting.remove(&(place.ready_ms, place.seq, cid.clone()));
            }
            Line::Together(source) => {
                self.together.remove(source, &(place.ready_ms, place.seq, cid.clone()));
            }
        }
    }

    /// Lets a root that waits for a later time start now.
    pub(super) fn hurry(&mut self, cid: &Cid, place: &mut Place, now_ms: u64) {
        let is_time = match place.line {
            Line::Place(queue) => queue.is_time(place.ready_ms, now_ms),
            Line::Together(_) => place.ready_ms <= now_ms,
        };
        if !is_time {
            self.dequeue(cid, place);
            *place = self.enqueue(cid, place.line, now_ms);
        }
    }

    /// The next one for a place: what somebody waits for has the places of ordinary content as well.
    pub(super) fn pop_next(&mut self, queue: Queue, now_ms: u64) -> Option<Cid> {
        let awaited =
            if queue == Queue::Fast { self.pop_ready(Queue::Awaited, now_ms) } else { None };
        awaited.or_else(|| self.pop_ready(queue, now_ms))
    }

    /// Of the fast queue every other one is the newest, so that a few that come behind very many don't wait for all of
    /// those.
    fn pop_ready(&mut self, queue: Queue, now_ms: u64) -> Option<Cid> {
        let newest = queue == Queue::Fast && self.newest_next;
        let waiting = &mut self.side_mut(queue).waiting;
        if !queue.is_time(waiting.first()?.0, now_ms) {
            return None;
        }
        let is_time = waiting.last().is_some_and(|(ready_ms, ..)| *ready_ms <= now_ms);
        let next = if newest && is_time { waiting.pop_last() } else { waiting.pop_first() };
        let (turn, _, cid) = next?;
        match queue {
            Queue::Awaited => self.turns.begin(turn),
            Queue::Fast => self.newest_next = !newest,
            Queue::Slow | Queue::Search => {}
        }
        Some(cid)
    }

    pub(super) fn enter(&mut self, cid: &Cid, queue: Queue, now_ms: u64) {
        self.side_mut(queue).fetching.insert(cid.clone(), now_ms);
    }

    pub(super) fn leave(&mut self, cid: &Cid, queue: Queue) {
        self.side_mut(queue).fetching.remove(cid);
        self.side_mut(queue).stalled.remove(cid);
    }

    /// A fetch that is no longer stalled goes on even if all slots are taken, because it would lose its source otherwise.
    pub(super) fn set_stalled(&mut self, cid: &Cid, queue: Queue, is_stalled: bool, now_ms: u64) {
        self.leave(cid, queue);
        let Side { fetching, stalled, .. } = self.side_mut(queue);
        if is_stalled { stalled } else { fetching }.insert(cid.clone(), now_ms);
    }

    pub(super) fn stalled(&self, queue: Queue) -> usize {
        self.side(queue).stalled.len()
    }

    pub(super) fn longest_stalled(&self, queue: Queue) -> Option<(u64, &Cid)> {
        self.side(queue).stalled.iter().map(|(cid, since_ms)| (*since_ms, cid)).min()
    }

    pub(super) fn fetching(&self, queue: Queue) -> usize {
        self.side(queue).fetching.len()
    }

    pub(super) fn waiting(&self, queue: Queue) -> usize {
        self.side(queue).waiting.len()
    }

    /// How many could start now if there were places; counts no further than `limit`.
    pub(super) fn ready(&self, queue: Queue, now_ms: u64, limit: usize) -> usize {
        let waiting = self.side(queue).waiting.iter();
        let is_time = |(ready_ms, ..): &&(u64, u64, Cid)| queue.is_time(*ready_ms, now_ms);
        waiting.take(limit).take_while(is_time).count()
    }

    /// Fetches that have had their turn, the longest first, at most `limit`.
    pub(super) fn overdue(
        &self,
        queue: Queue,
        now_ms: u64,
        turn_ms: u64,
        limit: usize,
    ) -> Vec<Cid> {
        let fetching = self.side(queue).fetching.iter();
        let over = fetching.filter(|(_, since_ms)| since_ms.saturating_add(turn_ms) <= now_ms);
        let by_age: BTreeSet<(u64, &Cid)> = over.map(|(cid, since_ms)| (*since_ms, cid)).collect();
        by_age.into_iter().take(limit).map(|(_, cid)| cid.clone()).collect()
    }

    /// When something happens by itself: a root becomes ready, or a turn ends while others wait.
    pub(super) fn next_ms(&self, queue: Queue, places: usize, turn_ms: u64) -> Option<u64> {
        let side = self.side(queue);
        let first = side.waiting.first().filter(|_| places > 0)?.0;
        let ready_ms = if queue == Queue::Awaited { 0 } else { first };
        if side.fetching.len() < places {
            return Some(ready_ms);
        }
        let turn_ends_ms = side.fetching.values().min()?.saturating_add(turn_ms);
        Some(turn_ends_ms.max(ready_ms))
    }
}
