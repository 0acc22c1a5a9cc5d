//! A private `/dev/shm`, in which programs keep POSIX semaphores and shared memory.
//!
//! It is the job's scratch directory, so its files count towards the disk limit and are removed with the job.

use std::path::Path;
use std::{fs, io};

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use rustix::process::{getegid, geteuid};

use crate::job::{Job, Program};

pub(crate) const PATH: &str = "/dev/shm";

/// Whether a job should get one. The mount would hide any of the job's own files that are below it.
pub(crate) fn suits(job: &Job) -> bool {
    let Program::Exec { path, readable } = &job.program else { return false };
    let mut needed = readable.iter().chain([path, &job.folder]);
    !needed.any(|path| path.canonicalize().is_ok_and(|path| path.starts_with(PATH)))
}

/// Mounts a directory at `/dev/shm`, for this process and its children alone. The process must have one thread, and
/// must then drop the capabilities that the new user namespace gives it. A failure can't be undone.
pub(crate) fn bind(directory: &Path) -> io::Result<()> {
    let (user, group) = (geteuid().as_raw(), getegid().as_raw());
    unshare(CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWNS)?;
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{group} {group} 1"))?;
    Ok(mount(Some(directory), PATH, None::<&str>, MsFlags::MS_BIND, None::<&str>)?)
}
