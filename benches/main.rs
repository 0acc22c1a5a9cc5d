//! What the program reaches, each figure beside its limit, which is measured in the same run.
//!
//! Machines differ and are noisy, so that only ratios mean something. The program under test is the
//! binary that packages carry, run as its users run it: separate processes, real disks, syncs on.

#![expect(
    clippy::disallowed_methods,
    reason = "benches measure real time and drive real processes"
)]

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result, bail};
use clap::Parser;

mod bitswap;
mod cache;
mod cluster_api;
mod commit;
mod content;
mod crowd;
mod decisions;
mod failover;
mod fan_out;
mod figure;
mod forward;
mod gateway;
mod http;
mod index;
mod kubo;
mod kubo_rpc;
mod limits;
mod load;
mod memory;
mod overview;
mod prefetch;
mod program;
mod sample;
mod scheduling;
mod server;
mod smallest;
mod supervision;
mod tasks;
mod threads;
mod transfer;

use figure::Figure;
use mimalloc::MiMalloc;
use program::Program;

/// As in the program: actors are measured here too.
#[global_allocator]
static MEMORY: MiMalloc = MiMalloc;

/// Measures the program beside the limits of this machine.
#[derive(Parser)]
#[command(version)]
struct Args {
    #[command(subcommand)]
    part: Option<Part>,
    /// Which benches; all without a name
    names: Vec<String>,
    /// Prints one JSON object a line
    #[arg(long, global = true)]
    json: bool,
    /// Prints the names and what they measure
    #[arg(long)]
    list: bool,
    /// Measures this binary instead of building the one that packages carry (profile `dist`)
    #[arg(long, global = true, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// The binary that `gateway_private` compares with, such as an earlier release; by default the same one
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    /// Part of the full amount of work, in percent: for a quick look
    #[arg(long, global = true, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=100))]
    percent: u64,
}

/// Benchmarks that have options, and what a benchmark runs in a process of its own.
#[derive(clap::Subcommand)]
enum Part {
    /// Sends requests
    #[command(hide = true)]
    Load(load::Load),
    /// Compares the Kubo RPC API and `import kubo` with Kubo
    KuboRpc(kubo_rpc::Options),
    /// Compares the ipfs-cluster REST API with ipfs-cluster
    ClusterApi(cluster_api::Options),
    /// Measures one of the clusters of `cluster-api`
    #[command(hide = true)]
    ClusterApiSide(cluster_api::side::Side),
}

/// One bench: a name, what it measures, and how.
struct Bench {
    name: &'static str,
    what: &'static str,
    run: fn(&Program, &Scale) -> Result<Vec<Figure>>,
}

/// How much work is done.
struct Scale {
    percent: u64,
}

impl Scale {
    fn of(&self, full: u64) -> u64 {
        (full * self.percent / 100).max(1)
    }
}

