//! Clusters of real processes under `kill -9` and load: what users were told must hold afterwards.
//!
//! Time, processes and folders are real, so a seed repeats what is drawn, not what happens; the simulations
//! repeat everything and know less about the world.

use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};

mod cache;
mod cluster;
mod content;
mod index;
mod kill;
mod kill_loop;
mod ledger;
mod members;
mod program;
mod read;
mod rebalance;
mod repair_plan;
mod rest;
mod rng;
mod roles;
mod samples;
mod soak;
mod upgrade;
mod users;
mod verify;
mod wordcount;

/// Clusters of real processes under kill -9 and load.
#[derive(Parser)]
#[command(version)]
struct Args {
    #[command(subcommand)]
    trial: Trial,
}

#[derive(Subcommand)]
enum Trial {
    /// Rounds of kill -9 during adds, pins and unpins; after each, everything is compared
    KillLoop(kill_loop::Plan),
    /// Adds, pins and unpins for long, a kill a minute: memory stays flat, nothing is lost, no queue grows
    Soak(soak::Plan),
    /// Reads through a disk tier at its bound, with pins and kills: it never takes more, and no pinned block goes
    Cache(cache::Plan),
    /// Rebalances 2,000 pins onto a fourth worker, and kills the leader midway
    Rebalance(rebalance::Plan),
    /// Kills a worker, and compares the time of the repair with the simulator's plan
    RepairPlan(repair_plan::Plan),
    /// What members cost while nothing happens, in clusters of more and more of them (ten minutes)
    Members(members::Plan),
    /// Loses masters for good, changes roles and settings by hand, restores a backup, and goes on with one master of
    /// three, under load
    Roles(roles::Plan),
    /// Counts words in a fan-out while a worker and the leader are killed; examples/wordcount/trial.sh builds its parts
    Wordcount(wordcount::Plan),
    /// Upgrades a cluster from one program to the next, a node at a time, under load
    Upgrade(upgrade::Plan),
}

fn main() -> ExitCode {
    match run(Args::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Whether everything held.
fn run(args: Args) -> Result<bool> {
    // Nodes end with the thread that started them, so the trial itself stays on this one.
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    match args.trial {
        Trial::KillLoop(plan) => runtime.block_on(kill_loop::run(plan)),
        Trial::Soak(plan) => runtime.block_on(soak::run(plan)),
        Trial::Cache(plan) => runtime.block_on(cache::run(plan)),
        Trial::Rebalance(plan) => runtime.block_on(rebalance::run(plan)),
        Trial::RepairPlan(plan) => runtime.block_on(repair_plan::run(plan)),
        Trial::Members(plan) => runtime.block_on(members::run(plan)),
        Trial::Roles(plan) => runtime.block_on(roles::run(plan)),
        Trial::Wordcount(plan) => runtime.block_on(wordcount::run(plan)),
        Trial::Upgrade(plan) => runtime.block_on(upgrade::run(plan)),
    }
}
