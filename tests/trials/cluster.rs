//! The steps that trials share: creating a cluster, starting its nodes, filling it and stopping it.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use anyhow::{Result, anyhow};
use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_cli::error::CliError;
use ipfs_kit_cli::local_cluster::{Addresses, LocalCluster, Timing};
use ipfs_kit_cli::output::Format;
use ipfs_kit_client::Client;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{Ack, AddOptions};

use crate::ledger::Ledger;
use crate::rng::Rng;

/// Adds or reads in progress.
pub const AT_ONCE: usize = 16;

/// A root and its content.
pub type File = (Cid, Vec<u8>);

/// Runs a trial on a new cluster without nodes, and stops the cluster.
pub async fn with_cluster<T>(
    program: PathBuf,
    trial: impl AsyncFnOnce(&mut LocalCluster) -> Result<T>,
) -> Result<T> {
    let mut cluster = LocalCluster::of(program, Addresses::Fixed).map_err(plain)?;
    let outcome = trial(&mut cluster).await;
    end(&mut cluster, outcome.is_ok()).await;
    outcome
}

/// As [`with_cluster`], with a ledger in which an error counts as a loss. Returns whether nothing was lost.
pub async fn with_ledger(
    program: PathBuf,
    seed: u64,
    trial: impl AsyncFnOnce(&mut LocalCluster, &Arc<Ledger>) -> Result<()>,
) -> Result<bool> {
    let mut cluster = LocalCluster::of(program, Addresses::Fixed).map_err(plain)?;
    println!("seed {seed}, folders in {}", cluster.path().display());
    let ledger = Arc::new(Ledger::default());
    let outcome = trial(&mut cluster, &ledger).await;
    if let Err(error) = &outcome {
        ledger.lose(format!("{error:#}"));
    }
    let (losses, answered, unanswered) = {
        let ledger = ledger.open();
        (ledger.losses.clone(), ledger.answered, ledger.unanswered)
    };
    for loss in &losses {
        println!("LOST: {loss}");
    }
    println!("{answered} requests answered, {unanswered} not, {} losses", losses.len());
    end(&mut cluster, losses.is_empty()).await;
    Ok(losses.is_empty())
}

/// Stops the cluster. After a failure its folders stay, with the logs that errors point to.
pub async fn end(cluster: &mut LocalCluster, went_well: bool) {
    if went_well {
        cluster.discard().await;
    } else {
        println!("the folders are kept in {}", cluster.keep().display());
    }
}

/// Adds nodes, and prints the progress.
pub async fn start(
    cluster: &mut LocalCluster,
    shape: &[(&str, Role)],
    timing: Timing,
) -> Result<()> {
    cluster.start(shape, timing, &mut |line| println!("{line}")).await.map_err(plain)
}

/// Starts a node that is down, and waits until it answers.
pub async fn up(cluster: &mut LocalCluster, at: usize) -> Result<()> {
    cluster.spawn(at).map_err(plain)?;
    cluster.wait_ready(at).await.map_err(plain)
}

/// The binary on a node's data directory.
pub fn command_on(cluster: &LocalCluster, at: usize) -> Command {
    ipfs_kit_launcher::command(cluster.program(), cluster.nodes()[at].folder())
}

/// Adds random files with `sizes` in bytes, and waits for their replicas.
pub async fn fill(
    client: &Client,
    count: u64,
    sizes: RangeInclusive<u64>,
    rng: &mut Rng,
) -> Result<Vec<File>> {
    let options = &AddOptions { ack: Ack::Replicated, ..AddOptions::default() };
    let contents = (0..count).map(|_| {
        let len_bytes = rng.within(sizes.clone());
        rng.bytes(len_bytes)
    });
    let adds = stream::iter(contents).map(|bytes| async move {
        let added = client.add_bytes(options, bytes.clone()).await.map_err(plain)?;
        anyhow::Ok((added.root, bytes))
    });
    let files: Vec<File> = adds.buffer_unordered(AT_ONCE).try_collect().await?;
    println!("{} files are pinned", files.len());
    Ok(files)
}

/// An error of the command line as one line.
pub fn plain(error: impl Into<CliError>) -> anyhow::Error {
    anyhow!("{}", error.into().render(Format::Table).trim().replace('\n', " "))
}
