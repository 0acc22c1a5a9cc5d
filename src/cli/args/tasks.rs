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
        /// Show only tasks in this state, such as running or failed
        #[arg(long, value_parser = state)]
        state: Option<TaskState>,
        /// Show only tasks in this namespace
        #[arg(long, value_name = "NAME")]
        namespace: Option<String>,
    },
    /// Show a task
    Show {
        /// Task ID
        id: TaskId,
        /// Wait for the task to finish, showing progress
        #[arg(long)]
        watch: bool,
    },
    /// List the items of a task, with the results so far
    Items {
        /// Task ID
        id: TaskId,
    },
    /// Wait for a task and print the CID of its result, or of each item's result
    Result {
        /// Task ID
        id: TaskId,
    },
    /// Print what a task has written to standard output and standard error
    Logs {
        /// Task ID
        id: TaskId,
        /// Item of a fan-out; the last one is the reduce step
        #[arg(long, value_name = "N", default_value_t = 0)]
        item: u32,
        /// Stream the output until the task finishes
        #[arg(short, long)]
        follow: bool,
    },
    /// Cancel a task and stop its jobs
    Cancel {
        /// Task ID
        id: TaskId,
    },
    /// Requeue the unsuccessful items of a finished task
    Retry {
        /// Task ID
        id: TaskId,
    },
    /// Explain why a task is waiting, or where it was scheduled and why
    Explain {
        /// Task ID
        id: TaskId,
    },
    /// List the kinds of tasks, and how many workers can run each
    Kinds,
}

/// `task run`
#[derive(Debug, Args)]
pub struct TaskRunArgs {
    /// Task kind: noop, pin, unpin, retrieve, analyze, transform, wasm or exec
    #[arg(required_unless_present = "file")]
    pub kind: Option<Kind>,
    /// Task arguments (for wasm and exec, the program comes first); put -- before any that begin with -
    pub args: Vec<String>,
    /// Read the task from a YAML or JSON file; other options override it
    #[arg(short, long, value_name = "FILE", conflicts_with = "kind")]
    pub file: Option<PathBuf>,
    /// Input: CID, CID/path or task:NUMBER, optionally after NAME= (repeatable)
    #[arg(short, long, value_name = "PATH")]
    pub input: Vec<String>,
    /// Run once for each file at or below a path, which may contain *, ? and ** (repeatable)
    #[arg(long, value_name = "PATH")]
    pub each: Vec<String>,
    /// Run this on the results of --each: a kind and its arguments, separated by spaces
    #[arg(long, value_name = "STEP")]
    pub reduce: Option<String>,
    /// Name of the task and of its results
    #[arg(long)]
    pub name: Option<String>,
    /// Namespace; each namespace gets an equal share of the workers [default: default]
    #[arg(long, value_name = "NAME")]
    pub namespace: Option<String>,
    /// Priority from 0 to 255; each point counts as one minute in the queue [default: 0]
    #[arg(long, value_name = "N")]
    pub priority: Option<u8>,
    /// Label that the worker must have, such as gpu (repeatable)
    #[arg(long)]
    pub label: Vec<String>,
    /// CPUs to reserve for each run, such as 0.5
    #[arg(long, value_name = "N", value_parser = thousandths)]
    pub cpus: Option<u32>,
    /// GPUs to reserve for each run of exec; sets CUDA_VISIBLE_DEVICES
    #[arg(long, value_name = "N")]
    pub gpus: Option<u32>,
    /// Memory limit of each run [default: 512MiB]
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub memory: Option<u64>,
    /// Size limit for the inputs of each run, and for its output [default: 1GiB]
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub disk: Option<u64>,
    /// Time limit of each run [default: 1h]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub time: Option<Duration>,
    /// How long a worker keeps running the task without contact with a leader [default: 30s]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub lease: Option<Duration>,
    /// Retries after transient failures [default: 3]
    #[arg(long, value_name = "N")]
    pub retries: Option<u8>,
    /// Never retry automatically once the task may have started
    #[arg(long)]
    pub at_most_once: bool,
    /// How long results and logs are kept [default: 7d]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub keep: Option<Duration>,
    /// Number of replicas of the results [default: set by the cluster]
    #[arg(long, value_name = "N")]
    pub replicas: Option<u16>,
    /// Chunker for result files: size-BYTES, rabin, rabin-AVG, rabin-MIN-AVG-MAX or buzhash
    #[arg(long, value_parser = chunker)]
    pub chunker: Option<String>,
    /// Run even if an identical task or item already has a result
    #[arg(long)]
    pub no_reuse: bool,
    /// Wait for the task to finish, showing progress
    #[arg(long)]
    pub watch: bool,
    /// Validate the task and show eligible workers, without submitting it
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
