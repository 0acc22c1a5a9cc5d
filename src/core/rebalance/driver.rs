//! The leader's side of rebalancing: it begins moves within the budget, completes or cancels them, and starts automatic
//! runs. The run and its moves are committed, so a new leader finishes those and then searches from the beginning.

use std::collections::{BTreeMap, BTreeSet};

use super::rows::{MOVES_MAX, MoveState, RebalanceRun, RebalanceState, RebalanceStep, ReplicaMove};
use super::search::{Found, SLICE, Search};
use crate::id::{Cid, NodeId};
use crate::member::{Member, Role};
use crate::ops::RebalanceWait;
use crate::replicas::replication;
use crate::setting::config::Key;
use crate::state::ClusterState;

/// How long the holders must be unchanged before anything moves, so that one that comes and goes moves nothing.
pub const SETTLE_MS: u64 = 5_000;
/// After this long, a proposal counts as lost.
const PROPOSAL_MS: u64 = 5_000;
/// Proposals to complete a move before it counts as failed. They are withheld while a holder fails its audit.
const COMPLETIONS_MAX: u32 = 6;
/// Failed moves in a row after which a member gets no more in this run.
const FAILURES_MAX: u32 = 8;
/// Pins with a failed move after which a run gives up.
const SKIPPED_MAX: usize = 4_096;
/// Searches in one run. Each corrects for the pins that changed during the one before.
const SEARCHES_MAX: u32 = 8;
/// Automatic mode: the delay after a member has changed, so that machines that join together are filled together.
pub const CHECK_DELAY_MS: u64 = 30_000;
/// Automatic mode: the interval between checks otherwise.
pub const CHECK_EVERY_MS: u64 = 600_000;
/// Automatic mode: the pause after an operator has stopped a run.
pub const STOPPED_PAUSE_MS: u64 = 3_600_000;

/// What the leader knows beside the state.
#[derive(Clone, Copy)]
pub struct Facts<'a> {
    /// A monotonic clock, in milliseconds.
    pub now_ms: u64,
    /// Cluster time, in milliseconds.
    pub cluster_ms: u64,
    /// Members that are down and do not count as lost yet.
    pub away: &'a BTreeSet<NodeId>,
    /// What repair is doing.
    pub repair: replication::Status,
    /// See [`Search::new`].
    pub free: &'a BTreeMap<NodeId, u64>,
    /// Holders have many sizes still to report, so a search would start from wrong loads.
    pub is_measuring: bool,
}

/// What only the leader knows of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Progress {
    /// Why it begins no move at the moment.
    pub waiting: Option<RebalanceWait>,
    /// See [`Search::remaining_bytes`].
    pub remaining_bytes: Option<u64>,
}

/// A token bucket that may go into debt, because a pin cannot be split.
#[derive(Clone, Copy, Default)]
struct Budget {
    /// In thousandths of a byte, so that short intervals add up.
    credit: i128,
    filled_ms: Option<u64>,
}

impl Budget {
    /// Whether a move may begin; `None` is no limit.
    fn allows(&mut self, now_ms: u64, bytes_s: Option<u64>) -> bool {
        let elapsed_ms = self.filled_ms.replace(now_ms).map_or(0, |at| now_ms.saturating_sub(at));
        let Some(rate) = bytes_s.map(i128::from) else {
            self.credit = 0;
            return true;
        };
        let earned = rate.saturating_mul(i128::from(elapsed_ms));
        self.credit = self.credit.saturating_add(earned).min(rate * 1_000);
        rate > 0 && self.credit >= 0
    }

    fn spend(&mut self, bytes: u64) {
        self.credit -= i128::from(bytes) * 1_000;
    }
}

/// What is remembered for one run, or for the time between two.
#[derive(Default)]
struct Work {
    search: Option<Search>,
    searches: u32,
    budget: Budget,
    /// Pins whose move has failed.
    skipped: BTreeSet<Cid>,
    /// Failed moves in a row, by target.
    failures: BTreeMap<NodeId, u32>,
    /// When the end of the run may be proposed again.
    finish_at_ms: u64,
}

#[derive(Clone, Copy, Default)]
struct Ending {
    again_at_ms: u64,
    proposals: u32,
}

