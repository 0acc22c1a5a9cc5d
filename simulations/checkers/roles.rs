//! Roles: one at a time on a node, and never a change that leaves the masters without a majority.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::role::Part;
use ipfs_kit_core::role::decision::Why;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_supervision::NodeView;

use super::violation;
use crate::cluster::Cluster;
use crate::cluster::node::Handle;

/// For so long a master that is down may pass for one that is there, in milliseconds: what is decided by then was
/// decided before anybody could know.
const UNNOTICED_MS: u64 = 10_000;

const RAFT: &str = "/node/consensus/raft";
const PLANNER: &str = "/node/role/cluster-ctl";
const INDEX: &str = "/node/role/index";
const FOLLOWER: &str = "/node/role/follow";

/// What has been seen of the masters.
#[derive(Debug, Default)]
pub(super) struct Roles {
    voters: BTreeSet<NodeId>,
    term: u64,
    up_ms: BTreeMap<NodeId, u64>,
    /// The leader's count of its membership changes, and who was up when it proposed the last one.
    proposals: u128,
    up_at_proposal: BTreeSet<NodeId>,
}

impl Roles {
    /// ROLE-2: no change of voters is proposed that leaves those who are up without a majority.
    ///
    /// A later leader has to commit the entries that it inherits, whoever has failed since they were proposed.
    pub(super) fn observe(&mut self, cluster: &Cluster, now_ms: u64, found: &mut Vec<Violation>) {
        for machine in cluster.machines().iter().filter(|machine| machine.handle().is_some()) {
            self.up_ms.extend(machine.node().map(|node| (node, now_ms)));
        }
        let Some(raft) = cluster.leader().and_then(|(_, leader)| leader.raft()) else { return };
        if raft.term < self.term {
            return;
        }
        let is_same_term = std::mem::replace(&mut self.term, raft.term) == raft.term;
        let proposals = std::mem::replace(&mut self.proposals, raft.membership_proposals);
        if is_same_term && proposals != self.proposals {
            self.up_at_proposal = self.up(now_ms);
        }
        let before = std::mem::replace(&mut self.voters, raft.voters.into_iter().collect());
        if self.had_majority(&before) && !self.had_majority(&self.voters) {
            let after = &self.voters;
            let detail = format!("the voters {before:?} became {after:?}, most of whom were down");
            found.push(violation("ROLE-2", detail));
        }
        if !is_same_term {
            // A new leader may have proposed already.
            self.up_at_proposal = self.up(now_ms);
        }
    }

    fn up(&self, now_ms: u64) -> BTreeSet<NodeId> {
        let up = self.up_ms.iter().filter(|(_, up_ms)| *up_ms + UNNOTICED_MS >= now_ms);
        up.map(|(node, _)| *node).collect()
    }

    fn had_majority(&self, voters: &BTreeSet<NodeId>) -> bool {
        voters.intersection(&self.up_at_proposal).count() > voters.len() / 2
    }
}

/// ROLE-4: what the cluster decides by itself is a cooldown apart, unless it makes an even number of masters odd.
pub(super) fn cooled_down(state: &ClusterState, cooldown_ms: u64) -> Option<Violation> {
    let all = state.decisions()?.all().iter().rev();
    let mut automatic = all.filter(|decided| !matches!(decided.decision.why, Why::Asked { .. }));
    let (last, before) = (automatic.next()?, automatic.next()?);
    let makes_odd = matches!(last.decision.why, Why::Fills { masters, .. } if masters % 2 == 0);
    let apart_ms = last.at_ms - before.at_ms;
    (!makes_odd && apart_ms < cooldown_ms).then(|| {
        let (last, before) = (last.decision.node, before.decision.node);
        violation("ROLE-4", format!("{last} was made a master {apart_ms} ms after {before}"))
    })
}

/// ROLE-1: no node has parts of two roles: where the planner is, Raft is, and every part is there once.
pub(super) fn one_role(name: &str, nodes: &[&NodeView], found: &mut Vec<Violation>) {
    let mut paths = BTreeSet::new();
    for node in nodes {
        let path = node.path.to_string();
        if paths.contains(&path) {
            found.push(violation("ROLE-1", format!("{name}{path} is there twice")));
        }
        paths.insert(path);
    }
    if paths.contains(PLANNER) && !paths.contains(RAFT) {
        found.push(violation("ROLE-1", format!("{name} plans as a master and has no raft")));
    }
}

/// Whether a node does what its role is, and nothing else.
pub(super) fn plays(name: &str, handle: &Handle, role: Role) -> Result<(), String> {
    let alive: Vec<String> = handle.tree().alive().iter().map(ToString::to_string).collect();
    for (is_due, path) in [
        (Part::Consensus.is_in(role), RAFT),
        (Part::ClusterCtl.is_in(role), PLANNER),
        (Part::Index.is_in(role), INDEX),
        (true, FOLLOWER),
    ] {
        let is_there = alive.iter().any(|alive| alive == path);
        if is_there != is_due {
            let verb = if is_there { "has" } else { "lacks" };
            return Err(format!("{name} is a {role} and {verb} {path}"));
        }
    }
    Ok(())
}
