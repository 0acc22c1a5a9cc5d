//! The gateway's throughput on warm content, compared with nginx and Kubo under the same load.

use std::path::Path;

use anyhow::{Context, Result};
use ipfs_kit_client::{folder, wire};

use crate::Scale;
use crate::figure::{Figure, Goal, MB};
use crate::program::{Node, Program};
use crate::sample;

pub mod http;
pub mod load;
mod peers;
pub mod private;
mod wrk;

use http::Url;
use wrk::Wrk;

const SMALL_BYTES: u64 = 64 << 10;
/// The DAG has two files of this size.
const STREAM_BYTES: u64 = 512 << 20;
const FILES: u64 = 20_000;
/// Enough for a sharded directory, so that a short run measures the same lookup as a full one.
const FILES_MIN: u64 = 6_000;
const FILE_BYTES: u64 = 4096;
const RUN_SECONDS: u64 = 4;

/// What is requested, and the least ratios to nginx and Kubo.
struct Case {
    name: &'static str,
    workload: Workload,
    goals: [Option<f64>; 2],
}

#[derive(Clone, Copy)]
enum Workload {
    /// One small file, on 64 connections.
    File,
    /// Random files of a directory that has so many, on 64 connections.
    RandomFiles(u64),
    /// A response of at least so many bytes, on 64 connections. They rarely get to its end.
    Streams(u64),
    /// The same from start to end, on one connection.
    Download(u64),
}

/// The CID of each directory that all servers have.
struct Roots {
    site: String,
    dag: String,
    many: String,
}

/// Requests per second and MB/s of a standalone node.
pub fn gateway(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let Some(wrk) = Wrk::find(place.path())? else { return Ok(Vec::new()) };
    let (stream_bytes, files) = (scale.of(STREAM_BYTES), scale.of(FILES).max(FILES_MIN));
    let www = place.path().join("www");
    let program = with_gateway(program);
    let node = program.node(&place.path().join("node"), &[])?;
    let Roots { site, dag, many } = add_samples(&node, &www, stream_bytes, files)?;
    let ours = gateway_address(&node)?;
    let cars = [&site, &dag, &many].map(|root| Url::new(&ours, format!("/ipfs/{root}?format=car")));
    let nginx = peers::nginx(&place.path().join("nginx"), &www)?;
    let kubo = peers::kubo(&place.path().join("kubo"), &cars)?;
    // Otherwise Kubo's import is written back during a measurement.
    rustix::fs::sync();

    let urls = |root: &str, directory: Option<&str>, rest: &str| {
        let path = format!("/ipfs/{root}{rest}");
        let nginx = nginx.as_ref().zip(directory);
        let nginx = nginx.map(|(nginx, name)| Url::new(&nginx.address, format!("/{name}{rest}")));
        let kubo = kubo.as_ref().map(|kubo| Url::new(&kubo.address, path.clone()));
        (Url::new(&ours, path), [nginx, kubo])
    };
    let small = urls(&site, Some("site"), "/assets/small");
    let cat = (cat_url(&node, &format!("{site}/assets/small"))?, [small.1[0].clone(), None]);
    let random = urls(&many, Some("many"), "");
    let (stream, car) = (urls(&dag, Some("dag"), "/first"), urls(&dag, None, "?format=car"));
    let case = |name, workload, goals| Case { name, workload, goals };
    let cases = [
        (case("small", Workload::File, [Some(0.8), Some(3.0)]), &small),
        (case("cat", Workload::File, [None, None]), &cat),
        (case("random", Workload::RandomFiles(files), [Some(0.5), Some(3.0)]), &random),
        (case("stream", Workload::Streams(stream_bytes), [Some(0.7), None]), &stream),
        (case("stream_1", Workload::Download(stream_bytes), [None, None]), &stream),
        (case("car", Workload::Streams(2 * stream_bytes), [None, Some(3.0)]), &car),
        (case("car_1", Workload::Download(2 * stream_bytes), [None, None]), &car),
    ];
    let mut figures = Vec::new();
    for (case, (ours, peers)) in cases {
        figures.extend(case.compare(&wrk, scale.of(RUN_SECONDS), ours, peers)?);
    }
    Ok(figures)
}

