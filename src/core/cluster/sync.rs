//! Keeps a node's view in step with the log, and serves the log to those who follow.
//!
//! Fast path: the leader publishes each range of entries as a gossiped delta. Repair path: a follower that sees a
//! gap, a beacon ahead of it, or another hash asks a master from its own index. Nothing correct depends on gossip.
//!
//! Every node runs this machine. A master gets the log from its own Raft; all others, and masters that Raft has left
//! behind, follow what they are told (`follower`). Masters answer those who follow (`feed`). The view belongs to the
//! caller, since others read it; only [`Syncer::step`] changes it.

use std::iter;
use std::mem;
use std::sync::Arc;

use crate::cluster::delta::{Beacon, Change, Delta};
use crate::cluster::follow::{Scope, View};
use crate::id::NodeId;
use crate::member::{Member, RaftStanding, Role};
use crate::proto::{Response, Topic};
use crate::rights;
use crate::throttle::Throttle;

mod backlog;
mod feed;
mod follower;
mod messages;
#[cfg(test)]
mod tests;

pub use backlog::Backlog;
use feed::Feed;
use follower::Follower;
pub use messages::{
    Applied, AppliedEntry, Arrivals, Effect, Input, Leadership, Note, Question, Way,
};

/// How often the caller gives [`Input::Tick`]. Nothing that somebody waits for waits for it.
pub const TICK_MS: u64 = 250;
/// How often a second what was applied is taken and told, where much is. Telling everybody, and signing, checking and
/// passing on a message, costs more than to commit an entry. Where little is, it is told at once.
const TOLD_A_SECOND: u64 = 40;
/// When the next piece is taken of what waits.
const MORE_AFTER_MS: u64 = 1;
/// Entries that are told at once at most; who lacks more has to ask.
const TOLD_LATE_MAX: u64 = 4096;
/// How often a view that has moved is saved.
const SAVE_VIEW_MS: u64 = 5_000;
/// Added to that for each of its pins, so that saving takes the same small share of the time however large it is: the actors
/// wait while it is copied, and records of copies while it is written.
const SAVE_PIN_MS: u64 = 1;

/// What a node keeps of the pins. A leecher that had another role must hear when its replicas are released.
#[must_use]
pub fn scope_of(node: NodeId, first_role: Role, has_changed_role: bool) -> Scope {
    match first_role == Role::Leecher && !has_changed_role {
        true => Scope::MembersOnly,
        false => Scope::Holder(node),
    }
}

/// Whether a member is believed when it says what was committed. One that is not may only be too new for this view.
#[must_use]
pub fn may_tell(view: &View, member: NodeId) -> bool {
    let member = view.members().get(&member);
    member.is_some_and(|member| rights::may_author(member.spec.role, Topic::Pins))
}

/// The machine; see the module.
pub struct Syncer {
    node: NodeId,
    has_state: bool,
    leadership: Leadership,
    /// Up to which entry a leader has told everybody, as far as this node has heard.
    told: u64,
    follower: Follower,
    feed: Feed,
    /// How soon what is applied may be taken and told again.
    telling: Throttle,
    /// When it is taken, if it waits for that.
    take_ms: Option<u64>,
    saved: Saved,
    /// What [`Effect::WakeAt`] has asked for, until it comes.
    wake_ms: Option<u64>,
}

/// What was saved last.
#[derive(Default)]
struct Saved {
    view_index: u64,
    view_ms: u64,
    masters: Vec<Member>,
    raft_used: bool,
}

impl Syncer {
    /// The machine of this node; its time begins at 0.
    #[must_use]
    pub fn new(node: NodeId, leadership: Leadership) -> Self {
        Self {
            node,
            has_state: false,
            leadership,
            told: 0,
            follower: Follower::default(),
            feed: Feed::default(),
            telling: Throttle::new(TOLD_A_SECOND),
            take_ms: None,
            saved: Saved::default(),
            wake_ms: None,
        }
    }

