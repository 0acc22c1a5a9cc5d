//! What consensus has applied and state-sync has not taken yet.
//!
//! Consensus has a thread of its own and does not wait for the actors'. While that is held up, what is
//! applied joins what waits already: state-sync takes it piece by piece, and one word in its mailbox is enough.

use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ipfs_kit_core::cluster::sync::{Applied, Backlog};

#[cfg(test)]
mod tests;

/// The inbox; clones are handles to the same one. Outlives restarts of state-sync.
#[derive(Clone, Default)]
pub struct Inbox(Arc<Mutex<Waiting>>);

/// Some of what was applied.
pub struct Piece {
    /// What.
    pub applied: Applied,
    /// Nothing else waits.
    pub is_last: bool,
}

#[derive(Default)]
struct Waiting {
    backlog: Backlog,
    /// A word is on its way to state-sync.
    told: bool,
}

impl Inbox {
    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        // Every change of it is made whole before anything that can fail.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds what was applied, and sees to it that state-sync has been told. `tell` says whether its word
    /// has arrived; where it has not, the next one is told, or state-sync looks by itself.
    pub fn put(&self, applied: Applied, tell: impl FnOnce() -> bool) {
        let mut waiting = self.waiting();
        waiting.backlog.join(applied);
        if !mem::replace(&mut waiting.told, true) {
            drop(waiting);
            if !tell() {
                self.waiting().told = false;
            }
        }
    }

    /// The next piece of what waits. Whoever is not told that it is the last one takes another soon.
    pub fn take(&self) -> Option<Piece> {
        let mut waiting = self.waiting();
        let applied = waiting.backlog.take()?;
        let is_last = waiting.backlog.is_empty();
        waiting.told = !is_last;
        Some(Piece { applied, is_last })
    }
}
