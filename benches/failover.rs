//! How long a cluster commits nothing after its leader died.

use std::path::Path;
use std::time::Instant;

use anyhow::Result;
use rustix::process::Signal;
use serde_json::Value;

use crate::Scale;
use crate::figure::{Figure, Goal, nearest_rank};
use crate::program::{Node, Program, leader_and_other, wait};

const KILLS: u64 = 200;
/// What happens to the leaders of five masters.
const OF_FIVE: [(&str, Loss, u64, f64); 3] = [
    ("killed", Loss::Kill, 30, 800.0),
    ("frozen", Loss::Freeze, 10, 4_000.0),
    ("planned", Loss::Plan, 20, 800.0),
];
/// Pinned again and again under new names: every time a commit.
const PINNED: &str = "commit";

/// How a leader ceases to lead.
#[derive(Clone, Copy)]
enum Loss {
    /// Its process dies.
    Kill,
    /// Its process stands still, and nobody is told.
    Freeze,
    /// It hands over.
    Plan,
}

/// From the loss of a leader among five masters to the next commit through another one.
pub fn of_five(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let mut nodes = program.cluster(place.path(), (5, 0, 0))?;
    let root = add(&nodes, place.path())?;
    let mut figures = Vec::new();
    for (what, loss, times, most_ms) in OF_FIVE {
        let took_ms = lose_leaders(&mut nodes, &root, what, loss, scale.of(times))?;
        let [p50, worst] = [50, 100].map(|percent| nearest_rank(&took_ms, percent));
        figures.push(Figure::new(format!("{what}_p50"), p50, "ms").goal(Goal::AtMost(most_ms)));
        figures.push(Figure::new(format!("{what}_worst"), worst, "ms"));
    }
    Ok(figures)
}

/// The milliseconds from each loss to the next commit, which pins `root` under a name that begins with `what`.
fn lose_leaders(
    nodes: &mut [Node],
    root: &str,
    what: &str,
    loss: Loss,
    times: u64,
) -> Result<Vec<f64>> {
    let mut took_ms = Vec::new();
    for round in 0..times {
        let (leader, other) = leader_and_other(nodes)?;
        let name = format!("{what} {round}");
        let begun = Instant::now();
        match loss {
            Loss::Kill => nodes[leader].process.kill()?,
            Loss::Freeze => nodes[leader].process.signal(Signal::STOP)?,
            Loss::Plan => drop(nodes[other].run(&["cluster", "leader", "transfer"])?),
        }
        nodes[other].run(&["pin", "add", root, "--name", &name])?;
        took_ms.push(begun.elapsed().as_secs_f64() * 1e3);
        match loss {
            Loss::Kill => nodes[leader].restart()?,
            Loss::Freeze => nodes[leader].process.signal(Signal::CONT)?,
            Loss::Plan => {}
        }
        wait("everybody is back", || all_agree(nodes))?;
    }
    Ok(took_ms)
}

/// Pins a file; its root.
fn add(nodes: &[Node], place: &Path) -> Result<String> {
    let file = place.join(PINNED);
    std::fs::write(&file, PINNED)?;
    nodes[0].add(&file, &["--replicas", "1"])
}

/// Kills the leader, commits through another master, restarts, again and again.
pub fn failover(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let mut nodes = program.masters(place.path())?;
    let root = add(&nodes, place.path())?;
    let took_ms = lose_leaders(&mut nodes, &root, "round", Loss::Kill, scale.of(KILLS))?;
    Ok(vec![
        Figure::new("failover_p50", nearest_rank(&took_ms, 50), "ms").goal(Goal::AtMost(800.0)),
        Figure::new("failover_p99", nearest_rank(&took_ms, 99), "ms").goal(Goal::AtMost(2000.0)),
    ])
}

/// Every master is alive for the others and as far in the log.
fn all_agree(nodes: &[Node]) -> Result<bool> {
    let status: Result<Vec<Value>> = nodes.iter().map(|node| node.json(&["status"])).collect();
    let views: Vec<Value> = status?.into_iter().map(|status| status["view"].clone()).collect();
    Ok(views.iter().all(|view| {
        view["alive"] == nodes.len()
            && view["index"] == views[0]["index"]
            && !view["leader"].is_null()
    }))
}