/// The state machine; see the module. A new leader begins with the default.
#[derive(Default)]
pub struct Rebalancer {
    /// The number of the run that `work` is for.
    running: Option<u64>,
    work: Work,
    /// The members that may hold replicas, as they were at the last step.
    members: Vec<Member>,
    settled_at_ms: u64,
    /// Automatic mode: when to look for moves next.
    check_at_ms: u64,
    /// Moves that were proposed and are not committed yet, with their deadlines.
    beginning: BTreeMap<Cid, u64>,
    /// Moves whose end was proposed, by root and revision.
    ending: BTreeMap<(Cid, u64), Ending>,
    waiting: Option<RebalanceWait>,
}

impl Rebalancer {
    /// Looks at no more than [`SLICE`] pins, and appends what is to be committed. Returns whether it has more to do at
    /// once. Otherwise it expects a call every second, and after each change of the state while it [is active].
    ///
    /// [is active]: Self::is_active
    pub fn step(
        &mut self,
        state: &ClusterState,
        facts: &Facts<'_>,
        out: &mut Vec<RebalanceStep>,
    ) -> bool {
        let (latest, moves) = (state.rebalance_run(), state.moves());
        let running = latest.filter(RebalanceRun::is_running).map(|run| run.number);
        if running != self.running {
            (self.running, self.work, self.waiting) = (running, Work::default(), None);
            self.check_at_ms = facts.now_ms.saturating_add(CHECK_EVERY_MS);
        }
        self.note_members(state, facts);
        self.follow(state, facts, &moves, out);
        match running {
            Some(run) => self.advance(state, facts, run, moves.len(), out),
            None => moves.is_empty() && self.check(state, facts, latest, out),
        }
    }

    /// Whether a run or one of its moves is in progress.
    pub fn is_active(&self) -> bool {
        self.running.is_some() || !self.ending.is_empty()
    }

    /// What it adds to the committed status.
    pub fn progress(&self) -> Progress {
        let search = self.work.search.as_ref().filter(|_| self.running.is_some());
        Progress {
            waiting: self.waiting,
            remaining_bytes: search.and_then(Search::remaining_bytes),
        }
    }

    fn note_members(&mut self, state: &ClusterState, facts: &Facts<'_>) {
        let holders = || state.members().values().filter(|member| member.may_hold());
        let has_changed = !self.members.iter().eq(holders());
        if has_changed {
            self.members = holders().cloned().collect();
            self.work.search = None;
            self.check_at_ms = facts.now_ms.saturating_add(CHECK_DELAY_MS);
        }
        let is_missed = |member: &Member| {
            facts.away.contains(&member.id)
                && (member.spec.role != Role::Master || state.holding_count(member.id) > 0)
        };
        // Shares without the workers that are about to rejoin would move replicas there and back.
        let is_restoring = state.restored().is_some_and(|restored| !restored.awaited.is_empty());
        if has_changed || is_restoring || holders().any(is_missed) {
            self.settled_at_ms = facts.now_ms.saturating_add(SETTLE_MS);
        }
    }

    /// Ends the moves that are ready, or that will not be.
    fn follow(
        &mut self,
        state: &ClusterState,
        facts: &Facts<'_>,
        moves: &[ReplicaMove],
        out: &mut Vec<RebalanceStep>,
    ) {
        let now_ms = facts.now_ms;
        self.beginning.retain(|cid, deadline_ms| {
            *deadline_ms > now_ms && !moves.iter().any(|moving| moving.cid == *cid)
        });
        self.ending.retain(|(cid, revision), _| {
            moves.iter().any(|moving| moving.cid == *cid && moving.revision == *revision)
        });
        for moving in moves {
            let key = (moving.cid.clone(), moving.revision);
            let Ending { again_at_ms, proposals } =
                self.ending.get(&key).copied().unwrap_or_default();
            if again_at_ms > now_ms {
                continue;
            }
            let step = match state.move_state(moving) {
                MoveState::Copying if self.running.is_some() => continue,
                MoveState::Ready if now_ms < self.settled_at_ms => continue,
                MoveState::Ready if proposals < COMPLETIONS_MAX => {
                    self.work.failures.remove(&moving.to);
                    RebalanceStep::Complete(moving.clone())
                }
                MoveState::Ready | MoveState::Failed => {
                    if self.work.skipped.insert(moving.cid.clone()) {
                        *self.work.failures.entry(moving.to).or_default() += 1;
                    }
                    RebalanceStep::Cancel(moving.clone())
                }
                MoveState::Copying | MoveState::Obsolete => RebalanceStep::Cancel(moving.clone()),
            };
            let again_at_ms = now_ms.saturating_add(PROPOSAL_MS);
            self.ending.insert(key, Ending { again_at_ms, proposals: proposals.saturating_add(1) });
            out.push(step);
        }
    }

