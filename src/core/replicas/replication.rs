//! The leader's planner: keeps every pin between its minimum and its maximum of live copies, for ever.
//!
//! Level-triggered: it looks at what the state says now, never at what it remembers having done, so a
//! new leader continues by scanning. Its queues and proposals in flight are
//! bounded, and whatever does not fit is found again by the next scan.
//!
//! - Missing copies come first, and among them the pins with the fewest copies left.
//! - A copy is released only when enough others are durable: add, wait, then remove.
//! - A holder that gave up is replaced; a pin that fails everywhere becomes a visible concern and is
//!   tried again slowly.
//! - When a large part of the holders vanishes at once, that is probably a partition: nothing is
//!   re-replicated until they return, are removed for good, or the operator says so.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::delta::Change;
use crate::cluster::restored::Restored;
use crate::command::Op;
use crate::id::{Cid, NodeId};
use crate::member::{Liveness, RaftStanding};
use crate::pin::{Pin, SharedPin};
use crate::proto::Usage;
use crate::records::TableId;
use crate::replicas::placement::Fleet;
use crate::setting::SettingKey;
use crate::state::ClusterState;

mod agenda;
mod concern;
mod copies;
mod mass_loss;
mod messages;
mod plan;
mod retries;

use agenda::{Agenda, QUEUED_MAX, Ranked, Scans};
pub use concern::{Concern, Concerns};
use copies::Copies;
pub use mass_loss::{MassLoss, MassLossPolicy};
pub use messages::{Config, Effect, Input, Note, Status};
use plan::{Effort, Plan, Urgency, When};
use retries::Retries;

/// Pins looked at in one step.
pub const SCAN_SLICE: usize = 512;
/// Reassignments without an answer, and likewise removals of members.
pub const PROPOSED_MAX: usize = 256;
/// Effects of one step: two notes for every pin looked at, two effects for every repair, a note for every proposal
/// that is late, and the rest.
pub const EFFECTS_MAX: usize = 2 * SCAN_SLICE + 5 * PROPOSED_MAX + 8;
/// Pins that are counted in [`Status::replacing`].
const REPLACING_MAX: usize = 65_536;

#[derive(Clone, Copy)]
struct Proposed {
    revision: u64,
    deadline_ms: u64,
}

/// Why a pin is looked at.
#[derive(Clone, Copy)]
enum Seen {
    /// It has changed, or one of its holders, or its time has come.
    ByItself,
    /// It was its turn in a pass over many.
    InPass,
}

/// The planner; see the module.
#[derive(Default)]
pub struct Planner {
    config: Config,
    leads: bool,
    repairs: Ranked<Urgency>,
    tidies: Ranked<()>,
    scans: Scans,
    /// Pins to look at again at a time.
    agenda: Agenda,
    proposed: BTreeMap<Cid, Proposed>,
    /// Pins being copied, until when they keep their place.
    repairing: BTreeMap<Cid, (u64, Urgency)>,
    /// See [`Status::replacing`].
    replacing: BTreeSet<Cid>,
    retries: Retries,
    concerns: Concerns,
    paused: Option<MassLoss>,
    leaving: BTreeSet<NodeId>,
    /// For each leaving member that alone has the content of some pins, one of those pins.
    sources: BTreeMap<NodeId, Cid>,
    /// Members that are not heard of and do not count as lost yet.
    away: BTreeSet<NodeId>,
    /// What members have reported of their stores.
    usage: BTreeMap<NodeId, Usage>,
    /// Whether a member has gained space since the last step.
    has_gained_space: bool,
    /// Members whose removal was proposed, until when an answer is awaited.
    removing: BTreeMap<NodeId, u64>,
    /// The end that was proposed to be carried out, and when it is proposed again if it is still to come.
    expiring: Option<(u64, u64)>,
    /// How far committed time would be ahead of this node's, in milliseconds.
    ahead_ms: i64,
    rescan_at_ms: u64,
    /// The scan under way was asked for by the time alone: it should find nothing.
    is_regular: bool,
}

