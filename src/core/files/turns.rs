//! The order in which members commit to one namespace, kept in the leader's memory.
//!
//! Correctness does not depend on it, because every commit is a compare-and-swap. Without it, the member nearest to the
//! leader would win every comparison.

use std::collections::VecDeque;

use crate::id::NodeId;

/// How long a member keeps its turn if it does not release it, in milliseconds.
pub const TURN_MS: u64 = 10_000;
/// How long a member keeps its position without asking again, in milliseconds.
pub const POSITION_MS: u64 = 3_000;

/// A first-in, first-out lock with timeouts. A member is in it at most once.
#[derive(Clone, Debug, Default)]
pub struct Turns {
    /// The member whose turn it is, and when that ends.
    holder: Option<(NodeId, u64)>,
    /// Members that wait, and when each loses its position.
    waiting: VecDeque<(NodeId, u64)>,
}

impl Turns {
    /// Whether it is `node`'s turn now. If not, it keeps or gets a position.
    pub fn ask(&mut self, now_ms: u64, node: NodeId) -> bool {
        // A holder that asks again has given up its earlier attempt.
        self.holder.take_if(|(holder, until_ms)| *holder == node || *until_ms <= now_ms);
        let until_ms = now_ms + POSITION_MS;
        match self.waiting.iter_mut().find(|(waiting, _)| *waiting == node) {
            Some(position) => position.1 = until_ms,
            None => self.waiting.push_back((node, until_ms)),
        }
        self.waiting.retain(|(_, until_ms)| *until_ms > now_ms);
        let is_next = self.waiting.front().is_some_and(|(next, _)| *next == node);
        if self.holder.is_some() || !is_next {
            return false;
        }
        self.waiting.pop_front();
        self.holder = Some((node, now_ms + TURN_MS));
        true
    }

    /// Ends `node`'s turn, if it has it.
    pub fn release(&mut self, node: NodeId) {
        self.holder.take_if(|(holder, _)| *holder == node);
    }
}
