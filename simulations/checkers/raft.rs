//! RAFT-2 and RAFT-3: a master's Raft only goes forward, and applies only what is committed.
//!
//! A consensus task that starts anew knows what its disk knows. The term is always there, but the commit index is written
//! lazily, so that one may go back with a new start, and only then.

use ipfs_kit_actors::consensus::RaftStatus;
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_supervision::ActorPath;

use crate::cluster::node::Handle;

#[cfg(test)]
mod tests;

/// Which start of a node's consensus task is running.
///
/// The task's incarnation alone does not tell: the task leaves the tree when its node is demoted, and is counted from the
/// beginning after the next promotion. Its supervisor stays, and begins an incarnation with each role.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Start {
    supervisor: u64,
    task: u64,
}

impl Start {
    pub(super) fn of(handle: &Handle) -> Self {
        let tree = handle.tree().snapshot();
        let incarnation = |path| {
            let found = ActorPath::parse(path).ok().and_then(|path| tree.find(&path));
            found.map_or(0, |view| view.incarnation)
        };
        Self {
            supervisor: incarnation("/node/consensus"),
            task: incarnation("/node/consensus/raft"),
        }
    }
}

/// A machine's Raft as it was seen last.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The run of the machine's program.
    run: u64,
    start: Start,
    /// Term, commit, applied.
    last: (u64, u64, u64),
}

impl Progress {
    /// Compares a glance with the one before. `start` costs a look at the whole tree, and is asked only after a change.
    pub(super) fn observe(
        &mut self,
        name: &str,
        run: u64,
        raft: &RaftStatus,
        start: impl FnOnce() -> Start,
    ) -> Option<Violation> {
        let (was, now) = (self.last, (raft.term, raft.commit, raft.applied));
        if (self.run, was) == (run, now) {
            return None;
        }
        let before = std::mem::replace(self, Self { run, start: start(), last: now });
        let forgets = before.start == self.start && (now.1 < was.1 || now.2 < was.2);
        if before.run == run && (now.0 < was.0 || forgets) {
            let detail = format!("{name}: term, commit, applied went from {was:?} to {now:?}");
            return Some(Violation { id: "RAFT-2", detail });
        }
        let (applied, commit) = (raft.applied, raft.commit);
        (applied > commit).then(|| {
            let detail = format!("{name} has applied {applied}, and {commit} is committed");
            Violation { id: "RAFT-3", detail }
        })
    }
}