/// Who has the content of a pin while no copy is durable yet: the member that it was added through. An archived pin
/// needs no member.
pub(super) fn only_source(pin: &Pin) -> Option<NodeId> {
    pin.spec.origin.filter(|_| pin.spec.replicas_max > 0 && pin.pinned_on().next().is_none())
}

fn is_leaving(state: &ClusterState, node: NodeId) -> bool {
    state.is_retired(node)
        || state.members().get(&node).is_some_and(|it| it.liveness == Liveness::Draining)
}

impl Planner {
    /// A planner of a node that does not lead yet.
    pub fn new(config: Config) -> Self {
        Self { config, ..Self::default() }
    }

    /// Takes one input at `now_ms`, which is close to committed time and never goes back. A step looks
    /// at no more than [`SCAN_SLICE`] pins and emits no more than a bounded number of effects; what is
    /// left asks for the next step at once.
    pub fn step(
        &mut self,
        now_ms: u64,
        state: &ClusterState,
        input: Input<'_>,
        out: &mut Vec<Effect>,
    ) {
        match input {
            Input::BecameLeader => self.lead(now_ms, state),
            Input::LostLeadership => *self = Self::new(self.config),
            Input::Configure(config) => {
                self.config = config;
                self.look_at_all();
            }
            Input::Changed(_) | Input::Tick => {}
        }
        if !self.leads {
            return;
        }
        let mut only_pins = false;
        if let Input::Changed(changes) = input {
            only_pins = true;
            for change in changes {
                match change {
                    Change::Pin(edit) => {
                        self.examine(now_ms, state, &edit.key, Seen::ByItself, out);
                    }
                    Change::Member(edit) => {
                        only_pins = false;
                        self.note_member(edit.key, state);
                    }
                    Change::Setting(edit) if edit.key == SettingKey::Restored => self.look_at_all(),
                    // Retiring a member that is lost and drained already changes only this table.
                    Change::Setting(edit)
                        if matches!(edit.key, SettingKey::Record(TableId::RETIRED, _)) =>
                    {
                        only_pins = false;
                        for node in state.members().keys().filter(|it| state.is_retired(**it)) {
                            self.note_member(*node, state);
                        }
                    }
                    Change::Setting(_) => {}
                }
            }
        }
        if self.paused.is_some() || !only_pins {
            self.judge_losses(state, out);
        }
        self.pass_deadlines(now_ms, out);
        self.scan(now_ms, state, out);
        self.repair(now_ms, state, out);
        self.tidy(now_ms, state, out);
        self.keep_house(now_ms, state, out);
        out.push(Effect::WakeAt(self.next_wake_ms(now_ms, state)));
    }

    /// An entry proposed at `now_ms` would be stamped with `stamp_ms`: pins and tokens end by that.
    pub fn tell_time(&mut self, now_ms: u64, stamp_ms: u64) {
        self.ahead_ms = stamp_ms.cast_signed().saturating_sub(now_ms.cast_signed());
    }

    /// Members that are not heard of and do not count as lost yet; the next step takes it into account. Whether that is
    /// news.
    pub fn tell_away(&mut self, away: BTreeSet<NodeId>) -> bool {
        let changed: Vec<NodeId> = self.away.symmetric_difference(&away).copied().collect();
        if self.leads {
            changed.iter().for_each(|node| self.scans.request_member(*node));
            if !self.away.is_subset(&away) {
                // Whoever is back may take what found no place.
                self.look_at_all();
            }
        }
        self.away = away;
        !changed.is_empty()
    }

    /// What members have reported of their stores. Returns whether one has gained space, which calls for a step.
    pub fn tell_usage(&mut self, usage: BTreeMap<NodeId, Usage>) -> bool {
        let gains = usage.iter().filter(|(node, it)| self.retries.tell_usage(**node, it));
        self.has_gained_space |= gains.count() > 0;
        self.usage = usage;
        self.has_gained_space
    }

