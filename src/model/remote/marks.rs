//! How a claim asks for remote copies: two reserved metadata keys, which every interface can set.
//!
//! A claim with [`ARCHIVE_KEY`] keeps its replicas until one of its remotes has a verified copy that can be read back.
//! Only then does the state set its replicas to 0; no request can.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};

use super::Remote;

/// The key with the names of the remotes, separated by commas.
pub const REMOTE_KEY: &str = "ipfs-kit.remote";
/// In a request, the value of [`REMOTE_KEY`] that declines the default remote.
pub const NO_REMOTE: &str = "none";
/// The key of an archived claim. Its value is `MIN..MAX`, the replicas that it had, or [`DEFAULT_REPLICAS`].
pub const ARCHIVE_KEY: &str = "ipfs-kit.archived";
/// The value of [`ARCHIVE_KEY`] for a claim that never had replicas.
pub const DEFAULT_REPLICAS: &str = "default";

type Metadata = BTreeMap<String, String>;

/// Whether a key is one of this module's. They do not count against the limit of a pin's metadata.
pub fn is_mark(key: &str) -> bool {
    key == REMOTE_KEY || key == ARCHIVE_KEY
}

/// The remotes that a claim or a pin names.
pub fn remotes(metadata: &Metadata) -> impl Iterator<Item = &str> {
    let names = metadata.get(REMOTE_KEY).map_or("", String::as_str).split(',');
    names.map(str::trim).filter(|name| !name.is_empty())
}

/// The same for a request or a standalone node's pin, which may say [`NO_REMOTE`] instead.
pub fn requested(metadata: &Metadata) -> impl Iterator<Item = &str> {
    remotes(metadata).filter(|name| *name != NO_REMOTE)
}

/// Whether a claim or a pin names this remote.
pub fn names(metadata: &Metadata, remote: &str) -> bool {
    remotes(metadata).any(|name| name == remote)
}

/// Replaces the remotes.
pub fn set_remotes(metadata: &mut Metadata, remotes: BTreeSet<String>) {
    match Vec::from_iter(remotes).join(",") {
        joined if joined.is_empty() => metadata.remove(REMOTE_KEY),
        joined => metadata.insert(REMOTE_KEY.to_owned(), joined),
    };
}

/// Names the default ones of these remotes in a request that has made no choice.
pub fn default_to(metadata: &mut Metadata, all: impl Iterator<Item = impl Borrow<Remote>>) {
    if remotes(metadata).next().is_none() {
        let defaults = all.filter(|it| it.borrow().policy.is_default);
        set_remotes(metadata, defaults.map(|it| it.borrow().name.clone()).collect());
    }
}

/// Adds a remote, or removes it.
pub fn toggle(metadata: &mut Metadata, remote: &str, is_named: bool) {
    let others = remotes(metadata).filter(|name| *name != remote);
    let all = others.chain(is_named.then_some(remote)).map(str::to_owned).collect();
    set_remotes(metadata, all);
}

/// Whether a claim is archived, or will be once it has a remote copy.
pub fn is_archived(metadata: &Metadata) -> bool {
    metadata.contains_key(ARCHIVE_KEY)
}

/// Marks a claim as archived, unless it is, and remembers its replicas.
pub fn archive(metadata: &mut Metadata, (min, max): (u16, u16)) {
    metadata.entry(ARCHIVE_KEY.to_owned()).or_insert(format!("{min}..{max}"));
}

/// The minimum and the target that an archived claim had; `None` if it had none.
pub fn former_replicas(metadata: &Metadata) -> Option<(u16, u16)> {
    let (min, max) = metadata.get(ARCHIVE_KEY)?.split_once("..")?;
    let (min, max) = (min.parse().ok()?, max.parse().ok()?);
    (1 <= min && min <= max && max <= crate::limits::REPLICAS_MAX).then_some((min, max))
}

/// Replaces the remotes with those of several claims.
pub fn merge<'a>(metadata: &mut Metadata, all: impl Iterator<Item = &'a str>) {
    let all: BTreeSet<String> = all.filter(|it| super::is_name(it)).map(str::to_owned).collect();
    // The limit matters only for metadata from before the key was reserved.
    set_remotes(metadata, all.into_iter().take(2 * super::REMOTES_MAX).collect());
}
