//! The state that a master's folder holds, for whoever has nobody to ask any more.

use std::sync::Arc;

use ipfs_kit_consensus::{self as raft, LogView};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::Entry;
use ipfs_kit_core::state::{ClusterState, Standing};
use ipfs_kit_store::checkpoint::Checkpoints;
use ipfs_kit_store::raft_log::RaftLog;

use super::log_view::StoredLog;
use super::recovery_error::RecoveryError;
use super::snapshots::load;

/// Bytes of entries that are read at once.
const READ_BYTES: u64 = 16 << 20;

/// What a master has.
#[derive(Debug)]
pub struct Replayed {
    /// The state after the last entry of its log.
    pub state: ClusterState,
    /// The highest term that it knows.
    pub term: u64,
    /// The last entry of which it knew that a majority had it.
    pub committed: u64,
    /// The end of its log was cut off, or erased and not received again: entries that it had may be missing.
    pub is_cut: bool,
}

/// Applies everything that a log has to its newest checkpoint, as a leader does that is elected with this log: what was
/// acknowledged is in it, if this master had it. `None` if there is no checkpoint to begin with.
pub fn replay(
    log: &Arc<RaftLog>,
    checkpoints: &Checkpoints,
    prepare: fn(ClusterState) -> ClusterState,
) -> Result<Option<Replayed>, RecoveryError> {
    let Some(checkpoint) = checkpoints.load_newest()?.checkpoint else { return Ok(None) };
    let manifest = checkpoint.manifest();
    let mut state = prepare(load(&checkpoint)?);
    let (hard, view) = (log.hard_state(), StoredLog(Arc::clone(log)));
    let replayed = |state: ClusterState, term: u64| {
        let is_cut = log.is_suspect() || log.erased().is_some_and(|it| it.index > state.index());
        let committed = hard.commit.max(manifest.applied_index);
        let term = term.max(hard.term).max(manifest.term);
        Ok(Some(Replayed { state, term, committed, is_cut }))
    };
    // The log was not restarted behind a checkpoint that came from another master.
    let goes_on = log.term(manifest.applied_index).is_ok_and(|term| term == manifest.term);
    if !goes_on {
        return replayed(state, 0);
    }
    let (mut next, last) = (manifest.applied_index + 1, log.last_index());
    while next <= last {
        let entries = view.entries(next, last + 1, READ_BYTES).map_err(raft::RecoverError::from)?;
        for entry in entries {
            next = entry.index + 1;
            apply(&mut state, entry)?;
        }
    }
    let term = log.term(last).unwrap_or_default();
    replayed(state, term)
}

fn apply(state: &mut ClusterState, entry: raft::LogEntry) -> Result<(), RecoveryError> {
    let raft::LogEntry { index, kind, data, .. } = entry;
    let (data, standing) = match kind {
        raft::EntryKind::Normal if data.is_empty() => {
            state.skip(index);
            return Ok(());
        }
        raft::EntryKind::Normal => (data, Standing::Normal),
        raft::EntryKind::Membership => {
            (raft::MembershipEntry::decode(data)?.context, Standing::MembershipChange)
        }
    };
    let entry: Entry = codec::open(Kind::Entry, &data, READ_BYTES as usize)
        .map_err(|source| RecoveryError::Entry { index, source })?;
    state.apply(index, &entry, standing);
    Ok(())
}
