//! The ipfs-cluster REST API compared with ipfs-cluster in Raft mode: three peers each, the same client and routes.
//!
//! This file has the options and the report. [`side`] runs the workload against one cluster, [`peers`] starts
//! ipfs-cluster, and [`stub`] stands in for its Kubo nodes.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use clap::value_parser;
use ipfs_kit_launcher::stdout_of;

use crate::Scale;
use crate::figure::{Figure, Goal, MB};
use crate::program::Program;
use crate::server::install;

mod peers;
pub mod side;
mod stub;

use side::Measured;

/// Even, so that each side goes first equally often.
const ROUNDS: u64 = 2;
const PINS: u64 = 100_000;
const CLIENTS: u64 = 256;

/// What to measure. `--percent` scales the number of pins.
#[derive(Clone, clap::Args)]
pub struct Options {
    /// Rounds to average, each with new clusters
    #[arg(long, default_value_t = ROUNDS, value_parser = value_parser!(u64).range(1..))]
    rounds: u64,
    /// Pins in each cluster when its status is requested
    #[arg(long, default_value_t = PINS, value_parser = value_parser!(u64).range(1..=10_000_000))]
    pins: u64,
    /// Concurrent clients of the second phase
    #[arg(long, default_value_t = CLIENTS, value_parser = value_parser!(u64).range(2..=512))]
    clients: u64,
    /// Sends the requests to a follower instead of the leader
    #[arg(long)]
    follower: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { rounds: ROUNDS, pins: PINS, clients: CLIENTS, follower: false }
    }
}

/// A command whose arguments are a program to run in a network namespace that has only loopback. ipfs-cluster asks the
/// local network's router for a port mapping, and has no setting that turns this off.
fn isolated() -> Command {
    // Debian installs `ip` outside the PATH of ordinary users.
    let script = r#"PATH=$PATH:/usr/sbin:/sbin && ip link set lo up && exec "$@""#;
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--net", "sh", "-c", script, "sh"]);
    command.stdin(Stdio::null()).stderr(Stdio::inherit());
    command
}

impl Options {
    /// Each figure's limit is the result of ipfs-cluster.
    pub fn run(&self, program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
        if !isolated().arg("true").status().is_ok_and(|status| status.success()) {
            eprintln!("SKIPPED: the comparison with ipfs-cluster, which needs a network namespace");
            return Ok(Vec::new());
        }
        let Some(service) = install("ipfs-cluster-service")? else { return Ok(Vec::new()) };
        let (mut own, mut baseline) = (Vec::new(), Vec::new());
        for round in 1..=self.rounds {
            let is_own_first = round % 2 == 1;
            for is_own in [is_own_first, !is_own_first] {
                let (name, service, results) = match is_own {
                    true => ("ipfs-kit", None, &mut own),
                    false => ("ipfs-cluster", Some(service.as_path()), &mut baseline),
                };
                let measured = self.measure(program, service, scale.of(self.pins));
                let measured = measured.with_context(|| format!("{name}, round {round}"))?;
                eprintln!("{name}, round {round}: {measured:.3?}");
                results.push(measured);
            }
        }
        Ok(self.figures(&own, &baseline))
    }

    /// Measures ipfs-cluster if `service` is its binary, and ipfs-kit otherwise.
    fn measure(&self, program: &Program, service: Option<&Path>, pins: u64) -> Result<Measured> {
        let mut command = isolated();
        command.arg(std::env::current_exe()?).arg("cluster-api-side");
        command.arg("--binary").arg(program.binary());
        command.arg(format!("--pins={pins}")).arg(format!("--clients={}", self.clients));
        command.args(self.follower.then_some("--follower"));
        if let Some(service) = service {
            command.arg("--service").arg(service);
        }
        Ok(serde_json::from_str(&stdout_of(&mut command)?)?)
    }

    fn figures(&self, own: &[Measured], baseline: &[Measured]) -> Vec<Figure> {
        let figure = |name: &str, unit, goal: Option<Goal>, field: fn(&Measured) -> f64| {
            let mean = |all: &[Measured]| all.iter().map(field).sum::<f64>() / all.len() as f64;
            Figure::new(format!("cluster_{name}"), mean(own), unit).limit(mean(baseline)).goal(goal)
        };
        let many = format!("pin_{}", self.clients);
        vec![
            figure("pin_1", "/s", Some(Goal::Ratio(3.0)), |it| it.one.per_second),
            figure("pin_1_p99", "ms", None, |it| it.one.p99_ms),
            figure(&many, "/s", Some(Goal::Ratio(8.0)), |it| it.many.per_second),
            figure(&format!("{many}_p99"), "ms", None, |it| it.many.p99_ms),
            figure("status_first", "ms", Some(Goal::AtMost(50.0)), |it| it.first_line_ms),
            figure("status_all", "pins/s", Some(Goal::Ratio(20.0)), |it| it.status_per_second),
            figure("memory_largest", "MB", Some(Goal::RatioAtMost(0.125)), |it| {
                it.peak_bytes.iter().max().map_or(0.0, |bytes| *bytes as f64 / MB)
            }),
            figure("memory_mean", "MB", None, |it| {
                it.peak_bytes.iter().sum::<u64>() as f64 / it.peak_bytes.len() as f64 / MB
            }),
        ]
    }
}
