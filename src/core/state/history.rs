//! How a cluster's state goes on when its log can't: on the last of its masters, or in a new cluster that has a backup.
//!
//! Neither is a command: whoever could agree on one is gone. Both begin a new history, whose number every connection
//! carries, so that those of the old one are told from it.

use std::collections::BTreeMap;

use serde::Serialize;

use super::ClusterState;
use super::apply::assigned;
use super::remote_files::RestoredFiles;
use crate::claim::Owner;
use crate::command::{Outcome, Refusal};
use crate::files::{SET_ASIDE, read_namespace};
use crate::id::{Cid, ClusterId, NodeId};
use crate::level::{Feature, Level};
use crate::member::{Liveness, Member, MemberSpec, RaftStanding, Role};
use crate::pin::{Pin, SharedPin};
use crate::private::{Privacy, remove_share};
use crate::rebalance::rows::RebalanceStep;
use crate::records::TableId;
use crate::setting::Setting;
use crate::site::Site;

#[cfg(test)]
mod tests;

/// Roots that are named one by one.
const ROOTS_NAMED: usize = 20;

/// What a backup says that means nothing in the cluster that it was restored to.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct LeftBehind {
    /// Former members, which may rejoin.
    pub members: Vec<FormerMember>,
    /// Leechers whose users' claims stay until somebody adopts or ends them, and how many they are.
    pub owners: BTreeMap<NodeId, u64>,
    /// Roots with a claim that wants its copies on former members, where none can be made; the first of them.
    pub bound: Vec<Cid>,
    /// How many of these there are.
    pub bound_count: u64,
    /// The first of the users' pins that have no remote copy to read back.
    pub uncopied: Vec<Cid>,
    /// How many of these there are.
    pub uncopied_count: u64,
    /// The namespaces of mutable files.
    pub files: Vec<RestoredFiles>,
    /// The sites whose keys have to be imported.
    pub sites: Vec<String>,
    /// By namespace, the roots that a standalone node had in place of the backup's. They are pinned. Those of
    /// earlier restores are named `NAMESPACE@EPOCH`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub files_pinned: BTreeMap<String, Cid>,
}

/// Who was a member when the backup was made.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct FormerMember {
    /// Its number, which only it gets again.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// Its failure domain.
    pub zone: String,
    /// Pins of which it had a copy or was to make one.
    pub pins: u64,
}

impl ClusterState {
    /// Prepares the backup of a standalone node for a standalone node; `None` for that of a cluster. `latest` has
    /// the roots of that node's mutable files, by namespace.
    pub fn restore_standalone(
        &mut self,
        mut latest: BTreeMap<String, Cid>,
        now_ms: u64,
    ) -> Option<LeftBehind> {
        let is_standalone = |it: &Member| it.id == NodeId::FIRST && it.spec.addrs.is_empty();
        let left_behind = self.members.values().all(is_standalone).then(|| self.left_behind())?;
        // A backup from after an earlier restore knows what has become of the pins of that one.
        latest.retain(|name, root| {
            let epoch = name.split(SET_ASIDE).nth(1).and_then(|it| it.parse::<u64>().ok());
            epoch.is_none_or(|it| it > self.epoch) || self.pins.get(root).is_none()
        });
        self.note_restored_files();
        self.begin_history(now_ms.max(self.epoch + 1));
        latest.retain(|key, root| {
            !read_namespace(self.records(), key).is_ok_and(|it| it.root() == Some(root))
        });
        for (namespace, root) in &latest {
            self.pin_recovered(root, self.recovering_owner(namespace), now_ms);
        }
        self.doubt_replicas();
        Some(LeftBehind { members: Vec::new(), files_pinned: latest, ..left_behind })
    }

    /// Every holder has to report its replica again.
    fn doubt_replicas(&mut self) {
        let roots: Vec<Cid> = self.pins.keys().collect();
        for cid in roots {
            let Some(mut pin) = self.pins.get(&cid).map(SharedPin::read) else { continue };
            let holders: Vec<NodeId> = pin.replicas.keys().copied().collect();
            for node in holders {
                pin.replicas.insert(node, assigned(self.index));
            }
            pin.spec.origin = None;
            pin.revision = self.index;
            self.put_pin(&cid, Some(pin), &mut Vec::new());
        }
    }

