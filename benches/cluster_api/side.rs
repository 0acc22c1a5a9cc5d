//! The workload against one cluster, in a process of its own: pins from one client, pins from many, and their status.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use cid::Cid;
use cid::multihash::Multihash;
use ipfs_kit_launcher::{cpu_seconds, peak_bytes};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::peers::{self, PEERS};
use crate::figure::nearest_rank;
use crate::http::{Client, Response};
use crate::program::{Node, Program, leader_and_other};
use crate::server::Server;
use crate::threads::concurrently;

const RAW: u64 = 0x55;
const IDENTITY: u64 = 0;
/// One pin in this many is sent by the single client, and as many before it to warm up.
const SINGLE_SHARE: u64 = 50;
const STATUS_RUNS: usize = 3;
/// The peers are idle when together they use less than this share of a core.
const IDLE_SHARE: f64 = 0.1;
const IDLE_PROBE: Duration = Duration::from_secs(2);
const PINNED_WITHIN: Duration = Duration::from_secs(1200);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
const RETRY_WITHIN: Duration = Duration::from_secs(60);

/// One cluster to start and measure.
#[derive(clap::Args)]
pub struct Side {
    /// The binary of ipfs-cluster; without it, ipfs-kit is measured
    #[arg(long)]
    service: Option<PathBuf>,
    /// Pins in total
    #[arg(long)]
    pins: u64,
    /// Concurrent clients of the second phase
    #[arg(long)]
    clients: u64,
    /// Sends the requests to a follower
    #[arg(long)]
    follower: bool,
}

/// The results of one cluster.
#[derive(Debug, Serialize, Deserialize)]
pub struct Measured {
    pub one: Pinning,
    pub many: Pinning,
    pub first_line_ms: f64,
    pub status_per_second: f64,
    /// Each peer's highest resident memory during a status.
    pub peak_bytes: Vec<u64>,
}

/// The results of one phase of pin requests.
#[derive(Debug, Serialize, Deserialize)]
pub struct Pinning {
    pub per_second: f64,
    pub p99_ms: f64,
    /// Requests that were sent again after status 429 or 5xx.
    pub retries: u64,
}

impl Side {
    pub fn run(&self, program: &Program) -> Result<Measured> {
        let place = tempfile::tempdir()?;
        if let Some(service) = &self.service {
            let peers = peers::start(service, place.path())?;
            let pids: Vec<u32> = peers.iter().map(Server::pid).collect();
            return self.measure(&peers[usize::from(self.follower)].address, &pids);
        }
        let program = program.with("IPFS_KIT_CLUSTER_API_LISTEN", "127.0.0.1:0");
        let nodes = program.cluster(place.path(), (PEERS, 0, 0))?;
        let (leader, other) = leader_and_other(&nodes)?;
        let node = &nodes[if self.follower { other } else { leader }];
        let pids: Vec<u32> = nodes.iter().map(Node::pid).collect();
        self.measure(&node.listener_address("cluster_api.addr")?, &pids)
    }

    fn measure(&self, address: &str, pids: &[u32]) -> Result<Measured> {
        let paths = pin_paths(self.pins.max(3))?;
        let (total, single) = (paths.len() as u64, (self.pins / SINGLE_SHARE).max(1));
        let pin = |range: Range<u64>, clients: u64| -> Result<Pinning> {
            let pinning = pin_all(address, &paths, range, clients)?;
            wait_until_idle(pids)?;
            Ok(pinning)
        };
        pin(0..single, 1)?;
        let one = pin(single..2 * single, 1)?;
        let many = pin(2 * single..total, self.clients)?;

        let begun = Instant::now();
        let mut peak_bytes = vec![0_u64; pids.len()];
        let (mut first_lines_s, mut totals_s) = (Vec::new(), Vec::new());
        while totals_s.len() < STATUS_RUNS {
            let (status, peaks) = status_with_peaks(address, pids)?;
            let pinned = count_pinned(&status.body, total)?;
            if pinned == total {
                first_lines_s.push(status.first_line_s.context("the status has no line")?);
                totals_s.push(status.total_s);
                peak_bytes.iter_mut().zip(peaks).for_each(|(most, peak)| *most = peak.max(*most));
            } else {
                ensure!(begun.elapsed() < PINNED_WITHIN, "{pinned} of {total} pins are complete");
            }
            wait_until_idle(pids)?;
        }
        Ok(Measured {
            one,
            many,
            first_line_ms: nearest_rank(&first_lines_s, 50) * 1e3,
            status_per_second: total as f64 / nearest_rank(&totals_s, 50),
            peak_bytes,
        })
    }
}

