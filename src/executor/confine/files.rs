//! Landlock: the files that a job may touch.

use std::io;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

use ipfs_kit_model::task::job::JobFailure;
use landlock::{
    ABI, Access, AccessFs, AccessNet, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetError,
    RulesetStatus, Scope, path_beneath_rules,
};

use crate::failure::{Blame, transient};
use crate::job::{INPUTS, Job, OUTPUT, Program, SCRATCH};

/// The first that keeps signals in. Older kernels enforce the part of it that they know.
const VERSION: ABI = ABI::V6;

/// What programs need to start. Not all of `/usr`, `/etc` or `/proc`: a node's folder, secrets and the command lines of
/// others may be there.
const SYSTEM: &[&str] = &[
    "/bin",
    "/sbin",
    "/lib",
    "/lib64",
    "/usr/bin",
    "/usr/sbin",
    "/usr/lib",
    "/usr/lib64",
    "/usr/libexec",
    "/usr/share",
    "/usr/local/bin",
    "/usr/local/lib",
    "/usr/local/share",
    "/etc/alternatives",
    "/etc/fonts",
    "/etc/group",
    "/etc/ld.so.cache",
    "/etc/localtime",
    "/etc/mime.types",
    "/etc/nsswitch.conf",
    "/etc/passwd",
    "/etc/ssl/openssl.cnf",
    "/proc/cpuinfo",
    "/proc/meminfo",
    "/sys/devices/system/cpu",
    "/dev/null",
    "/dev/random",
    "/dev/urandom",
    "/dev/zero",
];

/// What CUDA reads when it starts.
const CUDA: &[&str] = &["/proc", "/sys", "/usr/local/cuda"];

/// Keeps this thread to the job's folder, which is the working directory. Says whether the kernel does so.
pub(crate) fn restrict(job: &Job) -> Result<bool, JobFailure> {
    let mut shared: Vec<&Path> = Vec::new();
    if let Program::Exec { path, readable } = &job.program {
        shared.extend(SYSTEM.iter().map(Path::new));
        shared.extend(readable.iter().chain([path]).map(PathBuf::as_path));
    }
    let mut writable: Vec<&Path> = Vec::new();
    if let Some(gpus) = &job.gpus {
        // CUDA names its threads in `/proc/self/task/*/comm`, and a rule can't name processes that do not exist yet.
        writable.extend(gpus.devices.iter().map(PathBuf::as_path).chain([Path::new("/proc")]));
        shared.extend(CUDA.iter().map(Path::new).chain(writable.iter().copied()));
    }
    // Rules can only allow, so nothing can be cut out of a path that holds the node's files or those of other jobs.
    let holds_job =
        |path: &Path| path.canonicalize().is_ok_and(|path| job.folder.starts_with(path));
    if let Some(path) = shared.iter().find(|path| holds_job(path)) {
        return Err(transient(format!(
            "programs may read {}, which contains the node's files; restrict the \
             readable paths, or move the data directory",
            path.display()
        )));
    }
    let status =
        enforce(&shared, &writable).map_err(io::Error::other).or_worker("apply landlock")?;
    Ok(status != RulesetStatus::NotEnforced)
}

/// Whether the kernel enforces Landlock. If it does, this thread can open no file afterwards.
pub(crate) fn probe() -> bool {
    let restrict = || -> Result<RulesetStatus, RulesetError> {
        let ruleset = Ruleset::default().handle_access(AccessFs::from_all(VERSION))?.create()?;
        Ok(ruleset.restrict_self()?.ruleset)
    };
    restrict().is_ok_and(|status| status != RulesetStatus::NotEnforced)
}

fn enforce(shared: &[&Path], writable: &[&Path]) -> Result<RulesetStatus, RulesetError> {
    let all = AccessFs::from_all(VERSION);
    let own = all & !(AccessFs::MakeChar | AccessFs::MakeBlock);
    let write = AccessFs::WriteFile | AccessFs::Truncate | AccessFs::IoctlDev;
    let devices = shared
        .iter()
        .filter(|path| path.metadata().is_ok_and(|file| file.file_type().is_char_device()));
    let status = Ruleset::default()
        .handle_access(all)?
        .handle_access(AccessNet::from_all(VERSION))?
        .scope(Scope::from_all(VERSION))?
        .create()?
        .add_rules(path_beneath_rules(["."], AccessFs::ReadDir))?
        .add_rules(path_beneath_rules([INPUTS], AccessFs::ReadFile | AccessFs::Execute))?
        .add_rules(path_beneath_rules([OUTPUT, SCRATCH], own))?
        .add_rules(path_beneath_rules(shared, AccessFs::from_read(VERSION)))?
        .add_rules(path_beneath_rules(devices.chain(writable), write))?
        .restrict_self()?;
    Ok(status.ruleset)
}
