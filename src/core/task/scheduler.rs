//! The leader's side of tasks, in rounds.
//!
//! A round takes in what runners have said, plans on the state, is committed, and is answered from the state; then the
//! next one begins. So no plan ever has to guess what became of an earlier one.
//!
//! Nothing here is replicated, and all its times are monotonic. A new scheduler counts every lease from its own start,
//! which extends them all; jumps of committed time concern none of them.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use super::messages::{CheckIn, Notice, Progress, Reports, Round};
use super::row::{Lease, Stage};
use super::runner::CHECK_IN_MS;
use super::spec::TaskSpec;
use super::table::{Entry, Tasks};
use super::{ItemId, LeaseId};
use crate::id::NodeId;
use crate::state::ClusterState;

mod batch_sizes;
mod explain;
mod fleet;
mod granting;
pub mod locality;
mod orders;
mod workers;

use batch_sizes::BatchSizes;
use fleet::Fleet;
use locality::Locality;
pub use orders::orders;
use workers::{Workers, takers};

/// Between two rounds while tasks are unfinished and nothing happens; also how long gossip may take.
const TICK_MS: u64 = 100;
/// Between two rounds while there is nothing to do.
const IDLE_TICK_MS: u64 = 1_000;
/// How long an offer stands.
const OFFER_MS: u64 = 5_000;
/// What a worker is given after the end of a lease to kill its job.
const STOP_MS: u64 = 3_000;
/// What a job is given beyond all its own timeouts, which its worker enforces.
const OVERRUN_MS: u64 = 60_000;
/// How old the word on a worker's capacity may be while something waits for one.
const CAPACITY_MS: u64 = 10_000;
/// Gossip reaches everybody; notices that follow each other sooner than this go to their workers alone.
const GOSSIP_PAUSE_MS: u64 = 50;
/// Most leases in a notice that is gossiped.
const GOSSIPED_MAX: usize = 512;
/// Most transitions of each kind that the scheduler adds to a round, so that it fits an entry.
const ROUND_MAX: usize = 2_048;
/// Bytes of check-ins after which the others wait for the next round.
pub const ROUND_BYTES: usize = 256 * 1024;

/// What the leader knows when it decides.
#[derive(Clone, Copy)]
pub struct Sight<'a> {
    /// Monotonic time, in milliseconds.
    pub now_ms: u64,
    /// What an entry would be stamped with.
    pub stamp_ms: u64,
    /// The replicated state.
    pub state: &'a ClusterState,
    /// Members that are not heard of.
    pub away: &'a BTreeSet<NodeId>,
}

/// Whom the leader tells something after a round.
#[derive(Default, PartialEq, Eq, Debug)]
pub struct Calls {
    /// In one gossip message.
    pub gossip: Vec<(NodeId, Notice)>,
    /// One by one.
    pub summons: BTreeMap<NodeId, Notice>,
}

/// See the module. One serves one term, and is replaced after a round whose fate is not known.
pub struct Scheduler {
    workers: Workers,
    /// Whether a round of its own is in the log, behind all of its predecessors'.
    has_committed: bool,
    /// When the leases of each token were seen first.
    granted: BTreeMap<u64, u64>,
    /// Since when items back off.
    backing_off: BTreeMap<ItemId, u64>,
    /// Leases of ended tasks whose workers were told.
    cancelled: BTreeSet<LeaseId>,
    /// When each namespace was served last, in grants.
    served: BTreeMap<String, u64>,
    batch_sizes: BatchSizes,
    /// Its shell has the inputs located.
    pub locality: Locality,
    gossip_from_ms: u64,
    look_from_ms: u64,
}

impl Scheduler {
    /// One that begins now.
    pub fn new(now_ms: u64) -> Self {
        Self {
            workers: Workers::new(now_ms),
            has_committed: false,
            granted: BTreeMap::new(),
            backing_off: BTreeMap::new(),
            cancelled: BTreeSet::new(),
            served: BTreeMap::new(),
            batch_sizes: BatchSizes::default(),
            locality: Locality::default(),
            gossip_from_ms: 0,
            look_from_ms: 0,
        }
    }