    fn obstacle(&self, facts: &Facts<'_>) -> Option<RebalanceWait> {
        let replication::Status { paused, is_copying, replacing, scanned, .. } = facts.repair;
        if paused.is_some() || is_copying || replacing > 0 || !scanned {
            return Some(RebalanceWait::Repair);
        }
        (facts.now_ms < self.settled_at_ms).then_some(RebalanceWait::Members)
    }

    /// Begins moves, and ends the run when a whole search has found none.
    fn advance(
        &mut self,
        state: &ClusterState,
        facts: &Facts<'_>,
        run: u64,
        moving: usize,
        out: &mut Vec<RebalanceStep>,
    ) -> bool {
        let key = Key::RebalanceBandwidth;
        let bytes_s = state.config().map_or(key.info().default, |config| config.get(key));
        let (now_ms, obstacle, mut quota) = (facts.now_ms, self.obstacle(facts), SLICE);
        let work = &mut self.work;
        loop {
            let has_budget = work.budget.allows(now_ms, bytes_s);
            self.waiting = obstacle.or((!has_budget).then_some(RebalanceWait::Bandwidth));
            let in_progress = moving + self.beginning.len();
            let lacks_sizes = facts.is_measuring && work.search.is_none();
            if self.waiting.is_some() || lacks_sizes || in_progress >= MOVES_MAX {
                return false;
            }
            let search = work.search.get_or_insert_with(|| Search::new(state, facts.free));
            let gives_up = work.skipped.len() >= SKIPPED_MAX;
            if in_progress > 0 && (gives_up || search.is_between_passes()) {
                return false;
            }
            // A search can take days, while new pins fill the targets too.
            search.limit_space(facts.free);
            for (node, _) in work.failures.iter().filter(|(_, count)| **count >= FAILURES_MAX) {
                search.exclude(*node);
            }
            let found =
                if gives_up { Found::Done } else { search.step(state, &mut quota, &work.skipped) };
            match found {
                Found::Move { planned, .. } => {
                    work.budget.spend(planned.size_bytes);
                    self.beginning.insert(planned.cid.clone(), now_ms.saturating_add(PROPOSAL_MS));
                    out.push(RebalanceStep::Begin(planned));
                }
                Found::More => return true,
                Found::Done => {
                    let has_moved = search.has_moved();
                    if has_moved && !gives_up && work.searches + 1 < SEARCHES_MAX {
                        work.search = None;
                        work.searches += 1;
                        return true;
                    }
                    if work.finish_at_ms <= now_ms {
                        work.finish_at_ms = now_ms.saturating_add(PROPOSAL_MS);
                        let is_complete = !has_moved && work.skipped.is_empty();
                        out.push(RebalanceStep::Finish { run, is_complete });
                    }
                    return false;
                }
            }
        }
    }

    /// Automatic mode: starts a run if a dry run finds a move that justifies one.
    fn check(
        &mut self,
        state: &ClusterState,
        facts: &Facts<'_>,
        latest: Option<RebalanceRun>,
        out: &mut Vec<RebalanceStep>,
    ) -> bool {
        let is_on = state.config().is_some_and(|config| config.number(Key::RebalanceAuto) == 1);
        let stopped = latest.filter(|run| run.state == RebalanceState::Stopped);
        let is_paused = stopped
            .and_then(|run| run.ended_ms)
            .is_some_and(|ended_ms| facts.cluster_ms.saturating_sub(ended_ms) < STOPPED_PAUSE_MS);
        if !is_on || is_paused {
            (self.work.search, self.check_at_ms) = (None, 0);
            return false;
        }
        if facts.now_ms < self.check_at_ms || facts.is_measuring || self.obstacle(facts).is_some() {
            return false;
        }
        let search = self.work.search.get_or_insert_with(|| Search::dry_run(state, facts.free));
        let mut quota = SLICE;
        let wait_ms = loop {
            match search.step(state, &mut quota, &BTreeSet::new()) {
                Found::Move { is_urgent: false, .. } => {}
                Found::Move { is_urgent: true, .. } => {
                    out.push(RebalanceStep::Start { automatic: true });
                    break PROPOSAL_MS;
                }
                Found::More => return true,
                Found::Done => break CHECK_EVERY_MS,
            }
        };
        (self.work.search, self.check_at_ms) = (None, facts.now_ms.saturating_add(wait_ms));
        false
    }
}