    /// Whether Raft runs on this node and its state is the cluster's: a new master has none before its first snapshot,
    /// and follows like everybody else until then. To be said before each input that [`Input::depends_on_state`].
    pub fn note_state(&mut self, is_here: bool) {
        self.has_state = is_here;
    }

    /// Before the start of a node that has changed its role. Earlier releases saved a former holder's view without pins.
    pub fn note_holder(&mut self, view: &View) {
        if view.scope() == Scope::MembersOnly {
            self.follower.widen(view, Scope::Holder(self.node));
        }
    }

    /// Takes one input; the view is as the last step has left it.
    pub fn step(&mut self, now_ms: u64, view: &mut View, input: Input, out: &mut Vec<Effect>) {
        let before = out.len();
        match input {
            Input::Started => self.start(now_ms, view, out),
            Input::Tick => self.tick(now_ms, view, out),
            Input::Woken => self.wake(now_ms, view, out),
            Input::Beat => self.beat(view, out),
            Input::Led(leadership) => self.lead(leadership, view, out),
            Input::AppliedWaiting => match self.telling.wait_ms(now_ms) {
                0 => out.push(Effect::TakeApplied),
                wait_ms => self.take_ms = self.take_ms.or(Some(now_ms + wait_ms)),
            },
            Input::Applied(applied) => self.take_applied(now_ms, view, applied, out),
            Input::MoreWaits => self.take_ms = Some(now_ms + MORE_AFTER_MS),
            Input::State(state) => self.take_state(now_ms, view, *state, out),
            Input::Rescoped(scope) => self.rescope(now_ms, view, scope, out),
            Input::Delta { author, delta } => self.hear_delta(now_ms, view, author, delta, out),
            Input::Beacon(beacon) => self.hear_beacon(now_ms, view, &beacon, out),
            Input::Referred { by, referral } => {
                if view.take_referral(self.node, by, referral) {
                    self.follower.note_lag(now_ms);
                    out.push(Effect::Moved { index: view.index(), changes: None });
                }
            }
            Input::Fed(delta) => _ = self.follower.take_delta(now_ms, view, delta, out),
            Input::Answered { master, answer } => {
                self.follower.take_answer(now_ms, view, master, answer, out);
                self.follow(now_ms, view, out);
            }
            Input::Unanswered => self.follower.pause(now_ms),
            Input::NobodyToAsk => self.follower.drop_question(),
            Input::Asked { ticket, question } => {
                self.feed.answer(now_ms, &self.place(view), ticket, question, out);
            }
        }
        self.save_masters(view, before, out);
        if let Some(at_ms) = self.plan_wake() {
            // First, since other effects lead to further steps, whose wishes are newer than this one.
            out.insert(before, Effect::WakeAt(at_ms));
        }
    }

    fn start(&mut self, now_ms: u64, view: &View, out: &mut Vec<Effect>) {
        if self.has_state {
            self.read_state(out);
        } else {
            out.push(Effect::Moved { index: view.index(), changes: None });
        }
        self.follow(now_ms, view, out);
    }

    fn tick(&mut self, now_ms: u64, view: &View, out: &mut Vec<Effect>) {
        self.follow(now_ms, view, out);
        self.feed.trim(now_ms, view.pins().len());
        if now_ms < self.saved.view_ms + SAVE_VIEW_MS + SAVE_PIN_MS * view.pins().len() as u64 {
            return;
        }
        self.saved.view_ms = now_ms;
        // A master has it all in its state.
        if !self.has_state && self.saved.view_index != view.index() {
            self.saved.view_index = view.index();
            out.push(Effect::SaveView);
        }
    }

    /// Does what is due.
    fn wake(&mut self, now_ms: u64, view: &View, out: &mut Vec<Effect>) {
        self.wake_ms = None;
        if self.take_ms.take_if(|at_ms| *at_ms <= now_ms).is_some() {
            out.push(Effect::TakeApplied);
        }
        if self.follower.is_time(now_ms) {
            self.follow(now_ms, view, out);
        }
        self.feed.answer_held(now_ms, &self.place(view), out);
    }

