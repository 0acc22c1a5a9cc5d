//! Following the log by what others say: deltas as gossip brings them, and what is missing from a master.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

use super::feed::HOLD_MS_MAX;
use super::messages::{Effect, Note, Way};
use crate::cluster::delta::{Beacon, Delta};
use crate::cluster::follow::{Refused, Scope, View};
use crate::id::NodeId;
use crate::proto::{Request, Response};

/// How long a follower waits for gossip to fill a gap before it asks.
pub(super) const GAP_PATIENCE_MS: u64 = 150;
/// How long a master's own Raft may bring nothing although others are ahead, until it asks like everybody
/// else: Raft may have left it behind for good. One that is taken out never hears of it.
pub(super) const LEFT_BEHIND_MS: u64 = 10_000;
/// How long a follower that had to ask keeps asking without being told that it lags.
pub(super) const DISTRUST_MS: u64 = 5_000;
/// Deltas kept while an earlier one is missing.
pub(super) const EARLY_DELTAS_MAX: usize = 256;
/// Pause after a master gave no answer.
pub(super) const RETRY_MS: u64 = 200;
/// When a master that was of no use has another chance.
pub(super) const FORGIVE_MS: u64 = 10_000;
/// How long a node that has just caught up may still be connecting to the leader, whose gossip it misses until then.
pub(super) const CONNECTING_MS: u64 = 1_000;
/// How long an answer may take, beside the time for which the master may hold the question.
const ANSWER_WITHIN_MS: u64 = 3_000;

/// What this node knows of its own view, by what it has heard.
#[derive(Default)]
pub(super) struct Follower {
    early: BTreeMap<u64, Delta>,
    /// The entry that took this master out of Raft: nothing after it comes from there.
    taken_out_at: Option<u64>,
    lags_since_ms: Option<u64>,
    /// When the patience with a gap ends.
    look_ms: Option<u64>,
    question: Question,
    /// The scope of the view that is to replace the current one, which serves reads until then.
    wider: Option<Scope>,
    distrust_until_ms: u64,
    /// Epoch and index of the view that was there before it was begun.
    known: (u64, u64),
    /// When the view was first the cluster's since it was begun.
    caught_up_ms: Option<u64>,
    /// Since it caught up, gossip has moved the view, or had time to.
    has_followed: bool,
    /// How often a question was of no use lately.
    tries: u32,
    /// When it was the last time.
    tried_ms: u64,
}

/// The question to a master; there is one at a time.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Question {
    #[default]
    None,
    /// Waits for its answer, and was asked when the view was there.
    Asked { index: u64 },
    /// The last one had no answer; the next one has to wait.
    Paused { until_ms: u64 },
}

/// What became of a delta.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    /// The view moved.
    Moved,
    /// The view has it already.
    Known,
    /// It did not fit: something is missing here.
    Missing,
}

/// Whether to ask, and when.
impl Follower {
    /// Whether a master can't rely on its own Raft.
    pub fn is_left_behind(&self, now_ms: u64) -> bool {
        self.taken_out_at.is_some() || self.lags_for(now_ms, LEFT_BEHIND_MS)
    }

    /// The cluster has taken this master out of Raft.
    pub fn note_taken_out(&mut self, index: u64) {
        self.taken_out_at = Some(index);
    }

    /// Raft has brought everything up to an entry; without a number, the whole state.
    pub fn note_raft(&mut self, index: Option<u64>) {
        if index.is_none_or(|index| self.taken_out_at.is_none_or(|out_at| index > out_at)) {
            self.taken_out_at = None;
            self.lags_since_ms = None;
        }
    }

    /// Something is missing here.
    pub fn note_lag(&mut self, now_ms: u64) {
        if self.lags_since_ms.is_none() {
            self.lags_since_ms = Some(now_ms);
            self.look_ms = Some(now_ms + GAP_PATIENCE_MS);
        }
    }

    /// A beacon shows where the log is. Whether something is missing here.
    fn compare(&mut self, now_ms: u64, view: &View, beacon: &Beacon) -> bool {
        let lags = view.lags(beacon);
        if lags {
            self.note_lag(now_ms);
        } else {
            self.lags_since_ms = None;
        }
        lags
    }

    fn lags_for(&self, now_ms: u64, ms: u64) -> bool {
        self.lags_since_ms.is_some_and(|since_ms| now_ms >= since_ms + ms)
    }

    /// The view is begun anew, and is to have at least what it has now.
    pub fn begin(&mut self, view: &View) {
        self.caught_up_ms = None;
        self.has_followed = false;
        if view.epoch() != 0 {
            self.known = (view.epoch(), view.index());
        }
    }

    /// Asks for a whole view of another scope, without discarding this one.
    pub fn widen(&mut self, view: &View, scope: Scope) {
        self.begin(view);
        self.wider = Some(scope);
    }

