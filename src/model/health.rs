//! Whether a node is worth sending work to, and if not, why not: one verdict behind `/healthz`,
//! `/readyz`, `health` and the metric `ipfs_kit_ready`.
//!
//! The reasons name parts of the node and steps to take. They hold no address, no path, no name and no
//! figure of the cluster's content, since `/readyz` shows them to whoever reaches the API.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::hint::Step;
use crate::limits::{READY_LAG_MAX, STALL_MS_MAX};

#[cfg(test)]
mod tests;

/// What is known of a node at one moment.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// Whether the supervision tree stands.
    pub live: bool,
    /// Essential parts that are down, each with its state.
    pub down: Vec<(String, String)>,
    /// The actor that holds the thread of all actors, and for how many milliseconds.
    pub busy: Option<(String, u64)>,
    /// Whether the disk takes no blocks now.
    pub disk_trouble: bool,
    /// Its place in a cluster; `None` without one.
    pub cluster: Option<ClusterFacts>,
}

/// What is known of a member at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClusterFacts {
    /// Milliseconds since the leader last answered this node's heartbeat.
    pub session_ms_ago: Option<u64>,
    /// How long a session lives.
    pub lease_ms: u64,
    /// Entries between what the leader last named and what this node has.
    pub behind: u64,
    /// Raft, where the node's role asks for it.
    pub raft: Option<RaftFacts>,
}

/// What is known of a master's Raft.
#[derive(Clone, Copy, Debug, Default)]
pub struct RaftFacts {
    /// Whether it runs.
    pub running: bool,
    /// Whether a leader is known.
    pub has_leader: bool,
    /// Committed index.
    pub commit: u64,
    /// Applied index.
    pub applied: u64,
    /// Milliseconds since the write of its log began that is under way.
    pub writing_ms: u64,
    /// That write waits for room on the disk.
    pub disk_full: bool,
}

impl RaftFacts {
    /// Whether a write of the log has taken so long that nothing is to be expected of it.
    fn hangs(&self) -> bool {
        self.writing_ms > STALL_MS_MAX
    }
}

/// A node's liveness and readiness.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeHealth {
    /// Whether the process is working or starting; if not, it should be restarted.
    pub live: bool,
    /// Whether the node can accept requests.
    pub ready: bool,
    /// Why it is not ready; empty when ready.
    pub reasons: Vec<Reason>,
}

/// One thing that keeps a node from being ready.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Reason {
    /// A stable, machine-readable code.
    pub code: ReasonCode,
    /// A human-readable description.
    pub message: String,
    /// What to do about it.
    pub hint: String,
}

/// Why a node is not ready; never renamed.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum ReasonCode {
    /// The node is opening its data directory and contacting its cluster; the supervision tree is not up yet.
    Starting,
    /// The supervision tree has failed or is stopping.
    Stopping,
    /// One actor has kept all others waiting for too long.
    Stalled,
    /// An essential component is down.
    PartDown,
    /// Block writes to the disk are failing.
    DiskTrouble,
    /// Raft is not running on this master.
    RaftDown,
    /// A master's Raft waits for its log to be written.
    RaftStalled,
    /// Raft knows no leader.
    NoLeader,
    /// No leader has responded for longer than the session TTL.
    NoSession,
    /// What was committed lately has not arrived yet.
    CatchingUp,
}

/// Judges a node. Every reason that holds is named, in a fixed order.
pub fn judge(facts: &Facts) -> NodeHealth {
    let mut reasons = Vec::new();
    let mut because = |code, message: String, hint: &str| {
        reasons.push(Reason { code, message, hint: hint.to_owned() });
    };
    if !facts.live {
        let message = "the node is stopping, or has failed".to_owned();
        because(ReasonCode::Stopping, message, "see its log for the reason");
    }
    let stalled = facts.busy.as_ref().filter(|(_, held_ms)| *held_ms > STALL_MS_MAX);
    if let Some((part, held_ms)) = stalled {
        let message = format!("{part} has blocked all actors for {} s", held_ms / 1000);
        because(
            ReasonCode::Stalled,
            message,
            "restart the node, and report the problem with its log",
        );
    }
    for (part, state) in &facts.down {
        let message = format!("{part} is not running: {state}");
        because(ReasonCode::PartDown, message, "`actors` shows its last error");
    }
    if facts.disk_trouble {
        let message = "block writes to the disk are failing".to_owned();
        because(ReasonCode::DiskTrouble, message, "`status` shows the reason");
    }
    if let Some(cluster) = &facts.cluster {
        judge_member(cluster, &mut because);
    }
    let raft = facts.cluster.as_ref().and_then(|cluster| cluster.raft.as_ref());
    // A restart makes no room on a disk.
    let hangs = raft.is_some_and(|raft| raft.hangs() && !raft.disk_full);
    let live = facts.live && stalled.is_none() && !hangs;
    NodeHealth { live, ready: reasons.is_empty(), reasons }
}

fn judge_member(cluster: &ClusterFacts, because: &mut impl FnMut(ReasonCode, String, &str)) {
    let mut behind = cluster.behind;
    if let Some(raft) = &cluster.raft {
        if !raft.running {
            let message = "raft is not running on this master".to_owned();
            because(ReasonCode::RaftDown, message, "`actors` shows its last error");
        } else if raft.disk_full {
            let message = "this master's raft log can't be written: its disk is full".to_owned();
            because(
                ReasonCode::RaftStalled,
                message,
                "free disk space; raft resumes automatically",
            );
        } else if raft.hangs() {
            let seconds = raft.writing_ms / 1000;
            let message = format!("a write to this master's raft log has taken {seconds} s");
            because(
                ReasonCode::RaftStalled,
                message,
                "check the disk that holds the data directory",
            );
        } else if !raft.has_leader {
            let message = "no leader is known".to_owned();
            because(ReasonCode::NoLeader, message, "more than half of the masters must be up");
        }
        behind = behind.max(raft.commit.saturating_sub(raft.applied));
    }
    let in_session = cluster.session_ms_ago.is_some_and(|ms| ms <= cluster.lease_ms);
    if !in_session {
        let message = match cluster.session_ms_ago {
            Some(ms) => format!("no leader has responded for {} s", ms / 1000),
            None => "no leader has responded since startup".to_owned(),
        };
        because(ReasonCode::NoSession, message, Step::CheckWays.words());
    }
    if behind > READY_LAG_MAX {
        let message = format!("{behind} committed entries have not arrived yet");
        because(ReasonCode::CatchingUp, message, "the node catches up automatically");
    }
}
