//! How long somebody waits for what another member decides: one HTTP request for each pin, and for each small file.

use std::io::Write;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ipfs_kit_client::wire;

use crate::Scale;
use crate::commit;
use crate::figure::{Figure, nearest_rank};
use crate::http::{Client, SMALL_BUFFER_BYTES};
use crate::load::{Ask, Requests};
use crate::program::{Node, Program, leader_and_other};
use crate::threads::concurrently;

/// Requests of one client, and of all of the others together.
const ALONE: u64 = 2_000;
const TOGETHER: u64 = 20_000;
const CLIENTS: u64 = 64;
/// An add waits for two copies on disks.
const ADDS_PER_PIN: u64 = 10;
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, PartialEq, Eq)]
enum What {
    Pin,
    Add,
}

/// Pins through a master that does not lead, of CIDs that nobody has and nobody looks for; adds through a worker.
pub fn forward(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let patient = commit::patient(program);
    let masters = commit::Cluster::start(&patient, &place.path().join("pins"))?.nodes;
    let (_, other) = leader_and_other(&masters)?;
    let mut figures = both(&masters[other], What::Pin, "pin", scale, 1)?;
    drop(masters);
    let nodes = program.cluster(&place.path().join("adds"), (3, 2, 0))?;
    let worker = nodes.last().context("a cluster has members")?;
    figures.extend(both(worker, What::Add, "add", scale, ADDS_PER_PIN)?);
    Ok(figures)
}

/// With one client, and with many.
fn both(node: &Node, what: What, name: &str, scale: &Scale, part: u64) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (clients, count) in [(1, scale.of(ALONE) / part), (CLIENTS, scale.of(TOGETHER) / part)] {
        let begun = Instant::now();
        let took_ms = measure(node, what, clients, (count / clients).max(1))?;
        let rate = took_ms.len() as f64 / begun.elapsed().as_secs_f64();
        let figure =
            |of, value, unit| Figure::new(format!("forward_{name}_{clients}{of}"), value, unit);
        figures.push(figure("", rate, "/s"));
        figures.push(figure("_p50", nearest_rank(&took_ms, 50), "ms"));
        figures.push(figure("_p99", nearest_rank(&took_ms, 99), "ms"));
    }
    Ok(figures)
}

/// How long each answer took, in milliseconds.
fn measure(node: &Node, what: What, clients: u64, each: u64) -> Result<Vec<f64>> {
    let (target, kind) = match what {
        What::Pin => (format!("POST {}/call/pin.add", wire::PREFIX), "application/json"),
        What::Add => (format!("PUT {}/add", wire::PREFIX), wire::OCTETS),
    };
    let address = node.api_address()?;
    let headers = format!("{}\r\nContent-Type: {kind}\r\n", node.authorization()?);
    let run = |client: u64| -> Result<Vec<f64>> {
        // Not the seeds of another run: what is pinned already is pinned at once.
        let seed = clients * 1_000 + client;
        let mut client = Client::connect(&address, ANSWER_WITHIN, SMALL_BUFFER_BYTES)?;
        let mut pins = Requests::new(Ask::Add, seed);
        let mut took_ms = Vec::new();
        for number in 0..each {
            let mut body = Vec::new();
            match what {
                What::Pin => pins.push(&mut body)?,
                What::Add => write!(body, "file {number} of client {seed}")?,
            }
            let begun = Instant::now();
            let response = client.call(&target, &headers, &body)?.successful()?;
            let answer = String::from_utf8(response.body)?;
            ensure!(!answer.contains(r#""event":"failed""#), "{answer}");
            took_ms.push(begun.elapsed().as_secs_f64() * 1e3);
        }
        Ok(took_ms)
    };
    Ok(concurrently(0..clients, run)?.concat())
}
