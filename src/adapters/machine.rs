//! The machine as Linux shows it, within the limits that a container has. Other systems tell less, and what they don't
//! tell is left out.

use std::path::Path;
use std::sync::Arc;

use ipfs_kit_actors::ports::Machine;
use ipfs_kit_config::Settings;
use ipfs_kit_core::role::probe::Probe;
use ipfs_kit_store::disk::Disk;

mod resources;
mod syncs;
#[cfg(test)]
mod tests;

use resources::Resources;
pub use syncs::{Syncs, TimedDisk};

/// File system types, from statfs(2).
const TMPFS_MAGIC: u32 = 0x0102_1994;
const RAMFS_MAGIC: u32 = 0x8584_58f6;

/// The machine under a node.
pub struct SystemMachine {
    disk: Arc<dyn Disk>,
    syncs: Arc<Syncs>,
    volatile: bool,
}

impl SystemMachine {
    /// With the disk of the node's folder, the times of its syncs, and the result of [`is_volatile`].
    pub fn new(disk: Arc<dyn Disk>, syncs: Arc<Syncs>, volatile: bool) -> Self {
        Self { disk, syncs, volatile }
    }

    /// What can be told without trying the disk.
    pub fn size(&self) -> Probe {
        let cpus = std::thread::available_parallelism().ok().map(|count| count.get() as u32);
        let Resources { cpus, load_percent, memory } = Resources::read(Path::new("/"), cpus);
        let space = self.disk.space().ok();
        Probe {
            processors: cpus,
            load_percent,
            memory_total_bytes: memory.map(|memory| memory.total_bytes),
            memory_free_bytes: memory.map(|memory| memory.free_bytes),
            disk_total_bytes: space.map(|space| space.total_bytes),
            disk_free_bytes: space.map(|space| space.free_bytes),
            volatile: self.volatile,
            ..Probe::default()
        }
    }
}

impl Machine for SystemMachine {
    fn look(&self) -> Probe {
        Probe { sync_us: self.syncs.median_us(&*self.disk), ..self.size() }
    }

    fn is_volatile(&self) -> bool {
        self.volatile
    }
}

/// Whether the data directory or one for blocks is on tmpfs or ramfs, unless `storage.allow_volatile` accepts that.
#[must_use]
pub fn is_volatile(settings: &Settings) -> bool {
    // The type of this field differs between architectures; magic numbers have 32 bits.
    let magic = |path| rustix::fs::statfs(path).map(|found| found.f_type as u32);
    let dirs = settings.storage.dirs.iter().map(|dir| settings.folder.join(&dir.path));
    let mut paths = dirs.chain([settings.folder.clone()]);
    !settings.storage.allow_volatile
        && paths.any(|path| matches!(magic(path), Ok(TMPFS_MAGIC | RAMFS_MAGIC)))
}

/// The memory of the machine, or the limit of the process's cgroup if that is less.
pub fn memory_limit() -> Option<u64> {
    Resources::read(Path::new("/"), None).memory.map(|memory| memory.total_bytes)
}

/// Identifies the running kernel, which all containers of a host share.
pub fn boot_id() -> Option<String> {
    Some(std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?.trim().to_owned())
}
