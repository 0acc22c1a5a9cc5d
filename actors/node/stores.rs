//! The stores of a node's folder, opened.

use std::sync::Arc;

use ipfs_kit_content::hash;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::cluster::sync::scope_of;
use ipfs_kit_core::id::PeerKey;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::role::probe::Runs;
use ipfs_kit_core::role::{self, Taken};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_store::blocks::{BlockStore, BlockStoreOptions};
use ipfs_kit_store::checkpoint::Checkpoints;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::files::FileError;
use ipfs_kit_store::raft_log::RaftLog;

use crate::consensus::{self};
use crate::content::guard::Guards;
use crate::content::holdings::Holdings;
use crate::node::history::{identity_of, open_raft};
use crate::node::journal::{self, Journal};
use crate::node::membership;
use crate::node::own_records::OwnRecords;
use crate::node::own_remotes::OwnRemotes;
use crate::node::settings::{Membership, NodeSettings};
use crate::node::world::{StartError, World};
use crate::shared::{Shared, SharedState};

/// The stores of a node's folder.
pub(super) struct Stores {
    pub disk: Arc<dyn Disk>,
    pub blocks: BlockStore,
    pub guards: Guards,
    pub holdings: Holdings,
    pub records: OwnRecords,
    pub remotes: OwnRemotes,
    pub log: Option<(Arc<RaftLog>, Arc<Checkpoints>)>,
    pub journal: Journal,
    pub view: Option<View>,
    /// The role that the node took on last, if it ever changed.
    pub taken: Option<Taken>,
    /// Of a member of a cluster: how its runs have begun.
    pub runs: Runs,
}

pub(super) fn open_stores(settings: &NodeSettings, world: &World) -> Result<Stores, StartError> {
    let disk = &world.disk;
    let identity = identity_of(&settings.spec.key);
    let blocks = open_blocks(settings, disk, identity)?;
    let guards = Guards::new(blocks.clone());
    let holdings = Holdings::open(Arc::clone(disk), Arc::clone(&world.executor), identity)?;
    let records = OwnRecords::open(Arc::clone(disk), Arc::clone(&world.executor));
    let records = records.map_err(StartError::Records)?;
    let remotes = OwnRemotes::open(Arc::clone(disk), Arc::clone(&world.executor));
    let remotes = remotes.map_err(StartError::Remotes)?;
    let journal = Journal::new(Arc::clone(disk), Arc::clone(&world.executor));
    let (log, view, taken, runs) = (None, None, None, Runs::default());
    let disk = Arc::clone(disk);
    let mut stores = Stores {
        disk,
        blocks,
        guards,
        holdings,
        records,
        remotes,
        log,
        journal,
        view,
        taken,
        runs,
    };
    if let Some(membership) = &settings.membership {
        open_cluster_stores(&mut stores, membership, settings, world)?;
    }
    Ok(stores)
}

fn open_blocks(
    settings: &NodeSettings,
    disk: &Arc<dyn Disk>,
    identity: [u8; 16],
) -> Result<BlockStore, StartError> {
    let max_bytes = Some(settings.storage_bytes_max).filter(|max| *max > 0);
    let reserve_bytes = settings.storage_reserve_bytes;
    let options = BlockStoreOptions {
        max_bytes,
        reserve_bytes,
        write_behind: settings.hash_threads > 0,
        ..BlockStoreOptions::new(identity, hash::matches)
    };
    open_and_report(disk, options)
}

/// Frees the space that a killed node has left preallocated for blocks, as a clean stop does.
pub fn release_preallocation(disk: &Arc<dyn Disk>, key: &PeerKey) -> Result<(), StartError> {
    let blocks = open_and_report(disk, BlockStoreOptions::new(identity_of(key), hash::matches))?;
    if let Err(error) = blocks.close() {
        tracing::warn!(%error, "the preallocated space was not released");
    }
    Ok(())
}

fn open_and_report(
    disk: &Arc<dyn Disk>,
    options: BlockStoreOptions,
) -> Result<BlockStore, StartError> {
    let (blocks, report) = BlockStore::open(Arc::clone(disk), "blocks", options)?;
    for damaged in &report.damaged {
        tracing::error!(?damaged, "a block has decayed; another copy will be fetched");
    }
    for cut in &report.cut {
        tracing::warn!(
            ?cut,
            "a write that was not synced was interrupted here, or the last one decayed"
        );
    }
    if let Some(cut) = report.leases_cut {
        tracing::warn!(?cut, "the last change of a lease was interrupted, or it decayed");
    }
    Ok(blocks)
}

/// Adds what only a member has.
fn open_cluster_stores(
    stores: &mut Stores,
    membership: &Membership,
    settings: &NodeSettings,
    world: &World,
) -> Result<(), StartError> {
    let (disk, identity) = (&world.disk, identity_of(&settings.spec.key));
    let epoch = membership.epoch;
    let (log, checkpoints, damaged) = open_raft(disk, identity, epoch)?;
    for damaged in damaged {
        tracing::error!(name = %damaged.name, reason = %damaged.error, "a checkpoint is unreadable");
    }
    let is_empty = checkpoints.list().is_empty() && log.last_index() == 0;
    let was_used = journal::is_raft_used(&**disk, epoch)?;
    if is_empty && was_used {
        return Err(StartError::RaftLost);
    }
    if is_empty && membership.founder {
        let founded = membership::found(
            membership.cluster,
            &settings.spec,
            settings.incarnation,
            world.clock.wall_ms(),
        );
        let (state, _) = founded.map_err(StartError::Spec)?;
        consensus::found(&log, &checkpoints, &state, membership.node)?;
    }
    if !was_used && (membership.founder || !is_empty) {
        journal::save_raft_used(&**disk, epoch).map_err(FileError::from)?;
    }
    let taken = journal::load_role(&**disk)?;
    let scope = scope_of(membership.node, taken.map_or(settings.spec.role, |taken| taken.role));
    // A view that has lost trust in itself has no epoch, and still knows the members.
    let is_of_use = |view: &View| view.scope() == scope && [0, epoch].contains(&view.epoch());
    let known = stores.journal.load_view().filter(is_of_use);
    let view = match known {
        Some(view) if knows(&view, membership) => view,
        // What is remembered of the masters is newer than the view: a snapshot will replace it.
        Some(view) => {
            let members = view.members().values().chain(&membership.members).cloned();
            View::seed(scope, members)
        }
        None => View::seed(scope, membership.members.iter().cloned()),
    };
    stores.log = Some((log, Arc::new(checkpoints)));
    (stores.view, stores.taken) = (Some(view), taken);
    stores.runs = journal::begin_run(&**disk, world.clock.wall_ms());
    Ok(())
}

/// Whether a view has every remembered master as one, and where it was remembered.
fn knows(view: &View, membership: &Membership) -> bool {
    membership.members.iter().all(|member| {
        view.members().get(&member.id).is_some_and(|known| {
            known.spec.role == member.spec.role && known.spec.addrs == member.spec.addrs
        })
    })
}

/// An empty state for a node without consensus.
pub(super) fn no_state() -> SharedState {
    Shared::new(ClusterState::default())
}

/// The role that a node's tree starts with: the newest one that it knows to be committed.
pub(super) fn first_role(settings: &NodeSettings, stores: &Stores) -> Role {
    let known = settings.membership.as_ref().zip(stores.view.as_ref());
    let committed = known.and_then(|(membership, view)| {
        role::first_role(membership.node, stores.taken.as_ref(), view)
    });
    committed.unwrap_or(settings.spec.role)
}
