//! Privileges, and the limits that the kernel holds between two looks of the node.

use std::{fs, io};

use ipfs_kit_model::task::job::JobLimits;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::thread::{
    CapabilitySet, CapabilitySets, capabilities, disable_transparent_huge_pages, set_capabilities,
    set_no_new_privs,
};

/// Room for the job's threads, and for whatever else its user starts meanwhile.
const SPARE_THREADS: u64 = 4096;

/// Without capabilities, even root can't raise its limits.
pub(crate) fn give_up_privileges() -> io::Result<()> {
    // When the machine runs out of memory, a job goes before the node.
    fs::write("/proc/self/oom_score_adj", "1000")?;
    set_no_new_privs(true)?;
    // A hardened service has none, and may not make the call.
    if !capabilities(None)?.permitted.is_empty() {
        let none = CapabilitySet::empty();
        let sets = CapabilitySets { effective: none, permitted: none, inheritable: none };
        set_capabilities(None, sets)?;
    }
    Ok(())
}

/// The node's allocator turns huge pages off for its process, and a job would inherit that.
pub(crate) fn allow_huge_pages() -> io::Result<()> {
    Ok(disable_transparent_huge_pages(false)?)
}

/// The kernel counts all threads of the user, so this can only be a rough bound on top of those that exist.
pub(crate) fn limit_forks(limits: &JobLimits) -> io::Result<()> {
    let load = fs::read_to_string("/proc/loadavg")?;
    let threads = load.split(['/', ' ']).nth(4).unwrap_or_default();
    let threads: u64 = threads.parse().map_err(io::Error::other)?;
    let most = threads + u64::from(limits.processes) + SPARE_THREADS;
    lower(Resource::Nproc, most, most)
}

pub(crate) fn limit(limits: &JobLimits) -> io::Result<()> {
    lower(Resource::Core, 0, 0)?;
    // One byte more, so that a file that was cut off is seen to be over the limit.
    let bytes = limits.disk_bytes.saturating_add(1).min(i64::MAX.unsigned_abs());
    lower(Resource::Fsize, bytes, bytes)?;
    if let Some(ms) = limits.cpu_ms {
        // The kernel turns it into nanoseconds, which must not overflow.
        let seconds = ms.div_ceil(1000).min(u32::MAX.into()) + 1;
        lower(Resource::Cpu, seconds, seconds + 1)?;
    }
    lower(Resource::Nofile, limits.open_files.into(), limits.open_files.into())
}

fn lower(resource: Resource, soft: u64, hard: u64) -> io::Result<()> {
    let most = getrlimit(resource).maximum.unwrap_or(u64::MAX);
    let limit = Rlimit { current: Some(soft.min(most)), maximum: Some(hard.min(most)) };
    Ok(setrlimit(resource, limit)?)
}