    /// What it is at.
    pub fn status(&self) -> Status {
        let running = self.repairing.values().map(|(_, urgency)| *urgency);
        Status {
            is_copying: running.chain(self.repairs.first()).any(|it| it != Urgency::NO_SOURCE),
            paused: self.paused,
            queued: self.repairs.len(),
            repairing: self.repairing.len(),
            replacing: self.replacing.len(),
            proposed: self.proposed.len(),
            scanned: !self.scans.is_running(),
        }
    }

    /// Pins that need an eye.
    pub fn concerns(&self) -> &Concerns {
        &self.concerns
    }

    fn lead(&mut self, now_ms: u64, state: &ClusterState) {
        let (ahead_ms, away) = (self.ahead_ms, std::mem::take(&mut self.away));
        *self = Self { ahead_ms, away, ..Self::new(self.config) };
        self.leads = true;
        self.rescan_at_ms = now_ms.saturating_add(self.config.rescan_ms);
        self.look_at_all();
        let leaving = |node: &NodeId| is_leaving(state, *node);
        self.leaving = state.members().keys().copied().filter(leaving).collect();
    }

    fn note_member(&mut self, node: NodeId, state: &ClusterState) {
        let member = state.members().get(&node);
        if member.is_none() {
            self.retries.forget_member(node);
        }
        if is_leaving(state, node) {
            if self.leaving.insert(node) {
                // No index says what was added through it.
                self.look_at_all();
            }
        } else {
            self.sources.remove(&node);
            self.leaving.remove(&node);
            self.removing.remove(&node);
        }
        if member.is_some_and(|m| m.liveness == Liveness::Alive && m.may_hold()) {
            // It may take what found no place, and what failed elsewhere deserves another attempt.
            self.retries.clear();
            self.look_at_all();
        }
        self.scans.request_member(node);
    }

    fn judge_losses(&mut self, state: &ClusterState, out: &mut Vec<Effect>) {
        let loss = match self.config.mass_loss {
            MassLossPolicy::Pause => mass_loss::judge(state, self.config.mass_loss_window_ms),
            MassLossPolicy::Repair => None,
        };
        match (self.paused, loss) {
            (None, Some(loss)) => out.push(Effect::Note(Note::MassLoss(loss))),
            (Some(_), None) => {
                out.push(Effect::Note(Note::Resumed));
                self.look_at_all();
            }
            _ => {}
        }
        self.paused = loss;
    }

    /// Looks at one pin and queues what it needs.
    fn examine(
        &mut self,
        now_ms: u64,
        state: &ClusterState,
        cid: &Cid,
        seen: Seen,
        out: &mut Vec<Effect>,
    ) {
        self.repairs.remove(cid);
        self.tidies.remove(cid);
        let pin = state.pins().get(cid).map(SharedPin::read);
        self.note_source(cid, pin.as_ref().and_then(only_source));
        let Some(pin) = pin else {
            self.proposed.remove(cid);
            self.repairing.remove(cid);
            self.replacing.remove(cid);
            self.retries.remove(cid);
            self.agenda.remove(cid);
            self.clear_concern(cid, out);
            return;
        };
        if self.proposed.get(cid).is_some_and(|proposed| proposed.revision == pin.revision) {
            return;
        }
        self.proposed.remove(cid);
        if state.awaits_former_holder(&pin) || state.awaits_layout(&pin.spec) {
            return;
        }
        let copies = Copies::of(&pin, state, &self.away);
        if copies.are_still() {
            self.repairing.remove(cid);
        }
        if !copies.are_being_replaced() {
            self.replacing.remove(cid);
        } else if self.replacing.len() < REPLACING_MAX {
            self.replacing.insert(cid.clone());
        }
        if copies.are_complete() {
            self.retries.remove(cid);
        }
        if copies.are_lost() && !state.is_shard(cid) {
            self.raise(cid, Concern::NoLiveCopy, out);
        } else if copies.are_safe() {
            self.clear_concern(cid, out);
        }
        // It has failed everywhere, so its origin does not have it either.
        let is_dead = self.retries.contains(cid) && !copies.has_live();
        match (copies.urgency(&pin).map(|it| if is_dead { Urgency::NO_SOURCE } else { it }), seen) {
            (Some(urgency), Seen::ByItself) => self.repairs.insert(cid, urgency),
            (Some(urgency), Seen::InPass) => self.repairs.insert_found(cid, urgency),
            (None, _) if !copies.are_untidy(now_ms, self.config.trim_settle_ms) => {}
            (None, _) if state.active_move(cid).is_some() || state.has_last_replicas(&pin) => {}
            (None, Seen::ByItself) => self.tidies.insert(cid, ()),
            (None, Seen::InPass) => self.tidies.insert_found(cid, ()),
        }
        if let Some(at_ms) = copies.surplus_settles_ms(self.config.trim_settle_ms)
            && at_ms > now_ms
        {
            self.agenda.put(cid, at_ms);
        }
    }

