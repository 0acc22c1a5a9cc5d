//! What a member costs while nothing happens, in clusters of more and more members.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ipfs_kit_cli::local_cluster::{LocalCluster, Timing};
use ipfs_kit_client::pipe::BlockingWriter;
use ipfs_kit_client::{Error, Unsent};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{Ack, AddOptions};
use ipfs_kit_launcher::{cpu_seconds, resident_bytes};
use tokio::time::Instant;

use crate::cluster::{plain, with_cluster};
use crate::content::write_small;
use crate::program::{self, Build};
use crate::read::read_file;

const MASTERS: usize = 3;
/// How long connections that were made for the joins last, and a little more.
const SETTLE: Duration = Duration::from_secs(70);
/// For how long the cost is measured.
const WINDOW: Duration = Duration::from_secs(20);
/// How much more a worker may cost in the largest cluster than in one of half its size.
const GROWTH_MAX: f64 = 1.1;
/// Bars for the largest cluster: bytes a second, milliseconds of processor time a second of a worker and of the leader,
/// sockets and megabytes of a worker, and milliseconds until a file comes from a member that was never spoken to.
const MOST: [f64; 6] = [3_500.0, 2.5, 15.0, 40.0, 28.0, 50.0];

/// What a run does.
#[derive(clap::Args)]
pub struct Plan {
    /// How many members each cluster has
    #[arg(long, value_delimiter = ',', default_value = "7,20,50,100")]
    sizes: Vec<usize>,
    /// Tries this binary instead of building one
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

/// What each column of the table shows.
const COLUMNS: [&str; 6] =
    ["bytes/s", "worker ms/s", "leader ms/s", "sockets", "worker MB", "first ms"];

/// Prints the table; says whether the largest cluster is within the bars.
pub async fn run(plan: Plan) -> Result<bool> {
    ensure!(plan.sizes.iter().all(|size| *size > MASTERS + 1), "a cluster needs two workers");
    ensure!(
        plan.sizes.is_sorted_by(|one, next| one < next),
        "each cluster grows out of the one before: name smaller ones first"
    );
    let program = program::find(Build::Plain, plan.binary.clone())?;
    let rows = with_cluster(program, async |cluster| table(cluster, &plan.sizes).await).await?;
    Ok(judge(&rows))
}

async fn table(cluster: &mut LocalCluster, sizes: &[usize]) -> Result<Vec<[f64; 6]>> {
    println!("{:>8}{}", "members", COLUMNS.map(|column| format!("{column:>13}")).concat());
    let mut rows: Vec<[f64; 6]> = Vec::new();
    for &size in sizes {
        grow(cluster, size).await?;
        tokio::time::sleep(SETTLE).await;
        let row = measure(cluster).await?;
        println!("{size:>8}{}", row.map(|value| format!("{value:>13.1}")).concat());
        rows.push(row);
    }
    Ok(rows)
}

fn judge(rows: &[[f64; 6]]) -> bool {
    println!("{:>8}{}", "at most", MOST.map(|value| format!("{value:>13.1}")).concat());
    let Some(last) = rows.last() else { return true };
    let mut held = last.iter().zip(MOST).all(|(value, most)| *value <= most);
    if let [.., before, last] = rows {
        for at in [0, 1, 3, 4] {
            let growth = last[at] / before[at];
            println!("{}: {growth:.2} times those of the cluster before", COLUMNS[at]);
            held &= growth <= GROWTH_MAX;
        }
    }
    println!("{}", if held { "within the bars" } else { "NOT within the bars" });
    held
}

async fn grow(cluster: &mut LocalCluster, size: usize) -> Result<()> {
    let name = |at: usize| match at < MASTERS {
        true => (format!("master-{}", at + 1), Role::Master),
        false => (format!("worker-{}", at + 1 - MASTERS), Role::Worker),
    };
    let more: Vec<(String, Role)> = (cluster.nodes().len()..size).map(name).collect();
    let more: Vec<(&str, Role)> = more.iter().map(|(name, role)| (name.as_str(), *role)).collect();
    cluster.start(&more, Timing::Relaxed, &mut |_| {}).await.map_err(plain)
}

/// What the processes have used so far: of each, in milliseconds.
fn processor_ms(processes: &[u32]) -> Result<Vec<f64>> {
    processes.iter().map(|process| Ok(cpu_seconds(*process)?.own * 1e3)).collect()
}

/// Bytes that came in over the loopback interface.
fn loopback_bytes() -> Result<f64> {
    let table = fs::read_to_string("/proc/net/dev")?;
    let row = table.lines().find_map(|line| line.trim().strip_prefix("lo:"));
    let bytes =
        row.and_then(|row| row.split_whitespace().next()).context("there is no loopback")?;
    Ok(bytes.parse()?)
}

fn sockets(process: u32) -> Result<f64> {
    let is_socket = |entry: std::io::Result<fs::DirEntry>| {
        let target = entry.and_then(|entry| fs::read_link(entry.path()));
        target.is_ok_and(|target| target.to_string_lossy().starts_with("socket:"))
    };
    let files = fs::read_dir(format!("/proc/{process}/fd"))?;
    Ok(files.filter_map(|file| is_socket(file).then_some(())).count() as f64)
}

async fn measure(cluster: &LocalCluster) -> Result<[f64; 6]> {
    let processes: Option<Vec<u32>> = cluster.nodes().iter().map(|node| node.process()).collect();
    let processes = processes.context("a node has ended")?;
    let (begun, bytes, used) = (Instant::now(), loopback_bytes()?, processor_ms(&processes)?);
    tokio::time::sleep(WINDOW).await;
    let (bytes, now) = (loopback_bytes()? - bytes, processor_ms(&processes)?);
    let seconds = begun.elapsed().as_secs_f64();
    let costs: Vec<f64> = now.iter().zip(&used).map(|(now, then)| (now - then) / seconds).collect();
    let (masters, workers) = costs.split_at(MASTERS);
    let mean = |values: &[f64]| values.iter().sum::<f64>() / values.len() as f64;
    let of_workers = |look: fn(u32) -> Result<f64>| {
        let values: Result<Vec<f64>> = processes[MASTERS..].iter().copied().map(look).collect();
        values.map(|values| mean(&values))
    };
    Ok([
        bytes / seconds / processes.len() as f64,
        mean(workers),
        // The leader has more to do than any other master.
        masters.iter().copied().fold(0.0, f64::max),
        of_workers(sockets)?,
        of_workers(|process| Ok(resident_bytes(process).context("a node has ended")? as f64))?
            / 1e6,
        first_fetch_ms(cluster).await?,
    ])
}

/// How long a small file takes to come from a worker to another one that never spoke to it.
async fn first_fetch_ms(cluster: &LocalCluster) -> Result<f64> {
    let workers = cluster.nodes().len() - MASTERS;
    let (one, other) = (MASTERS, MASTERS + workers / 2);
    let seed = cluster.nodes().len() as u64;
    let options = AddOptions {
        replicas_min: Some(1),
        replicas_max: Some(1),
        ack: Ack::Replicated,
        ..AddOptions::default()
    };
    let write =
        move |out: &mut BlockingWriter| write_small(seed, 1, out).map_err(Unsent::<Error>::from);
    let added = cluster.client(one).map_err(plain)?.add(&options, write, |_| {}).await;
    let (tree, ()) = added.map_err(plain)?;
    let reader = cluster.client(other).map_err(plain)?;
    let begun = Instant::now();
    read_file(&reader, &format!("{}/000000/000000000", tree.root)).await.map_err(plain)?;
    Ok(begun.elapsed().as_secs_f64() * 1e3)
}
