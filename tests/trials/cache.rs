//! A disk tier at its bound under constant reading. The reader holds pins as well, gets more of them among what it has
//! cached, and is killed now and then. The tier's files never take more than the bound, and no pinned block goes.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ipfs_kit_actors::content::tiers::FOLDER;
use ipfs_kit_cli::local_cluster::{LocalCluster, Timing};
use ipfs_kit_cli::task::watch::patiently;
use ipfs_kit_client::Client;
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    CacheEvict, CacheEvictRequest, CacheStats, CidRequest, Nothing, PinAdd, PinAddRequest,
    PinStatus, PinStatusKind, StoreGc,
};
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::cluster::{File, plain, start, up, with_cluster};
use crate::program::{self, Build};
use crate::read::read_file;
use crate::rng::Rng;

const MAX_BYTES: u64 = 32 << 20;
/// Together about five times the bound.
const FILES: u64 = 160;
/// Each begins with a new pin and ends with a kill.
const ROUNDS: u32 = 6;
/// Between two looks at the tier's folder, or at a pin.
const LOOK: Duration = Duration::from_millis(5);
/// How long a copy may take.
const WITHIN: Duration = Duration::from_secs(90);
const HOLDER: usize = 0;
const READER: usize = 1;

/// What a run does.
#[derive(clap::Args)]
pub struct Plan {
    /// For how long
    #[arg(long, default_value_t = 180)]
    seconds: u64,
    /// What is drawn follows from it
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Tries this binary instead of building one
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

/// Says whether everything held.
pub async fn run(plan: Plan) -> Result<bool> {
    let program = program::find(Build::Plain, plan.binary.clone())?;
    with_cluster(program, async |cluster| rounds(&plan, cluster).await).await?;
    Ok(true)
}

async fn rounds(plan: &Plan, cluster: &mut LocalCluster) -> Result<()> {
    let mut rng = Rng::new(plan.seed, "cache");
    let files = prepare(cluster, &mut rng).await?;
    let folder = cluster.nodes()[READER].folder().join(FOLDER);
    let pinned = &files[..ROUNDS as usize];
    for (round, (cid, _)) in (1..).zip(pinned) {
        let client = cluster.client(READER).map_err(plain)?;
        pin_on_both(&client, cid).await?;
        let until = Instant::now() + Duration::from_secs(plan.seconds) / ROUNDS;
        let ((looks, most_bytes), read_bytes) =
            tokio::try_join!(watch(&folder, until), read(&client, &files, &mut rng, until))?;
        let disk = client.run::<CacheStats>(&Nothing {}).await?.tiers[Tier::Disk as usize];
        cluster.kill(READER).await.map_err(plain)?;
        let evictions = disk.held.context("the disk tier has no figures")?.evictions;
        println!(
            "round {round}: {} MiB read, {} hits and {evictions} evictions on disk; in {looks} looks at most {most_bytes} of {MAX_BYTES} bytes",
            read_bytes >> 20,
            disk.hits
        );
        ensure!(evictions > 0 && disk.hits > 0, "the disk tier was not put to the test");
        up(cluster, READER).await?;
    }
    // Now nothing but the reader's own store can serve them.
    cluster.kill(HOLDER).await.map_err(plain)?;
    let client = cluster.client(READER).map_err(plain)?;
    client.run::<CacheEvict>(&CacheEvictRequest { all: true, ..Default::default() }).await?;
    patiently::<StoreGc>(&client, &Nothing {}).await.map_err(plain)?;
    for (cid, bytes) in pinned {
        ensure!(read_file(&client, &cid.to_string()).await? == *bytes, "{cid} has other bytes");
    }
    println!("never over its bound, and all {ROUNDS} pins are whole");
    Ok(())
}

/// The holder is alone while it adds, so that the reader gets no copies.
async fn prepare(cluster: &mut LocalCluster, rng: &mut Rng) -> Result<Vec<File>> {
    cluster.set("cache.max", "8MiB");
    cluster.set("cache.disk_max", &format!("{MAX_BYTES}B"));
    start(cluster, &[("holder", Role::Master)], Timing::Relaxed).await?;
    let (client, path) = (cluster.client(HOLDER).map_err(plain)?, cluster.path().join("input"));
    let mut files = Vec::new();
    for number in 0..FILES {
        let len_bytes = rng.within(16..=if number % 2 == 0 { 4 << 20 } else { 64 << 10 });
        let bytes = rng.bytes(len_bytes);
        std::fs::write(&path, &bytes)?;
        let request = json!({ "path": path, "replicas_min": 1, "replicas_max": 1 });
        let added = client.call("add", &request).await?;
        files.push((added["root"].as_str().context("an add has a root")?.parse()?, bytes));
    }
    start(cluster, &[("reader", Role::Worker)], Timing::Relaxed).await?;
    Ok(files)
}

async fn pin_on_both(client: &Client, cid: &Cid) -> Result<()> {
    let both = PinAddRequest { replicas_max: Some(2), ..PinAddRequest::of(cid.clone()) };
    let (begun, request) = (Instant::now(), CidRequest { cid: cid.clone() });
    let mut pin = patiently::<PinAdd>(client, &both).await.map_err(plain)?;
    while pin.status != PinStatusKind::Pinned || pin.replicas.len() < 2 {
        ensure!(begun.elapsed() < WITHIN, "the reader makes no copy: {pin:?}");
        sleep(LOOK).await;
        pin = patiently::<PinStatus>(client, &request).await.map_err(plain)?;
    }
    Ok(())
}

/// Reads and compares files, the first ones most often; how many bytes.
async fn read(client: &Client, files: &[File], rng: &mut Rng, until: Instant) -> Result<usize> {
    let mut read_bytes = 0;
    while Instant::now() < until {
        let among = rng.within(0..=FILES - 1);
        let (cid, bytes) = &files[rng.within(0..=among) as usize];
        ensure!(read_file(client, &cid.to_string()).await? == *bytes, "{cid} has other bytes");
        read_bytes += bytes.len();
    }
    Ok(read_bytes)
}

/// Asks the file system, not the node: how often, and the most that the files took.
async fn watch(folder: &Path, until: Instant) -> Result<(u64, u64)> {
    let (mut looks, mut most_bytes) = (0, 0);
    while Instant::now() < until {
        most_bytes = most_bytes.max(taken_bytes(folder)?);
        ensure!(most_bytes <= MAX_BYTES, "the disk tier takes {most_bytes} bytes");
        looks += 1;
        sleep(LOOK).await;
    }
    Ok((looks, most_bytes))
}

fn taken_bytes(folder: &Path) -> std::io::Result<u64> {
    if !folder.try_exists()? {
        return Ok(0);
    }
    // All names first: the files that are still there afterwards were there at the same time.
    let names = std::fs::read_dir(folder)?.collect::<Result<Vec<_>, _>>()?;
    let sizes = names.iter().map(|name| match name.metadata() {
        Ok(file) => Ok(file.len().max(file.blocks() * 512)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(0),
        Err(error) => Err(error),
    });
    sizes.sum()
}
