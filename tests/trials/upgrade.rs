//! The rolling upgrade: a cluster of one program becomes one of the next, a node at a time, under load.
//!
//! On the way one node goes back to the program that it ran before, which must be possible until the last one is
//! upgraded.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use ipfs_kit_cli::local_cluster::{Addresses, LocalCluster, Timing};
use ipfs_kit_core::level::Level;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{ClusterPrograms, Nothing, ProgramList};
use tokio::time::Instant;

use crate::ending::end;
use crate::kill_loop::plain;
use crate::ledger::Ledger;
use crate::rest::{LOOK, rest};
use crate::rng::Rng;
use crate::users::{User, World};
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
#[derive(Clone, Debug)]
pub struct Plan {
    /// The program that the cluster begins with.
    pub before: PathBuf,
    /// The program that it ends with.
    pub after: PathBuf,
    /// What is drawn follows from it.
    pub seed: u64,
    /// Users at work at once.
    pub users: u64,
}

/// Runs all of it; says whether nothing was lost.
pub async fn run(plan: Plan) -> Result<bool> {
    let mut cluster = LocalCluster::of(plan.before.clone(), Addresses::Fixed).map_err(plain)?;
    println!("seed {}, folders in {}", plan.seed, cluster.path().display());
    let ledger = Arc::new(Ledger::default());
    let outcome = upgrade(&plan, &mut cluster, &ledger).await;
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

async fn upgrade(plan: &Plan, cluster: &mut LocalCluster, ledger: &Arc<Ledger>) -> Result<()> {
    let mut say = |line: String| println!("{line}");
    cluster.start(&SHAPE, Timing::Brisk, &mut say).await.map_err(plain)?;
    let world = World {
        seed: plan.seed,
        folders: Arc::new(cluster.nodes().iter().map(|node| node.folder().to_owned()).collect()),
        ledger: Arc::clone(ledger),
        over: Arc::new(AtomicBool::new(false)),
        has_claims: Arc::new(AtomicBool::new(false)),
        keeps: KEEPS,
    };
    let users = (0..plan.users).map(|number| User::new(&world, number, plan.users));
    let at_work: Vec<_> = users.map(|user| tokio::spawn(user.live())).collect();
    let restarted = restart_all(plan, cluster).await;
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
    let pins = rest(cluster, REST_WITHIN).await.map_err(|missing| anyhow!(missing))?;
    let mut rng = Rng::new(plan.seed, "reads");
    let seen = verify(cluster, ledger, &pins, usize::MAX, &mut rng).await.map_err(plain)?;
    println!("{} pins, {} files read back", pins.len(), seen.files);
    Ok(())
}

/// Restarts every node with the next program, in an order that is drawn; one of them goes back once.
async fn restart_all(plan: &Plan, cluster: &mut LocalCluster) -> Result<()> {
    let mut rng = Rng::new(plan.seed, "restarts");
    let order = rng.some((0..SHAPE.len()).collect(), SHAPE.len());
    let (first, last) = (order[0], order[order.len() - 1]);
    // Two programs may know the same level.
    let rises = programs(cluster).await.is_none_or(|programs| programs.level < Level::KNOWN);
    for at in order {
        restart(cluster, at, &plan.after).await?;
        if at == first {
            restart(cluster, at, &plan.before).await?;
            restart(cluster, at, &plan.after).await?;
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
    cluster.spawn(at).map_err(plain)?;
    cluster.wait_ready(at).await.map_err(plain)?;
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
