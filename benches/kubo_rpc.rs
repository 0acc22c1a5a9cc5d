//! The Kubo RPC API compared with Kubo through the same client, and `import kubo` compared with copying.
//!
//! This file has the options and the report. [`round`] runs and checks the cases, [`api`] is the client, and [`cost`]
//! measures.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use clap::value_parser;

use crate::Scale;
use crate::figure::{Figure, Goal};
use crate::kubo::Kubo;
use crate::program::Program;

mod api;
mod cost;
mod round;

use cost::{Comparison, Cost};
use round::Round;

/// Even, so that each side goes first equally often.
const ROUNDS: u64 = 2;
const LARGE_MIB: u64 = 1024;
const FILES: u64 = 20_000;
const WRITES: u64 = 1000;
const CLIENTS: u64 = 16;

/// What to measure. `--percent` scales the size of the large file and the numbers of files and writes.
#[derive(Clone, clap::Args)]
pub struct Options {
    /// Cases to report, separated by commas; all by default
    #[arg(long = "case", value_name = "NAME", value_enum, value_delimiter = ',')]
    cases: Vec<Case>,
    /// Rounds to average, each with new repositories and new data
    #[arg(long, default_value_t = ROUNDS, value_parser = value_parser!(u64).range(1..))]
    rounds: u64,
    /// Size of the file of `add` and `cat`, in MiB
    #[arg(long, default_value_t = LARGE_MIB, value_parser = value_parser!(u64).range(1..=65_536))]
    large_mib: u64,
    /// Files of `add-tree`
    #[arg(long, default_value_t = FILES, value_parser = value_parser!(u64).range(1..=1_000_000))]
    files: u64,
    /// Requests of `write`
    #[arg(long, default_value_t = WRITES, value_parser = value_parser!(u64).range(1..=100_000))]
    writes: u64,
    /// Concurrent clients of `write`
    #[arg(long, default_value_t = CLIENTS, value_parser = value_parser!(u64).range(1..=128))]
    clients: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
enum Case {
    /// `ipfs add` of a large file
    Add,
    /// `ipfs cat` of that file
    Cat,
    /// `ipfs add -r` of small files
    AddTree,
    /// Concurrent `files/write` requests
    Write,
    /// `ipfs-kit import kubo` of the repository that the other cases fill
    Import,
}

/// What one comparison is reported as.
#[derive(Clone, Copy)]
struct Metric {
    case: Case,
    name: &'static str,
    /// The numerator of `unit`: megabytes, files or writes.
    amount: f64,
    unit: &'static str,
    /// The least ratio to the baseline's rate.
    goal: Option<f64>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            cases: Vec::new(),
            rounds: ROUNDS,
            large_mib: LARGE_MIB,
            files: FILES,
            writes: WRITES,
            clients: CLIENTS,
        }
    }
}

impl Options {
    /// Each figure's limit is the result of Kubo, or of `cp` for the import.
    pub fn run(&self, program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
        let Some(kubo) = Kubo::install()? else { return Ok(Vec::new()) };
        let program = program.with("IPFS_KIT_KUBO_LISTEN", "127.0.0.1:0");
        let options = Self {
            large_mib: scale.of(self.large_mib),
            files: scale.of(self.files),
            writes: scale.of(self.writes),
            ..self.clone()
        };
        let mut results: BTreeMap<(Case, &str), Vec<Comparison>> = BTreeMap::new();
        for number in 1..=self.rounds {
            let comparisons = Round::run(&program, &kubo, &options, number);
            for comparison in comparisons.with_context(|| format!("round {number}"))? {
                let Metric { case, name, .. } = comparison.metric;
                if self.reports(case) {
                    results.entry((case, name)).or_default().push(comparison);
                }
            }
        }
        Ok(results.values().flat_map(|rounds| figures(rounds)).collect())
    }

    fn reports(&self, case: Case) -> bool {
        self.cases.is_empty() || self.cases.contains(&case)
    }

    /// Whether a case is reported, or stores content for one that is.
    fn runs(&self, case: Case) -> bool {
        self.reports(case)
            || match case {
                Case::Add => self.reports(Case::Cat) || self.reports(Case::Import),
                Case::AddTree | Case::Write => self.reports(Case::Import),
                Case::Cat | Case::Import => false,
            }
    }
}

/// The rate, wall time and CPU times of one metric, as means of its rounds.
fn figures(rounds: &[Comparison]) -> Vec<Figure> {
    let Some(metric) = rounds.first().map(|round| round.metric) else { return Vec::new() };
    let means = |field: fn(&Cost) -> f64| {
        let own: f64 = rounds.iter().map(|round| field(&round.own)).sum();
        let baseline: f64 = rounds.iter().map(|round| field(&round.baseline)).sum();
        (own / rounds.len() as f64, baseline / rounds.len() as f64)
    };
    let time = |suffix: &str, (own, baseline): (f64, f64)| Figure {
        name: format!("rpc_{}_{suffix}", metric.name),
        value: own,
        unit: "s",
        // `cp` has no server.
        limit: (baseline > 0.0).then_some(baseline),
        goals: Vec::new(),
    };
    let (own_seconds, baseline_seconds) = means(|cost| cost.seconds);
    vec![
        Figure::new(format!("rpc_{}", metric.name), metric.amount / own_seconds, metric.unit)
            .limit(metric.amount / baseline_seconds)
            .goal(metric.goal.map(Goal::Ratio)),
        time("time", (own_seconds, baseline_seconds)),
        time("server_cpu", means(|cost| cost.server_cpu_seconds)),
        time("client_cpu", means(|cost| cost.client_cpu_seconds)),
    ]
}
