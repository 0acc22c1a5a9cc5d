//! Which member becomes a master when one is missing: a pure function of the committed state, so that every leader comes
//! to the same.
//!
//! By itself it replaces masters that are lost for good and fills free places, one at a time. An exchange is a single
//! decision: the worker becomes a master and the lost one a worker, so there is never one master too many, and the lost
//! one can't come back as one. Raft's members follow in safe steps. Everything else is for people.
//!
//! What keeps it calm: a master has to be lost, and a worker there, for a while; there is a cooldown between two decisions;
//! and nothing is decided while a master is on its way into Raft or out of it. All of that is told by committed stamps, so
//! a new leader begins no new count.

use std::collections::BTreeSet;

use super::decision::{CANDIDATES_MAX, Candidate, Decision, Decisions, Why};
use super::floors::Floors;
use super::probe::Probe;
use crate::id::NodeId;
use crate::member::{Liveness, Member, RaftStanding, Role};
use crate::setting::config::{Config, Key};
use crate::table::Rows;

/// How long a worker has to be there before it may become a master, in milliseconds.
const SETTLED_MS: u64 = 10_000;

/// Masters that a cluster should have if nobody says: one may fail.
const MASTERS_ADVISED: usize = 3;

/// On what it decides.
#[derive(Clone, Copy, Debug)]
pub struct Facts<'a> {
    /// The members.
    pub members: &'a Rows<Member>,
    /// The cluster's configuration.
    pub config: &'a Config,
    /// What was decided before.
    pub decisions: &'a Decisions,
    /// The masters' time, in milliseconds.
    pub now_ms: u64,
}

/// What happens next if nothing else changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Planned {
    /// Not before this time, in milliseconds.
    pub due_ms: u64,
    /// The decision.
    pub decision: Decision,
}

/// Why nothing is decided although a master is missing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Obstacle {
    /// This master is on its way into Raft or out of it.
    Moving(NodeId),
    /// No worker is there that could be one.
    NoCandidate,
    /// Decisions of this kind are switched off.
    Off,
}

/// What is missing, and what becomes of it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Plan {
    /// Nothing is missing.
    Settled,
    /// This will be decided.
    Next(Planned),
    /// Something is missing, and nothing is decided.
    Stuck {
        /// The lost master, or `None` if a place is free.
        lost: Option<NodeId>,
        /// What is in the way.
        obstacle: Obstacle,
    },
}

/// Which role a machine should get that is about to join, and why.
///
/// A master where one is missing, and a worker otherwise: more masters than needed make every decision slower.
#[must_use]
pub fn advise(
    members: &Rows<Member>,
    wanted: Option<u64>,
    floors: &Floors,
    newcomer: &Probe,
) -> (Role, String) {
    let is_present =
        |member: &&Member| member.spec.role == Role::Master && member.liveness != Liveness::Lost;
    let present = members.values().filter(is_present).count();
    let wanted = wanted.map_or(MASTERS_ADVISED, |wanted| wanted as usize);
    let missing = match present < wanted {
        true => format!("{present} of {wanted} masters are up"),
        false => format!("{present} masters are enough"),
    };
    let limit = |role| floors.limit(newcomer, role);
    match (present < wanted, limit(Role::Master), limit(Role::Worker)) {
        (true, None, _) => (Role::Master, missing),
        (true, Some(limit), None) => {
            (Role::Worker, format!("{missing}, but it is not eligible as a master ({limit})"))
        }
        (false, _, None) => {
            (Role::Worker, format!("{missing}, and workers store the pinned content"))
        }
        (_, _, Some(limit)) => (Role::Leecher, limit.to_string()),
    }
}

