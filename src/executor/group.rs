//! The processes of a job and what they use, as `/proc` tells it.
//!
//! A process may end between any two reads, so one that can't be read counts as using nothing.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use nix::unistd::{Pid, getpgid};

pub(crate) struct Process(PathBuf);

/// The members of a process group. There may be no end to them while they fork.
pub(crate) fn members(group: i32) -> io::Result<impl Iterator<Item = Process>> {
    Ok(fs::read_dir("/proc")?.flatten().filter_map(move |entry| {
        let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?);
        (getpgid(Some(pid)) == Ok(Pid::from_raw(group))).then(|| Process(entry.path()))
    }))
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
    pub(crate) fn is_alive(&self) -> bool {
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
        let fields = stat(&self.0).unwrap_or_default();
        let times = fields.split(' ').skip(FIELDS_BEFORE_TIMES).take(4);
        let ticks: u64 = times.filter_map(|time| time.parse::<u64>().ok()).sum();
        ticks * 1000 / rustix::param::clock_ticks_per_second()
    }

    fn list(&self, name: &str) -> impl Iterator<Item = PathBuf> {
        fs::read_dir(self.0.join(name)).into_iter().flatten().flatten().map(|entry| entry.path())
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
