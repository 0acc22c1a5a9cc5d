//! Whether the masters can decide anything now, as far as one node can tell.
//!
//! A leader's word reaches every member with each heartbeat, by way of any master. When none has come for two
//! intervals, the masters that this node reaches say why: enough of them are about to elect a leader, which is
//! worth waiting for; with too few of them nothing is decided until somebody brings them back.

pub use ipfs_kit_model::quorum::*;

use crate::id::NodeId;

/// Intervals between heartbeats that may pass without a word of a leader.
const SILENT_INTERVALS: u64 = 2;
/// Intervals that an election may take while enough masters are there.
const ELECTION_INTERVALS: u64 = 10;

/// What one node knows at one moment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Facts {
    /// Masters that vote, each with whether this node reaches it; itself is reached.
    pub voters: Vec<(NodeId, bool)>,
    /// Milliseconds since a leader's word last came, or since the start.
    pub unled_ms: u64,
    /// Milliseconds between two heartbeats.
    pub interval_ms: u64,
}

/// Why nothing can be decided, if that is so.
pub fn judge(facts: &Facts) -> Result<(), NoQuorum> {
    let missing: Vec<NodeId> =
        facts.voters.iter().filter(|(_, reached)| !reached).map(|(node, _)| *node).collect();
    let voters = facts.voters.len();
    let enough = voters - missing.len() >= majority(voters);
    let patience = if enough { ELECTION_INTERVALS } else { SILENT_INTERVALS };
    if facts.unled_ms <= patience.saturating_mul(facts.interval_ms) {
        return Ok(());
    }
    Err(NoQuorum { voters, missing, unled_ms: facts.unled_ms })
}

/// Whether a leader was heard so recently that [`judge`] finds a quorum, whoever is reached.
pub fn is_recent(unled_ms: u64, interval_ms: u64) -> bool {
    unled_ms <= ELECTION_INTERVALS.min(SILENT_INTERVALS).saturating_mul(interval_ms)
}

#[cfg(test)]
mod tests;
