//! Exchanges of a master for a worker that would do the cluster good. People decide on them: nothing is broken, and
//! the figures are the members' own word.

use std::cmp::Reverse;
use std::fmt;

use super::policy::Facts;
use super::policy::{Obstacle, Plan};
use crate::id::NodeId;
use crate::member::{Member, Role};
use crate::ops::{RoleDecision, RolePlan};

/// How many times as suitable a worker has to be. One crash halves a master's figure, and is no reason.
const BETTER_BY: u32 = 3;

/// A worker that should take a master's place.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Exchange {
    /// Who should be demoted.
    pub master: NodeId,
    /// Who should be promoted first.
    pub worker: NodeId,
    /// Why.
    pub gain: Gain,
}

/// What an exchange improves.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Gain {
    /// Without this zone the masters have no majority.
    Spread {
        /// The master's zone.
        zone: String,
    },
    /// The worker is a much better machine.
    Suitability {
        /// Of the master.
        from: u32,
        /// Of the worker.
        to: u32,
    },
}

impl fmt::Display for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { master, worker, gain } = self;
        match gain {
            Gain::Spread { zone } => {
                write!(f, "if zone {zone:?} fails, the masters lose their majority")?;
            }
            Gain::Suitability { from, to } => {
                write!(f, "{worker} ({to}) would be a much better master than {master} ({from})")?;
            }
        }
        write!(f, ": promote {worker}, then demote {master}")
    }
}

impl Facts<'_> {
    /// The exchange that helps most, if any does. `suitability` is as for [`Facts::plan`]; 0 means unknown.
    pub fn exchange(&self, suitability: impl Fn(&Member) -> Option<u32>) -> Option<Exchange> {
        let masters = self.members.values().filter(|member| member.spec.role == Role::Master);
        let mut masters: Vec<&Member> = masters.collect();
        masters.sort_by_key(|master| (suitability(master), Reverse(master.id)));
        let beside = |member: &Member| {
            masters.iter().filter(|master| master.spec.zone == member.spec.zone).count()
        };
        let candidates = self.candidates(&suitability);
        let workers = || candidates.iter().filter_map(|(one, _)| self.members.get(&one.node));
        let pairs = || masters.iter().flat_map(|master| workers().map(|worker| (*master, worker)));
        let spread = pairs().find_map(|(master, worker)| {
            let are_placed = !master.spec.zone.is_empty() && !worker.spec.zone.is_empty();
            let is_crowded = 2 * beside(master) >= masters.len();
            (are_placed && is_crowded && beside(worker) + 1 < beside(master))
                .then(|| (master, worker, Gain::Spread { zone: master.spec.zone.clone() }))
        });
        let better = || {
            pairs().find_map(|(master, worker)| {
                let (from, to) = (suitability(master)?, suitability(worker)?);
                let keeps_spread =
                    master.spec.zone == worker.spec.zone || beside(worker) < beside(master);
                (from > 0 && to >= BETTER_BY * from && keeps_spread).then_some((
                    master,
                    worker,
                    Gain::Suitability { from, to },
                ))
            })
        };
        let (master, worker, gain) = spread.or_else(better)?;
        Some(Exchange { master: master.id, worker: worker.id, gain })
    }
}

/// A plan as users see it. An exchange is advised only while no master is missing.
pub fn describe(plan: &Plan, exchange: Option<Exchange>, now_ms: u64) -> RolePlan {
    let mut shown = RolePlan { next: None, due_in_ms: None, advice: Vec::new() };
    match plan {
        Plan::Settled => shown.advice.extend(exchange.as_ref().map(Exchange::to_string)),
        Plan::Next(planned) => {
            shown.due_in_ms = Some(planned.due_ms.saturating_sub(now_ms));
            shown.next = Some(RoleDecision::of(planned.due_ms, Role::Worker, &planned.decision));
        }
        Plan::Stuck { lost, obstacle } => {
            let missing = match lost {
                Some(lost) => format!("master {lost} is lost"),
                None => "there are fewer masters than configured".to_owned(),
            };
            shown.advice.push(format!("{missing}: {}", words(*obstacle)));
        }
    }
    shown
}

fn words(obstacle: Obstacle) -> String {
    match obstacle {
        Obstacle::Moving(node) => {
            format!("waiting for the promotion or demotion of {node} to finish")
        }
        Obstacle::NoCandidate => {
            "no worker is eligible for promotion; add one, or remove the lost master".to_owned()
        }
        Obstacle::Off => {
            "masters.replace_after is none, so masters are replaced manually".to_owned()
        }
    }
}