    /// Whether a whole view is older than what this node knew before. A view never goes back: consensus that starts again
    /// has the state of its checkpoint first, and what was held since then would be taken for released; and a master that
    /// lags does not know yet which role this node has.
    pub fn is_past(&self, view: &View, new: &View) -> bool {
        let is_same = (view.epoch(), view.scope()) == (new.epoch(), new.scope());
        new.members().is_empty()
            || (is_same && view.index() > new.index())
            || (self.known.0 == new.epoch() && self.known.1 > new.index())
    }

    /// Asks a master, if something may be missing and no question is open.
    pub fn follow(&mut self, now_ms: u64, view: &View, out: &mut Vec<Effect>) {
        let lags = self.lags_for(now_ms, GAP_PATIENCE_MS);
        let trusts_gossip =
            self.caught_up_ms.is_some() && !lags && now_ms >= self.distrust_until_ms;
        if self.question != Question::None || trusts_gossip {
            return;
        }
        if now_ms >= self.tried_ms + FORGIVE_MS {
            self.tries = 0;
        }
        let (from, epoch, scope) =
            self.wider.map_or((view.index(), view.epoch(), view.scope()), |scope| (0, 0, scope));
        let wait_ms = if lags || self.caught_up_ms.is_none() { 0 } else { HOLD_MS_MAX };
        self.question = Question::Asked { index: from };
        out.push(Effect::Ask {
            tries: self.tries,
            request: Request::Feed { from, epoch, scope, wait_ms },
            within_ms: u64::from(wait_ms) + ANSWER_WITHIN_MS,
        });
    }

    /// There was nobody to ask.
    pub fn drop_question(&mut self) {
        self.question = Question::None;
    }

    /// There was no answer.
    pub fn pause(&mut self, now_ms: u64) {
        self.question = Question::Paused { until_ms: now_ms + RETRY_MS };
        self.try_another(now_ms);
    }

    /// When it is time to look whether to ask.
    pub fn due_ms(&self) -> Option<u64> {
        self.paused_until_ms().into_iter().chain(self.look_ms).min()
    }

    /// Whether that time has come.
    pub fn is_time(&mut self, now_ms: u64) -> bool {
        let has_patience_ended = self.look_ms.take_if(|at_ms| *at_ms <= now_ms).is_some();
        self.end_pause(now_ms) || has_patience_ended
    }

    /// When the pause ends, if there is one.
    fn paused_until_ms(&self) -> Option<u64> {
        match self.question {
            Question::Paused { until_ms } => Some(until_ms),
            Question::None | Question::Asked { .. } => None,
        }
    }

    /// Whether there was a pause, and it is over.
    fn end_pause(&mut self, now_ms: u64) -> bool {
        let is_over = self.paused_until_ms().is_some_and(|until_ms| until_ms <= now_ms);
        if is_over {
            self.drop_question();
        }
        is_over
    }

    fn try_another(&mut self, now_ms: u64) {
        self.tries = self.tries.wrapping_add(1);
        self.tried_ms = now_ms;
    }
}

/// Taking in what others say.
impl Follower {
    /// A delta came by gossip.
    pub fn hear_delta(
        &mut self,
        now_ms: u64,
        view: &mut View,
        delta: Delta,
        out: &mut Vec<Effect>,
    ) {
        if self.wider.is_none() && self.advance(now_ms, view, delta, out) == Step::Moved {
            self.count(Way::Gossip, out);
            self.advance_early(now_ms, view, out);
        }
    }

    /// A beacon came. Whether it shows that something is missing here.
    pub fn hear_beacon(
        &mut self,
        now_ms: u64,
        view: &mut View,
        beacon: &Beacon,
        out: &mut Vec<Effect>,
    ) -> bool {
        if view.diverged_from(beacon) {
            out.push(Effect::Note(Note::Diverged { index: beacon.index }));
            view.distrust();
        }
        self.compare(now_ms, view, beacon)
    }

