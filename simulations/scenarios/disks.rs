//! A holder's disk is wiped. It stays up, raises an alert and fetches its replicas again; then the disk is replaced.

use super::{client, convergence, jumps, story};
use crate::checkers::{alerts, at_rest, last};
use crate::cluster::Cluster;
use crate::content::Content;
use crate::stage::{Broken, Stage};

/// No user draws content with this number.
const CONTENT: u64 = 900_000;
const REPAIR_MS: u64 = 30_000;

/// The cluster must be at rest, and have two replicas of everything.
pub async fn wipe(stage: &mut Stage) -> Result<(), Broken> {
    let (cluster, reader) = (stage.cluster.clone(), stage.cluster.borrow().reader());
    let root =
        story::add_content(stage, reader, Content::of_crumbs(stage.seed, CONTENT, 20)).await?;
    stage.until("rest before the wipe", convergence::REST_MS, at_rest).await?;
    let holder = |cluster: &Cluster| {
        let node =
            jumps::on_leader(cluster, |state| state.pins().get(&root)?.read().pinned_on().next())?;
        let host = node.and_then(|node| cluster.host_of(node)).ok_or("nobody holds it")?;
        Ok((host, cluster.machine(host).handle().ok_or("its holder is down")?.blocks().clone()))
    };
    let (host, blocks) = stage.until("a holder", REPAIR_MS, holder).await?;
    stage.tell(&format!("a disk of {host} is wiped"));
    let disk = cluster.borrow().world.host(host).disk.clone();
    let unusable =
        |error: ipfs_kit_store::disk::DiskError| Broken::new("SETUP-1", error.to_string());
    disk.wipe_dir().map_err(unusable)?;
    let repaired = |_: &Cluster| {
        blocks.dir_failure().ok_or("it has not noticed")?;
        last::keys_below(&blocks, &root)
    };
    stage.until("the replica is fetched again", REPAIR_MS, repaired).await?;
    stage
        .until_every(1_000, "the alert is raised", convergence::REST_MS, alerts::match_faults)
        .await?;
    stage.until("rest without the disk", convergence::REST_MS, at_rest).await?;
    disk.replace_dir().map_err(unusable)?;
    stage.step().await?;
    stage.until("rest with a new disk", convergence::REST_MS, at_rest).await?;
    client::read_back(stage, reader, &root).await
}
