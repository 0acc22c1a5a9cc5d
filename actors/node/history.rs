//! How a folder's node begins a new history of its cluster, or goes over to one. The node does not run meanwhile.
//!
//! What Raft has of a history lies in a folder of its own, and the membership says which history the node belongs to.
//! So everything is written beside what is there, and counts with the last write, that of the membership: where it was
//! interrupted the node is as it was, and it can be done again. The old history's folder stays.

use std::sync::Arc;

use ipfs_kit_core::id::{NodeId, PeerKey};
use ipfs_kit_core::limits;
use ipfs_kit_core::member::{Member, RaftStanding, Role};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_store::checkpoint::{Checkpoints, Damaged};
use ipfs_kit_store::disk::{Disk, DiskError, ListedKind, join};
use ipfs_kit_store::raft_log::{Position, RaftLog, RaftLogOptions};
use ipfs_kit_store::wal::WalOptions;

use crate::consensus::{self, RecoveryError, Replayed};
use crate::content::holdings::Holdings;
use crate::node::journal::{self, JournalError, raft_dir};
use crate::node::settings::{Membership, Newer};
use crate::node::unrecorded;
use crate::node::world::StartError;

#[cfg(test)]
mod tests;

/// How much of the log's newest entries stays in memory: what followers that are a second behind ask for even
/// while pins come in bulk. Older ones are read from the disk.
const LOG_CACHE_BYTES: u64 = 16 << 20;