    /// Begins a new history in which one master goes on alone. The other masters stay members, as workers: what they
    /// hold still counts, and they are made masters again when they have come back.
    ///
    /// The history is numbered by the time: two masters that were both told to go on must not pass for one cluster.
    ///
    /// # Errors
    /// It is no member.
    pub fn go_on_with(&mut self, master: NodeId, now_ms: u64) -> Result<(), Refusal> {
        if !self.members.contains_key(&master) {
            return Err(Refusal::UnknownNode { node: master });
        }
        if self.level().has(Feature::RemoteFiles) {
            self.note_restored_files();
        }
        self.begin_history(now_ms.max(self.epoch + 1));
        let members: Vec<Member> = self.members.values().cloned().collect();
        for mut member in members {
            if member.id == master {
                member.spec.role = Role::Master;
                member.raft = RaftStanding::Voter;
                member.liveness = Liveness::Alive;
            } else {
                // Its host stays, and bars a directory that has only its key. That could vote, and then the member's own
                // volume would follow this epoch without the vote.
                member.raft = RaftStanding::None;
                if member.spec.role == Role::Master {
                    member.spec.role = Role::Worker;
                }
            }
            self.put_member(member.id, Some(member), &mut Vec::new());
        }
        Ok(())
    }

    /// Makes a backup's state that of a new cluster with one master, and says what is left behind. Its pins and their
    /// claims are as they were. Their replicas stay assigned to the former members, and count once those have returned
    /// and verified them.
    ///
    /// # Errors
    /// What is wrong with the master's own word.
    pub fn restore(
        &mut self,
        cluster: ClusterId,
        epoch: u64,
        first: &MemberSpec,
        now_ms: u64,
    ) -> Result<(NodeId, LeftBehind), Refusal> {
        super::check_spec(first)?;
        let left_behind = self.left_behind();
        self.note_restored_files();
        self.begin_history(epoch);
        self.cluster = Some(cluster);
        // Its only member runs this binary. Time stays the backup's: the leader judges the difference like any other.
        if self.level() < Level::KNOWN {
            self.set(Setting::Level(Level::KNOWN), &mut Vec::new())?;
        }
        // The run was for the members of the backup. Its moves become obsolete below, and the leader cancels them.
        self.rebalance(&RebalanceStep::Stop, &mut Vec::new())?;
        self.remember_members(now_ms)?;
        self.removed.clear();
        self.windows.clear();
        let members: Vec<NodeId> = self.members.keys().copied().collect();
        for node in members {
            self.put_member(node, None, &mut Vec::new());
            self.forget_host(node, &mut Vec::new())?;
        }
        self.doubt_replicas();
        match self.admit(first, RaftStanding::Voter, &mut Vec::new())? {
            Outcome::Admitted { node, .. } => Ok((node, left_behind)),
            other => unreachable!("admitting led to {other:?}"),
        }
    }

    /// Nothing of the old history is valid in the new one but what was agreed on.
    fn begin_history(&mut self, epoch: u64) {
        // They may have been completed in entries that are lost.
        self.never_complete.clear();
        self.receipts_from = 0;
        self.epoch = epoch;
        self.index += 1;
        self.tokens.clear();
        self.shared_tokens.clear();
        // They may have been revoked in entries that are lost.
        for id in Vec::from_iter(Privacy(self.records()).shares().map(|share| share.info.id)) {
            // Removals are never refused.
            let _ = self.write_records(TableId::PRIVATE, &[remove_share(id)], &mut Vec::new());
        }
        self.remotes.doubt();
        self.tasks.begin_history(self.moment(), epoch);
    }

    /// Who the members are, and how many pins each has.
    pub fn members_with_pins(&self) -> Vec<FormerMember> {
        let former = |member: &Member| FormerMember {
            node: member.id,
            name: member.spec.name.clone(),
            role: member.spec.role,
            zone: member.spec.zone.clone(),
            pins: self.holding_count(member.id) as u64,
        };
        self.members.values().map(former).collect()
    }

    fn left_behind(&self) -> LeftBehind {
        let mut left = LeftBehind {
            members: self.members_with_pins(),
            files: self.restored_files(),
            sites: self
                .records()
                .after(TableId::SITES, "")
                .filter(|row| {
                    let key = |site: Site| self.records().get(TableId::SITE_KEYS, &site.id);
                    Site::decode(row).and_then(key).is_none()
                })
                .map(|row| row.key.clone())
                .collect(),
            ..LeftBehind::default()
        };
        for pin in self.pins.values().map(SharedPin::read) {
            self.note_left_behind(&pin, &mut left);
        }
        left
    }

    fn note_left_behind(&self, pin: &Pin, left: &mut LeftBehind) {
        let (claims, _) = self.claims_of(pin, usize::MAX);
        for claim in &claims {
            if let Owner::Node(node) = claim.owner {
                *left.owners.entry(node).or_default() += 1;
            }
        }
        let is_users = claims.iter().any(|claim| !claim.owner.is_internal());
        if is_users && !self.has_intact_copy(&pin.spec.cid) {
            left.uncopied_count += 1;
            if left.uncopied.len() < ROOTS_NAMED {
                left.uncopied.push(pin.spec.cid.public());
            }
        }
        if claims.iter().any(|claim| !claim.constraint.nodes.is_empty()) {
            left.bound_count += 1;
            if left.bound.len() < ROOTS_NAMED {
                left.bound.push(pin.spec.cid.public());
            }
        }
    }
}
