//! A machine's disk: the store's simulated disk, with every outage in the trace.

mod late_sync;

use std::collections::BTreeSet;
use std::sync::Arc;

use ipfs_kit_actors::shared::Shared;
use ipfs_kit_store::blocks::{BlockStore, BlockStoreOptions, DirSpec, Key, MARKER};
use ipfs_kit_store::disk::{
    DirFault, Disk, DiskError, Io, Open, SimDisk, create_dir_durable, join,
};
use ipfs_kit_store::files::write_atomic;

pub use self::late_sync::LateSync;
use super::HostId;
use super::net::Outage;
use crate::rng;
use crate::trace::Trace;

/// The mount points of the disks for blocks.
const DIRS: [&str; 3] = ["disk0", "disk1", "disk2"];

/// One machine's disk. It outlives the node that uses it.
#[derive(Clone, Debug)]
pub struct HostDisk {
    disk: SimDisk,
    host: HostId,
    trace: Trace,
    failed_dir: Shared<Option<&'static str>>,
    /// The blocks that were on a disk when it failed.
    lost: Shared<BTreeSet<Key>>,
}

/// No simulated fault takes a single segment, so a store that misses one has lost it or raises a false alarm.
#[must_use]
pub fn missing_segments(blocks: &BlockStore) -> Option<String> {
    blocks.dir_failure()?;
    blocks.dirs().ok()?.into_iter().find_map(|dir| dir.missing)
}

impl HostDisk {
    /// An empty disk, whose losses at a power cut are drawn from the run's seed.
    #[must_use]
    pub fn new(seed: u64, host: HostId, trace: Trace) -> Self {
        let disk = SimDisk::new(rng::derive(seed, &format!("disk of {host}")));
        Self { disk, host, trace, failed_dir: Shared::default(), lost: Shared::default() }
    }

    /// The port for a node's stores.
    #[must_use]
    pub fn port(&self) -> Arc<dyn Disk> {
        Arc::new(self.disk.clone())
    }

    /// The simulated disk itself, for faults and for looking inside.
    #[must_use]
    pub fn sim(&self) -> &SimDisk {
        &self.disk
    }

    /// Gives the machine separate disks for blocks, before its node's first start.
    pub fn add_dirs(&self) -> Result<(), DiskError> {
        DIRS.iter().try_for_each(|dir| create_dir_durable(&self.disk, dir))
    }

    /// `storage.dirs` for one of the node's runs. Three of four drain a disk, each another.
    #[must_use]
    pub fn dirs(&self, run: u64) -> Vec<DirSpec> {
        if DIRS.iter().all(|dir| self.disk.list(dir).is_err()) {
            return vec![DirSpec::new("blocks")];
        }
        let spec = |(at, dir)| DirSpec {
            path: format!("/{dir}"),
            max_bytes: (at == run % 4).then_some(0),
        };
        (0..).zip(DIRS).map(spec).collect()
    }

    /// The one that has failed already, or else the one with the newest segment.
    fn victim(&self) -> &'static str {
        let newest = |dir: &&str| {
            let names = self.disk.list(dir).into_iter().flatten().map(|it| it.name);
            names.filter(|name| name.ends_with(".seg")).max()
        };
        self.failed_dir.write(|it| {
            *it.get_or_insert_with(|| DIRS.into_iter().max_by_key(newest).unwrap_or(DIRS[0]))
        })
    }

    /// Opens a copy of a failing disk, so that the node has no say in what it may lose.
    fn note_lost(&self, dir: &str) {
        let copy = Arc::new(SimDisk::new(0));
        let keys = || -> Result<_, Box<dyn std::error::Error>> {
            create_dir_durable(&*copy, dir)?;
            // One that cannot be listed has failed before.
            for entry in self.disk.list(dir).into_iter().flatten().filter(|it| it.name != MARKER) {
                let path = join(dir, &entry.name);
                if let Some(bytes) = self.disk.written(&path) {
                    write_atomic(&*copy, &path, &bytes)?;
                    // Without its preallocation, a segment would count as truncated.
                    let len = self.disk.open(&path, Open::Read, Io::Buffered)?.len()?;
                    copy.open(&path, Open::Write, Io::Buffered)?.preallocate(len)?;
                }
            }
            let (store, _) =
                BlockStore::open(copy, dir, BlockStoreOptions::new([0; 16], |_, _| true))?;
            Ok(store.page(None, usize::MAX)?)
        };
        let keys = keys().expect("the copy has no faults");
        self.lost.write(|lost| lost.extend(keys.into_iter().map(|(key, _)| key)));
    }

    /// Whether a failed disk explains why this machine's store lacks a block.
    #[must_use]
    pub fn has_lost(&self, blocks: &BlockStore, key: &Key) -> bool {
        // Which disk an injected sync failure takes is known only afterwards. The block must still be on it.
        if blocks.dir_failure().is_some() && !self.lost.read(|lost| lost.contains(key)) {
            for dir in blocks.dirs().into_iter().flatten() {
                if dir.failure.is_some_and(|it| it.contains("injected: the device failed to sync"))
                {
                    self.note_lost(dir.spec.path.trim_start_matches('/'));
                }
            }
        }
        (self.has_failed_dir() || !blocks.is_intact()) && self.lost.read(|lost| lost.contains(key))
    }

    /// Fails one of the disks for blocks, or with `None` repairs it.
    pub fn fail_dir(&self, fault: Option<DirFault>) {
        if fault.is_some() {
            self.note_lost(self.victim());
        }
        self.disk.fail_dir_after(0, self.victim(), fault);
        self.failed_dir.write(|it| it.take_if(|_| fault.is_none()));
    }

    /// Deletes all files on one of them.
    pub fn wipe_dir(&self) -> Result<(), DiskError> {
        self.note_lost(self.victim());
        let dir = self.victim();
        self.disk.list(dir)?.iter().try_for_each(|it| self.disk.remove(&join(dir, &it.name)))
    }

    /// Accepts the wiped disk as a new one, as an operator does.
    pub fn replace_dir(&self) -> Result<(), DiskError> {
        write_atomic(&self.disk, &join(self.victim(), MARKER), b"").map(|()| self.fail_dir(None))
    }

    /// Whether one of them is failing or wiped now.
    #[must_use]
    pub fn has_failed_dir(&self) -> bool {
        self.failed_dir.read(Option::is_some)
    }

    /// Ends all that the machine's process had open. A power cut loses, keeps or tears what was not synced;
    /// the end of the process alone loses nothing.
    pub fn crash(&self, outage: Outage) {
        let host = self.host;
        match outage {
            Outage::Process => self.disk.kill_process(),
            Outage::Power => {
                let report = self.disk.crash();
                self.trace.event(format_args!(
                    "fault {host} disk: {} unsynced writes kept, {} dropped, {} torn, {} names undone",
                    report.writes_kept,
                    report.writes_dropped,
                    report.writes_torn,
                    report.names_undone
                ));
            }
        }
    }
}
