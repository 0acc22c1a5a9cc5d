//! Whether this node is worth sending work to: the facts; core judges them.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::health::{ClusterFacts, Facts, NodeHealth, RaftFacts, judge};
use ipfs_kit_core::member::{Member, Role};
use ipfs_kit_core::ops::{self, Handles, Nothing};
use ipfs_kit_core::restart::Importance;
use ipfs_kit_supervision::{NodeView, Snapshot, State};

use crate::{Caller, Context};

pub fn judge_health(ctx: &Context, tree: &Snapshot) -> NodeHealth {
    judge(&Facts { cluster: Some(cluster_facts(ctx)), ..local_facts(ctx, tree) })
}

pub fn local_facts(ctx: &Context, tree: &Snapshot) -> Facts {
    Facts {
        live: tree.health().live,
        down: down(tree),
        busy: busy(tree),
        disk_trouble: ctx.blocks.trouble().is_some(),
        cluster: None,
    }
}

fn cluster_facts(ctx: &Context) -> ClusterFacts {
    let cluster = &ctx.cluster;
    let session = cluster.session.read(|session| *session);
    let index = cluster.view.read(|view| view.index());
    let is_master = ctx.role.read(|role| *role) == Role::Master;
    let raft = is_master.then(|| {
        // A leaving master is removed from Raft first; from then on its session shows whether a leader exists.
        let is_dropped = cluster
            .view
            .read(|view| view.members().get(&cluster.node).is_some_and(Member::has_left_raft));
        let writing = cluster.consensus.writing.read(|writing| *writing);
        cluster.consensus.status.read(|status| RaftFacts {
            running: status.running,
            has_leader: status.leader.is_some() || is_dropped,
            commit: status.commit,
            applied: status.applied,
            writing_ms: writing.map_or(0, |now| now.since.elapsed().as_millis() as u64),
            disk_full: writing.is_some_and(|writing| writing.disk_full),
        })
    });
    ClusterFacts {
        session_ms_ago: session.map(|session| session.at.elapsed().as_millis() as u64),
        lease_ms: cluster.lease.as_millis() as u64,
        behind: session.map_or(0, |session| session.index.saturating_sub(index)),
        raft,
    }
}

impl Handles<ops::Health, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<NodeHealth, Failure> {
        Ok(judge_health(self, &self.tree.snapshot()))
    }
}

/// Essential parts that should run and don't.
fn down(tree: &Snapshot) -> Vec<(String, String)> {
    let is_down = |node: &&&NodeView| {
        node.importance == Importance::Essential
            && !matches!(node.state, State::Running | State::Stopped)
    };
    let nodes = tree.nodes();
    let down = nodes.iter().filter(is_down);
    down.map(|node| (node.path.to_string(), node.state.as_str().to_owned())).collect()
}

/// The actor whose handler has held the thread longest.
pub fn busy(tree: &Snapshot) -> Option<(String, u64)> {
    let nodes = tree.nodes();
    let holding = nodes.iter().filter_map(|node| {
        let current = node.current.as_ref().filter(|current| !current.awaiting)?;
        Some((node.path.to_string(), current.age_us / 1000))
    });
    holding.max_by_key(|(_, held_ms)| *held_ms)
}
