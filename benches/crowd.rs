//! Many pins at once: how soon they are kept, and what somebody notices of them who adds a single file.

use std::path::{Path, PathBuf};
use std::thread::ScopedJoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use ipfs_kit_launcher::cpu_seconds;

use crate::Scale;
use crate::commit::UNBOUNDED;
use crate::figure::{Figure, Goal, nearest_rank};
use crate::load::{Ask, Load};
use crate::program::{Node, Program, largest_bytes, leader_and_other};
use crate::sample;

const BULK: u64 = 100_000;
/// Pins of content that nobody has.
const MISSING: u64 = 1_000_000;
/// How long they are looked for. Holders give up only after many tries, with growing pauses.
const SEARCHING: Duration = Duration::from_secs(60);
const BLOCK_BYTES: u64 = 100;
/// Of each pin.
const COPIES: u64 = 2;
/// Adds beside content that nobody has, which never is pinned.
const ADDS: u64 = 200;
const P99_MAX_MS: f64 = 300.0;
/// Of the bulk's speed without anybody beside it.
const SPEED_MIN: f64 = 0.9;
/// Each look is a process of its own, which costs as much as some hundred pins.
const LOOK_AGAIN: Duration = Duration::from_millis(250);
const PINNED_WITHIN: Duration = Duration::from_secs(600);

struct Crowd {
    nodes: Vec<Node>,
    leader: usize,
    place: PathBuf,
}

impl Crowd {
    fn start(program: &Program, place: &Path) -> Result<Self> {
        let nodes = program.cluster(place, (3, 3, 0))?;
        let (leader, _) = leader_and_other(&nodes)?;
        Ok(Self { nodes, leader, place: place.to_owned() })
    }

    /// The CIDs of so many new DAGs of `blocks` each that one member has, in a file.
    fn roots(&self, seed: u64, count: u64, blocks: u64) -> Result<PathBuf> {
        let (folder, file) = (self.place.join("blocks"), self.place.join(format!("cids-{seed}")));
        match blocks - 1 {
            0 => sample::folder(&folder, seed, count, BLOCK_BYTES)?,
            each => sample::folders(&folder, seed, count * each, each, BLOCK_BYTES)?,
        }
        // Not where the pins are asked for: that one would keep its own blocks until others have them.
        let root = self.nodes[3].add(&folder, &["--replicas", "1"])?;
        let listing = ["--output", "ndjson", "ls", "--names-only", root.as_str()];
        let mut cids = String::new();
        for line in self.nodes[self.leader].run(&listing)?.lines() {
            let entry: serde_json::Value = serde_json::from_str(line)?;
            cids += entry["cid"].as_str().context("an entry has a CID")?;
            cids.push('\n');
        }
        std::fs::write(&file, cids)?;
        std::fs::remove_dir_all(folder)?;
        Ok(file)
    }

    fn load(&self, cids: Option<PathBuf>, count: u64) -> Result<Load> {
        Ok(Load { cids, ..Load::on(&self.nodes[self.leader], Ask::Add, 7, count, UNBOUNDED)? })
    }

    /// Outcomes of holders that the leader has heard: copies that were made or given up.
    fn outcomes(&self) -> Result<u64> {
        let metrics = self.nodes[self.leader].json(&["call", "metrics"])?;
        let ways = ["outcomes_by_gossip", "outcomes_by_heartbeat"];
        let counts = ways.map(|way| metrics["cluster"][way].as_u64());
        counts.into_iter().sum::<Option<u64>>().context("the leader counts the outcomes")
    }

    fn cpu_s(&self) -> Result<f64> {
        self.nodes.iter().map(|node| anyhow::Ok(cpu_seconds(node.pid())?.own)).sum()
    }

    /// Pins a second from the first request until the last one has its copies; `meanwhile` runs again and again.
    fn keep(
        &self,
        roots: PathBuf,
        count: u64,
        mut meanwhile: impl FnMut() -> Result<u64>,
    ) -> Result<f64> {
        let load = self.load(Some(roots), count)?;
        let mut wanted = self.outcomes()? + COPIES * count;
        let begun = Instant::now();
        std::thread::scope(|scope| {
            let mut streaming = Some(scope.spawn(|| load.in_process()));
            while self.outcomes()? < wanted {
                streaming.take_if(|streaming| streaming.is_finished()).map(ended).transpose()?;
                ensure!(begun.elapsed() < PINNED_WITHIN, "{wanted} copies are not made in time");
                wanted += COPIES * meanwhile()?;
                std::thread::sleep(LOOK_AGAIN);
            }
            streaming.map(ended).transpose()?;
            Ok(count as f64 / begun.elapsed().as_secs_f64())
        })
    }

