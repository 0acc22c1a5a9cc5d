//! What one pin needs: a pure function of the pin, the members and the fleet.

use std::collections::{BTreeMap, BTreeSet};

use super::Concern;
use crate::claim::Placement;
use crate::constraint::Constraint;
use crate::id::{Cid, NodeId};
use crate::limits;
use crate::member::{Liveness, Member};
use crate::pin::{Pin, ReplicaState};
use crate::replicas::placement::{self, Fleet, Wish};

/// Members tried beyond the copies wanted before a pin that fails is left to the slow retry.
const TRIES_ELSEWHERE: usize = 2;

/// A pin's copies by what they are worth.
#[derive(Default, Debug)]
pub(super) struct Census {
    pub(super) min: usize,
    pub(super) max: usize,
    /// Durable on members that are there and stay. Only these count as kept.
    pub(super) pinned: BTreeSet<NodeId>,
    /// On their way, on members that are there and stay.
    pub(super) waiting: BTreeSet<NodeId>,
    /// Given up by members that are there and stay.
    pub(super) failed: BTreeSet<NodeId>,
    /// Durable on members that leave or may hold no more.
    pub(super) leaving: BTreeSet<NodeId>,
    /// Never finished, on members that leave.
    leaving_unfinished: BTreeSet<NodeId>,
    /// Durable on members that are lost, by the time of the loss: they may return.
    lost: BTreeSet<(u64, NodeId)>,
    /// On their way, on members that are away: nobody waits for them, and they go on if their members are back before
    /// there are enough others.
    stalled: BTreeSet<NodeId>,
    /// Never finished, on members that are lost.
    lost_unfinished: BTreeSet<NodeId>,
    /// Holders that are released like leaving ones, although they may be lost.
    pub(super) retired: BTreeSet<NodeId>,
    /// On members that are gone for good.
    pub(super) gone: BTreeSet<NodeId>,
    /// Durable copies that count in other places only: it can be copied from them.
    elsewhere: usize,
    /// Since when every counted member has been there.
    pub(super) settled_since_ms: u64,
}

/// How soon a pin must be repaired; lower is sooner.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Urgency(usize);

impl Urgency {
    /// No member is known to have the content.
    pub(super) const NO_SOURCE: Self = Self(usize::MAX);

    /// Whether nothing found later can be more urgent by enough to matter.
    pub(super) fn is_most(self) -> bool {
        self.0 <= 1
    }
}

impl Census {
    /// `away` are members that are not heard of and do not count as lost yet.
    pub(super) fn of(
        pin: &Pin,
        members: &BTreeMap<NodeId, Member>,
        away: &BTreeSet<NodeId>,
    ) -> Self {
        let mut census = Self {
            min: pin.spec.replicas_min.into(),
            max: pin.spec.replicas_max.into(),
            ..Self::default()
        };
        let is_listed = |node| pin.replicas.contains_key(&node);
        let has_stand_in = || placement::has_stand_in(members, away, is_listed);
        for (node, replica) in pin.replicas.iter() {
            let Some(member) = members.get(node) else {
                census.gone.insert(*node);
                continue;
            };
            let stays = member.liveness == Liveness::Alive && member.may_hold();
            let lost = member.liveness == Liveness::Lost;
            match &replica.state {
                ReplicaState::Pinned if stays => {
                    // It may be declared lost in a moment, so no other replica is a surplus yet.
                    let since_ms = if away.contains(node) { u64::MAX } else { member.since_ms };
                    census.settled_since_ms = census.settled_since_ms.max(since_ms);
                    census.pinned.insert(*node)
                }
                ReplicaState::Assigned if stays && away.contains(node) && has_stand_in() => {
                    census.stalled.insert(*node)
                }
                ReplicaState::Assigned if stays => census.waiting.insert(*node),
                ReplicaState::Failed { .. } if stays => census.failed.insert(*node),
                ReplicaState::Pinned if lost => census.lost.insert((member.since_ms, *node)),
                _ if lost => census.lost_unfinished.insert(*node),
                ReplicaState::Pinned => census.leaving.insert(*node),
                _ => census.leaving_unfinished.insert(*node),
            };
        }
        census
    }

