//! The kill loop: rounds of `kill -9` under load, and after each of them everything is compared with what
//! users were told.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use ipfs_kit_cli::local_cluster::{Addresses, LocalCluster, SHAPE, Timing};
use ipfs_kit_core::ops::{PinInfo, PinRm, PinRmRequest};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::cluster::{end, plain, start};
use crate::index;
use crate::kill::Kill;
use crate::ledger::{Ending, Known};
use crate::program::{self, Build};
use crate::rest::{LOOK, rest};
use crate::rng::Rng;
use crate::users::{User, World};
use crate::verify::{Seen, has_parts, verify};

/// How long a cluster may need to come to rest after the last restart.
const REST_WITHIN: Duration = Duration::from_secs(90);
/// How long requests without an answer, and the leases of their adds, may live on.
const SETTLED_WITHIN: Duration = Duration::from_secs(240);
/// Milliseconds of load before a kill, and between a kill and the restart.
const BEFORE_MS: RangeInclusive<u64> = 100..=1_500;
const DOWN_MS: RangeInclusive<u64> = 0..=1_500;
/// Strikes of one round, one after the other.
const KILLS: RangeInclusive<u64> = 1..=2;
/// The variable that names the folder whose syncs the program under trial leaves out.
const FORGETS: &str = "POWER_LOSS_FORGETS_SYNCS_OF";
/// Pins that one user keeps.
const KEEPS: usize = 12;

/// What a run does.
#[derive(clap::Args)]
pub struct Plan {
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
    /// Has users ask for spread and erasure-coded pins, and convert them
    #[arg(long, conflicts_with = "index")]
    layouts: bool,
    /// Tries this binary instead of building one
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

/// A cluster under trial.
struct Trial {
    plan: Plan,
    cluster: LocalCluster,
    world: World,
    users: Vec<User>,
    rng: Rng,
    kills: u64,
    bytes: u64,
}

/// Runs all rounds; says whether nothing was lost.
pub async fn run(plan: Plan) -> Result<bool> {
    let build = if plan.power_loss { Build::PowerLoss } else { Build::Plain };
    let program = program::find(build, plan.binary.clone())?;
    println!("{}, {} rounds of {}", program.display(), plan.rounds, build.describe());
    let begun = Instant::now();
    let mut trial = Trial::begin(plan, program).await?;
    let mut round = 0;
    let outcome = loop {
        if round == trial.plan.rounds {
            break if trial.plan.brief { Ok(()) } else { trial.last_rest().await };
        }
        round += 1;
        if let Err(error) = trial.round(round).await {
            break Err(error);
        }
        if !trial.world.ledger.open().losses.is_empty() {
            break Ok(());
        }
    };
    if let Err(error) = outcome {
        trial.world.ledger.lose(format!("{error:#}"));
    }
    trial.finish(round, begun.elapsed()).await
}

impl Trial {
    async fn begin(plan: Plan, program: PathBuf) -> Result<Self> {
        let mut cluster = LocalCluster::of(program, Addresses::Fixed).map_err(plain)?;
        // Half a second without a leader is enough on one machine, and a memory cache would hide losses.
        cluster.set("raft.tick", "25ms");
        cluster.set("cache.max", "0");
        if let Some(folder) = &plan.without_syncs_of {
            cluster.set_variable(FORGETS, folder);
        }
        // Without its blocks those of the stores are counted exactly.
        cluster.set("index.flush", if plan.index { "1s" } else { "0s" });
        cluster.has_zones = plan.layouts;
        if plan.layouts {
            // The parts of an interrupted add are kept for this long.
            cluster.set("storage.gc_grace", "0s");
        }
        println!("seed {}, folders in {}", plan.seed, cluster.path().display());
        if let Err(error) = start(&mut cluster, &SHAPE, Timing::Brisk).await {
            let kept = cluster.keep();
            return Err(error.context(format!("the folders are kept in {}", kept.display())));
        }
        let world = World {
            has_layouts: plan.layouts,
            ..World::new(&cluster, plan.seed, Arc::default(), KEEPS)
        };
        let users = (0..plan.users).map(|number| User::new(&world, number, plan.users)).collect();
        let rng = Rng::new(plan.seed, "kills");
        Ok(Self { plan, cluster, world, users, rng, kills: 0, bytes: 0 })
    }