/// Why there is no new history. The node is as it was.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// What the node remembers can't be read or written.
    #[error(transparent)]
    Journal(#[from] JournalError),
    /// What Raft has can't be opened.
    #[error(transparent)]
    Open(#[from] StartError),
    /// The state can't be made of them.
    #[error("the cluster's state can't be read")]
    State(#[from] RecoveryError),
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// Without its key and addresses the node would never find the new history.
    #[error("this node has no record of {node}")]
    UnknownMaster {
        /// The master that announced the new history.
        node: NodeId,
    },
}

/// What tells a folder's logs from those of others.
pub(super) fn identity_of(key: &PeerKey) -> [u8; 16] {
    let mut identity = [0; 16];
    identity.copy_from_slice(&key.0[..16]);
    identity
}

/// Opens or creates what Raft has of a history.
pub(super) fn open_raft(
    disk: &Arc<dyn Disk>,
    identity: [u8; 16],
    epoch: u64,
) -> Result<(Arc<RaftLog>, Checkpoints, Vec<Damaged>), StartError> {
    let wal = WalOptions { identity, segment_bytes: 64 << 20, max_batch_bytes: 128 << 20 };
    let options = RaftLogOptions { wal, cache_bytes: LOG_CACHE_BYTES };
    let dir = raft_dir(epoch);
    let log = RaftLog::open(Arc::clone(disk), &join(&dir, "log"), options)?;
    let (checkpoints, damaged) = Checkpoints::open(Arc::clone(disk), &join(&dir, "checkpoints"))?;
    Ok((Arc::new(log), checkpoints, damaged))
}

/// All that this node has of the cluster's state, acknowledged or not; `None` if Raft has nothing here.
pub fn read_state(
    disk: &Arc<dyn Disk>,
    key: &PeerKey,
    membership: &Membership,
) -> Result<Option<Replayed>, HistoryError> {
    if !journal::is_raft_used(&**disk, membership.epoch).map_err(JournalError::from)? {
        return Ok(None);
    }
    let (log, checkpoints, _) = open_raft(disk, identity_of(key), membership.epoch)?;
    Ok(consensus::replay(&log, &checkpoints, |state| state)?)
}

/// Makes `state` the beginning of the history that `membership` names, with this node as its only voter.
pub fn begin(
    disk: &Arc<dyn Disk>,
    key: &PeerKey,
    state: &ClusterState,
    term: u64,
    membership: &Membership,
) -> Result<(), HistoryError> {
    // What an interrupted attempt has left.
    clear(&**disk, &raft_dir(membership.epoch))?;
    let (log, checkpoints, _) = open_raft(disk, identity_of(key), membership.epoch)?;
    let position = Position { index: state.index(), term };
    consensus::begin(&log, &checkpoints, state, membership.node, position)?;
    journal::save_raft_used(&**disk, membership.epoch)?;
    Ok(journal::save_membership(&**disk, membership)?)
}

/// Has the node go over to a newer history. It takes what it holds along, and of Raft nothing: a master becomes a
/// worker.
pub fn follow(disk: &Arc<dyn Disk>, newer: Newer) -> Result<(), HistoryError> {
    let Some(membership) = journal::load_membership(&**disk)? else { return Ok(()) };
    if membership.epoch >= newer.epoch {
        return Ok(());
    }
    let view = journal::load_view(&**disk);
    let of_view = view.iter().flat_map(|view| view.members().values());
    let mut known: Vec<Member> = membership.members.iter().chain(of_view).cloned().collect();
    let find = |known: &[Member], node| known.iter().find(|member| member.id == node).cloned();
    let unknown = |node| HistoryError::UnknownMaster { node };
    let mut own = find(&known, membership.node).ok_or_else(|| unknown(membership.node))?;
    // A master that starts has the members of its checkpoint first, and may have saved those last. Its log has them all.
    match read_state(disk, &own.spec.key, &membership) {
        Ok(has) => known.extend(has.iter().flat_map(|has| has.state.members().values().cloned())),
        Err(reason) => tracing::warn!(%reason, "the log of the old epoch can't be read"),
    }
    let mut master = find(&known, newer.by).ok_or_else(|| unknown(newer.by))?;
    master.spec.role = Role::Master;
    for addr in known.iter().filter(|it| it.id == newer.by).flat_map(|it| &it.spec.addrs) {
        if master.spec.addrs.len() < limits::ADDRS_MAX && !master.spec.addrs.contains(addr) {
            master.spec.addrs.push(addr.clone());
        }
    }
    own.raft = RaftStanding::None;
    own.spec.role = own.spec.role.min(Role::Worker);
    let (key, members) = (own.spec.key, vec![master, own]);
    enter(disk, &key, &Membership { epoch: newer.epoch, founder: false, members, ..membership })
}

/// Before [`enter`]: the node's log in that history counts as erased up to `end`.
pub fn mark_erased(
    disk: &Arc<dyn Disk>,
    key: &PeerKey,
    epoch: u64,
    end: Position,
) -> Result<(), HistoryError> {
    let (log, ..) = open_raft(disk, identity_of(key), epoch)?;
    Ok(log.erase_through(end).map_err(StartError::from)?)
}

/// Makes the node a member of another history, and keeps what it holds.
pub fn enter(
    disk: &Arc<dyn Disk>,
    key: &PeerKey,
    membership: &Membership,
) -> Result<(), HistoryError> {
    let before = journal::load_membership(&**disk)?;
    let unchecked = before.as_ref().filter(|_| !journal::are_holdings_checked(&**disk)).map(|it| {
        // A damaged log is one reason to rejoin.
        let replayed = read_state(disk, key, it).ok().flatten();
        unrecorded::assignments(&**disk, replayed.as_ref(), it.node)
    });
    Holdings::leave_history(Arc::clone(disk), identity_of(key), unchecked)
        .map_err(StartError::from)?;
    journal::save_holdings_checked(&**disk)?;
    let is_other_cluster = before.is_some_and(|it| it.cluster != membership.cluster);
    journal::forget_history(&**disk, is_other_cluster)?;
    Ok(journal::save_membership(&**disk, membership)?)
}

/// Removes all files below a folder, which need not exist.
pub(super) fn clear(disk: &dyn Disk, dir: &str) -> Result<(), DiskError> {
    let listed = match disk.list(dir) {
        Err(error) if error.is_not_found() => return Ok(()),
        listed => listed?,
    };
    for entry in listed {
        let path = join(dir, &entry.name);
        match entry.kind {
            ListedKind::Dir => clear(disk, &path)?,
            ListedKind::File => disk.remove(&path)?,
        }
    }
    disk.sync_dir(dir)
}

/// Completes the change of a removed member to its new number, if one was begun: deletes its view, role and Raft log. Its
/// replicas stay until they are known to be surplus.
pub fn finish_readmission(disk: &dyn Disk) -> Result<(), JournalError> {
    let Some(Membership { epoch, .. }) = journal::load_next_membership(disk)? else {
        return Ok(());
    };
    clear(disk, &raft_dir(epoch))?;
    if journal::is_raft_used(disk, epoch)? {
        disk.remove(&journal::raft_used_file(epoch))?;
    }
    journal::forget_history(disk, true)?;
    disk.rename(journal::NEXT_MEMBERSHIP_FILE, journal::MEMBERSHIP_FILE)?;
    Ok(disk.sync_dir("")?)
}
