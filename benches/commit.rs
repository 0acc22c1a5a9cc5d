//! Pins per second through three masters, reads of them, and what a million of them costs.
//!
//! The pins are of CIDs that nobody has, and two workers that have joined and are switched off are asked
//! to hold them: so nothing but agreement is measured.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result};

use crate::Scale;
use crate::figure::{Figure, Goal, MB};
use crate::limits;
use crate::load::{Ask, Load};
use crate::program::{Node, Program, largest_bytes, leader_and_other, wait};

/// Of every figure the best of so many runs: other work on the machine only ever takes away.
const RUNS: u64 = 3;
const BULK: u64 = 1_000_000;
/// What a client that does not wait has under way; the node takes in less.
pub const UNBOUNDED: u64 = 16_384;

/// Three masters, and the places of two workers.
pub struct Cluster {
    pub nodes: Vec<Node>,
}

impl Cluster {
    pub fn start(program: &Program, place: &Path) -> Result<Self> {
        let nodes = program.masters(place)?;
        for name in ["w1", "w2"] {
            // Switched off when dropped.
            program.worker(place, name, &nodes[0])?;
        }
        Ok(Self { nodes })
    }

    pub fn load(&self, ask: Ask, seed: u64, count: u64, outstanding: u64) -> Result<f64> {
        let (leader, _) = leader_and_other(&self.nodes)?;
        Load::on(&self.nodes[leader], ask, seed, count, outstanding)?.in_process()
    }

    fn best(&self, ask: Ask, seed: u64, count: u64, outstanding: u64) -> Result<f64> {
        let runs = (0..RUNS).map(|run| {
            // Looking works at the same pins each time.
            let seed = if ask == Ask::Add { seed + run } else { seed };
            self.load(ask, seed, count, outstanding)
        });
        runs.collect::<Result<Vec<f64>>>().map(|runs| runs.into_iter().fold(0.0, f64::max))
    }
}

pub fn patient(program: &Program) -> Program {
    // Nobody takes the workers for lost while they are counted on.
    program.with("IPFS_KIT_CLUSTER_REPAIR_GRACE", "1h")
}

/// Pins per second with 1, 64 and 1,024 of them outstanding, and a million at once.
pub fn commit(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let program = patient(program);
    let cluster = Cluster::start(&program, place.path())?;
    let mut one = (0.0, f64::INFINITY);
    let mut bare = 0.0;
    for run in 0..RUNS {
        let sync = limits::sync_p50(place.path())?;
        let value = cluster.load(Ask::Add, 100 + run, scale.of(5_000), 1)?;
        let limit = 1.0 / (sync + limits::round_trip_p50()?).as_secs_f64();
        if value / limit > one.0 / one.1 {
            one = (value, limit);
            bare = 1.0 / limits::replicated::commit_p50(place.path())?.as_secs_f64();
        }
    }
    let mut figures =
        vec![Figure::new("commit_1", one.0, "/s").limit(one.1).goal(Goal::Ratio(0.4))];
    // The three masters share the disk and the cores, which the limit above leaves out: what is left to gain.
    figures.push(Figure::new("commit_1_replicated", one.0, "/s").limit(bare));
    let some = cluster.best(Ask::Add, 200, scale.of(50_000), 64)?;
    figures.push(Figure::new("commit_64", some, "/s"));
    let many = cluster.best(Ask::Add, 300, scale.of(200_000), 1024)?;
    figures.push(Figure::new("commit_1024", many, "/s").goal(Goal::AtLeast(20_000.0)));
    drop(cluster);
    figures.push(
        Figure::new("commit_bulk", bulk(&program, scale)?, "/s").goal(Goal::AtLeast(100_000.0)),
    );
    Ok(figures)
}

/// A million pins for a new cluster, which is when so many come at once.
fn bulk(program: &Program, scale: &Scale) -> Result<f64> {
    let mut best: f64 = 0.0;
    for run in 0..RUNS {
        let place = tempfile::tempdir()?;
        let cluster = Cluster::start(program, place.path())?;
        best = best.max(cluster.load(Ask::Add, 400 + run, scale.of(BULK), UNBOUNDED)?);
    }
    Ok(best)
}

