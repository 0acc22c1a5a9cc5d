//! Roles under load: masters that are lost for good and replaced, every change by hand, settings, a backup, and the way
//! back from the loss of most masters.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use ipfs_kit_cli::local_cluster::{Addresses, LocalCluster, Timing};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::{Liveness, RaftStanding, Role};
use ipfs_kit_core::ops::{NodeInfo, NodeList};
use ipfs_kit_core::setting::config::{NONE, master_floors};
use serde_json::Value;
use tokio::process::Command;
use tokio::time::Instant;

use crate::cluster::{command_on, end, plain, start, up, with_ledger};
use crate::ledger::Ledger;
use crate::program::{self, Build};
use crate::rest::{LOOK, rest};
use crate::rng::Rng;
use crate::users::World;
use crate::verify::verify;

const SHAPE: [(&str, Role); 11] = [
    ("master-1", Role::Master),
    ("master-2", Role::Master),
    ("master-3", Role::Master),
    ("master-4", Role::Master),
    ("master-5", Role::Master),
    ("worker-1", Role::Worker),
    ("worker-2", Role::Worker),
    ("worker-3", Role::Worker),
    ("worker-4", Role::Worker),
    ("leecher-1", Role::Leecher),
    ("leecher-2", Role::Leecher),
];
const MASTERS: usize = 5;
/// How long a master has to be lost before it is replaced.
const REPLACE_AFTER: Duration = Duration::from_secs(2);
/// How long the exchange may take after that.
const REPLACED_WITHIN: Duration = Duration::from_secs(15);
/// How long the cluster may take to come to rest.
const REST_WITHIN: Duration = Duration::from_secs(180);
/// Pins that one user keeps.
const KEEPS: usize = 12;

