//! The machine as Linux shows it, within the limits that a container has. Other systems tell less, and what they don't
//! tell is left out.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ipfs_kit_actors::ports::Machine;
use ipfs_kit_core::role::probe::Probe;
use ipfs_kit_store::disk::Disk;

mod syncs;
#[cfg(test)]
mod tests;

pub use syncs::{Syncs, TimedDisk};

/// Where Linux keeps its control groups.
const CGROUPS: &str = "/sys/fs/cgroup";

/// The machine under a node.
pub struct SystemMachine {
    disk: Arc<dyn Disk>,
    syncs: Arc<Syncs>,
}

impl SystemMachine {
    /// With the disk of the node's folder, and the times of its syncs.
    pub fn new(disk: Arc<dyn Disk>, syncs: Arc<Syncs>) -> Self {
        Self { disk, syncs }
    }

    /// What can be told without trying the disk.
    pub fn size(&self) -> Probe {
        let memory = memory();
        let space = self.disk.space().ok();
        Probe {
            processors: std::thread::available_parallelism().ok().map(|count| count.get() as u32),
            load_percent: read("/proc/loadavg").and_then(|text| load_percent(&text)),
            memory_total_bytes: memory.map(|memory| memory.total_bytes),
            memory_free_bytes: memory.map(|memory| memory.free_bytes),
            disk_total_bytes: space.map(|space| space.total_bytes),
            disk_free_bytes: space.map(|space| space.free_bytes),
            ..Probe::default()
        }
    }
}

impl Machine for SystemMachine {
    fn look(&self) -> Probe {
        Probe { sync_us: self.syncs.median_us(&*self.disk), ..self.size() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Memory {
    total_bytes: u64,
    free_bytes: u64,
}

impl Memory {
    /// No more than a control group allows. What it keeps of files that nobody reads is as good as free.
    fn within(self, group: &Path) -> Self {
        let number = |name: &str| read(group.join(name))?.trim().parse::<u64>().ok();
        let Some(max_bytes) = number("memory.max") else { return self };
        let kept = read(group.join("memory.stat")).and_then(|text| field(&text, "inactive_file"));
        let used_bytes =
            number("memory.current").unwrap_or(0).saturating_sub(kept.unwrap_or_default());
        Self {
            total_bytes: self.total_bytes.min(max_bytes),
            free_bytes: self.free_bytes.min(max_bytes.saturating_sub(used_bytes)),
        }
    }
}

fn memory() -> Option<Memory> {
    let machine = read("/proc/meminfo").and_then(|text| meminfo(&text))?;
    let own = read("/proc/self/cgroup").and_then(|text| cgroup(&text)).unwrap_or_default();
    let root = Path::new(CGROUPS);
    let group = root.join(own);
    // Each group above limits it too. In a container its own one is the root.
    let groups = group.ancestors().take_while(|group| group.starts_with(root));
    Some(groups.fold(machine, Memory::within))
}

fn read(path: impl AsRef<Path>) -> Option<String> {
    fs::read_to_string(path).ok()
}

/// The first number: runnable tasks over the last minute.
fn load_percent(loadavg: &str) -> Option<u32> {
    let load: f64 = loadavg.split_ascii_whitespace().next()?.parse().ok()?;
    Some((load * 100.0).round() as u32)
}

fn meminfo(text: &str) -> Option<Memory> {
    let kib = |name| field(text, name).map(|kib| kib << 10);
    Some(Memory { total_bytes: kib("MemTotal:")?, free_bytes: kib("MemAvailable:")? })
}

/// The number behind a name at the beginning of a line.
fn field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let mut words = line.split_ascii_whitespace();
        (words.next() == Some(name)).then(|| words.next()?.parse().ok())?
    })
}

/// The process' control group of the unified hierarchy, relative to its root.
fn cgroup(text: &str) -> Option<PathBuf> {
    let path = text.lines().find_map(|line| line.strip_prefix("0::/"))?;
    // Seen from another namespace it may lie outside of what is mounted here.
    (!path.contains("..")).then(|| path.into())
}
