//! The machine as Linux shows it, within the limits that a container has. Other systems tell less, and what they don't
//! tell is left out.

use std::path::Path;
use std::sync::Arc;

use ipfs_kit_actors::ports::Machine;
use ipfs_kit_core::role::probe::Probe;
use ipfs_kit_store::disk::Disk;

mod resources;
mod syncs;
#[cfg(test)]
mod tests;

use resources::Resources;
pub use syncs::{Syncs, TimedDisk};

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
            ..Probe::default()
        }
    }
}

impl Machine for SystemMachine {
    fn look(&self) -> Probe {
        Probe { sync_us: self.syncs.median_us(&*self.disk), ..self.size() }
    }
}