    /// Adds a file through a master that does not lead; how long it takes in milliseconds.
    fn add(&self, number: u64) -> Result<f64> {
        let file = self.place.join("file");
        sample::file(&file, 1_000 + number, 4096)?;
        let begun = Instant::now();
        self.nodes[(self.leader + 1) % 3].add(&file, &["--replicas", "2"])?;
        Ok(begun.elapsed().as_secs_f64() * 1e3)
    }
}

fn ended(streaming: ScopedJoinHandle<'_, Result<f64>>) -> Result<f64> {
    match streaming.join() {
        Ok(result) => result,
        Err(_) => bail!("the load generator panicked"),
    }
}

fn waits(name: &str, adds_ms: Vec<f64>) -> Vec<Figure> {
    let figure = |percent: usize| {
        Figure::new(format!("crowd_{name}_p{percent}"), nearest_rank(&adds_ms, percent), "ms")
    };
    vec![figure(50), figure(99).goal(Goal::AtMost(P99_MAX_MS))]
}

/// Pins of one block each that one member has, two copies each.
pub fn pin_to_pinned(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let crowd = Crowd::start(program, place.path())?;
    let count = scale.of(BULK);
    let roots = crowd.roots(1, count, 1)?;
    let before_s = crowd.cpu_s()?;
    let rate = crowd.keep(roots, count, || Ok(0))?;
    let cpu_us = (crowd.cpu_s()? - before_s) * 1e6 / count as f64;
    Ok(vec![
        Figure::new("pin_to_pinned", rate, "/s").goal(Goal::AtLeast(8_000.0)),
        Figure::new("pin_to_pinned_cpu", cpu_us, "us").goal(Goal::AtMost(200.0)),
    ])
}

/// The same number of blocks in DAGs of 10 and of 1,000.
pub fn dags_to_pinned(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let crowd = Crowd::start(program, place.path())?;
    let figure = |blocks| {
        let count = scale.of(BULK / blocks);
        let value = crowd.keep(crowd.roots(blocks, count, blocks)?, count, || Ok(0))?;
        let name = format!("dags_to_pinned_{blocks}");
        Ok(Figure::new(name, value, "/s"))
    };
    [10, 1_000].into_iter().map(figure).collect()
}

/// The largest master and the largest worker, while the holders look for a million pins in vain.
pub fn memory_missing(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let crowd = Crowd::start(program, place.path())?;
    let count = scale.of(MISSING);
    crowd.load(None, count)?.in_process()?;
    std::thread::sleep(SEARCHING);
    let figure = |(role, nodes): (&str, &[Node])| {
        let value = largest_bytes(nodes)? as f64 / 1e6;
        let name = format!("memory_missing_{role}");
        Ok(Figure::new(name, value, "MB"))
    };
    ["master", "worker"].into_iter().zip(crowd.nodes.chunks(3)).map(figure).collect()
}

/// Single adds beside a bulk of pins: of content that is here, and of content that nobody has.
pub fn crowd(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let crowd = Crowd::start(program, place.path())?;
    let count = scale.of(BULK);
    let alone = crowd.keep(crowd.roots(1, count, 1)?, count, || Ok(0))?;
    let mut adds_ms = Vec::new();
    let beside = crowd.keep(crowd.roots(2, count, 1)?, count, || {
        adds_ms.push(crowd.add(adds_ms.len() as u64)?);
        Ok(1)
    })?;
    let mut figures = waits("here", adds_ms);
    figures.push(Figure::new("crowd_bulk", beside, "/s").limit(alone).goal(Goal::Ratio(SPEED_MIN)));
    crowd.load(None, count)?.in_process()?;
    let adds_ms = (0..scale.of(ADDS)).map(|number| crowd.add(1_000_000 + number));
    figures.extend(waits("nowhere", adds_ms.collect::<Result<_>>()?));
    Ok(figures)
}