    /// The copies in one place. Those that are counted for another one too come first, and what is beyond the maximum
    /// is left out.
    pub(super) fn in_place(
        &self,
        cid: &Cid,
        fleet: &Fleet<'_>,
        place: &Placement,
        counted: &BTreeSet<NodeId>,
    ) -> Self {
        let admits = |node: &NodeId| fleet.admits(&place.constraint, *node);
        let some = |nodes: &BTreeSet<NodeId>| -> BTreeSet<NodeId> {
            nodes.iter().copied().filter(admits).collect()
        };
        let best = |nodes: &BTreeSet<NodeId>, room: usize, beside: &BTreeSet<NodeId>| {
            let (shared, own): (BTreeSet<_>, BTreeSet<_>) =
                some(nodes).into_iter().partition(|node| counted.contains(node));
            let mut kept = fleet.keep_beside(cid, &shared, room, beside);
            let beside = beside.union(&kept).copied().collect();
            kept.extend(fleet.keep_beside(cid, &own, room - kept.len(), &beside));
            kept
        };
        let max = usize::from(place.replicas_max);
        let pinned = best(&self.pinned, max, &BTreeSet::new());
        let census = Self {
            min: place.replicas_min.into(),
            max,
            waiting: best(&self.waiting, max - pinned.len(), &pinned),
            pinned,
            failed: some(&self.failed),
            leaving: some(&self.leaving),
            leaving_unfinished: some(&self.leaving_unfinished),
            lost: self.lost.iter().copied().filter(|(_, node)| admits(node)).collect(),
            stalled: some(&self.stalled),
            lost_unfinished: some(&self.lost_unfinished),
            retired: some(&self.retired),
            gone: BTreeSet::new(),
            elsewhere: 0,
            settled_since_ms: self.settled_since_ms,
        };
        Self { elsewhere: self.live() - census.live(), ..census }
    }

    /// Everyone who is a member and holds a copy or should.
    pub(super) fn listed(&self) -> impl Iterator<Item = NodeId> + '_ {
        let there =
            self.pinned.iter().chain(&self.waiting).chain(&self.failed).chain(&self.stalled);
        let leaving = self.leaving.iter().chain(&self.leaving_unfinished);
        let lost = self.lost.iter().map(|(_, node)| node).chain(&self.lost_unfinished);
        there.chain(leaving).chain(lost).copied()
    }

    /// Durable copies on members that are there.
    pub(super) fn live(&self) -> usize {
        self.pinned.len() + self.leaving.len()
    }

    /// Holders that have to be found.
    pub(super) fn missing(&self) -> usize {
        self.max.saturating_sub(self.pinned.len() + self.waiting.len())
    }

    /// Whether a replacement for a lost or leaving replica is being copied from one that is available.
    pub(super) fn is_replacing(&self) -> bool {
        let is_copying = !self.waiting.is_empty() && self.live() + self.elsewhere > 0;
        let has_loss = !self.lost.is_empty() || !self.leaving.is_empty();
        is_copying && has_loss && self.pinned.len() < self.max
    }

    /// Whether there were durable copies and all of them are out of reach.
    pub(super) fn lost_every_copy(&self) -> bool {
        let had_some = !self.lost.is_empty() || !self.gone.is_empty();
        self.max > 0 && self.live() + self.elsewhere == 0 && had_some
    }

    /// The fewer copies, the sooner. A pin that nobody can copy from comes last: it would only keep the
    /// places of those that can be saved.
    pub(super) fn urgency(&self, pin: &Pin) -> Urgency {
        match self.live() + self.elsewhere {
            0 if pin.spec.origin.is_none() => Urgency::NO_SOURCE,
            // Only the origin's cache may still have it, which must not delay the pins with one replica left.
            0 if self.lost_every_copy() => Urgency(2),
            live => Urgency(live),
        }
    }

    /// When surplus copies may be released: not before every counted member has been there for a while,
    /// so that one that comes and goes does not make copies come and go.
    pub(super) fn surplus_settles_ms(&self, settle_ms: u64) -> Option<u64> {
        let surplus =
            self.pinned.len() >= self.max && self.pinned.len() + self.waiting.len() > self.max;
        surplus.then(|| self.settled_since_ms.saturating_add(settle_ms))
    }

    /// Whether there is something to release.
    pub(super) fn is_untidy(&self, now_ms: u64, settle_ms: u64) -> bool {
        let enough = self.pinned.len() >= self.max;
        let leftovers =
            !self.retired.is_empty() || !self.leaving.is_empty() || !self.failed.is_empty();
        !self.gone.is_empty()
            || !self.leaving_unfinished.is_empty()
            || !self.lost_unfinished.is_empty()
            || (enough && leftovers)
            || self.surplus_settles_ms(settle_ms).is_some_and(|at_ms| at_ms <= now_ms)
    }
}

/// How hard to try.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Effort {
    /// Ask members that have not given up yet, a few beyond the copies wanted.
    First,
    /// The slow retry is due: ask on, and in the end ask those again that gave up.
    Again,
}

/// How things are beside the state.
#[derive(Clone, Copy)]
pub(super) struct When<'a> {
    pub(super) effort: Effort,
    pub(super) now_ms: u64,
    /// How long every counted member has to have been there before surplus copies go.
    pub(super) settle_ms: u64,
    /// Members that are not heard of and do not count as lost yet.
    pub(super) away: &'a BTreeSet<NodeId>,
}

