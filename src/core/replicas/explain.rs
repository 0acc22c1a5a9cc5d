//! Why each member has a replica of a pin, or has none.
//!
//! Past placement decisions are not recorded, so this describes the present. It names no constraint, because that may
//! belong to a claim that the caller must not see.

use std::collections::BTreeSet;

use crate::claim::Placement;
use crate::constraint::Constraint;
use crate::id::NodeId;
use crate::member::{Liveness, Member};
use crate::ops::{HolderFetch, MemberExplanation, PinExplanation, PlacementReason};
use crate::pin::{Pin, ReplicaState};
use crate::quantity::display_size;
use crate::rebalance::rows::{MoveReason, ReplicaMove};
use crate::replicas::placement::{self, Fleet, Rejection, Wish};
use crate::state::ClusterState;

#[cfg(test)]
mod tests;

type Reason = (PlacementReason, String);

struct Context<'a> {
    pin: &'a Pin,
    size_bytes: Option<u64>,
    away: &'a BTreeSet<NodeId>,
    fleet: Fleet<'a>,
    /// Never empty: a pin without constraints has one that admits every member.
    places: Vec<Placement>,
    /// The members whose replica counts, or will once it is complete.
    holders: Vec<&'a Member>,
    /// The members that placement would choose for the missing replicas.
    chosen: Vec<&'a Member>,
    moving: Option<ReplicaMove>,
}

/// Explains a pin of this state. `away` are the members that are down and do not count as lost yet.
pub fn explain(
    state: &ClusterState,
    fleet: Fleet<'_>,
    away: &BTreeSet<NodeId>,
    pin: &Pin,
) -> PinExplanation {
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
    let mut context = Context {
        pin,
        away,
        fleet,
        size_bytes: state.replica_bytes(&pin.spec),
        places,
        holders: state.members().values().filter(counts).collect(),
        chosen: Vec::new(),
        moving: state.active_move(&pin.spec.cid),
    };
    let chosen: BTreeSet<NodeId> =
        context.places.iter().flat_map(|place| context.choose(place)).collect();
    context.chosen = chosen.iter().filter_map(|node| state.members().get(node)).collect();
    let others = state.members().keys().filter(|node| !pin.replicas.contains_key(node));
    let describe = |node: &NodeId| {
        let (member, replica) = (state.members().get(node), pin.replicas.get(node));
        let (reason, detail) = match (member, replica) {
            (Some(member), Some(replica)) => context.of_holder(member, &replica.state),
            (Some(member), None) => context.of_other(member),
            (None, _) => of_former(state, *node),
        };
        MemberExplanation {
            node: *node,
            name: member.map(|member| member.spec.name.clone()).unwrap_or_default(),
            role: member.map(|member| member.spec.role),
            zone: member.map(|member| member.spec.zone.clone()).unwrap_or_default(),
            assigned: replica.is_some(),
            reason,
            detail,
            fetch: None,
        }
    };
    let members = pin.replicas.keys().chain(others).map(describe).collect();
    PinExplanation { cid: pin.spec.cid.clone(), replicas_min, replicas_max, members }
}

/// Adds what a holder has said of its incomplete replica.
pub fn note_fetch(member: &mut MemberExplanation, fetch: HolderFetch) {
    member.detail = match (fetch.source, fetch.bytes) {
        _ if fetch.is_held => "has fetched its replica, and is reporting it".to_owned(),
        (None, _) => "is waiting for its turn to fetch, or for its next attempt".to_owned(),
        (Some(_), 0) => "is looking for a source, and has received nothing yet".to_owned(),
        (Some(_), bytes) => format!("is fetching its replica; {} so far", display_size(bytes)),
    };
    member.fetch = Some(fetch);
}

fn of_former(state: &ClusterState, node: NodeId) -> Reason {
    let restored = state.restored();
    if restored.is_some_and(|it| it.former.values().any(|(former, _)| *former == node)) {
        let detail = "has not rejoined since the restore; its replica does not count until it does";
        return (PlacementReason::Away, detail.to_owned());
    }
    (PlacementReason::Removed, "was removed; its replica is gone".to_owned())
}

