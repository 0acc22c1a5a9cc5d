//! Memory of nodes that do nothing, and of one that adds.

use std::time::{Duration, Instant};

use anyhow::Result;
use ipfs_kit_launcher::{peak_bytes, resident_bytes};

use crate::Scale;
use crate::figure::{Figure, Goal, MB};
use crate::program::{Program, largest_bytes, text, write_to};
use crate::sample;

/// How long they do nothing before they are looked at.
const IDLE: Duration = Duration::from_secs(30);

const ADDED_BYTES: u64 = 4 << 30;

/// A node that adds a stream whose length it does not know.
pub fn adding(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let node = program.node(&place.path().join("node"), &[])?;
    let mut add = node.command(&["-q", "add", "-"]);
    write_to(&mut add, |input| sample::bytes(input, 5, scale.of(ADDED_BYTES)))?;
    Ok(vec![figure("memory_adding", peak_bytes(node.pid())?, 150.0)])
}

fn figure(name: &str, bytes: u64, most: f64) -> Figure {
    Figure::new(name, bytes as f64 / MB, "MB").goal(Goal::AtMost(most))
}

/// An idle master and an idle worker.
pub fn idle(program: &Program, _: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let masters = program.masters(place.path())?;
    let worker = program.worker(place.path(), "w1", &masters[0])?;
    std::thread::sleep(IDLE);
    let master = largest_bytes(&masters)?;
    Ok(vec![
        figure("memory_idle_worker", resident_bytes(worker.pid())?, 40.0),
        figure("memory_idle_master", master, 60.0),
    ])
}

/// What a million hashed rules add to the largest master and to a worker.
pub fn denylist(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let masters = program.masters(place.path())?;
    let worker = program.worker(place.path(), "w1", &masters[0])?;
    let rule = |number: u64| format!("//{:064x}\n", number.reverse_bits());
    let list = place.path().join("list");
    std::fs::write(&list, (0..scale.of(1_000_000)).map(rule).collect::<String>())?;
    let (before, begun) =
        ((largest_bytes(&masters)?, resident_bytes(worker.pid())?), Instant::now());
    worker.run(&["deny", "import", text(&list)?])?;
    let import = Figure::new("denylist_import", begun.elapsed().as_secs_f64(), "s");
    std::thread::sleep(IDLE);
    Ok(vec![
        import.goal(Goal::AtMost(60.0)),
        figure("denylist_master", largest_bytes(&masters)?.saturating_sub(before.0), 64.0),
        figure("denylist_worker", resident_bytes(worker.pid())?.saturating_sub(before.1), 64.0),
    ])
}
