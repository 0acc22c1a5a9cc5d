//! What is still to be moved off a member, and what can't be, with the reason.
//!
//! The planner moves it; this only looks, so that whoever waits for a drain knows when to stop.

use std::collections::BTreeSet;

use crate::constraint::Constraint;
use crate::id::{Cid, NodeId};
use crate::level::Feature;
use crate::member::{Liveness, Member};
use crate::ops::{AssignedJob, Moving, StuckPin, Unassigned};
use crate::pin::{Pin, ReplicaState};
use crate::replicas::placement::{Fleet, Rejection, Wish};
use crate::replicas::replication::only_source;
use crate::state::{ClusterState, Slot};

#[cfg(test)]
mod tests;

/// Most pins that are named with the reason why they stay.
const STUCK_SHOWN_MAX: usize = 64;
/// Most members that one reason names.
const MEMBERS_NAMED_MAX: usize = 4;
const PAUSED: &str = "repair is paused until the lost members return, or are retired or removed";
const AWAITED: &str = "it waits for a worker of the restored backup, which `status` names";

/// Looks at no more than `count` of the pins that a member is asked to hold, behind `after`, and adds them to `moving`.
/// Where to go on, unless that was all. Nothing moves while repair `is_paused`.
pub fn look(
    state: &ClusterState,
    node: NodeId,
    after: Option<Slot>,
    count: usize,
    is_paused: bool,
    moving: &mut Moving,
) -> Option<Slot> {
    let fleet = Fleet::of(state);
    let (mut last, mut seen) = (None, 0);
    for (slot, pin) in state.holdings_after(node, after).take(count) {
        let pin = pin.read();
        (last, seen) = (Some(slot), seen + 1);
        let reason = obstacle(state, &fleet, node, &pin)
            .or_else(|| state.awaits_former_holder(&pin).then(|| AWAITED.to_owned()));
        add_pin(moving, pin, reason.or_else(|| is_paused.then(|| PAUSED.to_owned())));
    }
    last.filter(|_| seen == count)
}

/// As [`look`], for the pins that were added through a lost member and reached no holder. The planner keeps it for them.
pub fn look_at_uploads(
    state: &ClusterState,
    node: NodeId,
    after: Option<Slot>,
    count: usize,
    moving: &mut Moving,
) -> Option<Slot> {
    state.members().get(&node).filter(|it| !it.is_present())?;
    let mut last = None;
    for (slot, pin) in state.pins_without_replica(after).take(count) {
        last = Some(slot);
        if only_source(&pin) == Some(node) {
            let reason = format!("it was added through {node}, which is lost, and has no replica");
            add_pin(moving, pin, Some(reason));
        }
    }
    last
}

fn add_pin(moving: &mut Moving, pin: Pin, obstacle: Option<String>) {
    moving.pins += 1;
    moving.bytes = moving.bytes.saturating_add(pin.spec.replica_bytes(None).unwrap_or_default());
    let Some(reason) = obstacle else { return };
    moving.stuck_count += 1;
    if moving.stuck.len() < STUCK_SHOWN_MAX {
        moving.stuck.push(StuckPin { cid: pin.spec.cid, name: pin.spec.name, reason });
    }
}

/// The jobs that stopping a member now would interrupt.
pub fn jobs(state: &ClusterState, node: NodeId) -> Vec<AssignedJob> {
    let items = state.tasks().leases_of(node).map(|(lease, ..)| lease.item);
    items.map(|item| AssignedJob { task: item.task, item: item.number }).collect()
}

/// Why content could be lost with a leaving member, although no replica is assigned to it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LeaveBlocker {
    /// Usually the cluster refuses them, so it takes an operator.
    #[error("has pins or files from before it joined that are not in the cluster yet")]
    OwnContent,
    /// The pin does not name the member as its origin.
    #[error("has the content of {0}, which has no replica yet")]
    OnlyCopy(Cid),
    /// The member ends the lease once it has verified the replicas.
    #[error("keeps {0} until its replicas are verified")]
    Leased(Cid),
    /// Any of those that it did not list may be the only copy.
    #[error("is still checking that other members have its former replicas")]
    Unlisted,
    /// It has not seen its assignments end, so it has yet to list them.
    #[error("has not released its replicas yet")]
    Releasing,
    /// Only the member knows what it keeps.
    #[error("does not answer, and may have content that no other member has")]
    NoAnswer,
}

