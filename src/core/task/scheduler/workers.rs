//! What a scheduler has heard of the workers.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::NodeId;
use crate::limits::LEASES_MAX;
use crate::member::{Liveness, Member, Role};
use crate::state::ClusterState;
use crate::task::messages::{Capacity, CheckIn, Choice, Grant, RunnerId};

/// How long grants wait for a worker that was summoned for the first time.
const MEETING_MS: u64 = 250;
/// Between two summonses of a worker that does not check in.
const SUMMON_MS: u64 = 500;
/// A longer lead is forgotten: such a worker is simply faster.
const LEAD_MAX: usize = 4 * LEASES_MAX;

/// Members that run tasks: the workers, or the masters of a cluster without any.
pub(super) fn runners(state: &ClusterState) -> impl Iterator<Item = &Member> {
    let members = state.members().values();
    let has_workers = members.clone().any(|member| member.spec.role == Role::Worker);
    let role = if has_workers { Role::Worker } else { Role::Master };
    members.filter(move |member| member.spec.role == role)
}

/// Why such a member gets nothing new, if so. What it has, it finishes.
pub(super) fn excuse(member: &Member, away: &BTreeSet<NodeId>) -> Option<&'static str> {
    match member.liveness {
        Liveness::Lost => Some("is lost"),
        Liveness::Draining => Some("is leaving"),
        Liveness::Alive if member.cordon().is_some() => Some("is cordoned"),
        Liveness::Alive => away.contains(&member.id).then_some("is down"),
    }
}

/// Members that get new work.
pub(super) fn takers(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
) -> impl Iterator<Item = NodeId> {
    runners(state).filter(|member| excuse(member, away).is_none()).map(|member| member.id)
}

#[derive(Default)]
struct Worker {
    /// Its newest runner.
    runner: Option<RunnerId>,
    /// `None` until it checks in, and again after it has let an offer pass.
    capacity: Option<Capacity>,
    heard_ms: Option<u64>,
    first_summoned_ms: Option<u64>,
    summon_from_ms: u64,
    /// When it was served last, in grants.
    turn: u64,
    /// Grants that it has had beyond the worker with the fewest, as far as they are held against it.
    lead: usize,
}

pub(super) struct Workers {
    since_ms: u64,
    known: BTreeMap<NodeId, Worker>,
    /// Grants so far.
    pub turns: u64,
}

impl Workers {
    pub fn new(since_ms: u64) -> Self {
        Self { since_ms, known: BTreeMap::new(), turns: 0 }
    }

    pub fn hear(&mut self, now_ms: u64, check_in: &CheckIn) {
        let runner = check_in.reports.runner;
        let worker = self.known.entry(runner.node).or_default();
        (worker.heard_ms, worker.summon_from_ms) = (Some(now_ms), 0);
        if Some(runner) >= worker.runner {
            (worker.runner, worker.capacity) = (Some(runner), Some(check_in.capacity.clone()));
        }
    }

    pub fn runner(&self, node: NodeId) -> Option<RunnerId> {
        self.known.get(&node)?.runner
    }

    pub fn capacity(&self, node: NodeId) -> Option<&Capacity> {
        self.known.get(&node)?.capacity.as_ref()
    }

    pub fn turn(&self, node: NodeId) -> u64 {
        self.known.get(&node).map_or(0, |worker| worker.turn)
    }

    pub fn silent_ms(&self, now_ms: u64, node: NodeId) -> u64 {
        now_ms - self.known.get(&node).and_then(|worker| worker.heard_ms).unwrap_or(self.since_ms)
    }

    pub fn is_met(&self, now_ms: u64, node: NodeId) -> bool {
        self.known.get(&node).is_some_and(|worker| {
            worker.heard_ms.is_some()
                || worker.first_summoned_ms.is_some_and(|at_ms| now_ms >= at_ms + MEETING_MS)
        })
    }

    /// Whether it is time to summon it again.
    pub fn summon(&mut self, now_ms: u64, node: NodeId) -> bool {
        let worker = self.known.entry(node).or_default();
        worker.first_summoned_ms.get_or_insert(now_ms);
        let is_time = now_ms >= worker.summon_from_ms;
        if is_time {
            worker.summon_from_ms = now_ms + SUMMON_MS;
        }
        is_time
    }

    pub fn note_grants(&mut self, grants: &[Grant], takers: &[NodeId]) {
        for grant in grants.iter().filter(|grant| !matches!(grant.choice, Choice::InBatch(_))) {
            self.turns += 1;
            let worker = self.known.entry(grant.node).or_default();
            (worker.turn, worker.lead) = (self.turns, worker.lead + 1);
        }
        let least = takers.iter().filter_map(|node| Some(self.known.get(node)?.lead)).min();
        for worker in self.known.values_mut() {
            worker.lead = worker.lead.saturating_sub(least.unwrap_or(0)).min(LEAD_MAX);
        }
    }

    /// How many leases it may have. Very short jobs come and go by whole windows, so a worker whose check-ins happen to
    /// fit the rounds would get far more of a burst; its window narrows, down to half, while it is ahead.
    pub fn window(&self, node: NodeId) -> usize {
        let lead = self.known.get(&node).map_or(0, |worker| worker.lead);
        LEASES_MAX - lead.min(LEASES_MAX) / 2
    }

    /// It gets nothing until it checks in.
    pub fn give_up(&mut self, node: NodeId) {
        self.known.entry(node).or_default().capacity = None;
    }

    /// A removed member may go on with its jobs until their leases end, so it is remembered that long.
    pub fn forget_former(&mut self, state: &ClusterState) {
        self.known.retain(|node, _| {
            state.members().contains_key(node) || state.tasks().leases_of(*node).next().is_some()
        });
    }
}
