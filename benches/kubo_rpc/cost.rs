//! The wall time of a piece of work, and the CPU time of its server and its client.

use std::fmt;
use std::time::Instant;

use anyhow::Result;
use ipfs_kit_launcher::cpu_seconds;

use super::Metric;

/// What one side needed for a case.
#[derive(Clone, Copy)]
pub(super) struct Cost {
    pub seconds: f64,
    pub server_cpu_seconds: f64,
    /// Of this process, and of the commands that it ran.
    pub client_cpu_seconds: f64,
}

/// Both sides of a metric in one round.
pub(super) struct Comparison {
    pub metric: Metric,
    pub own: Cost,
    pub baseline: Cost,
}

/// Runs `work`, which must not stop a server: that server's CPU time would count as the client's.
pub(super) fn measure<T>(
    server_pid: Option<u32>,
    work: impl FnOnce() -> Result<T>,
) -> Result<(Cost, T)> {
    let cpu = || -> Result<(f64, f64)> {
        let server = server_pid.map(cpu_seconds).transpose()?.map_or(0.0, |server| server.own);
        let client = cpu_seconds(std::process::id())?;
        Ok((server, client.own + client.children))
    };
    // Otherwise earlier writes are flushed during the measurement.
    rustix::fs::sync();
    let (server_before, client_before) = cpu()?;
    let begun = Instant::now();
    let result = work()?;
    let seconds = begun.elapsed().as_secs_f64();
    let (server, client) = cpu()?;
    let cost = Cost {
        seconds,
        server_cpu_seconds: server - server_before,
        client_cpu_seconds: client - client_before,
    };
    Ok((cost, result))
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seconds, server_cpu_seconds: server, client_cpu_seconds: client } = self;
        write!(f, "{seconds:.2} s (CPU: server {server:.2} s, client {client:.2} s)")
    }
}