    /// How long the next round may wait after one that had nothing to commit, in milliseconds.
    pub fn pause_ms(tasks: &Tasks) -> u64 {
        if tasks.is_idle() { IDLE_TICK_MS } else { TICK_MS }
    }

    /// Plans a round, with check-ins and with endings that were gossiped. Check-ins are answered once it is committed
    /// or, without one, once a majority has confirmed the leadership.
    pub fn plan(
        &mut self,
        sight: Sight,
        check_ins: &[CheckIn],
        endings: &[Reports],
    ) -> Option<Round> {
        let tasks = sight.state.tasks();
        check_ins.iter().for_each(|check_in| self.workers.hear(sight.now_ms, check_in));
        let checked = check_ins.iter().filter_map(|one| news(tasks, &one.reports, |_| true));
        // Gossip renews no lease, so it must not begin one either.
        let gossiped = endings.iter().filter_map(|it| news(tasks, it, Progress::is_final));
        let mut round = Round { reports: checked.chain(gossiped).collect(), ..Round::default() };
        let age_ms = |token| Some(sight.now_ms - self.granted.get(&token)?);
        self.batch_sizes.measure(tasks, &round.reports, age_ms);
        self.locality.advance(sight.state, sight.now_ms);
        // Not without tasks: no check-in may bring an entry into a cluster whose programs don't all know them.
        let mut is_due = !self.has_committed && !check_ins.is_empty() && !tasks.is_idle();
        if sight.now_ms >= self.look_from_ms {
            self.look_from_ms = sight.now_ms + TICK_MS / 2;
            self.take_back(sight, &mut round);
            round.woken = self.wake(sight);
            is_due |= tasks.is_sweep_due(sight.stamp_ms.max(sight.state.clock_ms()));
        }
        if !tasks.queues().is_empty() && self.has_met_all(sight) {
            let mut fleet = Fleet::of(sight.state, sight.away, &self.workers, &round.reports);
            round.grants = granting::grants(
                &mut fleet,
                &mut self.served,
                (&self.batch_sizes, &mut self.locality),
                ROUND_MAX,
            );
            let takers: Vec<NodeId> = fleet.rooms.into_keys().collect();
            self.workers.note_grants(&round.grants, &takers);
        }
        is_due |= round != Round::default();
        self.has_committed |= is_due;
        is_due.then_some(round)
    }

    /// Whether every worker has had its moment to say what it offers: the first to answer must not get everything.
    pub fn has_met_all(&self, sight: Sight) -> bool {
        takers(sight.state, sight.away).all(|node| self.workers.is_met(sight.now_ms, node))
    }

    fn age_ms(&self, now_ms: u64, token: u64) -> u64 {
        self.granted.get(&token).map_or(0, |since_ms| now_ms - since_ms)
    }

    fn take_back(&mut self, sight: Sight, round: &mut Round) {
        let takers: BTreeSet<NodeId> = takers(sight.state, sight.away).collect();
        let mut tokens = BTreeSet::new();
        for (id, entry, lease) in sight.state.tasks().leases() {
            tokens.insert(id.token);
            if lease.runner.is_some() {
                if self.has_lapsed(sight.now_ms, &entry.task.spec, lease) {
                    round.lapsed.push(id);
                }
            } else if self.age_ms(sight.now_ms, id.token) >= OFFER_MS {
                self.workers.give_up(lease.node);
                round.withdrawn.push(id);
            } else if entry.task.end.is_some() || !takers.contains(&lease.node) {
                round.withdrawn.push(id);
            }
        }
        round.lapsed.truncate(ROUND_MAX);
        round.withdrawn.truncate(ROUND_MAX);
        self.granted.retain(|token, _| tokens.contains(token));
        self.workers.forget_former(sight.state);
    }

    fn has_lapsed(&self, now_ms: u64, spec: &TaskSpec, lease: Lease) -> bool {
        let times = spec.timeouts;
        // A sixteenth is far more than two clocks differ in their rates.
        let silence_ms = times.lease_ms + times.lease_ms / 16 + STOP_MS;
        let job_ms = times.start_ms + spec.limits.wall_ms + 2 * times.publish_ms;
        self.workers.runner(lease.node) > lease.runner
            || self.workers.silent_ms(now_ms, lease.node) >= silence_ms
            || self.age_ms(now_ms, lease.token) >= job_ms + silence_ms + OVERRUN_MS
    }

