//! `task …`: work for the workers.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::row::TaskState;
use ipfs_kit_core::task::spec::Kind;

use super::values::{chunker, duration, size};

/// `task …`
#[derive(Debug, Subcommand)]
pub enum TaskCommand {
    /// Submit a task
    Run(Box<TaskRunArgs>),
    /// List tasks
    Ls {
        /// Only those in this state, such as running or failed
        #[arg(long, value_parser = state)]
        state: Option<TaskState>,
        /// Only those of this namespace
        #[arg(long, value_name = "NAME")]
        namespace: Option<String>,
    },
    /// Show a task
    Show {
        /// Number of the task
        id: TaskId,
        /// Wait for its end, showing progress
        #[arg(long)]
        watch: bool,
    },
    /// List the items of a task, with the results so far
    Items {
        /// Number of the task
        id: TaskId,
    },
    /// Wait for a task and print the CID of its result, or those of its items
    Result {
        /// Number of the task
        id: TaskId,
    },
    /// Print what a task has written to standard output and standard error
    Logs {
        /// Number of the task
        id: TaskId,
        /// Item of a fan-out; the last one is the reduce step
        #[arg(long, value_name = "N", default_value_t = 0)]
        item: u32,
        /// Go on until it has ended
        #[arg(short, long)]
        follow: bool,
    },
    /// End a task and stop its jobs
    Cancel {
        /// Number of the task
        id: TaskId,
    },
    /// Queue again what has not succeeded of a task that has ended
    Retry {
        /// Number of the task
        id: TaskId,
    },
    /// Say why a task waits, or where it went and why
    Explain {
        /// Number of the task
        id: TaskId,
    },
    /// List the kinds of tasks, and how many workers can run each
    Kinds,
}

/// `task run`
#[derive(Debug, Args)]
pub struct TaskRunArgs {
    /// Kind of work: noop, pin, unpin, retrieve, analyze, transform, wasm or exec
    #[arg(required_unless_present = "file")]
    pub kind: Option<Kind>,
    /// Its arguments, for wasm and exec after the program; put -- before any that begin with -
    pub args: Vec<String>,
    /// Read the task from a YAML or JSON file; other options override it
    #[arg(short, long, value_name = "FILE", conflicts_with = "kind")]
    pub file: Option<PathBuf>,
    /// Input: CID, CID/path or task:NUMBER, optionally after NAME= (repeatable)
    #[arg(short, long, value_name = "PATH")]
    pub input: Vec<String>,
    /// Run once for each file at or below a path, which may have *, ? and ** (repeatable)
    #[arg(long, value_name = "PATH")]
    pub each: Vec<String>,
    /// Run this on the results of --each: a kind and its arguments, separated by spaces
    #[arg(long, value_name = "STEP")]
    pub reduce: Option<String>,
    /// Name of the task and of its results
    #[arg(long)]
    pub name: Option<String>,
    /// Namespace; all get equal shares of the workers [default: default]
    #[arg(long, value_name = "NAME")]
    pub namespace: Option<String>,
    /// From 0 to 255; each point counts as a minute of waiting [default: 0]
    #[arg(long, value_name = "N")]
    pub priority: Option<u8>,
    /// Label that the worker must have, such as gpu (repeatable)
    #[arg(long)]
    pub label: Vec<String>,
    /// Processors to set aside for each run, such as 0.5
    #[arg(long, value_name = "N", value_parser = thousandths)]
    pub cpus: Option<u32>,
    /// Memory limit of each run [default: 512MiB]
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub memory: Option<u64>,
    /// Limit on the inputs of each run, and on what it writes [default: 1GiB]
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub disk: Option<u64>,
    /// Time limit of each run [default: 1h]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub time: Option<Duration>,
    /// How long a worker goes on without word from a leader [default: 30s]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub lease: Option<Duration>,
    /// Retries after transient failures [default: 3]
    #[arg(long, value_name = "N")]
    pub retries: Option<u8>,
    /// Never start it again by itself once it may have started
    #[arg(long)]
    pub at_most_once: bool,
    /// How long results and logs are kept [default: 7d]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub keep: Option<Duration>,
    /// Copies of the results [default: the cluster's]
    #[arg(long, value_name = "N")]
    pub replicas: Option<u16>,
    /// How the files of the results are split, as size-BYTES
    #[arg(long, value_parser = chunker)]
    pub chunker: Option<String>,
    /// Run it even if an equal task has a result
    #[arg(long)]
    pub no_reuse: bool,
    /// Wait for its end, showing progress
    #[arg(long)]
    pub watch: bool,
    /// Check it and show who could run it, without submitting it
    #[arg(long, conflicts_with = "watch")]
    pub dry_run: bool,
}

fn state(text: &str) -> Result<TaskState, String> {
    serde_json::from_value(text.into()).map_err(|error| error.to_string())
}

fn thousandths(text: &str) -> Result<u32, String> {
    let count = text.parse::<f64>().ok().filter(|count| (0.0..=4096.0).contains(count));
    let count = count.ok_or("expected a number from 0 to 4096")?;
    Ok((count * 1_000.0).round() as u32)
}
