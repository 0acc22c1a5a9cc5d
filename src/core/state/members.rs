//! Members that are admitted by a secret, those that they replace, and the hosts that members run on.
//!
//! A *retired* member is one that is not expected back. It is lost and drained, and has no vote. It is removed only when
//! others have all its replicas, because its volume may merely have failed to mount.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::ClusterState;
use super::apply::Executed;
use super::judge::check_spec;
use crate::cluster::delta::Change;
use crate::command::{MemberOp, Op, Outcome, Refusal};
use crate::id::{NodeId, PeerKey};
use crate::level::Feature;
use crate::limits;
use crate::member::{Cordon, Liveness, Member, MemberSpec, RaftStanding, Role};
use crate::records::{TableId, Write};

mod succession;
#[cfg(test)]
mod tests;

/// Why a node does not get its key's number: it might lack the log and the vote that belong to it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ReturnError {
    #[error("it has a member's key but not its state; restore or empty its whole volume")]
    LostState,
    #[error(
        "its key belongs to a master of the current epoch; keep this volume, demote that master and rejoin again"
    )]
    InRaft,
    #[error("it is a founder, which only another founder can start; if none is left, demote it")]
    Founder,
}

impl ClusterState {
    /// The host of each member that has named one.
    pub fn hosts(&self) -> BTreeMap<NodeId, &[u8]> {
        let rows = self.records().after(TableId::HOSTS, "");
        rows.filter_map(|row| Some((NodeId(row.key.parse().ok()?), &row.value[..]))).collect()
    }

    pub(super) fn host_of(&self, node: NodeId) -> Option<&[u8]> {
        self.records().get(TableId::HOSTS, &node.0.to_string()).map(|row| &row.value[..])
    }

    /// A restore does this too, so that a host shows that its member has run in this cluster.
    pub(super) fn forget_host(&mut self, node: NodeId, out: &mut Vec<Change>) -> Executed {
        self.remove_record(TableId::HOSTS, node.0.to_string(), out)
    }

    pub fn is_retired(&self, node: NodeId) -> bool {
        let member = self.members.get(&node);
        member.is_some_and(|it| {
            it.cordon() == Some(Cordon::Drained) && self.was_retired(&it.spec.key)
        })
    }

    /// The command that ends a member's leave or retirement.
    pub(crate) fn removal_of(&self, node: NodeId) -> Op {
        if self.is_retired(node) {
            Op::Member(MemberOp::RemoveRetired(node))
        } else {
            Op::Remove { node }
        }
    }

    /// This outlasts the removal, after which the key may join as a new member.
    fn was_retired(&self, key: &PeerKey) -> bool {
        self.records().get(TableId::RETIRED, &key.to_string()).is_some()
    }

    /// The command that admits a node which has proven the secret for `role_cap`.
    ///
    /// A member of the same name is replaced if it is lost. If the node has its address too, being away is enough.
    ///
    /// # Errors
    /// Why the node has to wait.
    pub fn plan_admission(
        &self,
        spec: &MemberSpec,
        role_cap: Role,
        is_away: impl Fn(NodeId) -> bool,
    ) -> Result<MemberOp, String> {
        if !self.level().has(Feature::Secrets) {
            return Err("not all members support cluster secrets yet; upgrade them".into());
        }
        let old = self.members.values().find(|it| it.spec.name == spec.name);
        let Some(old) = old.filter(|_| self.member_by_key(&spec.key).is_none()) else {
            return Ok(MemberOp::Admit { spec: spec.clone(), replaces: None });
        };
        // A leaving member is never declared lost.
        let is_displaced = old.liveness == Liveness::Draining
            || old.spec.addrs.iter().any(|it| spec.addrs.contains(it));
        if old.spec.role > role_cap {
            Err(format!(
                "{} is a master, which a worker's secret cannot replace; demote or remove it",
                old.label()
            ))
        } else if old.is_present() && !(is_displaced && is_away(old.id)) {
            Err(format!("{} has this name, and is not lost", old.label()))
        } else {
            Ok(MemberOp::Admit { spec: spec.clone(), replaces: Some(Box::new(old.clone())) })
        }
    }

    /// Whether a member that shows a valid token is told its number again. After a recovery, that is the way back for one
    /// that does not trust the new master.
    pub fn may_rejoin(&self, node: NodeId) -> bool {
        self.epoch() > 1 && self.members.get(&node).is_some_and(Member::is_out_of_raft)
    }

    /// Whether a node with this member's key, but no membership in this epoch, may have its number. With `is_rejoin` it has
    /// the member's volume from an earlier epoch. That may hold the only replicas, so it returns even if the key has been
    /// used without it.
    pub fn check_return(&self, node: NodeId, is_rejoin: bool) -> Result<(), ReturnError> {
        let voter = self.members.get(&node).filter(|it| it.raft == RaftStanding::Voter);
        // Founders are voters before they start.
        let has_run =
            self.hosts().contains_key(&node) || voter.is_some_and(|it| it.joined_index > 1);
        if (is_rejoin && self.may_rejoin(node)) || (!has_run && voter.is_none()) {
            return Ok(());
        }
        Err(match (is_rejoin && self.epoch() > 1, has_run) {
            (true, _) => ReturnError::InRaft,
            (false, true) => ReturnError::LostState,
            (false, false) => ReturnError::Founder,
        })
    }

