//! The rolling upgrade: a cluster of one program becomes one of the next, a node at a time, under load.
//!
//! On the way one node goes back to the program that it ran before, which must be possible until the last one is
//! upgraded.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use ipfs_kit_cli::local_cluster::{LocalCluster, Timing};
use ipfs_kit_core::level::Level;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{ClusterPrograms, Nothing, ProgramList};
use tokio::time::Instant;

use crate::cluster::{plain, start, up, with_ledger};
use crate::ledger::Ledger;
use crate::program::{self, Build};
use crate::rest::{LOOK, rest};
use crate::rng::Rng;
use crate::users::World;
use crate::verify::verify;

const SHAPE: [(&str, Role); 5] = [
    ("master-1", Role::Master),
    ("master-2", Role::Master),
    ("master-3", Role::Master),
    ("worker-1", Role::Worker),
    ("worker-2", Role::Worker),
];
/// How long the users work between two restarts.
const BETWEEN: Duration = Duration::from_secs(2);
/// How long they work with what only the next program knows.
const WITH_CLAIMS: Duration = Duration::from_secs(5);
/// How long the cluster may take to come to rest.
const REST_WITHIN: Duration = Duration::from_secs(120);
/// How long the level may take to rise after the last restart.
const RAISED_WITHIN: Duration = Duration::from_secs(30);
/// Pins that one user keeps.
const KEEPS: usize = 12;

/// What a run does.
#[derive(clap::Args)]
pub struct Plan {
    /// The program that it begins with
    #[arg(long, value_name = "FILE")]
    before: PathBuf,
    /// What is drawn follows from it
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Users at work at once
    #[arg(long, default_value_t = 4)]
    users: u64,
    /// Upgrades to this binary instead of building one
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

/// Runs all of it; says whether nothing was lost.
pub async fn run(mut plan: Plan) -> Result<bool> {
    plan.before = program::find(Build::Plain, Some(plan.before))?;
    let after = program::find(Build::Plain, plan.binary.clone())?;
    with_ledger(plan.before.clone(), plan.seed, async |cluster, ledger| {
        upgrade(&plan, &after, cluster, ledger).await
    })
    .await
}

async fn upgrade(
    plan: &Plan,
    after: &Path,
    cluster: &mut LocalCluster,
    ledger: &Arc<Ledger>,
) -> Result<()> {
    start(cluster, &SHAPE, Timing::Brisk).await?;
    let world = World::new(cluster, plan.seed, Arc::clone(ledger), KEEPS);
    world.has_claims.store(false, Ordering::Relaxed);
    let at_work = world.spawn_users(plan.users);
    let restarted = restart_all(plan, after, cluster).await;
    let programs =
        if restarted.is_ok() { raised(cluster).await } else { Err(anyhow!("not all run")) };
    world.has_claims.store(true, Ordering::Relaxed);
    tokio::time::sleep(WITH_CLAIMS).await;
    world.over.store(true, Ordering::Relaxed);
    // Before the users are awaited: they wait for nodes that may never come back.
    restarted?;
    for user in at_work {
        user.await.context("a user stopped")??.end_abandoned().await;
    }
    let programs = programs?;
    println!("level {}: {}", programs.level, describe(&programs));
    let pins = rest(cluster, REST_WITHIN).await?;
    let mut rng = Rng::new(plan.seed, "reads");
    let seen = verify(cluster, ledger, &pins, usize::MAX, &mut rng).await.map_err(plain)?;
    println!("{} pins, {} files read back", pins.len(), seen.files);
    Ok(())
}

/// Restarts every node with the next program, in an order that is drawn; one of them goes back once.
async fn restart_all(plan: &Plan, after: &Path, cluster: &mut LocalCluster) -> Result<()> {
    let mut rng = Rng::new(plan.seed, "restarts");
    let order = rng.some((0..SHAPE.len()).collect(), SHAPE.len());
    let (first, last) = (order[0], order[order.len() - 1]);
    // Two programs may know the same level.
    let rises = programs(cluster).await.is_none_or(|programs| programs.level < Level::KNOWN);
    for at in order {
        restart(cluster, at, after).await?;
        if at == first {
            restart(cluster, at, &plan.before).await?;
            restart(cluster, at, after).await?;
        }
        if rises
            && at != last
            && let Some(programs) = programs(cluster).await
        {
            ensure!(
                programs.level < Level::KNOWN,
                "the level rose before {} knew it",
                SHAPE[last].0
            );
        }
    }
    Ok(())
}

async fn restart(cluster: &mut LocalCluster, at: usize, program: &Path) -> Result<()> {
    tokio::time::sleep(BETWEEN).await;
    cluster.stop(at).await;
    cluster.set_program(program.to_path_buf());
    up(cluster, at).await?;
    println!("{} runs {}", SHAPE[at].0, program.display());
    Ok(())
}

/// What the members run, unless the leader's program does not know the question.
async fn programs(cluster: &LocalCluster) -> Option<ProgramList> {
    cluster.any_master().ok()?.run::<ClusterPrograms>(&Nothing {}).await.ok()
}

async fn raised(cluster: &LocalCluster) -> Result<ProgramList> {
    let until = Instant::now() + RAISED_WITHIN;
    loop {
        let programs = programs(cluster).await;
        if let Some(programs) = programs.as_ref().filter(|now| now.level == Level::KNOWN) {
            return Ok(programs.clone());
        }
        ensure!(Instant::now() < until, "the level did not rise: {programs:?}");
        tokio::time::sleep(LOOK).await;
    }
}

fn describe(programs: &ProgramList) -> String {
    let each = programs.items.iter().map(|member| {
        format!("{} {}", member.name, member.version.as_deref().unwrap_or("unknown"))
    });
    each.collect::<Vec<_>>().join(", ")
}