    /// When to be woken, if that is sooner than asked for so far.
    fn plan_wake(&mut self) -> Option<u64> {
        let due = [self.take_ms, self.follower.due_ms(), self.feed.due_ms()];
        let next_ms = due.into_iter().flatten().min()?;
        let is_sooner = self.wake_ms.is_none_or(|wake_ms| next_ms < wake_ms);
        is_sooner.then(|| *self.wake_ms.insert(next_ms))
    }

    fn follow(&mut self, now_ms: u64, view: &View, out: &mut Vec<Effect>) {
        if !self.is_fed_by_raft(now_ms) {
            self.follower.follow(now_ms, view, out);
        }
    }

    /// Whether Raft brings everything here.
    fn is_fed_by_raft(&self, now_ms: u64) -> bool {
        self.has_state && !self.follower.is_left_behind(now_ms)
    }

    /// Another role keeps another part of the pins: they are taken anew.
    fn rescope(&mut self, now_ms: u64, view: &mut View, scope: Scope, out: &mut Vec<Effect>) {
        let members: Vec<Member> = view.members().values().cloned().collect();
        self.follower.begin(view);
        *view = View::seed(scope, members);
        if self.has_state {
            self.read_state(out);
        }
        self.follow(now_ms, view, out);
    }

    /// Has it saved who the masters are and where, as soon as that changes.
    fn save_masters(&mut self, view: &View, before: usize, out: &mut Vec<Effect>) {
        let is_member = |change: &Change| matches!(change, Change::Member(_));
        let concerns_members = |effect: &Effect| match effect {
            Effect::Moved { changes, .. } => {
                changes.as_ref().is_none_or(|changes| changes.iter().any(is_member))
            }
            _ => false,
        };
        if !out[before..].iter().any(concerns_members) {
            return;
        }
        let node = self.node;
        let known = |member: &&Member| member.spec.role == Role::Master || member.id == node;
        let masters: Vec<&Member> = view.members().values().filter(known).collect();
        let place = |member: &Member| (member.id, member.spec.role, member.spec.addrs.clone());
        let is_saved =
            masters.iter().map(|member| place(member)).eq(self.saved.masters.iter().map(place));
        if masters.len() >= 2 && !is_saved {
            self.saved.masters = masters.into_iter().cloned().collect();
            out.push(Effect::SaveMasters(self.saved.masters.clone()));
        }
    }
}

/// What others say.
impl Syncer {
    fn hear_delta(
        &mut self,
        now_ms: u64,
        view: &mut View,
        author: NodeId,
        delta: Delta,
        out: &mut Vec<Effect>,
    ) {
        if !may_tell(view, author) {
            return;
        }
        self.told = self.told.max(delta.to);
        if takes_out_of_raft(&delta, self.node) {
            self.follower.note_taken_out(delta.to);
        }
        if !self.is_fed_by_raft(now_ms) {
            self.follower.hear_delta(now_ms, view, delta, out);
        }
    }

    fn hear_beacon(
        &mut self,
        now_ms: u64,
        view: &mut View,
        beacon: &Beacon,
        out: &mut Vec<Effect>,
    ) {
        out.push(Effect::Elected { term: beacon.term, leader: beacon.leader });
        if beacon.leader != self.node {
            self.told = self.told.max(beacon.index);
        }
        if !self.is_fed_by_raft(now_ms) {
            if self.follower.hear_beacon(now_ms, view, beacon, out) {
                self.follow(now_ms, view, out);
            }
        } else if view.lags(beacon) {
            self.follower.note_lag(now_ms);
        }
    }
}

