//! What was applied and not taken yet.

use super::messages::{Applied, AppliedEntry};

#[cfg(test)]
mod tests;

/// Changes that may wait; beyond it the state itself is quicker to take.
const CHANGES_MAX: usize = 65_536;
/// Entries likewise.
const ENTRIES_MAX: usize = 8_192;
/// Changes after which a piece ends, so that whoever takes them in serves others between two pieces.
const CHANGES_TAKEN: usize = 512;

/// What waits; bounded.
#[derive(Default)]
pub struct Backlog {
    applied: Option<Applied>,
    changes: usize,
}

impl Backlog {
    /// Adds what was applied since the last time.
    pub fn join(&mut self, applied: Applied) {
        let changes = |entries: &[AppliedEntry]| -> usize {
            entries.iter().map(|entry| entry.changes.len()).sum()
        };
        let Some(waiting) = &mut self.applied else {
            self.changes = changes(&applied.entries);
            self.applied = Some(applied);
            return;
        };
        let is_whole = waiting.entries.is_empty() || applied.entries.is_empty();
        self.changes += changes(&applied.entries);
        let fits = waiting.epoch == applied.epoch
            && self.changes <= CHANGES_MAX
            && waiting.entries.len() + applied.entries.len() <= ENTRIES_MAX;
        if is_whole || !fits {
            // No entries: the state has it all.
            *waiting = Applied { epoch: applied.epoch, entries: Vec::new() };
            return;
        }
        waiting.entries.extend(applied.entries);
    }

    /// The next piece of what waits.
    pub fn take(&mut self) -> Option<Applied> {
        let waiting = self.applied.as_mut()?;
        let mut changes = 0;
        let is_rest = |entry: &AppliedEntry| {
            let is_rest = changes >= CHANGES_TAKEN;
            changes += entry.changes.len();
            is_rest
        };
        let Some(end) = waiting.entries.iter().position(is_rest) else {
            self.changes = 0;
            return self.applied.take();
        };
        let rest = waiting.entries.split_off(end);
        let taken = std::mem::replace(&mut waiting.entries, rest);
        self.changes -= taken.iter().map(|entry| entry.changes.len()).sum::<usize>();
        Some(Applied { epoch: waiting.epoch, entries: taken })
    }

    /// Whether something waits.
    pub fn is_empty(&self) -> bool {
        self.applied.is_none()
    }
}
