//! A job: one run of a program on one worker, as an executor sees it.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The only argument of this program when it is a child that serves a job.
pub const CHILD_VERB: &str = "serve-job";

const MIB: u64 = 1 << 20;

/// Resource limits of one run. A run that exceeds them is killed.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct JobLimits {
    /// Memory, in bytes.
    pub memory_bytes: u64,
    /// Wall-clock time, in milliseconds.
    pub wall_ms: u64,
    /// CPU time, in milliseconds. Default: only wall-clock time is limited.
    pub cpu_ms: Option<u64>,
    /// Inputs, in bytes; output and scratch files together may have as many again.
    pub disk_bytes: u64,
    /// Standard output and standard error together, in bytes; the rest is discarded.
    pub log_bytes: u64,
    /// Open files of each process.
    pub open_files: u32,
    /// Concurrent processes.
    pub processes: u32,
    /// Units of work of a WebAssembly module, about one for each instruction.
    pub fuel: Option<u64>,
}

impl Default for JobLimits {
    fn default() -> Self {
        Self {
            memory_bytes: 512 * MIB,
            wall_ms: 3_600_000,
            cpu_ms: None,
            disk_bytes: 1024 * MIB,
            log_bytes: MIB,
            open_files: 256,
            processes: 64,
            fuel: None,
        }
    }
}

impl JobLimits {
    /// Whether a run under these limits takes no more of a worker than one under those.
    pub fn is_within(&self, others: &Self) -> bool {
        self.memory_bytes <= others.memory_bytes
            && self.wall_ms <= others.wall_ms
            && self.disk_bytes <= others.disk_bytes
            && self.log_bytes <= others.log_bytes
            && self.open_files <= others.open_files
            && self.processes <= others.processes
    }
}

/// The cause of a failure, which decides whether it is retried.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Debug)]
#[serde(rename_all = "snake_case")]
pub enum FailureClass {
    /// The task itself: its arguments, its inputs or its program. It would fail again.
    User,
    /// A temporary problem: the network, the worker's disk, or an input that was not found.
    Transient,
    /// The worker was lost, or returned the job.
    NodeLost,
    /// The run exceeded its limits.
    Resource,
}

impl fmt::Display for FailureClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::User => "user",
            Self::Transient => "transient",
            Self::NodeLost => "node lost",
            Self::Resource => "resource",
        })
    }
}

/// Why a run gave no result.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Debug, thiserror::Error)]
#[error("{reason} ({class})")]
pub struct JobFailure {
    /// The cause, which decides whether it is retried.
    pub class: FailureClass,
    /// What happened, in one line.
    pub reason: String,
}

impl JobFailure {
    /// A failure of this class.
    pub fn new(class: FailureClass, reason: impl Into<String>) -> Self {
        Self { class, reason: reason.into() }
    }
}

/// The sandboxing applied to a run, in addition to its limits.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Debug)]
pub struct Confinement {
    /// Landlock kept it to its own files.
    pub landlock: bool,
    /// A seccomp filter kept it from the network and from other processes.
    pub seccomp: bool,
}