    /// One pin is enough to keep a leaving member. When that one needs it no more, a scan looks for another.
    fn note_source(&mut self, cid: &Cid, source: Option<NodeId>) {
        let before = self.sources.len();
        self.sources.retain(|node, needs| needs != cid || Some(*node) == source);
        if self.sources.len() < before {
            self.look_at_all();
        }
        if let Some(node) = source.filter(|node| self.leaving.contains(node)) {
            self.sources.insert(node, cid.clone());
        }
    }

    fn pass_deadlines(&mut self, now_ms: u64, out: &mut Vec<Effect>) {
        let late = |(cid, proposed): (&Cid, &Proposed)| {
            (proposed.deadline_ms <= now_ms).then(|| cid.clone())
        };
        let late: Vec<Cid> = self.proposed.iter().filter_map(late).collect();
        for cid in late {
            self.proposed.remove(&cid);
            self.agenda.put(&cid, now_ms);
            out.push(Effect::Note(Note::Unanswered { cid }));
        }
        if std::mem::take(&mut self.has_gained_space) {
            // Not at once, because the space may be that of the failed attempt.
            let due_ms = now_ms.saturating_add(self.config.retry_ms);
            for (count, cid) in self.retries.shorten(due_ms).enumerate() {
                // The regular scan finds the others.
                if count < QUEUED_MAX {
                    self.agenda.put(cid, due_ms);
                }
            }
        }
        self.repairing.retain(|_, (until_ms, _)| *until_ms > now_ms);
        self.removing.retain(|_, deadline_ms| *deadline_ms > now_ms);
        if self.rescan_at_ms <= now_ms {
            self.is_regular = !self.scans.is_running();
            self.rescan_at_ms = now_ms.saturating_add(self.config.rescan_ms);
            self.look_at_all();
        } else if !self.scans.is_running()
            && self.repairs.is_empty()
            && self.tidies.is_empty()
            && (self.repairs.begin_next_pass() | self.tidies.begin_next_pass())
        {
            self.scans.request_all();
        }
    }

    /// Scans everything: what could not be done may be possible now.
    fn look_at_all(&mut self) {
        self.repairs.begin_anew();
        self.tidies.begin_anew();
        self.scans.request_all();
    }

    fn scan(&mut self, now_ms: u64, state: &ClusterState, out: &mut Vec<Effect>) {
        let mut slice = self.agenda.take_due(now_ms, SCAN_SLICE);
        self.scans.fill_of_members(state, SCAN_SLICE, &mut slice);
        let by_itself = slice.len();
        self.scans.fill(state, SCAN_SLICE, &mut slice);
        for (at, cid) in slice.into_iter().enumerate() {
            let seen = if at < by_itself { Seen::ByItself } else { Seen::InPass };
            let is_news = self.is_regular && !self.knows(&cid);
            self.examine(now_ms, state, &cid, seen, out);
            if is_news && self.knows(&cid) {
                out.push(Effect::Note(Note::FoundLate { cid }));
            }
        }
        self.is_regular &= self.scans.is_running();
    }

    /// Whether something is to be done for a pin, or is being done.
    fn knows(&self, cid: &Cid) -> bool {
        self.repairs.contains(cid)
            || self.tidies.contains(cid)
            || self.proposed.contains_key(cid)
            || self.repairing.contains_key(cid)
            || self.retries.contains(cid)
    }

