//! Whom to ask: the leader as far as this node knows, or else the masters in turn.
//!
//! Everything that belongs elsewhere goes through this one machine: commands, operations, heartbeats and the
//! feed. What it knows comes from many sides: elections that this node hears of, members that say that they
//! do not lead, and members that give no sign of life. A member that is silent for this node may well lead:
//! it may be frozen, or only the way to it broken. So others, which pass things on, are asked before it.

use crate::content::silence::Silences;
use crate::id::NodeId;

#[cfg(test)]
mod tests;

/// Every so many tries something else is tried than what is known: it may be wrong.
const DOUBT_TRIES: u32 = 3;

/// What a node knows of the leader, and of masters that are silent.
#[derive(Clone, Debug, Default)]
pub struct Whom {
    /// The last election heard of.
    elected: (u64, Option<NodeId>),
    leader: Option<NodeId>,
    /// The newest term known to have had a leader, and when this node learned that.
    won: Option<(u64, u64)>,
    /// Members that gave no sign of life.
    silences: Silences,
}

impl Whom {
    /// Word of an election, or that a leader of the same term is not followed any more. What is older, or
    /// known already, changes nothing, however often it is said.
    pub fn elected(&mut self, now_ms: u64, term: u64, leader: Option<NodeId>) {
        if leader.is_some() && self.won.is_none_or(|(won, _)| won < term) {
            self.won = Some((term, now_ms));
        }
        let is_news = term >= self.elected.0 && (term, leader) != self.elected;
        if is_news || (self.leader.is_none() && (term, leader) == self.elected) {
            self.elected = (term, leader);
            self.leader = leader;
        }
    }

    /// A member said that it does not lead, and who does as far as it knows.
    pub fn denied(&mut self, node: NodeId, named: Option<NodeId>) {
        match named.filter(|named| *named != node) {
            Some(named) => self.leader = Some(named),
            None if self.leader == Some(node) => self.leader = None,
            None => {}
        }
    }

    /// A member answered.
    pub fn answered(&mut self, node: NodeId) {
        self.silences.answered(node);
    }

    /// A member can't be reached, or gives no sign of life, see [`Silences::fell_silent`].
    pub fn fell_silent(&mut self, now_ms: u64, node: NodeId, times: u32) {
        self.silences.fell_silent(now_ms, node, times);
    }

    /// How often in a row a member gave no sign of life: one that is only slow needs more time.
    pub fn times_silent(&self, now_ms: u64, node: NodeId) -> u32 {
        self.silences.times(now_ms, node)
    }

    /// Whether a member gave no sign of life lately.
    pub fn is_silent(&self, now_ms: u64, node: NodeId) -> bool {
        self.silences.is_silent(now_ms, node)
    }

    /// The newest term heard of.
    pub fn term(&self) -> u64 {
        self.elected.0
    }

    /// When this node first heard the result of the last election, which took a quorum.
    pub fn elected_ms(&self) -> Option<u64> {
        self.won.map(|(_, at_ms)| at_ms)
    }

    /// The leader, if one is known.
    pub fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// Whom to ask for the leader after so many tries: it, or a master that passes on. It may be this node.
    pub fn for_leader(&self, now_ms: u64, others: &[NodeId], tries: u32) -> Option<NodeId> {
        let trusted = self.trusted_leader(now_ms, tries);
        trusted.or_else(|| self.for_master(now_ms, others, tries)).or(self.leader)
    }

    /// The answer of [`Whom::for_leader`] if it does not depend on the other masters.
    pub fn trusted_leader(&self, now_ms: u64, tries: u32) -> Option<NodeId> {
        let doubts = tries % DOUBT_TRIES == DOUBT_TRIES - 1;
        self.leader.filter(|leader| self.is_silent(now_ms, *leader) == doubts)
    }

    /// Which of the other masters to ask after so many tries, those that were silent last. The leader has the most to do,
    /// so its turn comes after the others'.
    pub fn for_master(&self, now_ms: u64, others: &[NodeId], tries: u32) -> Option<NodeId> {
        let heard = others.iter().copied().filter(|node| !self.is_silent(now_ms, *node));
        let mut among: Vec<NodeId> = heard.collect();
        if among.is_empty() {
            among.extend_from_slice(others);
        }
        among.sort_by_key(|node| Some(*node) == self.leader);
        (!among.is_empty()).then(|| among[tries as usize % among.len()])
    }
}
