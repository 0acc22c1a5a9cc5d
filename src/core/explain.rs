//! Why each member has a replica of a pin, or has none.
//!
//! Past placement decisions are not recorded, so this describes the present. It names no constraint, because that may
//! belong to a claim that the caller must not see.

use std::collections::BTreeSet;

use crate::claim::Placement;
use crate::constraint::Constraint;
use crate::id::NodeId;
use crate::member::{Liveness, Member};
use crate::ops::{MemberExplanation, PinExplanation, PlacementReason};
use crate::pin::{Pin, ReplicaState};
use crate::placement::{self, Fleet, Rejection};
use crate::rebalance::rows::{MoveReason, ReplicaMove};
use crate::state::ClusterState;

#[cfg(test)]
mod tests;

type Reason = (PlacementReason, String);

struct Context<'a> {
    pin: &'a Pin,
    away: &'a BTreeSet<NodeId>,
    fleet: Fleet<'a>,
    /// Never empty: a pin without constraints has one that admits every member.
    places: Vec<Placement>,
    /// The members whose replica counts, or will once it is complete.
    holders: Vec<&'a Member>,
    moving: Option<ReplicaMove>,
}

/// Explains a pin of this state. `away` are the members that are down and do not count as lost yet.
pub fn explain(state: &ClusterState, away: &BTreeSet<NodeId>, pin: &Pin) -> PinExplanation {
    let (replicas_min, replicas_max) = (pin.spec.replicas_min, pin.spec.replicas_max);
    let mut places = state.placements(pin);
    if places.is_empty() {
        places.push(Placement { constraint: Constraint::default(), replicas_min, replicas_max });
    }
    let counts = |member: &&Member| {
        let replica = pin.replicas.get(&member.id);
        member.liveness == Liveness::Alive
            && member.may_hold()
            && replica.is_some_and(|it| !matches!(it.state, ReplicaState::Failed { .. }))
    };
    let context = Context {
        pin,
        away,
        fleet: Fleet::of(state),
        places,
        holders: state.members().values().filter(counts).collect(),
        moving: state.active_move(&pin.spec.cid),
    };
    let others = state.members().keys().filter(|node| !pin.replicas.contains_key(node));
    let describe = |node: &NodeId| {
        let (member, replica) = (state.members().get(node), pin.replicas.get(node));
        let (reason, detail) = match (member, replica) {
            (Some(member), Some(replica)) => context.of_holder(member, &replica.state),
            (Some(member), None) => context.of_other(member),
            (None, _) => (PlacementReason::Removed, "was removed; its replica is gone".to_owned()),
        };
        MemberExplanation {
            node: *node,
            name: member.map(|member| member.spec.name.clone()).unwrap_or_default(),
            role: member.map(|member| member.spec.role),
            zone: member.map(|member| member.spec.zone.clone()).unwrap_or_default(),
            assigned: replica.is_some(),
            reason,
            detail,
        }
    };
    let members = pin.replicas.keys().chain(others).map(describe).collect();
    PinExplanation { cid: pin.spec.cid.clone(), replicas_min, replicas_max, members }
}

fn rejected(why: Rejection) -> Reason {
    let reason = match why {
        Rejection::Leecher => PlacementReason::Leecher,
        Rejection::HoldsNothing => PlacementReason::HoldsNothing,
        Rejection::Lost => PlacementReason::Lost,
        Rejection::Draining => PlacementReason::Leaving,
        Rejection::Cordoned => PlacementReason::Cordoned,
        Rejection::GaveUp => PlacementReason::Failed,
        Rejection::Elsewhere => PlacementReason::Constraint,
    };
    (reason, why.to_string())
}

fn purpose(reason: MoveReason) -> &'static str {
    match reason {
        MoveReason::Master => "to free a master",
        MoveReason::Zone => "to restore zone spread",
        MoveReason::Balance => "to balance bytes",
    }
}

impl Context<'_> {
    fn is_admitted(&self, member: &Member) -> bool {
        self.places.iter().any(|place| place.constraint.admits(member))
    }

    fn zone_neighbour(&self, member: &Member) -> Option<NodeId> {
        let zone = &member.spec.zone;
        let mut others = self.holders.iter().filter(|other| other.id != member.id);
        others.find(|other| !zone.is_empty() && other.spec.zone == *zone).map(|other| other.id)
    }

    fn of_holder(&self, member: &Member, replica: &ReplicaState) -> Reason {
        let stays = member.liveness == Liveness::Alive && member.may_hold();
        if let Some(why) = placement::refusal(member).filter(|_| !stays) {
            let (reason, detail) = rejected(why);
            let fate = match member.liveness {
                Liveness::Lost => "its replica does not count until it returns",
                Liveness::Alive | Liveness::Draining => {
                    "its replica is released once it is replaced"
                }
            };
            return (reason, format!("{detail}; {fate}"));
        }
        if let ReplicaState::Failed { reason } = replica {
            return (PlacementReason::Failed, format!("failed to replicate it: {reason}"));
        }
        if self.away.contains(&member.id) {
            let detail = "is down; its replica does not count until it returns";
            return (PlacementReason::Away, detail.to_owned());
        }
        if let Some(ReplicaMove { from, to, reason, .. }) = &self.moving {
            let purpose = purpose(*reason);
            if *to == member.id {
                let detail = format!("is taking over the replica of {from}, {purpose}");
                return (PlacementReason::MovingIn, detail);
            }
            if *from == member.id {
                let detail = format!("keeps its replica until {to} has one, {purpose}");
                return (PlacementReason::MovingOut, detail);
            }
        }
        if !self.is_admitted(member) {
            let (reason, detail) = rejected(Rejection::Elsewhere);
            return (reason, format!("{detail}; its replica is surplus"));
        }
        if *replica == ReplicaState::Assigned {
            return (PlacementReason::Fetching, "is fetching its replica".to_owned());
        }
        let note = if member.cordon().is_some() {
            ", which a cordoned member keeps".to_owned()
        } else if self.fleet.is_reserve(member.id) {
            " in place of a worker".to_owned()
        } else if let Some(other) = self.zone_neighbour(member) {
            format!(", in the same zone as {other}")
        } else {
            String::new()
        };
        (PlacementReason::Holds, format!("has a complete replica{note}"))
    }

    fn of_other(&self, member: &Member) -> Reason {
        if let Some(why) = placement::refusal(member) {
            return rejected(why);
        }
        if !self.is_admitted(member) {
            return rejected(Rejection::Elsewhere);
        }
        if self.away.contains(&member.id) {
            return (PlacementReason::Away, "is down".to_owned());
        }
        let lacks_replicas = |place: &Placement| {
            let holders = self.holders.iter().filter(|other| place.constraint.admits(other));
            place.constraint.admits(member) && holders.count() < usize::from(place.replicas_max)
        };
        if self.places.iter().any(lacks_replicas) {
            let detail = "is a candidate for a replica that the pin lacks";
            return (PlacementReason::Candidate, detail.to_owned());
        }
        if self.fleet.is_reserve(member.id) {
            let detail = "is a master, which holds only what no worker can take";
            return (PlacementReason::Master, detail.to_owned());
        }
        if let Some(other) = self.zone_neighbour(member) {
            let detail = format!("is in the same zone as {other}, which has a replica");
            return (PlacementReason::Zone, detail);
        }
        let detail = match self.pin.revision < member.joined_index {
            true => "joined after the pin was placed; only rebalancing would move a replica to it",
            false => "could hold a replica, but the pin has enough",
        };
        (PlacementReason::NotNeeded, detail.to_owned())
    }
}