/// What a run does.
#[derive(clap::Args)]
pub struct Plan {
    /// Masters that are lost one after the other
    #[arg(long, default_value_t = 3)]
    rounds: u64,
    /// What is drawn follows from it
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Users at work at once
    #[arg(long, default_value_t = 3)]
    users: u64,
    /// Tries this binary instead of building one
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

/// Runs all of it; says whether nothing was lost.
pub async fn run(plan: Plan) -> Result<bool> {
    let program = program::find(Build::Plain, plan.binary.clone())?;
    with_ledger(program, plan.seed, async |cluster, ledger| story(&plan, cluster, ledger).await)
        .await
}

async fn story(plan: &Plan, cluster: &mut LocalCluster, ledger: &Arc<Ledger>) -> Result<()> {
    start(cluster, &SHAPE, Timing::Brisk).await?;
    let world = World::new(cluster, plan.seed, Arc::clone(ledger), KEEPS);
    let at_work = world.spawn_users(plan.users);
    let changed = change_all(plan, cluster).await;
    world.over.store(true, Ordering::Relaxed);
    // Before the users are awaited: they wait for nodes that may never come back.
    changed?;
    for user in at_work {
        user.await.context("a user stopped")??.end_abandoned().await;
    }
    check(plan, cluster, ledger, "after all changes").await?;
    restore(cluster).await?;
    recover(cluster).await?;
    check(plan, cluster, ledger, "after most masters were lost").await
}

/// Everything that changes while users are at work.
async fn change_all(plan: &Plan, cluster: &mut LocalCluster) -> Result<()> {
    settings(cluster).await?;
    for round in 0..plan.rounds {
        lose_a_master(cluster, round).await?;
    }
    by_hand(cluster).await
}

async fn settings(cluster: &LocalCluster) -> Result<()> {
    for floor in master_floors() {
        say(cluster, &["cluster", "config", "set", floor, NONE]).await?;
    }
    let after = format!("{}s", REPLACE_AFTER.as_secs());
    say(cluster, &["role", "policy", "set", "--replace-after", &after, "--cooldown", &after])
        .await?;
    say(cluster, &["cluster", "config", "set", "leechers.replicas_max", "7"]).await?;
    let revision = ask(cluster, &["cluster", "config", "get"]).await?["revision"].clone();
    let before = revision.as_u64().context("no revision")? - 1;
    say(cluster, &["cluster", "config", "rollback", &before.to_string()]).await?;
    for at in cluster.running() {
        let args = ["cluster", "config", "get", "leechers.replicas_max"];
        let shown = run_json(cluster, at, &args).await?;
        ensure!(shown["value"] == "none", "{} shows {shown}", cluster.nodes()[at].name);
    }
    println!("settings are changed, rolled back and the same for everybody");
    Ok(())
}

/// A master's disk is lost; a worker takes its place, and a new machine that of the worker. It is drained
/// first: users keep some content in one copy only.
async fn lose_a_master(cluster: &mut LocalCluster, round: u64) -> Result<()> {
    let list = cluster.members().await.map_err(plain)?;
    // Every second time it is the leader.
    let wanted = |node: &&NodeInfo| votes(node) && node.leader == (round % 2 == 1);
    let lost = list.items.iter().find(wanted).context("nobody to lose")?;
    let (name, number) = (lost.name.clone(), lost.node);
    let at = cluster.find(&name).context("it is none of this cluster")?;
    say(cluster, &["node", "drain", &name]).await?;
    let begun = Instant::now();
    cluster.wipe(at).await.map_err(plain)?;
    let is_lost = |list: &NodeList| {
        list.items.iter().any(|node| node.node == number && node.liveness == Liveness::Lost)
    };
    cluster.reach("it counts as lost", is_lost).await.map_err(plain)?;
    let noticed = begun.elapsed();
    let voting = |list: &NodeList| {
        list.items.iter().filter(|node| node.node != number && votes(node)).count()
    };
    cluster
        .reach("a worker takes its place", |list| voting(list) == MASTERS)
        .await
        .map_err(plain)?;
    let took = begun.elapsed() - noticed;
    ensure!(took <= REPLACE_AFTER + REPLACED_WITHIN, "{name} was replaced after {took:?} only");
    println!("{name} was lost, noticed after {noticed:.1?} and replaced {took:.1?} later");
    cluster.look_at_roles().await.map_err(plain)?;
    say(cluster, &["--yes", "node", "rm", &number.to_string()]).await?;
    let new = format!("worker-{}", SHAPE.len() as u64 + round);
    cluster.start(&[(&new, Role::Worker)], Timing::Brisk, &mut |_| {}).await.map_err(plain)
}

/// Every change of a role that people can ask for.
async fn by_hand(cluster: &mut LocalCluster) -> Result<()> {
    let leader = leader(cluster).await?;
    let worker = a_worker(cluster).await?;
    for (verb, node) in [
        ("promote", worker),
        ("demote", leader),
        ("cordon", leader),
        ("drain", leader),
        ("uncordon", leader),
        ("demote", worker),
        ("promote", leader),
    ] {
        let begun = Instant::now();
        say(cluster, &["--yes", "node", verb, &node.to_string()]).await?;
        println!("{verb} {node}: {:.1?}", begun.elapsed());
        cluster.look_at_roles().await.map_err(plain)?;
    }
    say(cluster, &["cluster", "leader", "transfer"]).await
}

/// Everybody at rest, and every promise kept.
async fn check(plan: &Plan, cluster: &LocalCluster, ledger: &Ledger, when: &str) -> Result<()> {
    let pins = rest(cluster, REST_WITHIN).await.map_err(|missing| anyhow!("{when}: {missing}"))?;
    let mut rng = Rng::new(plan.seed, when);
    let seen = verify(cluster, ledger, &pins, usize::MAX, &mut rng).await.map_err(plain)?;
    println!("{when}: {} pins, {} files read back", pins.len(), seen.files);
    Ok(())
}

/// A backup brings every pin into three fresh masters.
async fn restore(cluster: &LocalCluster) -> Result<()> {
    let file = cluster.path().join("backup");
    let path = file.to_str().context("the temporary folder has no name in UTF-8")?;
    say(cluster, &["cluster", "backup", path]).await?;
    let pins = ask(cluster, &["pin", "ls"]).await?.as_array().map_or(0, Vec::len);
    let mut fresh =
        LocalCluster::of(cluster.program().to_owned(), Addresses::Any).map_err(plain)?;
    let outcome = begin_from_backup(&mut fresh, path, pins).await;
    end(&mut fresh, outcome.is_ok()).await;
    outcome
}

async fn begin_from_backup(fresh: &mut LocalCluster, path: &str, pins: usize) -> Result<()> {
    fresh.add("master-1", Role::Master).map_err(plain)?;
    command(fresh, 0, &["--yes", "cluster", "restore", path]).await?;
    up(fresh, 0).await?;
    let others = [("master-2", Role::Master), ("master-3", Role::Master)];
    fresh.start(&others, Timing::Brisk, &mut |_| {}).await.map_err(plain)?;
    let restored = run_json(fresh, 2, &["pin", "ls"]).await?.as_array().map_or(0, Vec::len);
    ensure!(restored == pins, "{restored} of {pins} pins were restored");
    println!("a backup brought {restored} pins into three fresh masters");
    Ok(())
}

/// Two of three masters are gone for good; the third one goes on, with everybody's content.
async fn recover(cluster: &mut LocalCluster) -> Result<()> {
    while masters(cluster).await?.len() > 3 {
        let leader = leader(cluster).await?;
        let master = masters(cluster).await?.into_iter().find(|node| *node != leader);
        let master = master.context("only the leader is left")?;
        say(cluster, &["--yes", "node", "demote", &master.to_string()]).await?;
        cluster.look_at_roles().await.map_err(plain)?;
    }
    let all: Vec<usize> =
        (cluster.running()).filter(|at| cluster.nodes()[*at].role == Role::Master).collect();
    let [left, lost @ ..] = &all[..] else { return Err(anyhow!("no master runs")) };
    let numbers = masters(cluster).await?;
    let own = run_json(cluster, *left, &["node", "show"]).await?["node"].clone();
    // Masters that were workers hold content, of which some has no other copy.
    for at in lost {
        command(cluster, *left, &["node", "drain", &cluster.nodes()[*at].name]).await?;
    }
    rest(cluster, REST_WITHIN).await.map_err(|missing| anyhow!("after the drain: {missing}"))?;
    for at in lost {
        cluster.wipe(*at).await.map_err(plain)?;
    }
    cluster.stop(*left).await;
    let said = command(cluster, *left, &["--yes", "cluster", "recover"]).await?;
    println!("{}", said.trim());
    up(cluster, *left).await?;
    for node in numbers.into_iter().filter(|node| own != node.0) {
        say(cluster, &["--yes", "node", "rm", &node.to_string()]).await?;
    }
    Ok(())
}

fn votes(node: &NodeInfo) -> bool {
    node.role == Role::Master
        && node.raft == RaftStanding::Voter
        && node.liveness == Liveness::Alive
}

async fn masters(cluster: &LocalCluster) -> Result<Vec<NodeId>> {
    let list = cluster.members().await.map_err(plain)?;
    Ok(list.items.iter().filter(|node| votes(node)).map(|node| node.node).collect())
}

async fn leader(cluster: &LocalCluster) -> Result<NodeId> {
    loop {
        let list = cluster.members().await.map_err(plain)?;
        if let Some(leader) = list.items.iter().find(|node| node.leader) {
            return Ok(leader.node);
        }
        tokio::time::sleep(LOOK).await;
    }
}

async fn a_worker(cluster: &LocalCluster) -> Result<NodeId> {
    let list = cluster.members().await.map_err(plain)?;
    let is_one = |n: &&NodeInfo| n.role == Role::Worker && n.liveness == Liveness::Alive;
    Ok(list.items.iter().find(is_one).context("no worker is there")?.node)
}

/// A command through some master, which has to succeed.
async fn say(cluster: &LocalCluster, args: &[&str]) -> Result<()> {
    command(cluster, a_master(cluster)?, args).await.map(drop)
}

async fn ask(cluster: &LocalCluster, args: &[&str]) -> Result<Value> {
    run_json(cluster, a_master(cluster)?, args).await
}

fn a_master(cluster: &LocalCluster) -> Result<usize> {
    let is_master = |at: &usize| cluster.nodes()[*at].role == Role::Master;
    cluster.running().find(is_master).context("no master runs")
}

async fn run_json(cluster: &LocalCluster, at: usize, args: &[&str]) -> Result<Value> {
    let text = command(cluster, at, &[&["--output", "json"], args].concat()).await?;
    Ok(serde_json::from_str(&text)?)
}

/// Runs a command on a node's folder, as its user does.
async fn command(cluster: &LocalCluster, at: usize, args: &[&str]) -> Result<String> {
    let ended = Command::from(command_on(cluster, at)).args(args).output().await?;
    let (out, err) = (String::from_utf8(ended.stdout)?, String::from_utf8_lossy(&ended.stderr));
    ensure!(ended.status.success(), "ipfs-kit {}: {err}", args.join(" "));
    Ok(if args.contains(&"json") { out } else { format!("{err}{out}") })
}
