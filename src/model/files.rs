//! The root of an owner's mutable files, and its latest predecessors.

use bytes::Bytes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::codec::{self, Kind};
use crate::id::Cid;
use crate::setting::record::Write;

/// Roots that a namespace remembers.
pub const HISTORY_MAX: usize = 32;
/// Earlier roots that keep their claim in a cluster, for reads that are still running.
pub const RETAINED_MAX: usize = 3;

/// One committed root.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Revision {
    /// Counts from 1.
    pub number: u64,
    /// The root directory.
    pub root: Cid,
    /// When it was committed, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// A random number by which its writer recognises it.
    pub commit: u64,
}

/// The latest roots of one owner.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Namespace {
    /// Newest first, at most [`HISTORY_MAX`]; empty before the first write.
    pub revisions: Vec<Revision>,
}

/// What became of a commit that was not acknowledged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// It took effect.
    Applied,
    /// Another commit took its revision, so it can never take effect. Its edits may be applied to the new root.
    Superseded,
    /// It may still take effect, or did so too long ago to tell. Its edits must not be applied again.
    Unknown,
}

impl Namespace {
    /// The write that stores it in the row `key`.
    pub fn write(&self, key: String) -> Write {
        Write { key, value: Some(Bytes::from(codec::seal(Kind::Record, self))), expected: None }
    }

    /// The current root; `None` before the first write.
    pub fn root(&self) -> Option<&Cid> {
        self.revisions.first().map(|revision| &revision.root)
    }

    /// The number of the current root; 0 before the first write.
    pub fn revision(&self) -> u64 {
        self.revisions.first().map_or(0, |revision| revision.number)
    }

    /// The current root, and the earlier ones that may still have a claim.
    pub fn retained(&self) -> impl Iterator<Item = &Cid> {
        self.revisions.iter().take(1 + RETAINED_MAX).map(|revision| &revision.root)
    }

    /// The namespace with a new root.
    #[must_use]
    pub fn with(&self, root: Cid, at_ms: u64, commit: u64) -> Self {
        let new = Revision { number: self.revision() + 1, root, at_ms, commit };
        let all = std::iter::once(new).chain(self.revisions.iter().cloned());
        Self { revisions: all.take(HISTORY_MAX).collect() }
    }

    /// What became of `commit`, which was built on revision `from`.
    pub fn verdict(&self, from: u64, commit: u64) -> Verdict {
        match self.revisions.iter().find(|revision| revision.number == from + 1) {
            Some(next) if next.commit == commit => Verdict::Applied,
            Some(_) => Verdict::Superseded,
            None => Verdict::Unknown,
        }
    }
}
