//! Mutable files: the replicated root of each owner's namespace, and its latest predecessors.
//!
//! A writer builds a new tree, stages it under a claim that expires, waits for its replicas, and moves the root by
//! compare-and-swap. [`turns`] orders writers, so that they rarely lose that comparison. A namespace is a row of a
//! key-value table, so a standalone node stores the same value.

pub use ipfs_kit_model::files::*;

use crate::claim::{Owner, UserId};
use crate::codec::{self, Kind};
use crate::limits;
use crate::records::{Records, TableId};

#[cfg(test)]
mod tests;
pub mod turns;

/// How long they keep it, in milliseconds.
pub const RETAINED_MS: u64 = 600_000;
/// TTL of the claim on a staged root, in milliseconds. Its writer renews it while it waits.
pub const STAGED_MS: u64 = 60_000;
/// The metadata key under which a root's claim names the row of its namespace.
pub const NAMESPACE_KEY: &str = "ipfs-kit.files";
/// The metadata key under which a root's claim has the size that its links state. Only large roots have it.
pub const SIZE_KEY: &str = "ipfs-kit.files-size";
/// Follows the namespace in the name of a root that an earlier restore of a standalone node replaced.
pub const SET_ASIDE: char = '@';

/// The namespace in the row `key`.
///
/// # Errors
/// The row cannot be decoded, which must not pass for an empty namespace.
pub fn read_namespace(records: Records<'_>, key: &str) -> Result<Namespace, codec::Error> {
    match records.get(TableId::FILES, key) {
        Some(row) => codec::open(Kind::Record, &row.value, limits::RECORD_VALUE_BYTES_MAX),
        None => Ok(Namespace::default()),
    }
}

/// The key of an owner's row. On a standalone node, callers without a named user have that of [`Owner::Cluster`].
pub fn key(owner: Owner) -> String {
    match owner {
        Owner::Node(node) => node.to_string(),
        Owner::User(user) => user.to_string(),
        Owner::Cluster | Owner::Index | Owner::Files | Owner::Parts => "cluster".to_owned(),
    }
}

/// The name of the claims on an owner's committed roots.
pub fn root_claim(owner: Owner) -> String {
    root_claim_of(&key(owner))
}

/// The named user whose row has this key. It may be followed by [`SET_ASIDE`].
pub fn user_of(key: &str) -> Option<UserId> {
    key.split(SET_ASIDE).next()?.strip_prefix('u')?.parse().ok().map(UserId)
}

/// [`root_claim`] by the key of the owner's row.
pub(crate) fn root_claim_of(key: &str) -> String {
    format!("files of {key}")
}

/// The name of the claims on an owner's staged roots.
pub fn staged_claim(owner: Owner) -> String {
    format!("staged files of {}", key(owner))
}
