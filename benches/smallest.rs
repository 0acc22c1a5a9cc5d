//! How long a default add takes in the clusters that people begin with, beside one that has everything.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result};

use crate::Scale;
use crate::figure::{Figure, Goal, nearest_rank};
use crate::program::{Node, Program};
use crate::sample;

const ADDS: u64 = 200;
const FILE_BYTES: u64 = 4096;
/// Adds before those that count: connections are made, and gossip has found its ways.
const BEFORE: u64 = 10;
/// A p99 may be so much of that of the large cluster.
const RATIO_MAX: f64 = 1.5;
const P99_MAX_MS: f64 = 80.0;

/// Masters, workers, leechers.
type Shape = (usize, usize, usize);

const LARGE: Shape = (3, 3, 0);
const SMALLEST: [Shape; 4] = [(1, 1, 0), (1, 1, 1), (2, 1, 0), (3, 0, 0)];

struct Measured {
    adds_ms: Vec<f64>,
    /// What only a repetition brought.
    repaired: u64,
}

/// Adds files one after the other through the member that joined last.
pub fn smallest(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let large = measure(program, LARGE, scale.of(ADDS))?;
    let mut figures = figures("3+3", &large, None);
    for shape in SMALLEST {
        let name = match shape {
            (masters, workers, 0) => format!("{masters}+{workers}"),
            (masters, workers, leechers) => format!("{masters}+{workers}+{leechers}"),
        };
        let measured = measure(program, shape, scale.of(ADDS))?;
        figures.extend(self::figures(&name, &measured, Some(&large)));
    }
    Ok(figures)
}

fn figures(shape: &str, measured: &Measured, large: Option<&Measured>) -> Vec<Figure> {
    let figure = |percent, goals: &[Goal]| Figure {
        name: format!("add_{shape}_p{percent}"),
        value: nearest_rank(&measured.adds_ms, percent),
        unit: "ms",
        limit: large.map(|large| nearest_rank(&large.adds_ms, percent)),
        goals: goals.to_vec(),
    };
    let mut of_p99 = vec![Goal::AtMost(P99_MAX_MS)];
    of_p99.extend(large.map(|_| Goal::RatioAtMost(RATIO_MAX)));
    let repaired = Figure::new(format!("add_{shape}_repaired"), measured.repaired as f64, "times")
        .goal(Goal::AtMost(0.0));
    vec![figure(50, &[]), figure(99, &of_p99), repaired]
}

fn measure(program: &Program, shape: Shape, adds: u64) -> Result<Measured> {
    let place = tempfile::tempdir()?;
    let nodes = program.cluster(place.path(), shape)?;
    let user = nodes.last().context("a cluster has members")?;
    let mut adds_ms = Vec::new();
    for number in 0..BEFORE + adds {
        let took_ms = add(user, place.path(), number)?;
        if number >= BEFORE {
            adds_ms.push(took_ms);
        }
    }
    let mut repaired = 0;
    for node in &nodes {
        let figures = node.json(&["call", "metrics"])?;
        let by_repetition = figures["cluster"]["repaired"].as_object();
        let counts = by_repetition.context("a member says what was repaired")?.values();
        repaired += counts.filter_map(serde_json::Value::as_u64).sum::<u64>();
    }
    Ok(Measured { adds_ms, repaired })
}

fn add(node: &Node, place: &Path, number: u64) -> Result<f64> {
    let file = place.join("file");
    sample::file(&file, number, FILE_BYTES)?;
    let begun = Instant::now();
    node.add(&file, &[])?;
    Ok(begun.elapsed().as_secs_f64() * 1e3)
}