    fn repair(&mut self, now_ms: u64, state: &ClusterState, out: &mut Vec<Effect>) {
        let mut fleet = None;
        for _ in 0..self.config.proposals_per_step.min(PROPOSED_MAX) {
            if !self.may_repair() {
                return;
            }
            let Some((urgency, cid)) = self.repairs.first().zip(self.repairs.pop()) else { return };
            let Some(mut pin) = state.pins().get(&cid).map(SharedPin::read) else { continue };
            pin.spec.size_bytes = state.replica_bytes(&pin.spec);
            let fleet = fleet.get_or_insert_with(|| Fleet::with_usage(state, &self.usage));
            self.repair_one(now_ms, state, (&pin, urgency), fleet, out);
        }
    }

    fn may_repair(&self) -> bool {
        let Some(urgency) = self.repairs.first() else { return false };
        // Pins that nobody may have take no slot from the others.
        let competes = |other: Urgency| other != Urgency::NO_SOURCE || urgency == other;
        self.paused.is_none()
            && self.proposed.len() < PROPOSED_MAX
            && self.repairing.values().filter(|(_, it)| competes(*it)).count() < self.config.repair_concurrency
            // While pins are still being counted, only those that nothing can precede may begin.
            && (urgency.is_most() || !self.scans.is_counting())
    }

    fn repair_one(
        &mut self,
        now_ms: u64,
        state: &ClusterState,
        (pin, urgency): (&Pin, Urgency),
        fleet: &mut Fleet<'_>,
        out: &mut Vec<Effect>,
    ) {
        let cid = &pin.spec.cid;
        let effort = if self.retries.is_due(now_ms, cid) { Effort::Again } else { Effort::First };
        let plan = Copies::of(pin, state, &self.away).plan(pin, fleet, self.when(now_ms, effort));
        if plan.exhausted {
            // Also during a wait: the agenda keeps only a pin's earliest time, which may have been another one.
            self.agenda.put(cid, self.retries.back_off(now_ms, pin, &self.config));
        }
        // A lost shard is rebuilt. Health shows when too many are.
        if let Some(concern) =
            plan.concern.clone().filter(|it| *it != Concern::NoLiveCopy || !state.is_shard(cid))
        {
            self.raise(cid, concern, out);
        }
        if !plan.add.is_empty() {
            let until_ms = now_ms.saturating_add(self.config.repair_turn_ms);
            self.repairing.insert(cid.clone(), (until_ms, urgency));
            plan.add.iter().for_each(|node| fleet.count(*node, pin.spec.size_bytes));
        }
        self.propose(now_ms, state, pin, plan, out);
    }

