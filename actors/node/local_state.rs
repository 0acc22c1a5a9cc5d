//! The state of a standalone node on disk: creating it, from the stores of data directory 2 if there are any, and
//! opening it.
//!
//! The state counts from the moment that the directory has format 3. Until then the old stores are untouched, an earlier
//! release can use them, and the next start begins again.

use std::collections::BTreeMap;
use std::sync::Arc;

use ipfs_kit_core::accounts::Accounts;
use ipfs_kit_core::cluster::bootstrap::Genesis;
use ipfs_kit_core::command::{Command, Entry, Op, RequestId};
use ipfs_kit_core::id::{Cid, ClusterId, Incarnation, NodeId, PeerKey};
use ipfs_kit_core::member::{HoldPolicy, MemberSpec, Role};
use ipfs_kit_core::records::{Records, TableId};
use ipfs_kit_core::setting::Setting;
use ipfs_kit_core::setting::config::{Edit, Key};
use ipfs_kit_core::state::{ClusterState, Legacy, Standing};
use ipfs_kit_core::table::Rows;
use ipfs_kit_store::blocks::DirSpec;
use ipfs_kit_store::checkpoint::Checkpoints;
use ipfs_kit_store::disk::{Disk, DiskError};
use ipfs_kit_store::files::FileError;
use ipfs_kit_store::folder::{lower_version, raise_version, version_of};
use ipfs_kit_store::raft_log::{Position, RaftLog, RaftLogOptions};
use ipfs_kit_store::wal::WalOptions;

use super::blocks::keep_all_blocks;
use super::history::{clear, identity_of};
use super::world::StartError;
use super::{journal, membership};
use crate::causes::with_causes;
use crate::consensus;
use crate::content::holdings::Holdings;

#[cfg(test)]
mod tests;

const DIR: &str = "state";
const RECORDS_FILE: &str = "records";
const REMOTES_FILE: &str = "remotes";
const LEGACY_BYTES_MAX: u64 = 192 << 20;

type Log = (Arc<RaftLog>, Checkpoints);

/// Whether a former standalone node has anything left for its cluster.
pub fn has_to_offer(state: &ClusterState) -> bool {
    let mut private = state.records().after(TableId::PRIVATE, "");
    has_user_data(state)
        || has_rows(state, &[TableId::ACCOUNTS, TableId::AUDIT])
        || private.any(|row| row.key.starts_with(ipfs_kit_core::private::DEFAULT))
}

/// Whether it has pins, files, users, names or denylist rules.
pub fn has_user_data(state: &ClusterState) -> bool {
    let accounts = Accounts(state.records());
    let tables = [
        TableId::DENY,
        TableId::DENY_HASHES,
        TableId::NAMES,
        TableId::FOLLOWS,
        TableId::FILES,
        TableId::SITES,
    ];
    !(state.pins().is_empty() && accounts.users().is_empty() && accounts.tokens().is_empty())
        || has_rows(state, &tables)
}

fn has_rows(state: &ClusterState, tables: &[TableId]) -> bool {
    tables.iter().any(|table| state.records().head(*table).bytes > 0)
}

/// The state of a stopped node; `None` if it has none.
pub fn read(disk: &Arc<dyn Disk>, key: &PeerKey) -> Result<Option<ClusterState>, StartError> {
    exists(&**disk)?.then(|| replay(&open_log(disk, key)?)).transpose()
}

/// The latest root of each namespace of a stopped node's mutable files, even if its state is lost.
pub fn files_roots(disk: &dyn Disk) -> Result<BTreeMap<String, Cid>, StartError> {
    Ok(consensus::files_roots::load(disk)?)
}

/// Replaces the state of a stopped node, unless it [has data](has_user_data); returns whether it did. `replaced`
/// are the [`files_roots`] that `state` has only as pins.
pub fn restore(
    disk: &Arc<dyn Disk>,
    dirs: &[DirSpec],
    key: PeerKey,
    state: &ClusterState,
    replaced: &BTreeMap<String, Cid>,
) -> Result<bool, StartError> {
    let is_removed = || {
        disk.list(&format!("{DIR}/checkpoints"))
            .map_or_else(|error| error.is_not_found(), |it| it.is_empty())
    };
    let is_used = if !exists(&**disk)? {
        let records: Rows<Setting> =
            journal::load(&**disk, RECORDS_FILE, *b"IKKV", LEGACY_BYTES_MAX)
                .map_err(StartError::Records)?
                .unwrap_or_default();
        records.len() + Holdings::count(Arc::clone(disk), identity_of(&key))? > 0
    } else {
        !is_removed() && has_user_data(&replay(&open_log(disk, &key)?)?)
    };
    if !is_used {
        // The backup knows nothing of what was pinned after it.
        keep_all_blocks(disk, dirs, &key)?;
        for name in replaced.keys() {
            consensus::files_roots::set_aside(&**disk, name, state.epoch())
                .map_err(FileError::from)?;
        }
        write(disk, key, state)?;
    }
    Ok(!is_used)
}

/// Loads the state into `holdings`. A member has a log only until it is [retired](retire).
pub(super) fn open(
    disk: &Arc<dyn Disk>,
    key: PeerKey,
    holdings: &Holdings,
    is_member: bool,
    now_ms: u64,
) -> Result<Option<Log>, StartError> {
    if !exists(&**disk)? {
        let legacy = read_legacy(&**disk, holdings, is_member)?;
        if is_member && Records(&legacy.records).bytes() == 0 {
            return Ok(None);
        }
        create(disk, key, legacy, now_ms)?;
    }
    let log = open_log(disk, &key)?;
    let state = replay(&log)?;
    remove_legacy_files(&**disk)?;
    holdings.local.write(|local| *local = state);
    if !is_member {
        holdings.remove_migrated()?;
    }
    Ok(Some(log))
}

