//! What becomes of a trial's cluster.

use ipfs_kit_cli::local_cluster::LocalCluster;

/// Stops the cluster. After a failure its folders stay, with the logs that errors point to.
pub async fn end(cluster: &mut LocalCluster, went_well: bool) {
    if went_well {
        cluster.discard().await;
    } else {
        println!("the folders are kept in {}", cluster.keep().display());
    }
}