impl Case {
    /// A figure for each peer, whose result is the limit. Without peers, one figure that has none.
    fn compare(
        &self,
        wrk: &Wrk,
        seconds: u64,
        ours: &Url,
        peers: &[Option<Url>; 2],
    ) -> Result<Vec<Figure>> {
        let measure = |server: &str, url: &Url| {
            let result = self.workload.measure(wrk, seconds, url);
            result.with_context(|| format!("{} from {server}", self.name))
        };
        let own = Figure::new(
            format!("gateway_{}", self.name),
            measure("ipfs-kit", ours)?,
            self.workload.unit(),
        );
        let mut figures = Vec::new();
        for ((peer, url), goal) in ["nginx", "kubo"].into_iter().zip(peers).zip(self.goals) {
            let Some(url) = url else { continue };
            figures.push(Figure {
                name: format!("{}_{peer}", own.name),
                limit: Some(measure(peer, url)?),
                goals: goal.map(Goal::Ratio).into_iter().collect(),
                ..own.clone()
            });
        }
        Ok(if figures.is_empty() { vec![own] } else { figures })
    }
}

impl Workload {
    fn unit(self) -> &'static str {
        match self {
            Self::File | Self::RandomFiles(_) => "req/s",
            Self::Streams(_) | Self::Download(_) => "MB/s",
        }
    }

    /// Every URL is downloaded once first. That warms the server, and catches redirects, which wrk counts as successes.
    fn measure(self, wrk: &Wrk, seconds: u64, url: &Url) -> Result<f64> {
        match self {
            Self::File => {
                url.download(SMALL_BYTES)?;
                Ok(wrk.run(url, 0, seconds)?.requests_per_s())
            }
            Self::RandomFiles(files) => {
                for number in 0..files {
                    let path = format!("{}/f{number}", url.path);
                    Url::new(&url.address, path).download(FILE_BYTES)?;
                }
                Ok(wrk.run(url, files, seconds)?.requests_per_s())
            }
            Self::Streams(len_bytes) => {
                url.download(len_bytes)?;
                Ok(wrk.run(url, 0, seconds)?.bytes_per_s() / MB)
            }
            Self::Download(len_bytes) => {
                url.download(len_bytes)?;
                Ok(url.download(len_bytes)? / MB)
            }
        }
    }
}

/// Writes the content below `www`, and adds it.
fn add_samples(node: &Node, www: &Path, stream_bytes: u64, files: u64) -> Result<Roots> {
    let [site, dag, many] = ["site", "dag", "many"].map(|name| www.join(name));
    write_site(&site)?;
    std::fs::create_dir(&dag)?;
    sample::file(&dag.join("first"), 21, stream_bytes)?;
    sample::file(&dag.join("second"), 22, stream_bytes)?;
    sample::folder(&many, 23, files, FILE_BYTES)?;
    Ok(Roots { site: add(node, &site, 1)?, dag: add(node, &dag, 1)?, many: add(node, &many, 1)? })
}

/// A directory with the small file at `assets/small`.
fn write_site(site: &Path) -> Result<()> {
    std::fs::create_dir_all(site.join("assets"))?;
    sample::file(&site.join("assets/small"), 20, SMALL_BYTES)
}

fn add(node: &Node, path: &Path, replicas: usize) -> Result<String> {
    node.add(path, &["--replicas", &replicas.to_string()])
}

fn with_gateway(program: &Program) -> Program {
    program.with("IPFS_KIT_GATEWAY_LISTEN", "127.0.0.1:0")
}

fn gateway_address(node: &Node) -> Result<String> {
    node.listener_address(folder::GATEWAY_ADDRESS_FILE)
}

/// A file through the native API.
fn cat_url(node: &Node, path: &str) -> Result<Url> {
    let url = Url::new(&node.api_address()?, format!("{}/cat/{path}", wire::PREFIX));
    Ok(url.with_header(node.authorization()?))
}
