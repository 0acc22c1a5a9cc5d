//! The grounds on which a remote copy may replace replicas or another copy.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::objects::PackId;

/// How long a check is valid, in milliseconds. It covers one request for each pack of the largest copy.
pub const CHECK_TTL_MS: u64 = 600_000;

/// Packs that the leader has just found intact.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct PackCheck {
    /// The log index before the first request. The check is not valid for a pin that has changed since.
    pub index: u64,
    /// Cluster time before the first request, in milliseconds.
    pub at_ms: u64,
    /// The IDs are random, so they may belong to several remotes.
    pub packs: BTreeSet<PackId>,
}

/// Which undamaged copies count.
#[derive(Clone, Copy, Debug)]
pub enum Evidence<'a> {
    /// None.
    Absent,
    /// All, although their packs may have been lost since they were stored.
    Recorded,
    /// Those whose packs are all in this set.
    Checked(&'a BTreeSet<PackId>),
}