/// What this master's own Raft brings, and telling the others.
impl Syncer {
    fn take_applied(
        &mut self,
        now_ms: u64,
        view: &mut View,
        applied: Applied,
        out: &mut Vec<Effect>,
    ) {
        // What overtakes the throttle does not delay the rest.
        self.telling.take(now_ms, u64::from(self.telling.wait_ms(now_ms) == 0));
        if !mem::replace(&mut self.saved.raft_used, true) {
            out.push(Effect::SaveRaftUsed);
        }
        self.follower.note_raft(applied.entries.last().map(|entry| entry.index));
        if applied.entries.is_empty() {
            self.read_state(out);
            return;
        }
        let index = view.index();
        let mut fresh = applied.entries.into_iter().skip_while(|entry| entry.index <= index);
        let Some(first) = fresh.next() else { return };
        if first.index != index + 1 || applied.epoch != view.epoch() {
            // Missed something (a restart, a snapshot): the state itself has it all.
            self.read_state(out);
            return;
        }
        let mut changes = Vec::new();
        for entry in iter::once(first).chain(fresh) {
            let delta = entry.into_delta(applied.epoch);
            if let Err(reason) = view.apply_own(&delta) {
                out.push(Effect::Note(Note::OwnRefused(reason)));
                self.read_state(out);
                return;
            }
            changes.extend_from_slice(&delta.changes);
            self.feed.push(now_ms, delta);
        }
        if self.leadership.leading {
            self.publish(view, out);
        }
        out.push(Effect::Moved { index: view.index(), changes: Some(Arc::new(changes)) });
        self.feed.wake_held(now_ms);
    }

    fn read_state(&self, out: &mut Vec<Effect>) {
        out.push(Effect::ReadState(Scope::Holder(self.node)));
    }

    fn take_state(&mut self, now_ms: u64, view: &mut View, state: View, out: &mut Vec<Effect>) {
        if !self.follower.is_past(view, &state) {
            self.feed.clear();
            self.follower.replace(view, state, out);
        }
        self.feed.wake_held(now_ms);
    }

    fn lead(&mut self, leadership: Leadership, view: &View, out: &mut Vec<Effect>) {
        let before = mem::replace(&mut self.leadership, leadership);
        if leadership.leading && !before.leading {
            self.publish(view, out);
        }
    }

    /// Tells everybody what no leader has told yet. What was committed while the leadership moved, the old leader
    /// left to the new one. What is too much for gossip, followers see in the next beacon or heartbeat, and ask.
    fn publish(&mut self, view: &View, out: &mut Vec<Effect>) {
        let index = view.index();
        let told = mem::replace(&mut self.told, index).max(index.saturating_sub(TOLD_LATE_MAX));
        out.extend(self.feed.news(told).into_iter().map(Effect::PublishDelta));
    }

    fn beat(&self, view: &View, out: &mut Vec<Effect>) {
        if self.leadership.leading {
            out.extend(self.beacon(view).map(Effect::PublishBeacon));
        }
    }

    fn beacon(&self, view: &View) -> Option<Beacon> {
        Some(Beacon {
            epoch: view.epoch(),
            term: self.leadership.term,
            leader: self.leadership.leader?,
            index: view.index(),
            hash: view.hash(),
            clock_ms: view.clock_ms(),
        })
    }

    /// Where this master is, for those who follow, or why it serves nobody.
    fn place(&self, view: &View) -> Result<Beacon, Response> {
        if !self.has_state {
            return Err(Response::Refused { reason: "only masters serve the feed".to_owned() });
        }
        let reason = || "no leader is known now".to_owned();
        self.beacon(view).ok_or_else(|| Response::Unavailable { reason: reason() })
    }
}

fn takes_out_of_raft(delta: &Delta, node: NodeId) -> bool {
    delta.changes.iter().any(|change| match change {
        Change::Member(edit) if edit.key == node => {
            edit.new.as_ref().is_none_or(|member| member.raft == RaftStanding::None)
        }
        _ => false,
    })
}