    fn when(&self, now_ms: u64, effort: Effort) -> When<'_> {
        When { effort, now_ms, settle_ms: self.config.trim_settle_ms, away: &self.away }
    }

    fn tidy(&mut self, now_ms: u64, state: &ClusterState, out: &mut Vec<Effect>) {
        let mut fleet = None;
        for _ in 0..self.config.proposals_per_step.min(PROPOSED_MAX) {
            if self.paused.is_some() || self.proposed.len() >= PROPOSED_MAX {
                return;
            }
            let Some(cid) = self.tidies.pop() else { return };
            let Some(pin) = state.pins().get(&cid).map(SharedPin::read) else { continue };
            let fleet = fleet.get_or_insert_with(|| Fleet::of(state));
            let copies = Copies::of(&pin, state, &self.away);
            let plan = copies.plan(&pin, fleet, self.when(now_ms, Effort::First));
            self.propose(now_ms, state, &pin, plan, out);
        }
    }

    fn propose(
        &mut self,
        now_ms: u64,
        state: &ClusterState,
        pin: &Pin,
        plan: Plan,
        out: &mut Vec<Effect>,
    ) {
        // The extra replica of a move is no surplus. A repair goes ahead, and makes the move obsolete.
        let is_moving = || state.active_move(&pin.spec.cid).is_some();
        if plan.add.is_empty() && (plan.remove.is_empty() || is_moving()) {
            return;
        }
        // The driver of the remotes releases these, once it has checked the copy.
        if state.has_last_replicas(pin) {
            return;
        }
        let (cid, revision) = (pin.spec.cid.clone(), pin.revision);
        let deadline_ms = now_ms.saturating_add(self.config.proposal_timeout_ms);
        self.proposed.insert(cid.clone(), Proposed { revision, deadline_ms });
        let remove = plan.remove.into_iter().collect();
        out.push(Effect::Propose(Op::Reassign { cid, revision, add: plan.add, remove }));
    }

    /// Ends what is over and lets go of members that hold nothing any more and from whom nobody copies.
    fn keep_house(&mut self, now_ms: u64, state: &ClusterState, out: &mut Vec<Effect>) {
        let deadline_ms = now_ms.saturating_add(self.config.proposal_timeout_ms);
        let clock_ms = now_ms.saturating_add_signed(self.ahead_ms).max(state.clock_ms());
        if let Some(end_ms) = next_end_ms(state)
            && end_ms <= clock_ms
            && self.may_expire_ms(end_ms) <= now_ms
        {
            self.expiring = Some((end_ms, deadline_ms));
            out.push(Effect::Propose(Op::Expire));
        }
        for node in &self.leaving {
            if self.removing.len() >= PROPOSED_MAX {
                return;
            }
            let voteless =
                state.members().get(node).is_some_and(|member| member.raft == RaftStanding::None);
            let is_needed = state.holding_count(*node) > 0
                || self.scans.is_running()
                || self.sources.contains_key(node);
            if voteless && !is_needed && !self.removing.contains_key(node) {
                self.removing.insert(*node, deadline_ms);
                out.push(Effect::Propose(state.removal_of(*node)));
            }
        }
    }

    /// When an end may be proposed to be carried out: at once, unless that very one was.
    fn may_expire_ms(&self, end_ms: u64) -> u64 {
        self.expiring
            .filter(|(proposed_ms, _)| *proposed_ms == end_ms)
            .map_or(0, |(_, at_ms)| at_ms)
    }

    fn next_wake_ms(&self, now_ms: u64, state: &ClusterState) -> u64 {
        let may_propose = self.paused.is_none() && self.proposed.len() < PROPOSED_MAX;
        if self.scans.is_running() || (may_propose && !self.tidies.is_empty()) || self.may_repair()
        {
            return now_ms;
        }
        let deadlines = self.proposed.values().map(|proposed| proposed.deadline_ms);
        let ends = next_end_ms(state).map(|end_ms| {
            let due_ms = end_ms.saturating_add_signed(self.ahead_ms.saturating_neg());
            due_ms.max(self.may_expire_ms(end_ms))
        });
        deadlines
            .chain(self.repairing.values().map(|(until_ms, _)| *until_ms))
            .chain(self.removing.values().copied())
            .chain(self.agenda.first_ms())
            .chain(ends)
            .chain([self.rescan_at_ms])
            .min()
            .unwrap_or(self.rescan_at_ms)
            .max(now_ms)
    }

    fn raise(&mut self, cid: &Cid, concern: Concern, out: &mut Vec<Effect>) {
        if self.concerns.raise(cid, &concern) {
            out.push(Effect::Note(Note::Raised { cid: cid.clone(), concern }));
        }
    }

    fn clear_concern(&mut self, cid: &Cid, out: &mut Vec<Effect>) {
        if self.concerns.clear(cid) {
            out.push(Effect::Note(Note::Cleared { cid: cid.clone() }));
        }
    }
}

/// The earliest end of a pin or a token.
fn next_end_ms(state: &ClusterState) -> Option<u64> {
    let tokens = state.tokens().values().map(|token| token.expires_ms);
    // A shift needs a stamp from after the confirmation. Each page has a time of its own, so that none is taken for a
    // repetition of the one before.
    let shift = state.time().shift.as_ref().map(|shift| shift.landed_ms() + 1 + shift.pages);
    let wait = state.restored().and_then(Restored::due_ms);
    shift.or_else(|| tokens.chain(state.next_expiry_ms()).chain(wait).min())
}

#[cfg(test)]
mod tests;