/// What keeps a member from being removed, given its answer; the most lasting reason first.
pub fn leave_blocker(
    state: &ClusterState,
    node: NodeId,
    answer: Option<Unassigned>,
) -> Option<LeaveBlocker> {
    let Some(Unassigned { has_own_content, leased, has_more, has_replicas }) = answer else {
        if state.is_retired(node) && state.members().get(&node).is_some_and(|it| !it.is_present()) {
            return None;
        }
        // Earlier releases cannot answer.
        return state.level().has(Feature::ConfirmedLeave).then_some(LeaveBlocker::NoAnswer);
    };
    if has_own_content {
        return Some(LeaveBlocker::OwnContent);
    }
    let is_present = |node| state.members().get(&node).is_some_and(Member::is_present);
    let blocker = |pin: Pin| {
        let is_awaited = pin.spec.replicas_max == 0 || pin.spec.origin == Some(node);
        match is_awaited || pin.pinned_on().any(is_present) {
            true => LeaveBlocker::Leased(pin.spec.cid),
            false => LeaveBlocker::OnlyCopy(pin.spec.cid),
        }
    };
    let pins = leased.iter().filter_map(|root| state.pins().get(root));
    pins.map(|pin| blocker(pin.read()))
        .chain(has_more.then_some(LeaveBlocker::Unlisted))
        .min_by_key(|it| matches!(it, LeaveBlocker::Leased(_)))
        .or((has_replicas && state.holding_count(node) == 0).then_some(LeaveBlocker::Releasing))
}

/// What keeps a drained member from being stopped. One that is down or `away` has nothing to hand over.
pub fn drain_blocker(
    state: &ClusterState,
    node: NodeId,
    answer: Option<Unassigned>,
    away: &BTreeSet<NodeId>,
) -> Option<LeaveBlocker> {
    let is_up = !away.contains(&node) && state.members().get(&node).is_some_and(Member::is_present);
    leave_blocker(state, node, answer).filter(|it| is_up || *it != LeaveBlocker::NoAnswer)
}

/// Why a member's copy of a pin can't go; `None` if it will.
fn obstacle(state: &ClusterState, fleet: &Fleet<'_>, node: NodeId, pin: &Pin) -> Option<String> {
    let placements = state.placements(pin);
    if placements.is_empty() {
        let min = pin.spec.replicas_min;
        return obstacle_in(state, fleet, node, pin, (Constraint::ANYWHERE, min));
    }
    // Where it is not wanted it is in nobody's way.
    let wanted = placements
        .iter()
        .filter(|place| fleet.admits(&place.constraint, node))
        .map(|place| obstacle_in(state, fleet, node, pin, (&place.constraint, place.replicas_min)));
    wanted.flatten().next()
}

fn obstacle_in(
    state: &ClusterState,
    fleet: &Fleet<'_>,
    node: NodeId,
    pin: &Pin,
    (constraint, min): (&Constraint, u16),
) -> Option<String> {
    let stays = |member: &Member| {
        member.liveness == Liveness::Alive && member.may_hold() && constraint.admits(member)
    };
    let others = pin
        .replicas
        .iter()
        .filter(|(holder, _)| **holder != node && state.members().get(holder).is_some_and(stays));
    let (mut beside, mut pinned, mut failed) = (BTreeSet::new(), 0, None);
    for (holder, replica) in others {
        match &replica.state {
            // On its way.
            ReplicaState::Assigned => return None,
            ReplicaState::Pinned => pinned += 1,
            ReplicaState::Failed { reason } => failed = Some(format!("{holder} failed: {reason}")),
        }
        beside.insert(*holder);
    }
    if pinned >= min {
        return None;
    }
    let avoid = pin.replicas.keys().copied().collect();
    let wish = Wish {
        cid: &pin.spec.cid,
        size_bytes: None,
        copies: 1,
        beside: &beside,
        avoid: &avoid,
        constraint,
    };
    let shortfall = fleet.choose(&wish).shortfall?;
    let why = failed.into_iter().chain(
        shortfall
            .rejected
            .iter()
            .filter(|(other, why)| {
                *other != node && !matches!(why, Rejection::Elsewhere | Rejection::GaveUp)
            })
            .map(|(other, why)| format!("{other} {why}")),
    );
    let why: Vec<String> = why.take(MEMBERS_NAMED_MAX).collect();
    let what = match constraint.is_anywhere() {
        true => "no other member can hold it".to_owned(),
        false => format!("it must be in {constraint}, and no other member there can hold it"),
    };
    Some(if why.is_empty() { what } else { format!("{what} ({})", why.join(", ")) })
}
