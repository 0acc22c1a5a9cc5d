//! The handle to the consensus task: it survives the task's restarts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_core::cluster::masters_clock::MastersClock;
use ipfs_kit_core::cluster::timekeeper::{Clocks, Reading, Timekeeper};
use ipfs_kit_core::command::{Command, Outcome};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::proto::Response;
use ipfs_kit_core::state::ClusterState;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;

use super::look::Seen;
use crate::news::News;
use crate::shared::{Shared, SharedState};

/// Bytes of Raft messages that wait for the consensus task, eight of the largest.
const RAFT_BYTES_MAX: usize = 64 << 20;

/// What reaches the consensus task.
#[derive(Debug)]
pub enum Input {
    /// A Raft message from another master.
    Raft {
        /// Who sent it, as the connection has proven.
        from: NodeId,
        /// The message in consensus' own envelope.
        frame: Bytes,
        /// Its share of what may wait.
        room: OwnedSemaphorePermit,
    },
    /// Commit these.
    Propose {
        /// For whom: members take turns.
        member: NodeId,
        /// The commands, each with its request id.
        commands: Vec<Command>,
        /// Outcomes in the commands' order.
        reply: oneshot::Sender<Result<Vec<Outcome>, ProposeError>>,
    },
    /// Find an index that covers everything acknowledged before now.
    ReadIndex {
        /// The index, already applied here.
        reply: oneshot::Sender<Result<u64, ProposeError>>,
    },
    /// A part of a checkpoint, for a master that lags.
    ServeState {
        /// Who asks.
        from: NodeId,
        /// The checkpoint's root hash.
        root: [u8; 32],
        /// Which part.
        part: StatePart,
        /// The part.
        reply: oneshot::Sender<Response>,
    },
    /// Where everybody is in the log.
    Look {
        /// What this master knows of it.
        reply: oneshot::Sender<Seen>,
    },
    /// A checkpoint now.
    Checkpoint {
        /// What is in it.
        reply: oneshot::Sender<super::look::Written>,
    },
    /// The connection to a member broke: if it leads, others need not wait long for it.
    Disconnected {
        /// The member.
        node: NodeId,
    },
    /// A master is connected anew: replication to it starts from what it is known to hold.
    Reconnected {
        /// The member.
        node: NodeId,
    },
    /// Hand the leadership over.
    Transfer {
        /// To whom.
        to: NodeId,
    },
}

/// A part of a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StatePart {
    /// The hashes of all chunks.
    Hashes,
    /// One chunk.
    Chunk(u32),
}

/// Why nothing is known to be committed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This node does not lead; nothing was proposed.
    #[error("this node is not the leader")]
    NotLeader {
        /// Who does, as far as is known.
        leader: Option<NodeId>,
    },
    /// The leadership went away before the outcome was known; it may have been committed. Asking again
    /// with the same request id is safe.
    #[error("the leadership was lost before the outcome was known")]
    Lost {
        /// Who leads now, as far as is known.
        leader: Option<NodeId>,
    },
    /// Too much of this member is waiting already; nothing was proposed. Ask again after a moment.
    #[error("too many proposals from this member are pending")]
    Overloaded,
    /// No consensus task runs on this node now; nothing was proposed.
    #[error("consensus is not running on this node")]
    NotRunning,
    /// The commands are too large for one entry; they never fit.
    #[error("{len_bytes} bytes of commands exceed the size limit of a log entry")]
    TooLarge {
        /// Their size.
        len_bytes: usize,
    },
}

/// Why a master does not get what is committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Unfed {
    /// Its disk is full, or hangs.
    #[error("this master can't write its log")]
    StandsStill,
    /// Nobody leads, as far as it knows.
    #[error("this master has no contact with a leader")]
    NoLeader,
}

/// What others may know of Raft at any time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RaftStatus {
    /// Whether a consensus task runs here.
    pub running: bool,
    /// The current term.
    pub term: u64,
    /// The leader, if one is known.
    pub leader: Option<NodeId>,
    /// Whether this node leads and has applied an entry of its own term.
    pub leading: bool,
    /// Committed index.
    pub commit: u64,
    /// Applied index.
    pub applied: u64,
    /// Voters, in order.
    pub voters: Vec<NodeId>,
    /// Learners, in order.
    pub learners: Vec<NodeId>,
    /// How often this run has had its leadership confirmed by a majority, so that reads show nothing old.
    pub read_rounds: u64,
    /// How many membership changes this run has proposed.
    pub membership_proposals: u128,
}

/// A write of the log that is under way. Until it is done, Raft stands still on this node.
#[derive(Clone, Copy, Debug)]
pub struct Writing {
    /// Since when.
    pub since: Instant,
    /// It is tried again and again, because the disk is full.
    pub disk_full: bool,
}

/// How long a write may take before its node counts as no leader any more. The others elect another in the
/// meantime; this one can't know of it.
const LEAD_THROUGH: Duration = Duration::from_secs(3);

