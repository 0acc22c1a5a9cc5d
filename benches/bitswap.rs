//! Bitswap over TCP on loopback: throughput in both directions and memory, compared with Kubo from Kubo.
//!
//! Both sources serve the same blocks from the page cache. Every fetch is a `pin add` on a new node, so that no cache
//! and no earlier memory peak carries over.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ipfs_kit_launcher::{peak_bytes, resident_bytes};

use crate::Scale;
use crate::figure::{Figure, Goal, MB};
use crate::kubo::{Kubo, Repo};
use crate::program::{Node, Program, wait};
use crate::sample;
use crate::server::Server;

const LARGE_BYTES: u64 = 1 << 30;
const SMALL_FILES: u64 = 50_000;
const SMALL_BYTES: u64 = 4096;
const IDLE_PEERS: usize = 50;
const IDLE_SECONDS: u64 = 30;
/// The least ratio to Kubo from Kubo when Kubo fetches from us.
const SERVE_GOAL: f64 = 1.2;
/// The greatest ratio to Kubo's memory.
const MEMORY_GOAL: f64 = 0.5;

/// Content to fetch.
struct Case {
    name: &'static str,
    root: String,
    /// The size of the files, without the blocks that link them.
    content_bytes: u64,
    /// The numerator of `unit`: megabytes or files.
    amount: f64,
    unit: &'static str,
    /// The least ratio to Kubo from Kubo when we fetch from Kubo.
    fetch_goal: f64,
}

/// What one `pin add` cost its node.
struct Fetch {
    seconds: f64,
    peak_bytes: u64,
}

/// Starts nodes of both kinds.
struct Peers {
    program: Program,
    kubo: Kubo,
}

/// A Kubo daemon that is online.
struct KuboPeer {
    repo: Repo,
    daemon: Server,
    multiaddr: String,
}

/// Each figure's limit is Kubo's result.
pub fn bitswap(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let Some(kubo) = Kubo::install()? else { return Ok(Vec::new()) };
    let program = program
        .with("IPFS_KIT_IPFS_NETWORK", "local")
        .with("IPFS_KIT_IPFS_LISTEN", "/ip4/127.0.0.1/tcp/0")
        // As in Kubo's test profile, so that both keep a routing table.
        .with("IPFS_KIT_IPFS_LOOPBACK_DHT", "true");
    let peers = Peers { program, kubo };
    let mut figures = peers.transfers(scale)?;
    figures.push(peers.idle(scale)?);
    Ok(figures)
}

impl Peers {
    fn transfers(&self, scale: &Scale) -> Result<Vec<Figure>> {
        let place = tempfile::tempdir()?;
        let own = self.own(&place.path().join("own"))?;
        let cases = add_samples(&own, place.path(), scale)?;
        let repo = self.kubo.init(&place.path().join("kubo"))?;
        for case in &cases {
            repo.import(|input| own.run_into(&["dag", "export", &case.root], input))?;
        }
        let kubo = KuboPeer::start(repo)?;
        let own_multiaddr = multiaddr(&own)?;

        let mut figures = Vec::new();
        for case in &cases {
            let baseline = self.kubo_fetches(case, &kubo.multiaddr).context("Kubo from Kubo")?;
            let fetched = self.own_fetches(case, &kubo.multiaddr).context("ipfs-kit from Kubo")?;
            let served = self.kubo_fetches(case, &own_multiaddr).context("Kubo from ipfs-kit")?;
            let rate = |direction: &str, fetch: &Fetch, goal: f64| {
                Figure::new(
                    format!("bitswap_{direction}_{}", case.name),
                    case.amount / fetch.seconds,
                    case.unit,
                )
                .limit(case.amount / baseline.seconds)
                .goal(Goal::Ratio(goal))
            };
            figures.extend([
                rate("fetch", &fetched, case.fetch_goal),
                rate("serve", &served, SERVE_GOAL),
                memory(case.name, fetched.peak_bytes, baseline.peak_bytes),
            ]);
        }
        Ok(figures)
    }

    fn own_fetches(&self, case: &Case, source: &str) -> Result<Fetch> {
        let place = tempfile::tempdir()?;
        let node = self.own(&place.path().join("own"))?;
        node.run(&["swarm", "connect", source])?;
        let seconds = timed(|| node.run(&["pin", "add", &case.root]))?;
        // A `pin add` that returned before the transfer ended would look fast.
        let received = node.json(&["bitswap", "stat"])?["bytes_received"].as_u64().unwrap_or(0);
        let expected = case.content_bytes;
        ensure!(received >= expected, "it received {received} of {expected} bytes");
        Ok(Fetch { seconds, peak_bytes: peak_bytes(node.pid())? })
    }

