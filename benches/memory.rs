//! Memory of nodes that do nothing, and of one that adds.

use std::time::Duration;

use anyhow::Result;
use ipfs_kit_launcher::{peak_bytes, resident_bytes};

use crate::Scale;
use crate::figure::{Figure, Goal, MB};
use crate::program::{Program, largest_bytes, write_to};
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