/// The handle; cheap to clone.
#[derive(Clone)]
pub struct ConsensusHandle {
    inbox: Shared<Option<mpsc::Sender<Input>>>,
    /// Bytes of Raft messages that may still come.
    raft_bytes: Arc<Semaphore>,
    /// The replicated state as far as it is applied here. It never goes back while the process runs.
    pub state: SharedState,
    /// Raft at a glance.
    pub status: Shared<RaftStatus>,
    /// The write of the log that is under way.
    pub writing: Shared<Option<Writing>>,
    /// Masters that this node, while it leads, takes out of Raft although the state says nothing of it
    /// yet.
    stepping_down: Shared<BTreeSet<NodeId>>,
    /// Something was applied here, or will not be soon.
    applied: News,
    /// Another leads, or nobody.
    leadership: News,
    masters_clock: Shared<MastersClock>,
    timekeeper: Shared<Timekeeper>,
    /// Where the monotone time of that clock begins.
    since: Instant,
}

/// While it lives, a leader on this node takes a master out of Raft and keeps it out.
#[must_use]
#[derive(Debug)]
pub struct SteppingDown {
    node: NodeId,
    among: Shared<BTreeSet<NodeId>>,
}

impl Drop for SteppingDown {
    fn drop(&mut self) {
        self.among.write(|nodes| nodes.remove(&self.node));
    }
}

impl ConsensusHandle {
    /// A handle to a task that does not run yet.
    pub fn new(state: SharedState) -> Self {
        let (inbox, status) = (Shared::new(None), Shared::new(RaftStatus::default()));
        let masters_clock = Shared::new(MastersClock::default());
        let (stepping_down, since) = (Shared::new(BTreeSet::new()), Instant::now());
        let writing = Shared::new(None);
        let raft_bytes = Arc::new(Semaphore::new(RAFT_BYTES_MAX));
        let (applied, leadership) = (News::default(), News::default());
        Self {
            inbox,
            raft_bytes,
            state,
            status,
            writing,
            stepping_down,
            applied,
            leadership,
            masters_clock,
            timekeeper: Shared::default(),
            since,
        }
    }

    /// A heartbeat came, with what its sender's wall clock shows.
    pub(crate) fn hear_clock(&self, node: NodeId, wall_ms: u64) {
        let now_ms = self.monotone_ms();
        self.masters_clock.write(|clock| clock.hear(node, wall_ms, now_ms));
    }

    /// Another leads: what was heard of clocks was heard long ago when this node leads again.
    pub(crate) fn forget_clocks(&self) {
        self.masters_clock.write(MastersClock::forget);
    }

    /// Cluster time, where this master's own clock shows `own_ms`.
    pub fn time(&self, own: NodeId, own_ms: u64) -> Reading {
        let voters = self.status.read(|status| status.voters.clone());
        self.time_among(own, own_ms, voters)
    }

    pub(super) fn time_among(
        &self,
        own: NodeId,
        own_ms: u64,
        voters: impl IntoIterator<Item = NodeId>,
    ) -> Reading {
        let monotonic_ms = self.monotone_ms();
        let median_ms = self.masters_clock.read(|it| it.stamp(own, own_ms, voters, monotonic_ms));
        let clocks =
            Clocks { monotonic_ms, own_ms, median_ms: (median_ms > 0).then_some(median_ms) };
        self.state.read(|state| self.timekeeper.write(|keeper| keeper.read(state, clocks)))
    }

    /// Notes when committed time was what it is now.
    pub(super) fn observe_time(&self) {
        let (committed_ms, now_ms) = (self.state.read(ClusterState::clock_ms), self.monotone_ms());
        self.timekeeper.write(|keeper| keeper.observe(committed_ms, now_ms));
    }

    fn monotone_ms(&self) -> u64 {
        self.since.elapsed().as_millis() as u64
    }

    /// Takes a master out of Raft for another role; it is back when this is dropped before the role is
    /// committed. Nothing of it is replicated: another leader leaves the master where it is.
    pub fn step_down(&self, node: NodeId) -> SteppingDown {
        self.stepping_down.write(|nodes| nodes.insert(node));
        SteppingDown { node, among: self.stepping_down.clone() }
    }

    /// Whether a master is being taken out of Raft.
    pub(crate) fn is_stepping_down(&self, node: NodeId) -> bool {
        self.stepping_down.read(|nodes| nodes.contains(&node))
    }

    /// Whether this node leads.
    pub fn leading(&self) -> bool {
        self.status.read(|status| status.leading) && !self.stands_still()
    }

    /// Whether Raft waits for its log here, and has for so long that nothing should wait for it.
    pub fn stands_still(&self) -> bool {
        self.writing.read(|writing| {
            writing.is_some_and(|now| now.disk_full || now.since.elapsed() >= LEAD_THROUGH)
        })
    }

    /// Whether Raft runs here and gets on.
    pub fn is_moving(&self) -> bool {
        self.status.read(|status| status.running) && !self.stands_still()
    }