const BENCHES: &[Bench] = &[
    Bench {
        name: "import_large",
        what: "add a file of 2 GiB, durable, and read it back",
        run: content::large,
    },
    Bench { name: "import_small", what: "add 50,000 files of 4 KiB, durable", run: content::small },
    Bench {
        name: "read_small",
        what: "list a folder of 50,000 files of 4 KiB and get it back, as an archive and as files",
        run: content::read_small,
    },
    Bench {
        name: "commit",
        what: "pins per second on 3 masters: 1, 64, 1,024 outstanding, and a million at once",
        run: commit::commit,
    },
    Bench {
        name: "forward",
        what: "a pin and a small file by one request each, passed on to the leader, with 1 client and with 64",
        run: forward::forward,
    },
    Bench { name: "read_index", what: "linearizable reads per second", run: commit::read_index },
    Bench {
        name: "restart",
        what: "kill -9 of a master with a million pins to its next answer, and its memory",
        run: commit::restart,
    },
    Bench {
        name: "many_pins",
        what: "ten million pins: elections and memory under steady writes and checkpoints, and a new master",
        run: commit::many_pins,
    },
    Bench {
        name: "dag_transfer",
        what: "1 GiB and 50,000 blocks from one node to another, verified and durable",
        run: transfer::dag_transfer,
    },
    Bench {
        name: "cache",
        what: "puts and gets of 4 KiB in the memory tier, and its hit ratios on five traces beside moka's",
        run: cache::cache,
    },
    Bench {
        name: "prefetch",
        what: "256 MiB and a folder from another node, in order and at random, beside the same with memory as the only cache",
        run: prefetch::prefetch,
    },
    Bench {
        name: "gateway",
        what: "a small file, random files of 20,000, a 512 MiB stream and a 1 GiB CAR over HTTP, compared with nginx and Kubo",
        run: gateway::gateway,
    },
    Bench {
        name: "gateway_load",
        what: "peak memory with 1,000 slow readers; the slowest status and any election while the leader's gateway is saturated",
        run: gateway::load::load,
    },
    Bench {
        name: "gateway_private",
        what: "public content from a node that has private content too, beside a node of --baseline without any",
        run: gateway::private::private,
    },
    Bench {
        name: "bitswap",
        what: "1 GiB and 50,000 small files from Kubo and to Kubo, and memory while fetching and with 50 idle peers, compared with Kubo",
        run: bitswap::bitswap,
    },
    Bench {
        name: "kubo-rpc",
        what: "add, cat and files write through Kubo's RPC API, compared with Kubo; import kubo, compared with cp",
        run: |program, scale| kubo_rpc::Options::default().run(program, scale),
    },
    Bench {
        name: "cluster-api",
        what: "pins from 1 and 256 clients, and the status of 100,000 with its memory, on 3 peers, compared with ipfs-cluster",
        run: |program, scale| cluster_api::Options::default().run(program, scale),
    },
    Bench {
        name: "failover",
        what: "kill -9 of the leader to the next commit, 3 masters, 200 times",
        run: failover::failover,
    },
    Bench {
        name: "failover_of_five",
        what: "5 masters: the leader killed 30 times, frozen 10 times, and replaced as planned 20 times",
        run: failover::of_five,
    },
    Bench {
        name: "smallest",
        what: "a default add in the clusters that people begin with, beside 3 masters and 3 workers",
        run: smallest::smallest,
    },
    Bench {
        name: "pin_to_pinned",
        what: "100,000 pins of one block, from the first request until each has 2 copies",
        run: crowd::pin_to_pinned,
    },
    Bench {
        name: "dags_to_pinned",
        what: "the same for 10,000 pins of 10 blocks, and for 100 of 1,000",
        run: crowd::dags_to_pinned,
    },
    Bench {
        name: "memory_missing",
        what: "resident memory with a million pins of content that nobody has",
        run: crowd::memory_missing,
    },
    Bench {
        name: "crowd",
        what: "a single add beside 100,000 pins, of content that is here and of content that nobody has",
        run: crowd::crowd,
    },
    Bench {
        name: "index",
        what: "a million records: inserted, looked up, paged and scanned, beside Parquet's writer and Arrow's kernel",
        run: index::index,
    },
    Bench {
        name: "index_served",
        what: "the same on a running master, through its API: flush, page, look-up, export, and memory",
        run: index::served::served,
    },
    Bench {
        name: "supervision",
        what: "questions per second to a supervised actor, beside a plain one",
        run: supervision::supervision,
    },
    Bench {
        name: "heartbeats",
        what: "heartbeats of 1,000 workers that the leader judges in a second",
        run: decisions::heartbeats,
    },
    Bench {
        name: "roles",
        what: "who of 1,000 members becomes a master in place of a lost one, decided once",
        run: decisions::roles,
    },
    Bench {
        name: "overview",
        what: "the overview of a million pins on 100 workers, p99: all up, and a third away",
        run: overview::overview,
    },
    Bench {
        name: "tasks",
        what: "tasks that do nothing on 3 masters and 3 workers: rate, spread, start; locality",
        run: tasks::tasks,
    },
    Bench {
        name: "fan-out",
        what: "10,000 items with results, compared with Ray, Dask and xargs; 100,000 items; memory, pins and reuse",
        run: fan_out::fan_out,
    },
    Bench {
        name: "scheduling",
        what: "grants that the leader decides in a second, for 1,000 workers and 100,000 tasks",
        run: scheduling::scheduling,
    },
    Bench {
        name: "memory",
        what: "resident memory of an idle worker and an idle master",
        run: memory::idle,
    },
    Bench {
        name: "denylist",
        what: "time and resident memory for a million hashed denylist rules",
        run: memory::denylist,
    },
    Bench {
        name: "memory_adding",
        what: "resident memory of a node that adds 4 GiB, at its peak",
        run: memory::adding,
    },
];

fn main() -> ExitCode {
    match run(&Args::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Whether every figure reached what it must.
fn run(args: &Args) -> Result<bool> {
    if let Some(Part::Load(load)) = &args.part {
        println!("{}", serde_json::to_string(&load.run()?)?);
        return Ok(true);
    }
    if args.list {
        for bench in BENCHES {
            println!("{:<15} {}", bench.name, bench.what);
        }
        return Ok(true);
    }
    if let Some(unknown) = args.names.iter().find(|name| BENCHES.iter().all(|b| b.name != **name)) {
        bail!("there is no bench {unknown}; --list shows all");
    }
    let mut program = Program::new(args.binary.clone())?;
    program.baseline = args.baseline.clone();
    if let Some(Part::ClusterApiSide(side)) = &args.part {
        println!("{}", serde_json::to_string(&side.run(&program)?)?);
        return Ok(true);
    }
    eprintln!("measuring a program of profile {}", program.profile());
    let scale = Scale { percent: args.percent };
    if let Some(Part::KuboRpc(options)) = &args.part {
        let figures = options.run(&program, &scale).context("kubo-rpc")?;
        return Ok(report(&figures, &program, args.json));
    }
    if let Some(Part::ClusterApi(options)) = &args.part {
        let figures = options.run(&program, &scale).context("cluster-api")?;
        return Ok(report(&figures, &program, args.json));
    }
    let mut all_reached = true;
    for bench in BENCHES {
        if !args.names.is_empty() && !args.names.iter().any(|name| name == bench.name) {
            continue;
        }
        eprintln!("{}: {}", bench.name, bench.what);
        let figures = (bench.run)(&program, &scale).with_context(|| bench.name.to_owned())?;
        all_reached &= report(&figures, &program, args.json);
    }
    Ok(all_reached)
}

/// Prints the figures, and returns whether all reached their goals.
fn report(figures: &[Figure], program: &Program, json: bool) -> bool {
    for figure in figures {
        println!("{}", if json { figure.to_json(program.profile()) } else { figure.to_string() });
    }
    figures.iter().all(Figure::is_reached)
}
