//! Clusters of real processes under `kill -9` and load: what users were told must hold afterwards.
//!
//! Time, processes and folders are real, so a seed repeats what is drawn, not what happens; the simulations
//! repeat everything and know less about the world.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Result;
use clap::{Parser, Subcommand};

mod cache;
mod content;
mod ending;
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

use program::Build;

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
    KillLoop {
        /// How many rounds
        #[arg(long, default_value_t = 200)]
        rounds: u64,
        /// What is drawn follows from it
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// Users at work at once
        #[arg(long, default_value_t = 4)]
        users: u64,
        /// A kill loses what was not synced, as a power loss does; otherwise the kernel keeps it
        #[arg(long)]
        power_loss: bool,
        /// Leaves out every sync below this folder of a node, such as raft or blocks: then something must
        /// be lost
        #[arg(long, value_name = "FOLDER", requires = "power_loss")]
        without_syncs_of: Option<String>,
        /// Ends without the last rest, in which what lost requests left behind has to go (two minutes)
        #[arg(long)]
        brief: bool,
        /// Has the index flushed, compacted and rebuilt all the time, and compares it with the pins too
        #[arg(long)]
        index: bool,
        /// Tries this binary instead of building one
        #[arg(long, value_name = "FILE")]
        binary: Option<PathBuf>,
    },
    /// Adds, pins and unpins for long, a kill a minute: memory stays flat, nothing is lost, no queue grows
    Soak {
        /// For how long
        #[arg(long, default_value_t = 30)]
        minutes: u64,
        /// Pins that are there from the beginning
        #[arg(long, default_value_t = 200_000)]
        pins: u64,
        /// What is drawn follows from it
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// Users at work at once
        #[arg(long, default_value_t = 4)]
        users: u64,
        /// Tries this binary instead of building one
        #[arg(long, value_name = "FILE")]
        binary: Option<PathBuf>,
    },
    /// Reads through a disk tier at its bound, with pins and kills: it never takes more, and no pinned block goes
    Cache(cache::Plan),
    /// Rebalances 2,000 pins onto a fourth worker, and kills the leader midway
    Rebalance(rebalance::Plan),
    /// Kills a worker, and compares the time of the repair with the simulator's plan
    RepairPlan(repair_plan::Plan),
    /// What members cost while nothing happens, in clusters of more and more of them (ten minutes)
    Members {
        /// How many members each cluster has
        #[arg(long, value_delimiter = ',', default_value = "7,20,50,100")]
        sizes: Vec<usize>,
        /// Tries this binary instead of building one
        #[arg(long, value_name = "FILE")]
        binary: Option<PathBuf>,
    },
    /// Loses masters for good, changes roles and settings by hand, restores a backup, and goes on with one master of
    /// three, under load
    Roles {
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
    },
    /// Counts words in a fan-out while a worker and the leader are killed; examples/wordcount/trial.sh builds its parts
    Wordcount(wordcount::Plan),
    /// Upgrades a cluster from one program to the next, a node at a time, under load
    Upgrade {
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
    },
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
        Trial::KillLoop {
            rounds,
            seed,
            users,
            power_loss,
            without_syncs_of,
            brief,
            index,
            binary,
        } => {
            let build = if power_loss { Build::PowerLoss } else { Build::Plain };
            let program = program::find(build, binary)?;
            println!("{}, {rounds} rounds of {}", program.display(), build.describe());
            runtime.block_on(kill_loop::run(kill_loop::Plan {
                program,
                rounds,
                seed,
                users,
                without_syncs_of,
                brief,
                index,
            }))
        }
        Trial::Soak { minutes, pins, seed, users, binary } => {
            let program = program::find(Build::Plain, binary)?;
            println!("{}, {minutes} minutes with {pins} pins", program.display());
            let length = Duration::from_secs(minutes * 60);
            runtime.block_on(soak::run(soak::Plan { program, length, pins, seed, users }))
        }
        Trial::Cache(plan) => runtime.block_on(cache::run(plan)),
        Trial::Rebalance(plan) => runtime.block_on(rebalance::run(plan)),
        Trial::RepairPlan(plan) => runtime.block_on(repair_plan::run(plan)),
        Trial::Members { sizes, binary } => {
            let program = program::find(Build::Plain, binary)?;
            runtime.block_on(members::run(members::Plan { program, sizes }))
        }
        Trial::Roles { rounds, seed, users, binary } => {
            let program = program::find(Build::Plain, binary)?;
            runtime.block_on(roles::run(roles::Plan { program, rounds, seed, users }))
        }
        Trial::Wordcount(plan) => runtime.block_on(wordcount::run(plan)),
        Trial::Upgrade { before, seed, users, binary } => {
            let before = program::find(Build::Plain, Some(before))?;
            let after = program::find(Build::Plain, binary)?;
            runtime.block_on(upgrade::run(upgrade::Plan { before, after, seed, users }))
        }
    }
}
