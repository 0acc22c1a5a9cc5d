//! What the node asks of a child, and what it gets back.

use std::path::PathBuf;
use std::{io, iter};

use ipfs_kit_model::task::job::{Confinement, JobFailure, JobLimits};
use serde::{Deserialize, Serialize};

/// Where in its folder a job finds its inputs.
pub const INPUTS: &str = "inputs";
/// Where in its folder a job leaves its result.
pub const OUTPUT: &str = "output";
/// Where in its folder a job keeps temporary files.
pub const SCRATCH: &str = "scratch";

/// Sent instead of a job, it asks a child for the [`Confinement`] that a job would get.
pub(crate) const PROBE: &str = "probe\n";
/// Sent instead of a job, it asks whether a private `/dev/shm` works. The child repeats the line if so.
pub(crate) const PROBE_SHM: &str = "probe shm\n";
/// Sent before a job that gets a private `/dev/shm`.
pub(crate) const WITH_SHM: &str = "shm ";
/// Sent to a child that waits, it runs its job again on the inputs that are in the folder now.
pub(crate) const AGAIN: &str = "again\n";
/// Follows the outcome if the child waits for [`AGAIN`] instead of exiting.
pub(crate) const WAITING: u8 = b'\n';

/// Comes before [`WAITING`] if the program waits too, so that its files may still change.
pub(crate) const PROGRAM_WAITS: u8 = b' ';
/// Tells a native program that it may wait for the next job.
pub(crate) const REPEAT_VARIABLE: &str = "JOB_REPEAT_FILE";
/// The file in [`SCRATCH`] that it creates before it stops itself. A stop alone may be anybody's doing.
pub(crate) const REPEAT_FILE: &str = ".ipfs-kit-repeat";

pub(crate) type Outcome = Result<Confinement, JobFailure>;

/// What does a job's work.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum Program {
    /// Describes every file of the inputs.
    Analyze,
    /// Copies, joins, filters, converts, archives or compresses the inputs.
    Transform,
    /// A program that the operator has allowed.
    Exec {
        /// Its file; `PATH` is not searched.
        path: PathBuf,
        /// Further paths that it may read and execute, and devices that it may use.
        readable: Vec<PathBuf>,
    },
    /// A WebAssembly module.
    Wasm {
        /// The executable that runs modules.
        executor: PathBuf,
        /// The module's file.
        module: PathBuf,
        /// The file for this module's compiled form, outside the job's folder.
        cache: PathBuf,
    },
}

/// The GPUs of a native program.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct GpuAccess {
    /// The numbers of those that are reserved for it.
    pub visible: Vec<u32>,
    /// All device files of the driver. CUDA's numbering depends on which of them it can open.
    pub devices: Vec<PathBuf>,
}

/// One run of a program.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Job {
    /// What is run.
    pub program: Program,
    /// Its arguments, without its own name.
    pub args: Vec<String>,
    /// A folder for this run alone, with [`INPUTS`] filled and nothing in [`OUTPUT`] or [`SCRATCH`].
    pub folder: PathBuf,
    /// What it may use.
    pub limits: JobLimits,
    /// Its GPUs.
    pub gpus: Option<GpuAccess>,
}

impl Job {
    /// The same job for a process with another working directory.
    pub(crate) fn with_absolute_paths(&self) -> io::Result<Self> {
        let mut job = self.clone();
        job.folder = job.folder.canonicalize()?;
        let paths = match &mut job.program {
            Program::Analyze | Program::Transform => Vec::new(),
            Program::Exec { path, readable } => iter::once(path).chain(readable).collect(),
            Program::Wasm { executor, module, cache } => vec![executor, module, cache],
        };
        for path in paths.into_iter().chain(job.gpus.iter_mut().flat_map(|it| &mut it.devices)) {
            *path = std::path::absolute(&path)?;
        }
        Ok(job)
    }
}