/// The CIDs contain their content, so that every peer completes a pin without a transfer. They are as long as usual ones.
fn pin_paths(count: u64) -> Result<Vec<String>> {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let path = |number: u64| -> Result<String> {
        let mut content = [0; 32];
        random.fill_bytes(&mut content);
        let cid = Cid::new_v1(RAW, Multihash::<64>::wrap(IDENTITY, &content)?);
        Ok(format!("/pins/{cid}?name=pin-{number:012}&replication=-1"))
    };
    (0..count).map(path).collect()
}

/// Sends the requests in `range`. Each client has one connection, and waits for each response.
fn pin_all(address: &str, paths: &[String], range: Range<u64>, clients: u64) -> Result<Pinning> {
    let (next, retries) = (AtomicU64::new(range.start), AtomicU64::new(0));
    let send = |mut client: Client| -> Result<Vec<f64>> {
        let mut took_ms = Vec::new();
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= range.end {
                return Ok(took_ms);
            }
            let begun = Instant::now();
            retries.fetch_add(pin_one(&mut client, &paths[number as usize])?, Ordering::Relaxed);
            took_ms.push(begun.elapsed().as_secs_f64() * 1e3);
        }
    };
    let clients = (0..clients).map(|_| peers::connect(address)).collect::<Result<Vec<_>>>()?;
    let begun = Instant::now();
    let took_ms = concurrently(clients, send)?.concat();
    let per_second = took_ms.len() as f64 / begun.elapsed().as_secs_f64();
    let retries = retries.load(Ordering::Relaxed);
    Ok(Pinning { per_second, p99_ms: nearest_rank(&took_ms, 99), retries })
}

/// Returns the number of retries. An overloaded cluster may refuse requests while it elects a new leader.
fn pin_one(client: &mut Client, path: &str) -> Result<u64> {
    let (begun, mut retries) = (Instant::now(), 0);
    loop {
        let response = client.call(&format!("POST {path}"), "Content-Length: 0\r\n", &[])?;
        let may_retry = response.status == 429 || response.status >= 500;
        if !may_retry || begun.elapsed() >= RETRY_WITHIN {
            return response.successful().map(|_| retries);
        }
        retries += 1;
        std::thread::sleep(RETRY_PAUSE);
    }
}

/// Waits until the peers have finished what they do after a response, such as pinning on their Kubo nodes.
fn wait_until_idle(pids: &[u32]) -> Result<()> {
    let used = || pids.iter().map(|pid| anyhow::Ok(cpu_seconds(*pid)?.own)).sum::<Result<f64>>();
    let begun = Instant::now();
    loop {
        let before = used()?;
        std::thread::sleep(IDLE_PROBE);
        if used()? - before < IDLE_SHARE * IDLE_PROBE.as_secs_f64() {
            return Ok(());
        }
        ensure!(begun.elapsed() < PINNED_WITHIN, "the peers do not become idle");
    }
}

/// The status of all pins, and each peer's highest resident memory meanwhile.
fn status_with_peaks(address: &str, pids: &[u32]) -> Result<(Response, Vec<u64>)> {
    for pid in pids {
        // Resets `VmHWM` to the current resident size.
        std::fs::write(format!("/proc/{pid}/clear_refs"), "5").context("resetting VmHWM")?;
    }
    let status = peers::connect(address)?.call("GET /pins", "", &[])?.successful()?;
    let peaks = pids.iter().map(|pid| peak_bytes(*pid)).collect::<Result<_, _>>()?;
    Ok((status, peaks))
}

/// The number of pins that every peer has completed. Fails unless the status has `total` lines.
fn count_pinned(body: &[u8], total: u64) -> Result<u64> {
    let (mut listed, mut pinned) = (0_u64, 0_u64);
    for line in std::str::from_utf8(body)?.lines() {
        let pin: Value = serde_json::from_str(line)?;
        let peers = pin["peer_map"].as_object().context("a status has no peer_map")?;
        listed += 1;
        pinned += u64::from(peers.values().filter(|it| it["status"] == "pinned").count() == PEERS);
    }
    ensure!(listed == total, "the status has {listed} of {total} acknowledged pins");
    Ok(pinned)
}