    fn check_moving(&self) -> Result<(), ProposeError> {
        if self.stands_still() { Err(ProposeError::NotLeader { leader: None }) } else { Ok(()) }
    }

    /// The leader, if one is known.
    pub fn leader(&self) -> Option<NodeId> {
        self.status.read(|status| status.leader)
    }

    /// Ends when Raft has made this node the leader.
    pub async fn until_elected(&self) {
        self.leadership.until(|| self.status.read(|status| status.leading).then_some(())).await;
    }

    /// Told whenever another leads, or nobody does.
    pub(crate) fn leadership(&self) -> &News {
        &self.leadership
    }

    /// The state has moved.
    pub(crate) fn tell_applied(&self) {
        self.applied.tell();
    }

    /// The glance shows another leadership.
    pub(crate) fn tell_leadership(&self) {
        self.leadership.tell();
        self.applied.tell();
    }

    /// Waits until this master has applied an entry; it is a heartbeat or two behind at most.
    pub async fn reach(&self, index: u64) -> Result<(), Unfed> {
        let reached = || {
            if self.state.read(ClusterState::index) >= index {
                return Some(Ok(()));
            }
            if self.stands_still() {
                return Some(Err(Unfed::StandsStill));
            }
            self.leader().is_none().then_some(Err(Unfed::NoLeader))
        };
        self.until(reached).await
    }

    /// Ends when `look` finds something: it looks now, whenever the state has moved, and when another leads.
    pub async fn until<T>(&self, look: impl Fn() -> Option<T>) -> T {
        loop {
            // A write that hangs tells nobody.
            let found = tokio::time::timeout(LEAD_THROUGH, self.applied.until(&look)).await;
            if let Ok(found) = found {
                return found;
            }
        }
    }

    /// Connects the handle to a new run of the task.
    pub(crate) fn connect(&self, inbox: mpsc::Sender<Input>) {
        self.inbox.write(|slot| *slot = Some(inbox));
        self.status.write(|status| status.running = true);
    }

    /// Disconnects it; callers are told that nothing runs.
    pub(crate) fn disconnect(&self) {
        self.inbox.write(|slot| *slot = None);
        self.status.write(|status| *status = RaftStatus::default());
        self.writing.write(|writing| *writing = None);
        self.tell_leadership();
    }

    /// Queues a Raft message; an inbox that is full, or holds too many bytes, drops it, which Raft repairs.
    pub fn raft(&self, from: NodeId, frame: Bytes) -> Result<(), ProposeError> {
        let share = frame.len().min(RAFT_BYTES_MAX) as u32;
        let room = Arc::clone(&self.raft_bytes).try_acquire_many_owned(share);
        let room = room.map_err(|_| ProposeError::Overloaded)?;
        self.put(Input::Raft { from, frame, room })
    }

    /// Notes that the connection to a member broke.
    pub fn disconnected(&self, node: NodeId) -> Result<(), ProposeError> {
        self.put(Input::Disconnected { node })
    }

    /// Notes that a member is connected anew.
    pub fn reconnected(&self, node: NodeId) -> Result<(), ProposeError> {
        self.put(Input::Reconnected { node })
    }

    /// Asks for a leadership transfer; the result shows in the glance.
    pub fn transfer(&self, to: NodeId) -> Result<(), ProposeError> {
        self.put(Input::Transfer { to })
    }

    /// Commits commands for a member and waits for their outcomes.
    pub async fn propose(
        &self,
        member: NodeId,
        commands: Vec<Command>,
    ) -> Result<Vec<Outcome>, ProposeError> {
        self.check_moving()?;
        let (reply, outcome) = oneshot::channel();
        self.put(Input::Propose { member, commands, reply })?;
        outcome.await.map_err(|_| ProposeError::Lost { leader: None })?
    }

    /// Waits until everything acknowledged before the call is applied here; leaders only.
    pub async fn read_index(&self) -> Result<u64, ProposeError> {
        self.check_moving()?;
        let (reply, index) = oneshot::channel();
        self.put(Input::ReadIndex { reply })?;
        index.await.map_err(|_| ProposeError::Lost { leader: None })?
    }

    /// A part of a checkpoint, as an answer.
    pub async fn serve_state(&self, from: NodeId, root: [u8; 32], part: StatePart) -> Response {
        let (reply, answer) = oneshot::channel();
        let unavailable = |reason: String| Response::Unavailable { reason };
        if let Err(error) = self.put(Input::ServeState { from, root, part, reply }) {
            return unavailable(error.to_string());
        }
        answer.await.unwrap_or_else(|_| unavailable("consensus stopped".into()))
    }

    pub(super) fn put(&self, input: Input) -> Result<(), ProposeError> {
        let inbox = self.inbox.read(Option::clone).ok_or(ProposeError::NotRunning)?;
        inbox.try_send(input).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => ProposeError::Overloaded,
            mpsc::error::TrySendError::Closed(_) => ProposeError::NotRunning,
        })
    }
}

#[cfg(test)]
mod tests;