/// Linearizable reads per second.
pub fn read_index(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let program = patient(program);
    let cluster = Cluster::start(&program, place.path())?;
    let count = scale.of(300_000);
    cluster.load(Ask::Add, 1, count, UNBOUNDED)?;
    let one = cluster.best(Ask::Status, 1, scale.of(5_000), 1)?;
    let many = cluster.best(Ask::Status, 1, count, 1024)?;
    let one = Figure::new("read_index_1", one, "/s");
    Ok(vec![one, Figure::new("read_index", many, "/s").goal(Goal::AtLeast(50_000.0))])
}

/// The memory of a master with a million pins, and how long it takes to serve again after a kill.
pub fn restart(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let program = patient(program);
    let mut cluster = Cluster::start(&program, place.path())?;
    cluster.load(Ask::Add, 1, scale.of(BULK), UNBOUNDED)?;
    let nodes = &mut cluster.nodes;
    let most = largest_bytes(nodes)?;
    let (leader, other) = leader_and_other(nodes)?;
    let index = nodes[leader].json(&["status"])?["view"]["index"].as_u64();
    let index = index.context("a leader has a log")?;
    nodes[other].process.kill()?;
    let begun = Instant::now();
    nodes[other].restart()?;
    wait("it serves", || {
        // Listing waits for everything that was acknowledged before, and reads this master's own state.
        let listed = nodes[other].json(&["call", "pin.ls", r#"{"limit":1}"#]);
        let status = nodes[other].json(&["status"])?;
        Ok(listed.is_ok() && status["view"]["index"].as_u64() >= Some(index))
    })?;
    let seconds = begun.elapsed().as_secs_f64();
    Ok(vec![
        Figure::new("memory_million_pins", most as f64 / MB, "MB").goal(Goal::AtMost(400.0)),
        Figure::new("restart", seconds, "s").goal(Goal::AtMost(10.0)),
    ])
}

/// Ten million pins. Writes go on while every master writes a checkpoint, and while a new one catches up.
pub fn many_pins(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let program = patient(program);
    let cluster = Cluster::start(&program, place.path())?;
    let view = |node: &Node, field: &str| {
        node.json(&["status"])?["view"][field].as_u64().context("a master has a view")
    };
    let first = &cluster.nodes[0];
    let term = view(first, "term")?;
    let bulk = cluster.load(Ask::Add, 1, scale.of(10 * BULK), UNBOUNDED)?;
    let (mut slowest, mut seed) = (f64::INFINITY, 1);
    let (checkpoint_s, catch_up_s, peak_bytes) = std::thread::scope(|scope| {
        let work = scope.spawn(|| {
            let begun = Instant::now();
            cluster
                .nodes
                .iter()
                .try_for_each(|node| node.run_unheard(&["cluster", "raft", "snapshot"]))?;
            let checkpoint_s = begun.elapsed().as_secs_f64() / cluster.nodes.len() as f64;
            let (begun, new) = (Instant::now(), program.master(&place.path().join("new"), first)?);
            let index = view(first, "index")?;
            let applied = || {
                anyhow::Ok(
                    new.json(&["call", "metrics", "{}"])?["cluster"]["raft"]["applied"].as_u64(),
                )
            };
            while applied().ok().flatten() < Some(index) {
                anyhow::ensure!(
                    begun.elapsed().as_secs() < 600,
                    "the new master has not caught up"
                );
                std::thread::sleep(std::time::Duration::from_secs(1));
            }
            // The new master ends with the thread that started it.
            let peaks = cluster
                .nodes
                .iter()
                .chain([&new])
                .map(|node| ipfs_kit_launcher::peak_bytes(node.pid()));
            let peak_bytes = peaks.collect::<Result<Vec<_>, _>>()?.into_iter().max().unwrap_or(0);
            anyhow::Ok((checkpoint_s, begun.elapsed().as_secs_f64(), peak_bytes))
        });
        while !work.is_finished() {
            seed += 1;
            slowest = slowest.min(cluster.load(Ask::Add, seed, 1_000, 4)?);
        }
        work.join().ok().context("the thread has panicked")?
    })?;
    Ok(vec![
        Figure::new("many_pins_elections", (view(first, "term")? - term) as f64, "")
            .goal(Goal::AtMost(0.0)),
        Figure::new("many_pins_peak", peak_bytes as f64 / MB, "MB").goal(Goal::AtMost(3_500.0)),
        Figure::new("many_pins_bulk", bulk, "/s"),
        Figure::new("many_pins_slowest_writes", slowest, "/s"),
        Figure::new("many_pins_checkpoint", checkpoint_s, "s"),
        Figure::new("many_pins_catch_up", catch_up_s, "s"),
    ])
}
