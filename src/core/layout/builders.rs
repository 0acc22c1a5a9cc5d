//! Which member builds a layout.

use std::cmp::Reverse;

use crate::id::NodeId;

#[cfg(test)]
mod tests;

/// A member that can build.
#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    pub node: NodeId,
    /// Whether it has a whole replica of the content.
    pub is_whole: bool,
    /// Whether the content was added on it.
    pub is_origin: bool,
    pub is_worker: bool,
    /// `None` until it has reported.
    pub free_bytes: Option<u64>,
}

/// The failed attempts at one layout.
#[derive(Clone, Copy, Default, Debug)]
pub struct Attempts {
    /// In a row.
    pub failures: u32,
    /// Whether one of them was for lack of space or quota.
    pub was_full: bool,
    /// The member that was last asked to build.
    pub builder: Option<NodeId>,
}

/// Members that have the content come first, and then workers with much free space. Each failure tries the next one.
/// After a lack of space that one is likely to be full too, so the member with the most gets every other turn.
pub fn choose(mut candidates: Vec<Candidate>, attempts: Attempts) -> Option<NodeId> {
    let emptiest = candidates.iter().max_by_key(|it| it.free_bytes)?.node;
    if attempts.was_full && attempts.builder != Some(emptiest) {
        return Some(emptiest);
    }
    candidates.sort_by_key(|it| Reverse((it.is_whole, it.is_origin, it.is_worker, it.free_bytes)));
    let turn = if attempts.was_full { attempts.failures / 2 } else { attempts.failures };
    Some(candidates[turn as usize % candidates.len()].node)
}