impl Facts<'_> {
    /// What happens next. `suitability` says how fit a worker is to be a master, `None` if it is not.
    pub fn plan(&self, suitability: impl Fn(&Member) -> Option<u32>) -> Plan {
        let masters = || self.members.values().filter(|member| member.spec.role == Role::Master);
        // Who was lost first.
        let lost = masters()
            .filter(|master| master.liveness == Liveness::Lost)
            .min_by_key(|master| (master.since_ms, master.id));
        let present = masters().filter(|master| master.liveness != Liveness::Lost).count();
        let free = self.free_places(masters().count());
        let (subject, due_ms) = match (lost, free) {
            (None, 0) => return Plan::Settled,
            (Some(lost), _) => match self.replaceable_ms(lost) {
                Some(due_ms) => (Some(lost), due_ms),
                None => return Plan::Stuck { lost: Some(lost.id), obstacle: Obstacle::Off },
            },
            (None, _) => (None, 0),
        };
        let stuck = |obstacle| Plan::Stuck { lost: subject.map(|lost| lost.id), obstacle };
        let is_moving = |master: &&Member| match master.liveness {
            Liveness::Alive => master.raft != RaftStanding::Voter,
            // It may be unable to give up its vote until the lost one is replaced.
            Liveness::Draining => subject.is_none(),
            Liveness::Lost => false,
        };
        if let Some(moving) = masters().find(is_moving) {
            return stuck(Obstacle::Moving(moving.id));
        }
        let candidates = self.candidates(suitability);
        // A free place is not worth an even number of masters, which survives no more and needs one more to decide.
        let is_worth_it = subject.is_some() || present % 2 == 0 || candidates.len() > 1;
        let Some((best, settled_ms)) = candidates.first().copied().filter(|_| is_worth_it) else {
            return stuck(Obstacle::NoCandidate);
        };
        let why = match subject {
            Some(lost) => {
                let lost_ms = self.now_ms.max(due_ms).saturating_sub(lost.since_ms);
                Why::Replaces { lost: lost.id, lost_ms }
            }
            None => Why::Fills { masters: present as u32, wanted: (present + free) as u32 },
        };
        let rested_ms = self.rested_ms(why);
        let candidates = candidates.into_iter().map(|(candidate, _)| candidate);
        let candidates = candidates.take(CANDIDATES_MAX).collect();
        let decision = Decision { node: best.node, role: Role::Master, why, candidates };
        Plan::Next(Planned { due_ms: due_ms.max(settled_ms).max(rested_ms), decision })
    }

    /// Whether the waiting times of the settings have passed for such a decision.
    pub fn is_due(&self, why: Why) -> bool {
        let due_ms = match why {
            Why::Asked { .. } => return true,
            Why::Replaces { lost, .. } => {
                self.members.get(&lost).and_then(|it| self.replaceable_ms(it))
            }
            Why::Fills { .. } => Some(0),
        };
        due_ms.is_some_and(|due_ms| due_ms.max(self.rested_ms(why)) <= self.now_ms)
    }

    /// `None` if lost masters are replaced only by hand.
    fn replaceable_ms(&self, lost: &Member) -> Option<u64> {
        Some(lost.since_ms.saturating_add(self.config.get(Key::ReplaceAfter)?))
    }

    /// When the cooldown ends. An even number of masters is not left standing for that long.
    fn rested_ms(&self, why: Why) -> u64 {
        let makes_odd = matches!(why, Why::Fills { masters, .. } if masters % 2 == 0);
        let last_ms = self.decisions.last_automatic_ms().filter(|_| !makes_odd);
        last_ms.map_or(0, |last_ms| last_ms.saturating_add(self.config.number(Key::Cooldown)))
    }

    fn free_places(&self, masters: usize) -> usize {
        let wanted = self.config.get(Key::MastersWanted).unwrap_or_default() as usize;
        wanted.saturating_sub(masters)
    }

    /// Workers that could be masters, the best first, and since when they have been there for long enough: first those in
    /// zones without a master, then by suitability.
    pub(super) fn candidates(
        &self,
        suitability: impl Fn(&Member) -> Option<u32>,
    ) -> Vec<(Candidate, u64)> {
        let is_there = |member: &&Member| member.liveness == Liveness::Alive;
        let members = || self.members.values().filter(is_there);
        let zones: BTreeSet<&str> = members()
            .filter(|member| member.spec.role == Role::Master && !member.spec.zone.is_empty())
            .map(|member| member.spec.zone.as_str())
            .collect();
        let settle_ms = SETTLED_MS.min(self.config.get(Key::ReplaceAfter).unwrap_or(SETTLED_MS));
        let mut found: Vec<_> = members()
            .filter(|member| member.spec.role == Role::Worker && member.cordon().is_none())
            .filter_map(|member| {
                let new_zone = !zones.contains(member.spec.zone.as_str());
                let candidate =
                    Candidate { node: member.id, suitability: suitability(member)?, new_zone };
                Some((candidate, member.since_ms.saturating_add(settle_ms)))
            })
            .collect();
        let order = |(candidate, settled_ms): &(Candidate, u64)| {
            let Candidate { node, suitability, new_zone } = *candidate;
            (*settled_ms > self.now_ms, !new_zone, std::cmp::Reverse(suitability), node)
        };
        found.sort_by_key(order);
        found
    }
}

#[cfg(test)]
mod tests;