fn same_place(member: &Member) -> &'static str {
    if member.spec.zone.is_empty() { "on the same host" } else { "in the same zone" }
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
        Rejection::SameDomain => PlacementReason::Zone,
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

    /// Members without a zone have their host for one.
    fn share_zone(&self, one: &Member, other: &Member) -> bool {
        one.id != other.id && self.fleet.domains(one)[0] == self.fleet.domains(other)[0]
    }

    fn zone_neighbour(&self, member: &Member) -> Option<NodeId> {
        self.holders.iter().find(|other| self.share_zone(member, other)).map(|other| other.id)
    }

    /// The members that repair would choose for what a constraint lacks.
    fn choose(&self, place: &Placement) -> Vec<NodeId> {
        let holders = self.holders.iter().filter(|other| place.constraint.admits(other));
        let beside: BTreeSet<NodeId> = holders.map(|other| other.id).collect();
        let mut avoid = self.away.clone();
        avoid.extend(self.pin.replicas.keys().copied());
        let wish = Wish {
            cid: &self.pin.spec.cid,
            size_bytes: self.size_bytes,
            copies: usize::from(place.replicas_max).saturating_sub(beside.len()),
            beside: &beside,
            avoid: &avoid,
            constraint: &place.constraint,
        };
        self.fleet.choose(&wish).holders
    }

    /// The rule of placement that prefers the holders and the chosen members to this one, if there is one.
    fn passed_over(&self, member: &Member) -> Option<Reason> {
        let source = self.moving.as_ref().map(|moving| moving.from);
        let mut rivals: Vec<&Member> = self.holders.iter().chain(&self.chosen).copied().collect();
        rivals.retain(|other| {
            let admits_both =
                |it: &Placement| it.constraint.admits(member) && it.constraint.admits(other);
            Some(other.id) != source && self.places.iter().any(admits_both)
        });
        let uses_masters = rivals.iter().any(|other| self.fleet.is_reserve(other.id));
        if self.fleet.is_reserve(member.id) && !uses_masters {
            let detail = "is a master, which holds only what no worker can take";
            return Some((PlacementReason::Master, detail.to_owned()));
        }
        // Zones decide nothing for a single replica, or once replicas have to share one.
        let is_shared =
            rivals.iter().any(|one| rivals.iter().any(|other| self.share_zone(one, other)));
        if rivals.len() < 2 || is_shared {
            return None;
        }
        let mut holders = rivals.iter().filter(|other| self.pin.replicas.contains_key(&other.id));
        let other = holders.find(|other| self.share_zone(member, other))?.id;
        Some((
            PlacementReason::Zone,
            format!("is {} as {other}, which has a replica", same_place(member)),
        ))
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
            return (PlacementReason::Fetching, "has not completed its replica".to_owned());
        }
        let note = if member.cordon().is_some() {
            ", which a cordoned member keeps".to_owned()
        } else if self.fleet.is_reserve(member.id) {
            " in place of a worker".to_owned()
        } else if let Some(other) = self.zone_neighbour(member) {
            format!(", {} as {other}", same_place(member))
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
        if self.chosen.iter().any(|chosen| chosen.id == member.id) {
            let detail = "is the first choice for a replica that the pin lacks";
            return (PlacementReason::Candidate, detail.to_owned());
        }
        if let Some(reason) = self.passed_over(member) {
            return reason;
        }
        let lacks_replicas = |place: &Placement| {
            let holders = self.holders.iter().filter(|other| place.constraint.admits(other));
            place.constraint.admits(member) && holders.count() < usize::from(place.replicas_max)
        };
        if self.places.iter().any(lacks_replicas) {
            let detail = "is a candidate for a replica that the pin lacks";
            return (PlacementReason::Candidate, detail.to_owned());
        }
        let detail = match self.pin.revision < member.joined_index {
            true => "joined after the pin was placed; only rebalancing would move a replica to it",
            false => "could hold a replica, but the pin has enough",
        };
        (PlacementReason::NotNeeded, detail.to_owned())
    }
}
