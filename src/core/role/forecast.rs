//! What a change of role by hand leads to, said before anybody is asked whether it is meant.

use std::collections::BTreeSet;

use crate::id::NodeId;
use crate::limits;
use crate::member::{Liveness, Member, RaftStanding, Role};
use crate::ops::{Masters, RoleForecast, RoleStep};
use crate::table::Rows;

#[cfg(test)]
mod tests;

/// Why a member can't take on a role now. Nothing was changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Unsafe {
    /// No master would be left.
    #[error("{node} is the last live master, and the cluster can't commit changes without one")]
    LastMaster {
        /// The member.
        node: NodeId,
    },
    /// Those that would be left are no majority.
    #[error("only {present} of the {masters} remaining masters are up, which is not a majority")]
    NoQuorum {
        /// Masters that would be left.
        masters: usize,
        /// Those of them that are there.
        present: usize,
    },
    /// It can't take over the state.
    #[error("{node} is {how}, and a new master must be up to receive the cluster state")]
    NotThere {
        /// The member.
        node: NodeId,
        /// In a word.
        how: &'static str,
    },
    /// There are as many as there may be.
    #[error(
        "there are already {} masters, and more would slow down every commit",
        limits::MASTERS_MAX
    )]
    TooMany,
}

/// What becomes of the cluster when a member takes on a role.
///
/// # Errors
/// It would harm the cluster, or can't be done.
pub fn forecast(
    members: &Rows<Member>,
    away: &BTreeSet<NodeId>,
    leader: Option<NodeId>,
    member: &Member,
    to: Role,
) -> Result<RoleForecast, Unsafe> {
    let (node, from) = (member.id, member.spec.role);
    let is_there =
        |member: &Member| member.liveness != Liveness::Lost && !away.contains(&member.id);
    let voters: Vec<&Member> =
        members.values().filter(|member| member.raft == RaftStanding::Voter).collect();
    let present = voters.iter().filter(|member| is_there(member)).count();
    let before = masters(voters.len(), present);
    let votes = member.raft == RaftStanding::Voter;
    let (mut steps, mut after) = (Vec::new(), before);
    match (from, to) {
        (from, to) if from == to => {}
        (_, Role::Master) => {
            check_newcomer(members, member, is_there(member))?;
            steps.extend([RoleStep::Role, RoleStep::Swap, RoleStep::Learner, RoleStep::Vote]);
            after = masters(voters.len() + 1, present + 1);
        }
        (Role::Master, _) => {
            if votes {
                let (masters, present) =
                    (voters.len() - 1, present - usize::from(is_there(member)));
                if present == 0 {
                    return Err(Unsafe::LastMaster { node });
                }
                if present <= masters / 2 {
                    return Err(Unsafe::NoQuorum { masters, present });
                }
                after = self::masters(masters, present);
                steps.extend((leader == Some(node)).then_some(RoleStep::HandOver));
                steps.push(RoleStep::GiveUpVote);
            }
            steps.extend([RoleStep::LeaveRaft, RoleStep::Role, RoleStep::Swap]);
        }
        _ => steps.extend([RoleStep::Role, RoleStep::Swap]),
    }
    Ok(RoleForecast { node, name: member.spec.name.clone(), from, to, steps, before, after })
}

fn check_newcomer(members: &Rows<Member>, member: &Member, is_there: bool) -> Result<(), Unsafe> {
    let node = member.id;
    if member.liveness == Liveness::Draining {
        return Err(Unsafe::NotThere { node, how: "leaving" });
    }
    if !is_there {
        return Err(Unsafe::NotThere { node, how: "away" });
    }
    let masters = members.values().filter(|member| member.spec.role == Role::Master).count();
    if masters >= limits::MASTERS_MAX { Err(Unsafe::TooMany) } else { Ok(()) }
}

/// How many of them may fail while the others still decide.
fn masters(masters: usize, present: usize) -> Masters {
    let may_fail = present.saturating_sub(masters / 2 + 1);
    let small = |count: usize| count.try_into().unwrap_or(u16::MAX);
    Masters { masters: small(masters), present: small(present), may_fail: small(may_fail) }
}
