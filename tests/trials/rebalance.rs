//! A fourth worker joins a cluster with many pins, and the leader is killed while they are rebalanced. Every worker must
//! end within 10 % of its share, and no pin may ever have fewer complete replicas than it had.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_cli::local_cluster::{LocalCluster, SHAPE, Timing};
use ipfs_kit_cli::task::watch::patiently;
use ipfs_kit_client::Client;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    ClusterConfigSet, ClusterRebalancePlan, ClusterRebalanceStart, ClusterRebalanceStatus,
    ConfigSetRequest, Nothing, PinInfo, StoreGc,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::rebalance::rows::{RebalanceRun, RebalanceState};
use tokio::time::{Instant, sleep};

use crate::cluster::{AT_ONCE, File, command_on, fill, plain, start, up, with_cluster};
use crate::kill::Kill;
use crate::program::{self, Build};
use crate::read::read_file;
use crate::rest::{all_pins, rest};
use crate::rng::Rng;

const REPLICAS: usize = 2;
const FILE_BYTES_MAX: u64 = 32 << 10;
/// The bandwidth is set so that the moves take this long.
const RUN_SECONDS: u64 = 20;
/// Between two looks at the run and at all pins.
const LOOK: Duration = Duration::from_millis(250);
/// How long any phase may take.
const WITHIN: Duration = Duration::from_secs(300);
/// A node that is never killed.
const LEECHER: usize = SHAPE.len() - 1;

/// What a run does.
#[derive(clap::Args)]
pub struct Plan {
    /// How many pins there are before the worker joins
    #[arg(long, default_value_t = 2_000)]
    pins: u64,
    /// Determines the content
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Tries this binary instead of building one
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

/// Says whether everything held.
pub async fn run(plan: Plan) -> Result<bool> {
    let program = program::find(Build::Plain, plan.binary.clone())?;
    with_cluster(program, async |cluster| trial(&plan, cluster).await).await?;
    Ok(true)
}

async fn trial(plan: &Plan, cluster: &mut LocalCluster) -> Result<()> {
    let mut rng = Rng::new(plan.seed, "rebalance");
    start(cluster, &SHAPE, Timing::Relaxed).await?;
    let master = cluster.any_master().map_err(plain)?;
    let files = fill(&master, plan.pins, 64..=FILE_BYTES_MAX, &mut rng).await?;
    start(cluster, &[("worker-4", Role::Worker)], Timing::Relaxed).await?;
    rest(cluster, WITHIN).await?;

    command(cluster, &["cluster", "rebalance", "plan"])?;
    let planned = master.run::<ClusterRebalancePlan>(&Nothing {}).await?.total;
    let bandwidth = format!("{}B", (planned.bytes / RUN_SECONDS).max(1));
    let values = [("rebalance.bandwidth".to_owned(), bandwidth)].into();
    master.run::<ClusterConfigSet>(&ConfigSetRequest { values, base: None }).await?;
    master.run::<ClusterRebalanceStart>(&Nothing {}).await?;

    let client = cluster.client(LEECHER).map_err(plain)?;
    let midway = watch(&client, &files, |run| run.moved_bytes >= planned.bytes / 3).await?;
    ensure!(midway.is_running(), "the run ended before the kill: {midway:?}");
    let leader = *Kill::Leader.victims(cluster, &mut rng).await.first().context("no node runs")?;
    ensure!(cluster.nodes()[leader].role == Role::Master, "the leader is not known");
    cluster.kill(leader).await.map_err(plain)?;
    println!("the leader is killed after {} of {} moves", midway.moved_replicas, planned.replicas);
    let run = watch(&client, &files, |_| false).await?;
    ensure!((run.number, run.state) == (1, RebalanceState::Finished), "it ended as {run:?}");
    ensure!(run.moved_bytes * 10 <= planned.bytes * 13, "{run:?} moved more than {planned:?}");

    up(cluster, leader).await?;
    let pins = rest(cluster, WITHIN).await?;
    check_shares(&pins, &files)?;
    command(cluster, &["cluster", "rebalance", "status"])?;
    let (root, _) = files.first().context("there are no pins")?;
    command(cluster, &["pin", "explain", &root.to_string()])?;
    read_back(cluster, &files).await
}

/// Runs a command on the first master, and lets it print.
fn command(cluster: &LocalCluster, words: &[&str]) -> Result<()> {
    let status = command_on(cluster, 0).args(words).status()?;
    ensure!(status.success(), "{} failed", words.join(" "));
    Ok(())
}

/// Returns the run once it has ended or `is_far_enough`. Meanwhile every pin must keep its complete replicas.
async fn watch(
    client: &Client,
    files: &[File],
    is_far_enough: impl Fn(&RebalanceRun) -> bool,
) -> Result<RebalanceRun> {
    let until = Instant::now() + WITHIN;
    // The index has pins of its own, which come and go.
    let roots: BTreeSet<&Cid> = files.iter().map(|(cid, _)| cid).collect();
    loop {
        let status = patiently::<ClusterRebalanceStatus>(client, &Nothing {}).await;
        let status = status.map_err(plain)?;
        let run = status.run.context("the run has disappeared")?;
        if !run.is_running() || is_far_enough(&run) {
            return Ok(run);
        }
        for pin in all_pins(client).await?.iter().filter(|pin| roots.contains(&pin.cid)) {
            let complete = pin.replicas.iter().filter(|it| it.state == ReplicaState::Pinned);
            ensure!(complete.count() >= REPLICAS, "a pin lacks replicas: {pin:?}");
        }
        ensure!(Instant::now() < until, "the run takes too long: {status:?}");
        sleep(LOOK).await;
    }
}

/// Counts the workers' bytes from the listing and the files, not from what rebalancing reports.
fn check_shares(pins: &[PinInfo], files: &[File]) -> Result<()> {
    let pins: BTreeMap<&Cid, &PinInfo> = pins.iter().map(|pin| (&pin.cid, pin)).collect();
    let mut loads: BTreeMap<&str, u64> = BTreeMap::new();
    for (cid, bytes) in files {
        for replica in &pins.get(cid).with_context(|| format!("{cid} is not pinned"))?.replicas {
            *loads.entry(replica.name.as_str()).or_default() += bytes.len() as u64;
        }
    }
    ensure!(loads.len() == 4, "the holders are not the four workers: {loads:?}");
    let share = loads.values().sum::<u64>() / 4;
    for (name, load) in loads {
        println!("{name} holds {:.1} % of its share", load as f64 * 100.0 / share as f64);
        ensure!(load.abs_diff(share) * 10 <= share, "{name} is not within 10 % of its share");
    }
    Ok(())
}

/// Reads every file after garbage collection has deleted the released replicas.
async fn read_back(cluster: &LocalCluster, files: &[File]) -> Result<()> {
    for at in cluster.running() {
        let client = cluster.client(at).map_err(plain)?;
        patiently::<StoreGc>(&client, &Nothing {}).await.map_err(plain)?;
    }
    let client = &cluster.client(LEECHER).map_err(plain)?;
    let reads = stream::iter(files).map(|(cid, bytes)| async move {
        ensure!(read_file(client, &cid.to_string()).await? == *bytes, "{cid} has other bytes");
        anyhow::Ok(())
    });
    reads.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
    println!("all {} files read back intact", files.len());
    Ok(())
}
