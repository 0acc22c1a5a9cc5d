//! How long somebody waits for what another member decides: one HTTP request for each pin, and for each small file.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ipfs_kit_client::{folder, wire};

use crate::Scale;
use crate::commit;
use crate::figure::{Figure, nearest_rank};
use crate::load::{Ask, Requests};
use crate::program::{Node, Program, leader_and_other};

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
        let sorted_ms = measure(node, what, clients, (count / clients).max(1))?;
        let rate = sorted_ms.len() as f64 / begun.elapsed().as_secs_f64();
        let figure = |of, value, unit| Figure {
            name: format!("forward_{name}_{clients}{of}"),
            value,
            unit,
            limit: None,
            goals: Vec::new(),
        };
        figures.push(figure("", rate, "/s"));
        figures.push(figure("_p50", nearest_rank(&sorted_ms, 50), "ms"));
        figures.push(figure("_p99", nearest_rank(&sorted_ms, 99), "ms"));
    }
    Ok(figures)
}

/// How long each answer took, shortest first.
fn measure(node: &Node, what: What, clients: u64, each: u64) -> Result<Vec<f64>> {
    let address =
        folder::read_address(&node.folder)?.context("the node has no address")?.to_string();
    let token = std::fs::read_to_string(node.folder.join(folder::TOKEN_FILE))?;
    let run = |client: u64| -> Result<Vec<f64>> {
        // Not the seeds of another run: what is pinned already is pinned at once.
        let seed = clients * 1_000 + client;
        let mut client = Client::new(&address, token.trim())?;
        let mut pins = Requests::new(Ask::Add, seed);
        let mut took_ms = Vec::new();
        for number in 0..each {
            let mut body = Vec::new();
            match what {
                What::Pin => pins.push(&mut body)?,
                What::Add => write!(body, "file {number} of client {seed}")?,
            }
            let begun = Instant::now();
            client.send(what, &body)?;
            took_ms.push(begun.elapsed().as_secs_f64() * 1e3);
        }
        Ok(took_ms)
    };
    let all: Result<Vec<Vec<f64>>> = std::thread::scope(|scope| {
        let run = &run;
        let running: Vec<_> = (0..clients).map(|client| scope.spawn(move || run(client))).collect();
        let ended = running.into_iter().map(std::thread::ScopedJoinHandle::join);
        ended.map(|ended| ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    });
    let mut sorted_ms = all?.concat();
    sorted_ms.sort_by(f64::total_cmp);
    Ok(sorted_ms)
}

/// One connection, which stays open.
struct Client {
    input: BufReader<TcpStream>,
    head: String,
}

impl Client {
    fn new(address: &str, token: &str) -> Result<Self> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(ANSWER_WITHIN))?;
        let head = format!("Host: {address}\r\nAuthorization: Bearer {token}\r\n");
        Ok(Self { input: BufReader::new(stream), head })
    }

    fn send(&mut self, what: What, body: &[u8]) -> Result<()> {
        let (method, path, kind) = match what {
            What::Pin => ("POST", "call/pin.add", "application/json"),
            What::Add => ("PUT", "add", wire::OCTETS),
        };
        let (prefix, head, len) = (wire::PREFIX, &self.head, body.len());
        let mut request = format!(
            "{method} {prefix}/{path} HTTP/1.1\r\n{head}Content-Type: {kind}\r\nContent-Length: {len}\r\n\r\n"
        )
        .into_bytes();
        request.extend_from_slice(body);
        self.input.get_mut().write_all(&request)?;
        let answer = self.answer()?;
        ensure!(!answer.contains(r#""event":"failed""#), "{answer}");
        Ok(())
    }

    /// The whole body of an answer with status 200.
    fn answer(&mut self) -> Result<String> {
        let status = self.line()?;
        let (mut len, mut is_chunked) = (0, false);
        loop {
            let line = self.line()?.to_ascii_lowercase();
            match line.split_once(": ") {
                Some(("content-length", value)) => len = value.parse()?,
                Some(("transfer-encoding", "chunked")) => is_chunked = true,
                Some(_) => {}
                None => break,
            }
        }
        let mut body = self.exactly(len)?;
        while is_chunked {
            let len = usize::from_str_radix(&self.line()?, 16)?;
            body.extend(self.exactly(len)?);
            ensure!(self.line()?.is_empty(), "a chunk has another length than it says");
            is_chunked = len > 0;
        }
        let body = String::from_utf8(body)?;
        ensure!(status.starts_with("HTTP/1.1 200"), "{status}: {body}");
        Ok(body)
    }

    fn exactly(&mut self, len: usize) -> Result<Vec<u8>> {
        let mut bytes = vec![0; len];
        self.input.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    fn line(&mut self) -> Result<String> {
        let mut line = String::new();
        ensure!(self.input.read_line(&mut line)? > 0, "the node closed the connection");
        Ok(line.trim_end().to_owned())
    }
}
