//! What operators ask of Raft on this master: where everybody is in the log, what stands there, a checkpoint now.

use std::time::Duration;

use ipfs_kit_consensus::{self as raft, LogView};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_store::checkpoint::CheckpointError;
use ipfs_kit_store::raft_log::RaftLog;
use std::sync::Arc;
use tokio::sync::oneshot;

use super::handle::{ConsensusHandle, Input, ProposeError};
use super::log_view::StoredLog;
use super::{Task, raft_id};
use crate::api::Failure;
use crate::causes::with_causes;

/// Raft as this master sees it.
#[derive(Clone, Debug)]
pub struct Seen {
    /// Everything that it knows of the group.
    pub status: raft::Status,
    /// How long its ticks take.
    pub tick: Duration,
}

/// Who waits for a checkpoint that has at least what was applied when it was asked for.
#[derive(Debug)]
pub(super) struct Wanted {
    index: u64,
    reply: oneshot::Sender<Written>,
}

/// A checkpoint, or why it was not written.
pub type Written = Result<raft::SnapshotManifest, Failure>;

impl ConsensusHandle {
    /// Where this master, and on the leader everybody else, is in the log.
    pub async fn look(&self) -> Result<Seen, ProposeError> {
        let (reply, seen) = oneshot::channel();
        self.put(Input::Look { reply })?;
        seen.await.map_err(|_| ProposeError::NotRunning)
    }

    /// Waits for a checkpoint of all that is applied here now.
    pub async fn checkpoint(&self) -> Result<Written, ProposeError> {
        let (reply, written) = oneshot::channel();
        self.put(Input::Checkpoint { reply })?;
        written.await.map_err(|_| ProposeError::NotRunning)
    }
}

impl Task {
    pub(super) fn seen(&self) -> Seen {
        let tick = Duration::from_millis(self.deps.settings.tick_ms);
        Seen { status: self.core.status(), tick }
    }

    pub(super) fn want_checkpoint(&mut self, reply: oneshot::Sender<Written>) {
        self.wanted.push(Wanted { index: self.core.applied_index(), reply });
        self.give_checkpoints();
        self.checkpoint_if_due();
    }

    /// Answers whoever waits for no more than the newest checkpoint has.
    pub(super) fn give_checkpoints(&mut self) {
        let Some(newest) = self.deps.checkpoints.list().pop() else { return };
        let has = |wanted: &mut Wanted| wanted.index <= newest.applied_index;
        for Wanted { reply, .. } in self.wanted.extract_if(.., has) {
            let source = raft_id(self.deps.node);
            // Whoever asked may have given up.
            let _ = reply.send(Ok(super::snapshots::to_raft(&newest, self.conf.clone(), source)));
        }
    }

    /// Tells whoever waits for a checkpoint that it failed.
    pub(super) fn fail_checkpoints(&mut self, error: &CheckpointError) {
        let is_full = matches!(error, CheckpointError::Disk(it) if it.is_full());
        let code = if is_full { Code::Full } else { Code::Store };
        let failure =
            Failure::new(code, format!("no checkpoint was written: {}", with_causes(error)))
                .hint("the log is intact; free space on this master's disk, or check the disk");
        for Wanted { reply, .. } in self.wanted.drain(..) {
            // Whoever asked may have given up.
            let _ = reply.send(Err(failure.clone()));
        }
    }
}

/// The newest entries of a log, the oldest of them first: at most so many, and of at most so many bytes but for one.
pub fn newest_entries(
    log: &Arc<RaftLog>,
    count: u64,
    max_bytes: u64,
) -> Result<Vec<raft::LogEntry>, raft::LogError> {
    let (view, last) = (StoredLog(Arc::clone(log)), log.last_index());
    let first = view.first_index().max((last + 1).saturating_sub(count));
    let (mut entries, mut bytes) = (Vec::new(), 0);
    for index in (first..=last).rev() {
        entries.extend(view.entries(index, index + 1, u64::MAX)?);
        bytes += entries.last().map_or(0, |entry| entry.data.len() as u64);
        if bytes > max_bytes {
            break;
        }
    }
    entries.reverse();
    Ok(entries)
}