    fn kubo_fetches(&self, case: &Case, source: &str) -> Result<Fetch> {
        let place = tempfile::tempdir()?;
        let kubo = KuboPeer::start(self.kubo.init(&place.path().join("kubo"))?)?;
        kubo.repo.run(&["swarm", "connect", source])?;
        // Without a timeout, Kubo waits forever for a block that is not sent.
        let seconds = timed(|| kubo.repo.run(&["--timeout=15m", "pin", "add", &case.root]))?;
        Ok(Fetch { seconds, peak_bytes: peak_bytes(kubo.daemon.pid())? })
    }

    /// The resident memory of two empty nodes that have the same peers.
    fn idle(&self, scale: &Scale) -> Result<Figure> {
        let place = tempfile::tempdir()?;
        let own = self.own(&place.path().join("own"))?;
        let kubo = KuboPeer::start(self.kubo.init(&place.path().join("kubo"))?)?;
        let own_multiaddr = multiaddr(&own)?;
        let start = |number| self.own(&place.path().join(format!("peer{number}")));
        let others = (0..IDLE_PEERS).map(start).collect::<Result<Vec<_>>>()?;
        for other in &others {
            other.run(&["swarm", "connect", &own_multiaddr])?;
            other.run(&["swarm", "connect", &kubo.multiaddr])?;
        }
        std::thread::sleep(Duration::from_secs(scale.of(IDLE_SECONDS)));
        let figure = memory("idle", resident_bytes(own.pid())?, resident_bytes(kubo.daemon.pid())?);

        let own_peers = own.json(&["swarm", "peers"])?.as_array().map_or(0, Vec::len);
        let kubo_peers = kubo.repo.run(&["swarm", "peers"])?.lines().count();
        ensure!(
            own_peers.min(kubo_peers) >= IDLE_PEERS,
            "of {IDLE_PEERS} peers, ipfs-kit kept {own_peers} and Kubo {kubo_peers}"
        );
        Ok(figure)
    }

    fn own(&self, directory: &Path) -> Result<Node> {
        self.program.node(directory, &["--listen", "127.0.0.1:0"])
    }
}

impl KuboPeer {
    fn start(repo: Repo) -> Result<Self> {
        // The default would add HTTP routers.
        repo.run(&["config", "Routing.Type", "dht"])?;
        // Announcing every block would slow Kubo down with work that we do not do.
        repo.run(&["config", "--json", "Provide.Enabled", "false"])?;
        let daemon = repo.daemon("Addresses.API", &[])?;
        // Until this file exists, a command opens the repository instead of calling the daemon.
        wait("Kubo's API is up", || Ok(repo.directory.join("api").exists()))?;
        let listed = repo.run(&["id", "--format=<addrs>"])?;
        let multiaddr = listed.lines().next().context("Kubo has no address")?.to_owned();
        Ok(Self { repo, daemon, multiaddr })
    }
}

fn add_samples(node: &Node, place: &Path, scale: &Scale) -> Result<[Case; 2]> {
    let (large, small) = (place.join("large"), place.join("small"));
    let (large_bytes, files) = (scale.of(LARGE_BYTES), scale.of(SMALL_FILES));
    sample::file(&large, 30, large_bytes)?;
    sample::tree(&small, 31, files, SMALL_BYTES)?;
    Ok([
        Case {
            name: "large",
            root: node.add(&large, &[])?,
            content_bytes: large_bytes,
            amount: large_bytes as f64 / MB,
            unit: "MB/s",
            fetch_goal: 1.5,
        },
        Case {
            name: "small",
            root: node.add(&small, &[])?,
            content_bytes: files * SMALL_BYTES,
            amount: files as f64,
            unit: "files/s",
            fetch_goal: 3.0,
        },
    ])
}

fn multiaddr(node: &Node) -> Result<String> {
    let identity = node.json(&["id"])?;
    Ok(identity["addrs"][0].as_str().context("the node has no IPFS address")?.to_owned())
}

/// The duration of `command`, in seconds.
fn timed(command: impl FnOnce() -> Result<String>) -> Result<f64> {
    // Otherwise earlier writes are flushed during the measurement.
    rustix::fs::sync();
    let begun = Instant::now();
    command()?;
    Ok(begun.elapsed().as_secs_f64())
}

fn memory(name: &str, own_bytes: u64, kubo_bytes: u64) -> Figure {
    Figure::new(format!("bitswap_memory_{name}"), own_bytes as f64 / MB, "MB")
        .limit(kubo_bytes as f64 / MB)
        .goal(Goal::RatioAtMost(MEMORY_GOAL))
}
