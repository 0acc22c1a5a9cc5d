//! Mutable files: the replicated root of each owner's namespace, and its latest predecessors.
//!
//! A writer builds a new tree, stages it under a claim that expires, waits for its replicas, and moves the root by
//! compare-and-swap. [`turns`] orders writers, so that they rarely lose that comparison. A namespace is a row of a
//! key-value table, so a standalone node stores the same value.

use bytes::Bytes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::claim::Owner;
use crate::codec::{self, Kind};
use crate::id::Cid;
use crate::limits;
use crate::records::{Records, TableId, Write};

#[cfg(test)]
mod tests;
pub mod turns;

/// Roots that a namespace remembers.
pub const HISTORY_MAX: usize = 32;
/// Earlier roots that keep their claim in a cluster, for reads that are still running.
pub const RETAINED_MAX: usize = 3;
/// How long they keep it, in milliseconds.
pub const RETAINED_MS: u64 = 600_000;
/// TTL of the claim on a staged root, in milliseconds. Its writer renews it while it waits.
pub const STAGED_MS: u64 = 60_000;
/// The metadata key under which a root's claim names the row of its namespace.
pub const NAMESPACE_KEY: &str = "ipfs-kit.files";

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
    /// The namespace in the row `key`.
    ///
    /// # Errors
    /// The row cannot be decoded, which must not pass for an empty namespace.
    pub fn read(records: Records<'_>, key: &str) -> Result<Self, codec::Error> {
        match records.get(TableId::FILES, key) {
            Some(row) => codec::open(Kind::Record, &row.value, limits::RECORD_VALUE_BYTES_MAX),
            None => Ok(Self::default()),
        }
    }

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

/// The key of an owner's row. On a standalone node, callers without a named user have that of [`Owner::Cluster`].
pub fn key(owner: Owner) -> String {
    match owner {
        Owner::Node(node) => node.to_string(),
        Owner::User(user) => user.to_string(),
        Owner::Cluster | Owner::Index | Owner::Files => "cluster".to_owned(),
    }
}

/// The name of the claims on an owner's committed roots.
pub fn root_claim(owner: Owner) -> String {
    root_claim_of(&key(owner))
}

/// [`root_claim`] by the key of the owner's row.
pub(crate) fn root_claim_of(key: &str) -> String {
    format!("files of {key}")
}

/// The name of the claims on an owner's staged roots.
pub fn staged_claim(owner: Owner) -> String {
    format!("staged files of {}", key(owner))
}