    async fn round(&mut self, round: u64) -> Result<()> {
        let begun = Instant::now();
        self.world.over.store(false, Ordering::Relaxed);
        let at_work: Vec<_> = self.users.drain(..).map(|user| tokio::spawn(user.live())).collect();
        let (master, rng) =
            (self.cluster.any_master().map_err(plain)?, Rng::new(self.plan.seed + round, "index"));
        let librarian =
            self.plan.index.then(|| tokio::spawn(index::churn(self.world.clone(), master, rng)));
        let mut killed = Vec::new();
        for _ in 0..self.rng.within(KILLS) {
            // Users wait for nodes to come back, and would wait for ever for one that can't start.
            let abort = |_: &anyhow::Error| at_work.iter().for_each(JoinHandle::abort);
            killed.push(self.kill().await.inspect_err(abort)?);
        }
        self.world.over.store(true, Ordering::Relaxed);
        for user in at_work {
            self.users.push(user.await.context("a user stopped")??);
        }
        if let Some(librarian) = librarian {
            let (done, broken) = librarian.await?;
            killed.push(format!("index written {done} times, {broken} broken off"));
        }
        let resting = Instant::now();
        let pins = match rest(&self.cluster, REST_WITHIN).await {
            Ok(pins) => pins,
            // A pin of what nobody has any more may have come to be after its end was asked for.
            Err(_) => {
                for user in &mut self.users {
                    user.end_abandoned().await;
                }
                rest(&self.cluster, REST_WITHIN).await?
            }
        };
        let rested = resting.elapsed();
        let seen =
            verify(&self.cluster, &self.world.ledger, &pins, usize::MAX, &mut self.rng).await;
        let seen = seen.map_err(plain)?;
        if self.plan.index {
            index::verify(&self.cluster.any_master().map_err(plain)?).await?;
        }
        self.bytes += seen.bytes;
        println!(
            "round {round:>3}: {}; {} pins; rest {:.1} s; {}; {:.1} s",
            killed.join("; "),
            pins.len(),
            rested.as_secs_f64(),
            describe(&seen),
            begun.elapsed().as_secs_f64(),
        );
        Ok(())
    }

    /// Kills at a random moment, and starts what was killed after another.
    async fn kill(&mut self) -> Result<String> {
        self.pause(BEFORE_MS).await;
        let kill = Kill::draw(&mut self.rng);
        let victims = kill.victims(&self.cluster, &mut self.rng).await;
        self.cluster.kill_at_once(&victims).await.map_err(plain)?;
        self.kills += victims.len() as u64;
        self.pause(DOWN_MS).await;
        for at in &victims {
            self.cluster.spawn(*at).map_err(plain)?;
        }
        for at in &victims {
            self.cluster.wait_ready(*at).await.map_err(plain)?;
        }
        let names: Vec<&str> =
            victims.iter().map(|at| self.cluster.nodes()[*at].name.as_str()).collect();
        Ok(format!("{} ({})", kill.as_str(), names.join(" ")))
    }

    /// The moments of kills are part of what is tried; nothing waits for them.
    async fn pause(&mut self, range_ms: RangeInclusive<u64>) {
        tokio::time::sleep(Duration::from_millis(self.rng.within(range_ms))).await;
    }

    async fn remove_layouts(&self, pins: &[PinInfo]) -> Result<()> {
        for pin in pins.iter().filter(|it| !it.layouts.is_empty()) {
            let request = PinRmRequest { all: true, ..PinRmRequest::of(pin.cid.clone()) };
            self.cluster
                .any_master()
                .map_err(plain)?
                .run::<PinRm>(&request)
                .await
                .map_err(plain)?;
            self.world.ledger.open().end(&pin.cid, Known::Present, Ending::Answered(Known::Absent));
        }
        tokio::time::sleep(LOOK).await;
        Ok(())
    }

    /// Waits until no request without an answer can take effect any more and no lease is left: then no
    /// store may hold anything but what pins need.
    async fn last_rest(&mut self) -> Result<()> {
        let until = Instant::now() + SETTLED_WITHIN;
        loop {
            let pins = rest(&self.cluster, REST_WITHIN).await?;
            if self.plan.layouts && has_parts(&self.cluster, &pins).await.map_err(plain)? {
                ensure!(Instant::now() < until, "parts are left without a pin");
                self.remove_layouts(&pins).await?;
                continue;
            }
            let seen =
                verify(&self.cluster, &self.world.ledger, &pins, usize::MAX, &mut self.rng).await;
            let seen = seen.map_err(plain)?;
            let (unknown, losses) = self.left_open();
            if (seen.leases == 0 && unknown == 0) || losses > 0 {
                println!("last rest: {} pins; {}", pins.len(), describe(&seen));
                return Ok(());
            }
            if Instant::now() >= until {
                let left = format!("{} leases and {unknown} unknown pins are left", seen.leases);
                return Err(anyhow!("not settled within {} s: {left}", SETTLED_WITHIN.as_secs()));
            }
            tokio::time::sleep(LOOK).await;
        }
    }

    /// How many pins nobody knows, and how many losses there are.
    fn left_open(&self) -> (usize, usize) {
        let ledger = self.world.ledger.open();
        let items = ledger.items.values();
        let unknown = items.filter(|item| matches!(item.known, Known::Unknown(_))).count();
        (unknown, ledger.losses.len())
    }

    async fn finish(mut self, rounds: u64, took: Duration) -> Result<bool> {
        let held = self.report(rounds, took) == 0;
        end(&mut self.cluster, held).await;
        Ok(held)
    }

    /// Prints what happened in all; returns how much was lost.
    fn report(&self, rounds: u64, took: Duration) -> usize {
        let ledger = self.world.ledger.open();
        for loss in &ledger.losses {
            println!("LOST: {loss}");
        }
        let losses = ledger.losses.len();
        println!(
            "seed {}: {rounds} rounds, {} kills, {} requests answered, {} not, {} MB read back, \
             {losses} losses, {} s",
            self.plan.seed,
            self.kills,
            ledger.answered,
            ledger.unanswered,
            self.bytes / 1_000_000,
            took.as_secs()
        );
        losses
    }
}

fn describe(seen: &Seen) -> String {
    let Seen { files, bytes, blocks, leases } = seen;
    format!("{files} files, {:.1} MB read; {blocks} blocks, {leases} leases", *bytes as f64 / 1e6)
}