/// For a member that has nothing left [to offer](has_to_offer): later starts ignore its log. Durable on return.
pub fn retire(disk: &dyn Disk) -> Result<(), DiskError> {
    lower_version(disk)
}

fn exists(disk: &dyn Disk) -> Result<bool, StartError> {
    let version = version_of(disk).map_err(|error| StartError::LocalState(error.to_string()))?;
    Ok(version >= Some(3))
}

fn open_log(disk: &Arc<dyn Disk>, key: &PeerKey) -> Result<Log, StartError> {
    let wal = WalOptions {
        identity: identity_of(key),
        segment_bytes: 1 << 20,
        max_batch_bytes: 16 << 20,
    };
    let log = RaftLog::open(
        Arc::clone(disk),
        &format!("{DIR}/log"),
        RaftLogOptions { wal, cache_bytes: 0 },
    )
    .map_err(|error| {
        if error.is_full() { error.into() } else { StartError::LocalState(with_causes(&error)) }
    })?;
    if let Some(cut) = log.cut() {
        tracing::warn!(?cut, "the last change was interrupted, or it is corrupt");
    }
    let (checkpoints, damaged) =
        Checkpoints::open(Arc::clone(disk), &format!("{DIR}/checkpoints"))?;
    for damaged in damaged {
        tracing::error!(name = %damaged.name, reason = %damaged.error, "a checkpoint is unreadable");
    }
    Ok((Arc::new(log), checkpoints))
}

/// A part of the state must not pass for all of it, because garbage collection would delete the rest.
fn replay((log, checkpoints): &Log) -> Result<ClusterState, StartError> {
    let replayed = consensus::replay(log, checkpoints, ClusterState::into_standalone);
    let state =
        replayed.map_err(|error| StartError::LocalState(with_causes(&error)))?.map(|it| it.state);
    state
        .filter(|state| state.index() == log.last_index())
        .ok_or_else(|| StartError::LocalState("files in state/ are missing or corrupt".into()))
}

fn read_legacy(
    disk: &dyn Disk,
    holdings: &Holdings,
    is_member: bool,
) -> Result<Legacy, StartError> {
    let records = journal::load(disk, RECORDS_FILE, *b"IKKV", LEGACY_BYTES_MAX)
        .map_err(StartError::Records)?;
    let mut legacy =
        Legacy { pins: Vec::new(), records: records.unwrap_or_default(), remotes: Vec::new() };
    // A member offers its own pins from where they are, and has no use for its former remotes.
    if !is_member {
        legacy.pins.extend(
            holdings
                .all_own()
                .into_iter()
                .map(|(root, it)| (root, it.name, it.metadata, it.created_ms)),
        );
        legacy.remotes = journal::load(disk, REMOTES_FILE, *b"IKRC", LEGACY_BYTES_MAX)
            .map_err(StartError::Remotes)?
            .unwrap_or_default();
    }
    Ok(legacy)
}

fn create(
    disk: &Arc<dyn Disk>,
    key: PeerKey,
    legacy: Legacy,
    now_ms: u64,
) -> Result<(), StartError> {
    let spec = MemberSpec {
        key,
        name: "standalone".into(),
        role: Role::Master,
        addrs: Vec::new(),
        zone: String::new(),
        weight: 1,
        hold: HoldPolicy::Auto,
    };
    let (node, incarnation) = (NodeId::FIRST, Incarnation(1));
    let (mut state, _) =
        membership::found(&Genesis::single(ClusterId(identity_of(&key)), &spec, now_ms), key)
            .map_err(StartError::Spec)?;
    let op = Op::Configure {
        by: node,
        edit: Edit::Begin([(Key::ReplicasMin, Some(1)), (Key::ReplicasMax, Some(1))].into()),
    };
    let commands = vec![Command { request: RequestId { node, incarnation, seq: 1 }, op }];
    state.apply(state.index(), &Entry { stamped_ms: now_ms, commands }, Standing::Normal);
    state.import(legacy).map_err(StartError::LocalState)?;
    write(disk, key, &state).map_err(|error| StartError::NoLocalState(Box::new(error)))
}

fn write(disk: &Arc<dyn Disk>, key: PeerKey, state: &ClusterState) -> Result<(), StartError> {
    clear(&**disk, DIR).map_err(FileError::from)?;
    let (log, checkpoints) = open_log(disk, &key)?;
    consensus::begin(
        &log,
        &checkpoints,
        state,
        NodeId::FIRST,
        Position { index: state.index(), term: ipfs_kit_consensus::BOOTSTRAP_TERM },
    )?;
    // An earlier release would find no pins, and delete every block.
    raise_version(&**disk).map_err(FileError::from)?;
    Ok(())
}

fn remove_legacy_files(disk: &dyn Disk) -> Result<(), FileError> {
    for name in [RECORDS_FILE, REMOTES_FILE] {
        match disk.remove(name) {
            Err(error) if error.is_not_found() => {}
            removed => removed.and_then(|()| disk.sync_dir(""))?,
        }
    }
    Ok(())
}
