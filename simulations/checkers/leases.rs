//! GC-3: the blocks of added content stay in a store for as long as it has a lease on them.
//!
//! Only content that was complete when its lease was first seen is checked: a lease keeps blocks, it does not fetch them.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_actors::content::leases::leased_import;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_store::blocks::{BlockStore, Key, Lease, LeaseId};

use super::last::keys_below;
use crate::cluster::Cluster;
use crate::ledger::Ledger;
use crate::world::HostId;

/// Virtual time between two checks of all stores, in milliseconds.
const EVERY_MS: u64 = 200;

/// A lease by its machine, the run of the node, and its ID in that store.
type Held = (HostId, u64, LeaseId);

/// The leases of the previous check.
#[derive(Debug, Default)]
pub(super) struct Leases {
    next_ms: u64,
    /// The blocks that each must keep; empty if it is not checked.
    kept: BTreeMap<Held, BTreeSet<Key>>,
}

impl Leases {
    /// Checks all stores, if that is due.
    pub(super) fn observe(
        &mut self,
        cluster: &Cluster,
        ledger: &Ledger,
        now_ms: u64,
        found: &mut Vec<Violation>,
    ) {
        if now_ms < self.next_ms {
            return;
        }
        self.next_ms = now_ms + EVERY_MS;
        let mut before = std::mem::take(&mut self.kept);
        for machine in cluster.machines() {
            let Some(handle) = machine.handle() else { continue };
            let (blocks, disk) = (handle.blocks(), &cluster.world.host(machine.host).disk);
            let leases = blocks.leases();
            if leases.is_empty() || has_disk_fault(blocks) {
                continue;
            }
            for lease in leases {
                let held = (machine.host, machine.runs(), lease.id);
                let keys = before.remove(&held).unwrap_or_else(|| added(blocks, ledger, &lease));
                if let Some(key) =
                    keys.iter().find(|key| !blocks.has(**key) && !disk.has_lost(blocks, key))
                {
                    let (name, reason) = (&cluster.world.host(machine.host).name, &lease.reason);
                    let detail = format!("{name} has deleted {key:?} under the lease `{reason}`");
                    found.push(Violation { id: "GC-3", detail });
                }
                self.kept.insert(held, keys);
            }
        }
    }
}

/// Whether blocks may be missing through no fault of garbage collection.
fn has_disk_fault(blocks: &BlockStore) -> bool {
    blocks.failure().is_some() || blocks.trouble().is_some() || !blocks.damaged().is_empty()
}

/// The blocks under a lease, if a user has added its root and all of them are stored; otherwise none.
fn added(blocks: &BlockStore, ledger: &Ledger, lease: &Lease) -> BTreeSet<Key> {
    let root = leased_import(lease).map(|root| Cid::from(&root));
    let root = root.filter(|root| ledger.items().contains_key(root));
    root.and_then(|root| keys_below(blocks, &root).ok()).unwrap_or_default()
}