    fn wake(&mut self, sight: Sight) -> Vec<ItemId> {
        let (tasks, before) = (sight.state.tasks(), mem::take(&mut self.backing_off));
        let mut woken = Vec::new();
        for id in tasks.backing_off() {
            let since_ms = before.get(id).copied().unwrap_or(sight.now_ms);
            match tasks.item(*id).map(|(_, item)| item.stage) {
                Some(Stage::BackingOff { for_ms })
                    if since_ms + for_ms <= sight.now_ms && woken.len() < ROUND_MAX =>
                {
                    woken.push(*id);
                }
                _ => _ = self.backing_off.insert(*id, since_ms),
            }
        }
        woken
    }

    /// Whom to call after a round, beside those whose check-ins were just answered.
    pub fn calls(&mut self, sight: Sight, answered: &BTreeSet<NodeId>) -> Calls {
        let now_ms = sight.now_ms;
        let (mut notices, mut overdue) = self.notices(sight);
        notices.retain(|node, _| !answered.contains(node));
        let count: usize = notices.values().map(|one| one.offers.len() + one.cancels.len()).sum();
        let mut calls = Calls::default();
        if (1..=GOSSIPED_MAX).contains(&count) && now_ms >= self.gossip_from_ms {
            self.gossip_from_ms = now_ms + GOSSIP_PAUSE_MS;
            calls.gossip = notices.into_iter().collect();
        } else {
            calls.summons = notices;
        }
        if !sight.state.tasks().queues().is_empty() {
            overdue.extend(self.outdated(sight));
        }
        for node in overdue.difference(answered) {
            if self.workers.summon(now_ms, *node) {
                calls.summons.entry(*node).or_default();
            }
        }
        calls
    }

    /// Workers of whose capacity nothing recent is known.
    pub fn outdated(&self, sight: Sight) -> Vec<NodeId> {
        let is_outdated = |node: &NodeId| {
            self.workers.capacity(*node).is_none()
                || self.workers.silent_ms(sight.now_ms, *node) >= CAPACITY_MS
        };
        takers(sight.state, sight.away).filter(is_outdated).collect()
    }

    /// What workers have not been told yet, and the workers that should have checked in by now.
    fn notices(&mut self, sight: Sight) -> (BTreeMap<NodeId, Notice>, BTreeSet<NodeId>) {
        let (mut notices, mut overdue) = (BTreeMap::<NodeId, Notice>::new(), BTreeSet::new());
        let (told, mut fresh) = (mem::take(&mut self.cancelled), BTreeMap::new());
        for (id, Entry { task, .. }, lease) in sight.state.tasks().leases() {
            if task.end.is_some() && self.cancelled.insert(id) && !told.contains(&id) {
                notices.entry(lease.node).or_default().cancels.push(id);
            }
            if !self.granted.contains_key(&id.token) {
                fresh.insert(id.token, sight.now_ms);
                // A runner that has accepted it under another leader just checks in.
                let offer = lease.runner.is_none().then_some(id);
                notices.entry(lease.node).or_default().offers.extend(offer);
            }
            let is_overdue = match lease.runner {
                None => self.age_ms(sight.now_ms, id.token) >= TICK_MS,
                Some(_) => self.workers.silent_ms(sight.now_ms, lease.node) >= 2 * CHECK_IN_MS,
            };
            overdue.extend(is_overdue.then_some(lease.node));
        }
        self.granted.extend(fresh);
        (notices, overdue)
    }
}

/// What is worth a place in the log.
fn news(tasks: &Tasks, reports: &Reports, is_wanted: fn(&Progress) -> bool) -> Option<Reports> {
    let runner = reports.runner;
    let news =
        reports.leases.iter().filter(|(id, is)| is_wanted(is) && tasks.is_news(runner, *id, is));
    let leases: Vec<_> = news.cloned().collect();
    (!leases.is_empty()).then_some(Reports { runner, leases })
}
