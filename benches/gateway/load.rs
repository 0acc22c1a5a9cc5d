//! What load on the gateway costs a node: memory with slow readers, and responsiveness when saturated.

use std::io::Read;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use ipfs_kit_client::folder::GATEWAY_ADDRESS_FILE;
use ipfs_kit_launcher::peak_bytes;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::http::Url;
use super::wrk::Wrk;
use super::{SMALL_BYTES, add, gateway_address, with_gateway, write_site};
use crate::Scale;
use crate::figure::{Figure, Goal, MB};
use crate::http::SMALL_BUFFER_BYTES;
use crate::program::{LOOK, Node, Program, leader_and_other};
use crate::sample;

const READERS: u64 = 1000;
/// The readers' offsets are spread over this many bytes.
const SPREAD_BYTES: u64 = 1 << 30;
/// More than a reader and its socket buffers take, so that no response ends early.
const TAIL_BYTES: u64 = 32 << 20;
/// Each reader takes this much in a round.
const READ_BYTES: usize = 16 << 10;
const ROUND: Duration = Duration::from_millis(100);
const ROUNDS: u64 = 80;
const SATURATED_SECONDS: u64 = 10;

/// Slow readers on a standalone node, then wrk on the leader of three masters.
pub fn load(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let program = with_gateway(program);
    let peak_bytes = slow_readers(&program, scale, place.path())?;
    let mut figures = vec![at_most("gateway_slow_readers", peak_bytes as f64 / MB, "MB", 150.0)];
    if let Some(wrk) = Wrk::find(place.path())? {
        figures.extend(saturated(&program, scale, place.path(), &wrk)?);
    }
    Ok(figures)
}

fn at_most(name: &str, value: f64, unit: &'static str, most: f64) -> Figure {
    Figure::new(name, value, unit).goal(Goal::AtMost(most))
}

/// The node's peak resident memory, in bytes.
fn slow_readers(program: &Program, scale: &Scale, place: &Path) -> Result<u64> {
    // The usual soft limit is 1,024 files.
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
    let (file, directory) = (place.join("large"), place.join("node"));
    let spread_bytes = scale.of(SPREAD_BYTES);
    sample::file(&file, 24, spread_bytes + TAIL_BYTES)?;
    let root = add(&program.node(&directory, &[])?, &file, 1)?;
    // A new process, whose peak does not include the import.
    std::fs::remove_file(directory.join(GATEWAY_ADDRESS_FILE))?;
    let node = program.up(&directory)?;
    let url = Url::new(&gateway_address(&node)?, format!("/ipfs/{root}"));

    let mut readers = Vec::new();
    for number in 0..READERS {
        let range = format!("Range: bytes={}-", spread_bytes * number / READERS);
        readers.push(url.clone().with_header(range).send("GET", &[], SMALL_BUFFER_BYTES)?);
    }
    for reader in &mut readers {
        reader.head(206).context("a slow reader got no content")?;
    }
    let mut piece = vec![0; READ_BYTES];
    for _ in 0..scale.of(ROUNDS) {
        let begun = Instant::now();
        for reader in &mut readers {
            reader.stream.read_exact(&mut piece).context("a slow reader's response broke off")?;
        }
        std::thread::sleep(ROUND.saturating_sub(begun.elapsed()));
    }
    Ok(peak_bytes(node.pid())?)
}

/// The slowest `status` of the saturated leader, and by how much the Raft term grew.
fn saturated(program: &Program, scale: &Scale, place: &Path, wrk: &Wrk) -> Result<Vec<Figure>> {
    let masters = program.masters(place)?;
    let leader = &masters[leader_and_other(&masters)?.0];
    let site = place.join("site");
    write_site(&site)?;
    let root = add(leader, &site, masters.len())?;
    let url = Url::new(&gateway_address(leader)?, format!("/ipfs/{root}/assets/small"));
    url.download(SMALL_BYTES)?;

    let (term_before, seconds) = (term(leader)?, scale.of(SATURATED_SECONDS));
    let slowest = std::thread::scope(|scope| -> Result<Duration> {
        let load = scope.spawn(|| wrk.run(&url, 0, seconds));
        let mut slowest = Duration::ZERO;
        while !load.is_finished() {
            let begun = Instant::now();
            leader.run(&["status"])?;
            slowest = slowest.max(begun.elapsed());
            std::thread::sleep(LOOK);
        }
        load.join().map_err(|_| anyhow!("the thread that runs wrk panicked"))??;
        Ok(slowest)
    })?;
    let new_terms = term(leader)?.abs_diff(term_before);
    Ok(vec![
        at_most("gateway_status_worst", slowest.as_secs_f64() * 1e3, "ms", 200.0),
        at_most("gateway_term_changes", new_terms as f64, "terms", 0.0),
    ])
}

fn term(node: &Node) -> Result<u64> {
    node.json(&["cluster", "leader", "show"])?["term"].as_u64().context("the leader has no term")
}