/// What to propose, and what people should know.
#[derive(Default, Debug)]
pub(super) struct Plan {
    pub(super) add: Vec<NodeId>,
    pub(super) remove: BTreeSet<NodeId>,
    pub(super) concern: Option<Concern>,
    /// Copies are missing and everyone who may be asked now gave up.
    pub(super) exhausted: bool,
}

/// What one place needs.
pub(super) fn plan(
    pin: &Pin,
    census: &Census,
    constraint: &Constraint,
    fleet: &Fleet<'_>,
    when: When<'_>,
) -> Plan {
    let mut plan = Plan { remove: census.gone.clone(), ..Plan::default() };
    find_holders(pin, census, constraint, fleet, (when.effort, when.away), &mut plan);
    release(pin, census, fleet, when, &mut plan);
    bound_holders(pin, census, &mut plan);
    plan
}

fn find_holders(
    pin: &Pin,
    census: &Census,
    constraint: &Constraint,
    fleet: &Fleet<'_>,
    (effort, away): (Effort, &BTreeSet<NodeId>),
    plan: &mut Plan,
) {
    let copies = census.missing();
    if copies == 0 {
        return;
    }
    let beside: BTreeSet<NodeId> = census.pinned.union(&census.waiting).copied().collect();
    let listed: BTreeSet<NodeId> = pin.replicas.keys().copied().collect();
    let cid = &pin.spec.cid;
    let wish = Wish {
        cid,
        size_bytes: pin.spec.size_bytes,
        copies,
        beside: &beside,
        avoid: &listed,
        constraint,
    };
    let tried_enough = census.failed.len() >= census.max + TRIES_ELSEWHERE;
    let mut shortfall = None;
    if effort == Effort::Again || !tried_enough {
        let avoid = listed.union(away).copied().collect();
        let choice = fleet.choose(&Wish { avoid: &avoid, ..wish });
        plan.add = choice.holders;
        plan.add.retain(|node| census.stalled.is_empty() || !fleet.is_reserve(*node));
        // Whoever is away is asked when it is back: its place is none for want of others.
        shortfall = choice.shortfall.and_then(|_| fleet.choose(&wish).shortfall);
    }
    if effort == Effort::Again {
        if plan.add.is_empty() {
            // Nobody is left who has not given up: ask the best of them once more.
            plan.add = fleet.choose(&Wish { avoid: away, ..wish }).holders;
        } else {
            // Forget who gave up, so that they are asked again when everyone else has been.
            plan.remove.extend(&census.failed);
        }
    }
    let kept = census.pinned.len() + census.waiting.len() + plan.add.len();
    plan.exhausted =
        !census.failed.is_empty() && (plan.add.len() < copies || effort == Effort::Again);
    plan.concern = if census.lost_every_copy() {
        Some(Concern::NoLiveCopy)
    } else if plan.exhausted && census.live() < census.min {
        Some(Concern::FailsEverywhere)
    } else if kept < census.min && !census.leaving.is_empty() {
        Some(Concern::DrainBlocked)
    } else if kept < census.min {
        shortfall.map(Concern::TooFewHolders)
    } else {
        None
    };
}

fn release(pin: &Pin, census: &Census, fleet: &Fleet<'_>, when: When<'_>, plan: &mut Plan) {
    let enough = census.pinned.len() >= census.max;
    let nowhere_else = census.missing() > 0 && plan.add.is_empty() && census.waiting.is_empty();
    if plan.add.len() >= census.missing() {
        plan.remove.extend(&census.lost_unfinished);
        plan.remove.extend(&census.leaving_unfinished);
    } else if nowhere_else {
        plan.remove.extend(&census.leaving_unfinished);
    }
    if enough || (nowhere_else && census.pinned.len() >= census.min) {
        plan.remove.extend(census.leaving.union(&census.retired));
    }
    if enough {
        plan.remove.extend(&census.failed);
    }
    if census.surplus_settles_ms(when.settle_ms).is_some_and(|at_ms| at_ms <= when.now_ms) {
        let kept = fleet.keep(&pin.spec.cid, &census.pinned, census.max);
        plan.remove.extend(census.pinned.difference(&kept));
        plan.remove.extend(&census.waiting);
    }
}

/// Keeps the list of holders within its bound: those go first that were lost longest ago.
fn bound_holders(pin: &Pin, census: &Census, plan: &mut Plan) {
    let held = |plan: &Plan| {
        let kept = pin.replicas.keys().filter(|node| !plan.remove.contains(node));
        kept.chain(&plan.add).collect::<BTreeSet<_>>().len()
    };
    for (_, node) in &census.lost {
        if held(plan) <= limits::ALLOCATIONS_MAX {
            return;
        }
        plan.remove.insert(*node);
    }
    for node in &census.failed {
        if held(plan) <= limits::ALLOCATIONS_MAX {
            return;
        }
        if !plan.add.contains(node) {
            plan.remove.insert(*node);
        }
    }
}
