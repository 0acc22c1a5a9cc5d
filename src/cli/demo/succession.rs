//! Step 6: a master is lost for good, and the cluster makes a worker a master in its place.

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::{Liveness, RaftStanding, Role};
use ipfs_kit_core::ops::{
    ClusterConfigSet, ConfigSetRequest, NodeInfo, NodeList, Nothing, RolesDecided,
};
use ipfs_kit_core::role::decision::Why;
use ipfs_kit_core::setting::config::{NONE, master_floors};
use tokio::time::Instant;

use super::{CliError, LocalCluster, Report, SHAPE, Story};

/// How long a master has to be lost here; minutes by default, so that a restart costs nobody its role.
const REPLACE_AFTER: &str = "1s";

pub(super) async fn lose_a_master_for_good(
    story: &Story,
    cluster: &mut LocalCluster,
    report: &mut Report,
) -> Result<(), CliError> {
    // All nodes share one machine: if it is slow or small, that must not keep every worker from the role.
    let floors = master_floors().map(|floor| (floor, NONE));
    let values = floors.chain([("masters.replace_after", REPLACE_AFTER)]);
    let values = values.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    let request = ConfigSetRequest { values, base: None };
    cluster.any_master()?.run::<ClusterConfigSet>(&request).await?;
    let list = cluster.members().await?;
    let is_follower = |at: &usize| {
        let name = &cluster.nodes()[*at].name;
        list.items.iter().any(|n| n.name == *name && n.role == Role::Master && !n.leader)
    };
    let Some(at) = cluster.running().find(is_follower) else {
        return Err(CliError::new(Code::Verify, "no running master is a follower"));
    };
    let name = cluster.nodes()[at].name.clone();
    let lost = list.items.iter().find(|node| node.name == name).map(|node| node.node);
    story.say(&format!("kill -9 {name}, a master, which never comes back"));
    let begun = Instant::now();
    cluster.kill(at).await?;
    let masters = SHAPE.iter().filter(|(_, role)| *role == Role::Master).count();
    cluster
        .reach("a worker replaces the lost master", |list| voters_beside(list, lost) == masters)
        .await?;
    report.promotion_ms = begun.elapsed().as_millis() as u64;

    let history = cluster.any_master()?.run::<RolesDecided>(&Nothing {}).await?;
    let is_of_it = |why: &Why| matches!(why, Why::Replaces { lost: of, .. } if Some(*of) == lost);
    let decision = history.items.iter().find(|decision| is_of_it(&decision.why));
    let decision = decision.ok_or_else(|| {
        CliError::new(Code::Verify, "the cluster has no record of why the role changed")
    })?;
    report.promoted = name_of(&cluster.members().await?, decision.node);
    story.say(&format!(
        "{} is a master after {} ms, because {}",
        report.promoted, report.promotion_ms, decision.reason
    ));
    Ok(())
}

fn voters_beside(list: &NodeList, lost: Option<NodeId>) -> usize {
    let votes = |n: &&NodeInfo| {
        Some(n.node) != lost
            && n.role == Role::Master
            && n.raft == RaftStanding::Voter
            && n.liveness == Liveness::Alive
    };
    list.items.iter().filter(votes).count()
}

fn name_of(list: &NodeList, node: NodeId) -> String {
    list.items
        .iter()
        .find(|info| info.node == node)
        .map(|info| info.name.clone())
        .unwrap_or_default()
}
