//! The load generator wrk, with 64 connections on one thread.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use super::http::Url;

const SCRIPT: &str = include_str!("wrk.lua");

/// An installed wrk.
pub struct Wrk {
    script: PathBuf,
}

/// The result of one run, as the script prints it.
#[derive(Deserialize)]
pub struct Summary {
    duration_us: u64,
    requests: u64,
    /// Includes headers and unfinished responses.
    bytes: u64,
    /// Responses with a status of 400 or above.
    bad_statuses: u64,
    socket_errors: u64,
}

impl Wrk {
    /// Writes the script into `directory`. `None`, reported as skipped, if wrk is not installed.
    pub fn find(directory: &Path) -> Result<Option<Self>> {
        // It exits with 1 after printing its version.
        if let Err(error) = Command::new("wrk").arg("--version").output() {
            eprintln!("SKIPPED: all that needs wrk, which can't be run: {error}");
            return Ok(None);
        }
        let script = directory.join("wrk.lua");
        std::fs::write(&script, SCRIPT)?;
        Ok(Some(Self { script }))
    }

    /// Requests `url`, or unless `files` is 0 a random one of so many files below it. Fails if any request does.
    pub fn run(&self, url: &Url, files: u64, seconds: u64) -> Result<Summary> {
        let output = Command::new("wrk")
            .args(["--threads", "1", "--connections", "64", "--timeout", "60s"])
            .args(["--duration", &format!("{seconds}s"), "--script"])
            .arg(&self.script)
            .args(url.header.iter().flat_map(|header| ["--header", header.as_str()]))
            .args([url.to_string().as_str(), "--", files.to_string().as_str()])
            .output()?;
        let text = String::from_utf8_lossy(&output.stdout);
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "wrk failed: {text}{errors}");
        let summary: Summary = serde_json::from_str(text.lines().next_back().unwrap_or_default())
            .with_context(|| format!("wrk printed no result: {text}{errors}"))?;
        let (statuses, sockets) = (summary.bad_statuses, summary.socket_errors);
        ensure!(statuses + sockets == 0, "{statuses} error responses, {sockets} socket errors");
        ensure!(summary.bytes > 0, "no response within {seconds} s");
        Ok(summary)
    }
}

impl Summary {
    pub fn requests_per_s(&self) -> f64 {
        self.requests as f64 * 1e6 / self.duration_us as f64
    }

    pub fn bytes_per_s(&self) -> f64 {
        self.bytes as f64 * 1e6 / self.duration_us as f64
    }
}
