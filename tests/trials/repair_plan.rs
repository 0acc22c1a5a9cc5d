//! A worker is killed while `transfer.repair_max` limits repair. The time until every pin has its replicas again must be
//! within 25 % of what `ipfs-kit-sim plan` answers for the output of `cluster describe`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ipfs_kit_cli::local_cluster::{LocalCluster, Timing};
use ipfs_kit_client::Client;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{ClusterConfigSet, ConfigSetRequest, PinInfo};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_launcher::stdout_of;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::cluster::{command_on, fill, plain, start, up, with_cluster};
use crate::program::{self, Build};
use crate::rest::{all_pins, rest};
use crate::rng::Rng;

const SHAPE: [(&str, Role); 4] = [
    ("master-1", Role::Master),
    ("worker-1", Role::Worker),
    ("worker-2", Role::Worker),
    ("worker-3", Role::Worker),
];
const REPLICAS: usize = 2;
/// Enough that the real placement and the plan's, which has other CIDs, differ by only a few percent.
const PINS: u64 = 800;
const FILE_BYTES_MEAN: u64 = 256 << 10;
/// The limit is set so that the transfers take about this long.
const TRANSFER_SECONDS: u64 = 40;
const REPAIR_MAX: &str = "IPFS_KIT_TRANSFER_REPAIR_MAX";
const TOLERANCE: f64 = 0.25;
/// Between two listings of all pins.
const LOOK: Duration = Duration::from_millis(500);
/// How long any phase may take.
const WITHIN: Duration = Duration::from_secs(180);

/// What a run does.
#[derive(clap::Args)]
pub struct Plan {
    /// The binary of the simulator
    #[arg(long, value_name = "FILE")]
    sim: PathBuf,
    /// Determines the content
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Tries this binary instead of building one
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

/// Says whether everything held.
pub async fn run(plan: Plan) -> Result<bool> {
    ensure!(plan.sim.is_file(), "{} is not a file", plan.sim.display());
    let program = program::find(Build::Plain, plan.binary.clone())?;
    with_cluster(program, async |cluster| trial(&plan, cluster).await).await?;
    Ok(true)
}

async fn trial(plan: &Plan, cluster: &mut LocalCluster) -> Result<()> {
    // The plan waits for the whole lease, but a killed process is noticed after two heartbeats.
    cluster.set("cluster.lease", "4s");
    // The index would add pins of its own.
    cluster.set("index.flush", "0s");
    start(cluster, &SHAPE, Timing::Relaxed).await?;
    let master = cluster.any_master().map_err(plain)?;
    let sizes = FILE_BYTES_MEAN / 2..=FILE_BYTES_MEAN * 3 / 2;
    fill(&master, PINS, sizes, &mut Rng::new(plan.seed, "repair-plan")).await?;
    rest(cluster, WITHIN).await?;

    // Each surviving worker lacks a third of the pins. The limit comes only now, because it slows second replicas too.
    let repair_max = format!("{}B", PINS * FILE_BYTES_MEAN / 3 / TRANSFER_SECONDS);
    cluster.set_variable(REPAIR_MAX, &repair_max);
    for worker in 1..SHAPE.len() {
        cluster.stop(worker).await;
        up(cluster, worker).await?;
    }
    let is_up = cluster.reach("no member is away", |list| list.items.iter().all(|it| !it.away));
    is_up.await.map_err(plain)?;
    rest(cluster, WITHIN).await?;
    let values = [("members.repair_grace".to_owned(), "2s".to_owned())].into();
    master.run::<ClusterConfigSet>(&ConfigSetRequest { values, base: None }).await?;

    let (name, planned_s) = planned_loss(cluster, &plan.sim.canonicalize()?, &repair_max)?;
    let victim = cluster.find(&name).with_context(|| format!("the plan loses {name:?}"))?;
    let killed = Instant::now();
    cluster.kill(victim).await.map_err(plain)?;
    wait_for_repair(&master, &name).await?;
    let measured_s = killed.elapsed().as_secs_f64();
    let error = (planned_s - measured_s) / measured_s;
    println!(
        "repair after losing {name}: measured {measured_s:.1} s, planned {planned_s:.1} s ({:+.1} %)",
        error * 100.0
    );
    ensure!(error.abs() <= TOLERANCE, "the plan is off by more than {} %", TOLERANCE * 100.0);
    Ok(())
}

/// The member whose loss the plan answers for by default, and the seconds until it is repaired.
fn planned_loss(cluster: &LocalCluster, sim: &Path, repair_max: &str) -> Result<(String, f64)> {
    // It runs with a worker's configuration, from which it takes the limit.
    let mut describe = command_on(cluster, 1);
    describe.args(["cluster", "describe"]);
    let description = stdout_of(describe.env(REPAIR_MAX, repair_max))?;
    print!("{description}");
    let file = cluster.path().join("description.yaml");
    std::fs::write(&file, description)?;
    let answers = stdout_of(Command::new(sim).arg("plan").arg(&file).arg("--json"))?;
    let answers: Value = serde_json::from_str(&answers).context("the plan is not JSON")?;
    let loss = &answers["losses"][0];
    println!("{loss}");
    let found = loss["name"].as_str().zip(loss["time_ms"].as_f64());
    let (name, time_ms) = found.with_context(|| format!("the plan has no repair: {answers}"))?;
    Ok((name.to_owned(), time_ms / 1_000.0))
}

async fn wait_for_repair(client: &Client, lost: &str) -> Result<()> {
    let until = Instant::now() + WITHIN;
    let lacks_replicas = |pin: &&PinInfo| {
        let complete = pin.replicas.iter().filter(|it| it.state == ReplicaState::Pinned);
        complete.filter(|it| it.name != lost).count() < REPLICAS
    };
    loop {
        let pins = all_pins(client).await?;
        ensure!(pins.len() as u64 == PINS, "{} of {PINS} pins are listed", pins.len());
        let left = pins.iter().filter(lacks_replicas).count();
        if left == 0 {
            return Ok(());
        }
        ensure!(Instant::now() < until, "{left} pins are not repaired in time");
        sleep(LOOK).await;
    }
}
