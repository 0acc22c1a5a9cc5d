//! The processes of a job, which form one session: finding them in `/proc`, measuring and killing them.
//!
//! A process may end between any two reads, so one that can't be read counts as using nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use nix::unistd::{self, getpgid, getsid};
use rustix::io::Errno;
use rustix::process::{Pid, Signal, getpid, kill_process, kill_process_group};

/// How often killed processes are looked for, at intervals of `RECHECK`.
const RECHECKS_MAX: u32 = 30_000;
const RECHECK: Duration = Duration::from_millis(1);

pub(crate) struct Process {
    path: PathBuf,
    pid: Pid,
    group: Pid,
}

/// The members of a session, which a job cannot leave. There may be no end to them while they fork.
pub(crate) fn members(session: Pid) -> io::Result<impl Iterator<Item = Process>> {
    Ok(fs::read_dir("/proc")?.flatten().filter_map(move |entry| {
        let pid = unistd::Pid::from_raw(entry.file_name().to_str()?.parse().ok()?);
        getsid(Some(pid)).ok().filter(|it| it.as_raw() == session.as_raw_pid())?;
        let group = Pid::from_raw(getpgid(Some(pid)).ok()?.as_raw())?;
        Some(Process { path: entry.path(), pid: Pid::from_raw(pid.as_raw())?, group })
    }))
}

/// A signal has served its purpose if nobody was left to receive it.
pub(crate) fn unless_gone(sent: Result<(), Errno>) -> io::Result<()> {
    if sent == Err(Errno::SRCH) { Ok(()) } else { Ok(sent?) }
}

/// Sends SIGTERM to each process group of a session, once.
pub(crate) fn terminate(session: Pid) -> io::Result<()> {
    let mut seen = BTreeSet::new();
    members(session)?
        .filter(|process| seen.insert(process.group.as_raw_pid()))
        .try_for_each(|process| unless_gone(kill_process_group(process.group, Signal::TERM)))
}

/// Kills every member of a session except the caller, and returns when none of them runs any more.
#[expect(clippy::disallowed_methods, reason = "only a parent is told of a process's end")]
pub(crate) fn kill(session: Pid) -> io::Result<()> {
    let own = getpid();
    for _ in 0..RECHECKS_MAX {
        let mut is_empty = true;
        for process in members(session)?.filter(|process| process.pid != own) {
            is_empty &= !process.is_alive();
            // A signal to a group also reaches what its members are forking.
            unless_gone(match process.group == own {
                true => kill_process(process.pid, Signal::KILL),
                false => kill_process_group(process.group, Signal::KILL),
            })?;
        }
        if is_empty {
            return Ok(());
        }
        std::thread::sleep(RECHECK);
    }
    Err(io::Error::other("a killed process is stuck in the kernel"))
}

/// Bytes of files that are deleted but still open, which no walk finds.
pub(crate) fn deleted_bytes(processes: &[Process]) -> u64 {
    let open = processes.iter().flat_map(|process| process.list("fd"));
    let deleted: BTreeMap<_, _> = open
        .filter_map(|path| path.metadata().ok())
        .filter(|file| file.is_file() && file.nlink() == 0)
        .map(|file| ((file.dev(), file.ino()), file.len()))
        .collect();
    deleted.into_values().fold(0, u64::saturating_add)
}

impl Process {
    /// Asks every thread, since the first may end before the others.
    fn is_alive(&self) -> bool {
        let mut threads = self.list("task").filter_map(|thread| stat(&thread));
        threads.any(|fields| !fields.starts_with(['Z', 'X']))
    }

    /// Leaves out pages of mapped files, which the kernel can take back.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let of_thread = |thread: PathBuf| -> Option<u64> {
            let status = read(&thread.join("status"))?;
            let kib = |name| -> Option<u64> {
                let rest = status.lines().find_map(|line| line.strip_prefix(name))?;
                rest.split_whitespace().next()?.parse().ok()
            };
            ["RssAnon:", "RssShmem:", "VmSwap:"].into_iter().map(kib).sum()
        };
        self.list("task").find_map(of_thread).unwrap_or(0) * 1024
    }

    /// Includes the children that it has waited for.
    pub(crate) fn cpu_ms(&self) -> u64 {
        const FIELDS_BEFORE_TIMES: usize = 11;
        let fields = stat(&self.path).unwrap_or_default();
        let times = fields.split(' ').skip(FIELDS_BEFORE_TIMES).take(4);
        let ticks: u64 = times.filter_map(|time| time.parse::<u64>().ok()).sum();
        ticks * 1000 / rustix::param::clock_ticks_per_second()
    }

    fn list(&self, name: &str) -> impl Iterator<Item = PathBuf> {
        fs::read_dir(self.path.join(name)).into_iter().flatten().flatten().map(|entry| entry.path())
    }
}

/// The fields of `stat` that follow the name.
fn stat(folder: &Path) -> Option<String> {
    Some(read(&folder.join("stat"))?.rsplit_once(") ")?.1.to_owned())
}

/// A process chooses its name, and must not hide behind one that is not UTF-8.
fn read(path: &Path) -> Option<String> {
    Some(String::from_utf8_lossy(&fs::read(path).ok()?).into_owned())
}
