//! The stores of a node's folder, opened.

use std::sync::Arc;

use ipfs_kit_core::cluster::bootstrap::Genesis;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::cluster::sync::scope_of;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::level::Level;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::role::probe::Runs;
use ipfs_kit_core::role::{self, Taken};
use ipfs_kit_core::setting::Setting;
use ipfs_kit_store::blocks::BlockStore;
use ipfs_kit_store::checkpoint::Checkpoints;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::files::FileError;
use ipfs_kit_store::raft_log::RaftLog;

use crate::consensus::{self, ConsensusHandle, LocalLog};
use crate::content::guard::Guards;
use crate::content::holdings::Holdings;
use crate::node::blocks::open_blocks;
use crate::node::history::{identity_of, open_raft};
use crate::node::journal::{self, Journal};
use crate::node::settings::{Membership, NodeSettings};
use crate::node::world::{StartError, World};
use crate::node::{local_state, unrecorded};
use crate::shared::{Shared, SharedView};

/// The stores of a node's folder.
pub(super) struct Stores {
    pub disk: Arc<dyn Disk>,
    pub blocks: BlockStore,
    pub guards: Guards,
    pub holdings: Holdings,
    /// On a standalone node, and on a member that has yet to hand over what it had as one.
    pub local: Option<Arc<LocalLog>>,
    pub log: (Arc<RaftLog>, Arc<Checkpoints>),
    pub consensus: ConsensusHandle,
    pub journal: Journal,
    pub view: SharedView,
    /// The role that the node took on last, if it ever changed.
    pub taken: Option<Taken>,
    /// Of a member of a cluster: how its runs have begun.
    pub runs: Runs,
    /// Of a cluster that this node founded together with others.
    pub genesis: Option<Genesis>,
}

pub(super) fn open_stores(settings: &NodeSettings, world: &World) -> Result<Stores, StartError> {
    let disk = &world.disk;
    let identity = identity_of(&settings.spec.key);
    let blocks = open_blocks(settings, disk, identity)?;
    let guards = Guards::new(blocks.clone());
    let holdings = Holdings::open(Arc::clone(disk), Arc::clone(&world.executor), identity)?;
    let (key, membership) = (settings.spec.key, settings.membership.as_ref());
    let local =
        local_state::open(disk, key, &holdings, membership.is_some(), world.clock.wall_ms())?;
    let (clock, executor) = (Arc::clone(&world.clock), Arc::clone(&world.executor));
    let journal = Journal::new(Arc::clone(disk), Arc::clone(&executor));
    let local = local.map(|log| {
        Arc::new(LocalLog::new(
            Arc::clone(disk),
            log,
            (&blocks, &guards, &holdings),
            clock,
            executor,
        ))
    });
    let genesis = journal::load_genesis(&**disk, membership)?;
    let (log, consensus, view, taken, runs) = match (membership, &local) {
        (Some(membership), _) => {
            journal::remove_candidate_nonce(&**disk)?;
            let log = open_raft_log(membership, genesis.as_ref(), settings, world)?;
            unrecorded::retain_once(&**disk, &log, &blocks, &holdings, membership.node);
            let (view, taken) = open_view(&**disk, membership, settings)?;
            (
                log,
                ConsensusHandle::new(Shared::default()),
                Shared::new(view),
                taken,
                journal::begin_run(&**disk, world.clock.wall_ms()),
            )
        }
        (None, Some(local)) => {
            // Refused if the state has this version already. After a failure, the next start tries again.
            let _ = local.commit_now(vec![Op::Set { setting: Setting::Level(Level::KNOWN) }]);
            local.repair_files_roots();
            (
                (Arc::clone(&local.log), Arc::clone(&local.checkpoints)),
                local.handle.clone(),
                local.view.clone(),
                None,
                Runs::default(),
            )
        }
        (None, None) => return Err(StartError::LocalState("it has none".into())),
    };
    Ok(Stores {
        disk: Arc::clone(disk),
        blocks,
        guards,
        holdings,
        local,
        log,
        consensus,
        journal,
        view,
        taken,
        runs,
        genesis,
    })
}

fn open_raft_log(
    membership: &Membership,
    genesis: Option<&Genesis>,
    settings: &NodeSettings,
    world: &World,
) -> Result<(Arc<RaftLog>, Arc<Checkpoints>), StartError> {
    let (disk, identity) = (&world.disk, identity_of(&settings.spec.key));
    let epoch = membership.epoch;
    let (log, checkpoints, damaged) = open_raft(disk, identity, epoch)?;
    for damaged in damaged {
        tracing::error!(name = %damaged.name, reason = %damaged.error, "a checkpoint is unreadable");
    }
    let is_empty = checkpoints.list().is_empty() && log.last_index() == 0 && log.erased().is_none();
    let was_used = journal::is_raft_used(&**disk, epoch)?;
    if is_empty && was_used {
        return Err(StartError::RaftLost);
    }
    if is_empty && membership.founder {
        let single = || Genesis::single(membership.cluster, &settings.spec, world.clock.wall_ms());
        let state = genesis.cloned().unwrap_or_else(single).state().map_err(StartError::Spec)?;
        consensus::found(&log, &checkpoints, &state, membership.node)?;
    }
    if !was_used && (membership.founder || !is_empty) {
        journal::save_raft_used(&**disk, epoch).map_err(FileError::from)?;
    }
    Ok((log, Arc::new(checkpoints)))
}

fn open_view(
    disk: &dyn Disk,
    membership: &Membership,
    settings: &NodeSettings,
) -> Result<(View, Option<Taken>), StartError> {
    let (taken, epoch) = (journal::load_role(disk)?, membership.epoch);
    let scope = scope_of(membership.node, settings.spec.role, taken.is_some());
    // A former holder's view from an earlier release has no pins. It serves reads until state-sync has replaced it.
    let is_leecher = taken.is_some_and(|taken| taken.role == Role::Leecher);
    // A view that has lost trust in itself has no epoch, and still knows the members.
    let is_of_use =
        |view: &View| (is_leecher || view.scope() == scope) && [0, epoch].contains(&view.epoch());
    let known = journal::load_view(disk).filter(is_of_use);
    let view = match known {
        Some(view) if knows(&view, membership) => view,
        // What is remembered of the masters is newer than the view: a snapshot will replace it.
        Some(view) => {
            let members = view.members().values().chain(&membership.members).cloned();
            View::seed(scope, members)
        }
        None => View::seed(scope, membership.members.iter().cloned()),
    };
    Ok((view, taken))
}

/// Whether a view has every remembered master as one, and where it was remembered.
fn knows(view: &View, membership: &Membership) -> bool {
    membership.members.iter().all(|member| {
        view.members().get(&member.id).is_some_and(|known| {
            known.spec.role == member.spec.role && known.spec.addrs == member.spec.addrs
        })
    })
}

/// The role that a node's tree starts with: the newest one that it knows to be committed.
pub(super) fn first_role(settings: &NodeSettings, stores: &Stores) -> Role {
    let committed = settings.membership.as_ref().and_then(|it| {
        stores.view.read(|view| role::first_role(it.node, stores.taken.as_ref(), view))
    });
    committed.unwrap_or(settings.spec.role)
}
