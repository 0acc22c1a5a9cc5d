//! What the masters agree on about the metadata index. Its records and files are in the package `ipfs-kit-index`.
//!
//! The index is derived from claims and content, so the state only says where each shard's segments are and how far
//! they reach. Roots that have changed since are the shard's tail.

use std::collections::BTreeMap;

pub use ipfs_kit_model::index::*;

use crate::pin::direct::is_direct;

pub mod schedule;
#[cfg(test)]
mod tests;

/// The key of a claim's metadata under which its tags stand, separated by commas.
pub const TAGS_KEY: &str = "tags";
/// The key of a claim's metadata that says how many levels of a folder get records: a number, [`ALL_LEVELS`] or
/// [`UNLISTED`].
pub const DEPTH_KEY: &str = "ipfs-kit.index";
/// Every level of a folder.
pub const ALL_LEVELS: &str = "all";
/// Not even the root gets a record.
pub const UNLISTED: &str = "none";

/// How many levels below its root a claim with this metadata wants records for; `None` if it wants none at all.
pub fn depth(metadata: &BTreeMap<String, String>) -> Option<u8> {
    match metadata.get(DEPTH_KEY).map(String::as_str) {
        // No holder has the blocks that would describe it.
        _ if is_direct(metadata) => None,
        Some(UNLISTED) => None,
        Some(ALL_LEVELS) => Some(u8::MAX),
        levels => Some(levels.and_then(|levels| levels.parse().ok()).unwrap_or(0)),
    }
}

/// Whether a value of [`DEPTH_KEY`] has a meaning. Requests are checked with it; [`depth`] still takes any other value
/// for 0, because committed claims may have one.
pub fn is_depth(value: &str) -> bool {
    [ALL_LEVELS, UNLISTED].contains(&value) || value.parse::<u8>().is_ok()
}

/// The metadata of a claim that the index leaves out.
pub fn unlisted() -> BTreeMap<String, String> {
    [(DEPTH_KEY.to_owned(), UNLISTED.to_owned())].into()
}
