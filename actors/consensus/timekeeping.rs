//! What the leader commits about time, ahead of all other commands. See [`ipfs_kit_core::cluster::time`].

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_consensus as raft;
use ipfs_kit_core::cluster::timekeeper::Reading;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::{Command, Entry, Op};
use ipfs_kit_core::id::NodeId;
use tokio::time::Instant;

use super::{ConsensusError, Task};

/// How long a leader whose own clock has jumped holds commands back to learn the other masters' clocks. Until it has, it
/// can't tell whether a join token has expired.
const DOUBT_MAX: Duration = Duration::from_secs(3);
/// Pause before a command about time is proposed again.
const AGAIN_AFTER: Duration = Duration::from_millis(500);

/// What the consensus task remembers about it.
#[derive(Default)]
pub(super) struct Timekeeping {
    /// The term in which the doubt began, and when.
    doubted: Option<(u64, Instant)>,
    proposed: Option<Instant>,
    /// Whether commands wait for the other masters' clocks; each tick looks again.
    pub(super) is_waiting: bool,
}

impl Task {
    pub(super) fn time(&self) -> Reading {
        let voters = self.conf.voters.iter().map(|voter| NodeId(voter.get()));
        self.deps.handle.time_among(self.deps.node, self.deps.clock.wall_ms(), voters)
    }

    /// On a leader that may propose: proposes what is due. Returns the stamp for further commands, or `None` if they
    /// have to wait.
    pub(super) fn keep_time(&mut self) -> Result<Option<u64>, ConsensusError> {
        let (reading, term) = (self.time(), self.core.term());
        let keeping = &mut self.timekeeping;
        if reading.is_doubtful {
            keeping.doubted.take_if(|(began, _)| *began != term);
            let (_, since) = keeping.doubted.get_or_insert_with(|| (term, Instant::now()));
            keeping.is_waiting = since.elapsed() < DOUBT_MAX;
            return Ok((!keeping.is_waiting).then_some(reading.stamp_ms));
        }
        keeping.is_waiting = false;
        let may_propose = keeping.proposed.is_none_or(|at| at.elapsed() >= AGAIN_AFTER);
        if may_propose && let Some(op) = self.deps.handle.state.read(|state| reading.due(state)) {
            if let Op::NoteJump { to_ms, .. } = op {
                tracing::warn!(ahead_ms = to_ms, "the masters' clocks have jumped");
            }
            let commands = vec![Command { request: self.deps.requests.next(), op }];
            let entry = Entry { stamped_ms: reading.stamp_ms, commands };
            match self.core.propose(vec![Bytes::from(codec::seal(Kind::Entry, &entry))]) {
                Ok(_) => keeping.proposed = Some(Instant::now()),
                Err(raft::ProposeError::Failed(failure)) => return Err(failure.into()),
                Err(reason) => tracing::debug!(%reason, "the time was not proposed"),
            }
        }
        Ok(Some(reading.stamp_ms))
    }
}