    pub(super) fn judge_member_op(&self, op: &MemberOp) -> Result<(), Refusal> {
        let is_unchanged = |old: &Member| match self.member(old.id)? == old {
            true => self.plan_records(TableId::RETIRED, &[retirement(old)]).map(drop),
            false => Err(Refusal::StaleDecision),
        };
        match op {
            MemberOp::Retire(old) => is_unchanged(old),
            MemberOp::RemoveRetired(node) => {
                let is_idle = self.member(*node)?.raft == RaftStanding::None
                    && self.holding_count(*node) == 0;
                (is_idle && self.is_retired(*node)).then_some(()).ok_or(Refusal::StaleDecision)
            }
            MemberOp::Admit { spec, .. } if self.member_by_key(&spec.key).is_some() => Ok(()),
            MemberOp::Admit { spec, replaces } => {
                check_spec(spec)?;
                replaces.as_deref().map_or(Ok(()), is_unchanged)?;
                if self.removed.contains_key(&spec.key) && !self.was_retired(&spec.key) {
                    return Err(Refusal::RemovedIdentity);
                }
                self.check_vacancy(spec, replaces.as_deref())
            }
        }
    }

    pub(super) fn execute_member_op(&mut self, op: &MemberOp, out: &mut Vec<Change>) -> Executed {
        let (spec, replaces) = match op {
            MemberOp::Retire(old) => return self.retire(old, old.spec.name.clone(), out),
            MemberOp::RemoveRetired(node) => return self.remove_member(*node, out),
            MemberOp::Admit { spec, replaces } => (spec, replaces),
        };
        if let Some(member) = self.member_by_key(&spec.key) {
            return Ok(Outcome::Admitted { node: member.id, index: self.index });
        }
        if let Some(old) = replaces {
            self.retire(old, retired_name(&old.spec.name, old.id), out)?;
        }
        self.removed.remove(&spec.key);
        let outcome = self.admit(spec, RaftStanding::None, out)?;
        if let (Some(old), Outcome::Admitted { node, .. }) = (replaces, &outcome) {
            self.hand_over(old.id, *node, out)?;
        }
        Ok(outcome)
    }

    fn retire(&mut self, old: &Member, name: String, out: &mut Vec<Change>) -> Executed {
        // The row has its role and name from before the first retirement.
        if !self.was_retired(&old.spec.key) {
            self.write_records(TableId::RETIRED, &[retirement(old)], out)?;
        }
        self.set_liveness(old.id, Liveness::Lost, out)?;
        self.edit_member(old.id, out, |member| {
            member.spec.name = name;
            member.spec.role = member.spec.role.min(Role::Worker);
            member.spec.hold = member.spec.hold.with_cordon(Some(Cordon::Drained));
        })
    }

    /// The retired members whose place this one has taken, the oldest first.
    fn predecessors<'a>(&'a self, new: &'a Member) -> impl Iterator<Item = &'a Member> {
        self.members.values().filter(move |old| {
            let row = || self.records().get(TableId::RETIRED, &old.spec.key.to_string());
            old.id != new.id
                && self.is_retired(old.id)
                && row().is_some_and(|it| it.value == place_of(new))
        })
    }

    /// If a retired member is back and the one that took its name is lost, they change places again.
    pub(super) fn reinstate_returned(&mut self, out: &mut Vec<Change>) -> Executed {
        let mut lost = self.members.values().filter(|it| !it.is_present());
        let pair = lost.find_map(|new| {
            Some((self.predecessors(new).find(|it| it.is_present())?.id, new.clone()))
        });
        let Some((old, new)) = pair else { return self.done() };
        self.retire(&new, retired_name(&new.spec.name, new.id), out)?;
        self.cordon(old, None, out)?;
        self.hand_over(new.id, old, out)?;
        self.edit_member(old, out, |it| {
            (it.spec.name, it.spec.role) = (new.spec.name, new.spec.role)
        })
    }

    /// An operator's removal is final, also of a retired member.
    pub(super) fn expel(&mut self, node: NodeId, out: &mut Vec<Change>) -> Executed {
        let predecessor = self.predecessors(self.member(node)?).next().map(|it| it.id);
        if let Some(old) = predecessor {
            self.hand_over(node, old, out)?;
        }
        self.remove_record(TableId::RETIRED, self.member(node)?.spec.key.to_string(), out)?;
        self.remove_member(node, out)
    }

    /// Anything but a drain ends a retirement.
    pub(super) fn cordon(
        &mut self,
        node: NodeId,
        cordon: Option<Cordon>,
        out: &mut Vec<Change>,
    ) -> Executed {
        if cordon != Some(Cordon::Drained) {
            self.remove_record(TableId::RETIRED, self.member(node)?.spec.key.to_string(), out)?;
        }
        self.edit_member(node, out, |member| {
            member.spec.hold = member.spec.hold.with_cordon(cordon)
        })
    }
}

fn retirement(member: &Member) -> Write {
    Write { key: member.spec.key.to_string(), value: Some(place_of(member)), expected: None }
}

fn place_of(member: &Member) -> Bytes {
    format!("{} {}", member.spec.role, member.spec.name).into()
}

fn retired_name(name: &str, node: NodeId) -> String {
    let suffix = format!(".{node}");
    format!("{name:.len$}{suffix}", len = limits::NODE_NAME_LEN_BYTES_MAX - suffix.len())
}
