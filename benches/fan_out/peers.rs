//! The same work with Ray, Dask and `xargs`, in items per second. Their results are neither synced nor replicated.

use std::fs::File;
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, ensure};

use super::inputs::{FIRST_ROW, Inputs, SHELL};

/// Names the interpreter that has Ray and Dask. Default: `python3`.
const PYTHON_VARIABLE: &str = "FAN_OUT_PYTHON";
const SKIPPED: i32 = 77;

/// Measures `ray` or `dask`. `None`, reported as skipped, if it is not installed or can't be isolated.
pub fn python_rate(peer: &str, inputs: &Inputs) -> Result<Option<f64>> {
    let directory = tempfile::tempdir()?;
    let script = directory.path().join("peers.py");
    std::fs::write(&script, include_str!("peers.py"))?;
    let python = std::env::var_os(PYTHON_VARIABLE);
    let mut command = Command::new(python.clone().unwrap_or_else(|| "python3".into()));
    command.arg(&script).arg(peer).arg(inputs.path()).arg(directory.path());
    // Standard output is reserved for the benchmark's results.
    let status = match command.stdin(Stdio::null()).stdout(std::io::stderr()).status() {
        Err(error) if python.is_none() && error.kind() == std::io::ErrorKind::NotFound => {
            eprintln!("SKIPPED: {peer} needs python3, which is not installed");
            return Ok(None);
        }
        status => status.context("can't run Python")?,
    };
    if status.code() == Some(SKIPPED) {
        return Ok(None);
    }
    ensure!(status.success(), "{peer} failed: {status}");
    let output = directory.path().join("output");
    inputs.verify_analyses(|file| output.join(&file.name)).with_context(|| peer.to_owned())?;
    let seconds: f64 = std::fs::read_to_string(directory.path().join("seconds"))?.parse()?;
    Ok(Some(inputs.files.len() as f64 / seconds))
}

/// Runs the program of the `exec` row once per file, two at a time.
pub fn xargs_rate(inputs: &Inputs) -> Result<f64> {
    let directory = tempfile::tempdir()?;
    let (list, output) = (directory.path().join("list"), directory.path().join("output"));
    std::os::unix::fs::symlink(inputs.path(), directory.path().join("inputs"))?;
    std::fs::create_dir(&output)?;
    let paths: Vec<String> =
        inputs.files.iter().map(|file| format!("inputs/{}\n", file.path.display())).collect();
    std::fs::write(&list, paths.concat())?;
    let mut command = Command::new("xargs");
    command.args(["-P2", "-n1", SHELL, "-c", FIRST_ROW, "sh"]);
    // As in a job. Cargo's library path would slow down every process start.
    command.env_clear().env("PATH", "/usr/local/bin:/usr/bin:/bin");
    command.current_dir(directory.path()).stdin(File::open(&list)?);
    rustix::fs::sync();

    let started = Instant::now();
    let status = command.status().context("can't run xargs")?;
    let seconds = started.elapsed().as_secs_f64();
    ensure!(status.success(), "xargs failed: {status}");
    inputs.verify_first_rows(|file| output.join(&file.name)).context("xargs")?;
    Ok(inputs.files.len() as f64 / seconds)
}
