//! Why the masters cannot decide anything.

use crate::id::NodeId;

/// Nothing can be decided. Nothing is lost by it, and what is stored can still be read.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{}", self.explain())]
pub struct NoQuorum {
    /// Masters that vote.
    pub voters: usize,
    /// Those of them that are not reached.
    pub missing: Vec<NodeId>,
    /// For how long no leader has been heard, in milliseconds.
    pub unled_ms: u64,
}

impl NoQuorum {
    fn explain(&self) -> String {
        let (there, needed) = (self.voters - self.missing.len(), majority(self.voters));
        let silence = format!("no contact with a leader for {} s", self.unled_ms / 1000);
        if there >= needed {
            return format!("{silence}, although {there} of {} masters are reachable", self.voters);
        }
        format!("{there} of {} masters reachable, {needed} are needed; {silence}", self.voters)
    }
}

pub fn majority(voters: usize) -> usize {
    voters / 2 + 1
}