    /// A master answered.
    pub fn take_answer(
        &mut self,
        now_ms: u64,
        view: &mut View,
        master: NodeId,
        answer: Response,
        out: &mut Vec<Effect>,
    ) {
        let question = mem::take(&mut self.question);
        let note = match answer {
            Response::Feed { deltas, beacon } => {
                out.push(Effect::Elected { term: beacon.term, leader: beacon.leader });
                let lagged = self.lags_since_ms.is_some();
                let moved = self.take_deltas(now_ms, view, deltas, out);
                let lags = self.compare(now_ms, view, &beacon);
                self.caught_up_ms = self.caught_up_ms.or((!lags).then_some(now_ms));
                if moved && self.caught_up_ms.is_some() {
                    self.distrust_until_ms = now_ms + DISTRUST_MS;
                }
                let index = view.index();
                if lagged && !moved && !lags {
                    // That master lags as well.
                    self.try_another(now_ms);
                }
                if !lags || question != (Question::Asked { index }) {
                    return;
                }
                view.distrust();
                Note::Useless { master, index }
            }
            Response::Snapshot(new) | Response::View(new)
                if new.scope() != self.wider.unwrap_or(view.scope()) =>
            {
                Note::Unfit { master, what: "a view of another scope" }
            }
            Response::Snapshot(new) | Response::View(new) if self.is_past(view, &new) => {
                Note::Unfit { master, what: "a view of the past" }
            }
            // As from a master that waits outside of Raft for its leave, and would say the same for ever.
            Response::Snapshot(new) | Response::View(new)
                if self.lags_since_ms.is_some()
                    && (new.epoch(), new.index(), new.hash())
                        == (view.epoch(), view.index(), view.hash()) =>
            {
                self.pause(now_ms);
                return out.push(Effect::Note(Note::Unfit { master, what: "the view that lags" }));
            }
            Response::Snapshot(new) | Response::View(new) => {
                self.replace(view, *new, out);
                self.advance_early(now_ms, view, out);
                return;
            }
            _ => Note::Unfit { master, what: "the answer to another question" },
        };
        out.push(Effect::Note(note));
        self.try_another(now_ms);
    }

    /// Whether one of them moved the view.
    fn take_deltas(
        &mut self,
        now_ms: u64,
        view: &mut View,
        deltas: Vec<Delta>,
        out: &mut Vec<Effect>,
    ) -> bool {
        let mut moved = false;
        for delta in deltas {
            moved |= self.take_delta(now_ms, view, delta, out);
        }
        let is_connected = self.caught_up_ms.is_some_and(|at_ms| now_ms >= at_ms + CONNECTING_MS);
        self.has_followed |= moved && is_connected;
        self.advance_early(now_ms, view, out);
        moved
    }

    /// Takes one delta of an answer; whether it moved the view.
    pub fn take_delta(
        &mut self,
        now_ms: u64,
        view: &mut View,
        delta: Delta,
        out: &mut Vec<Effect>,
    ) -> bool {
        let moved = self.advance(now_ms, view, delta, out) == Step::Moved;
        // The master that this node caught up with may have lagged: what comes right after that may have been
        // gossiped before this node listened.
        if moved && self.has_followed {
            self.count(Way::Feed, out);
        }
        moved
    }

    /// Takes a whole view that is no older.
    pub fn replace(&mut self, view: &mut View, new: View, out: &mut Vec<Effect>) {
        let index = new.index();
        (*view, self.wider) = (new, None);
        self.early.retain(|from, _| *from > index);
        out.push(Effect::Moved { index, changes: None });
    }

    /// Tries a delta.
    fn advance(
        &mut self,
        now_ms: u64,
        view: &mut View,
        mut delta: Delta,
        out: &mut Vec<Effect>,
    ) -> Step {
        view.trim(&mut delta);
        match view.apply(&delta) {
            Ok(()) => {
                let changes = Some(Arc::new(delta.changes));
                out.push(Effect::Moved { index: delta.to, changes });
                return Step::Moved;
            }
            Err(Refused::Old { .. }) => return Step::Known,
            Err(Refused::Epoch { ours, theirs }) if theirs < ours => return Step::Known,
            // Without a view yet everything is early.
            Err(Refused::Gap { .. } | Refused::Epoch { ours: 0, .. }) => {
                if self.early.len() < EARLY_DELTAS_MAX {
                    self.early.insert(delta.from, delta);
                }
            }
            Err(Refused::Overlap { .. }) => {}
            Err(reason @ (Refused::Diverged { .. } | Refused::Epoch { .. })) => {
                out.push(Effect::Note(Note::Refused(reason)));
                view.distrust();
            }
        }
        self.note_lag(now_ms);
        Step::Missing
    }

    /// Takes the early deltas whose turn has come; each is looked at once.
    fn advance_early(&mut self, now_ms: u64, view: &mut View, out: &mut Vec<Effect>) {
        let mut is_complete = true;
        while let Some(next) = self.early.first_entry() {
            // Nothing fits a view that waits for a whole one.
            if *next.key() > view.index() + 1 || view.epoch() == 0 {
                return;
            }
            let delta = next.remove();
            match self.advance(now_ms, view, delta, out) {
                Step::Moved => self.count(Way::Gossip, out),
                Step::Known => {}
                Step::Missing => is_complete = false,
            }
        }
        if is_complete {
            self.lags_since_ms = None;
        }
    }

    /// What happened before this node had caught up could come by no other way than the feed, and is not counted.
    fn count(&mut self, way: Way, out: &mut Vec<Effect>) {
        if self.caught_up_ms.is_some() {
            self.has_followed = true;
            out.push(Effect::Arrived(way));
        }
    }
}
