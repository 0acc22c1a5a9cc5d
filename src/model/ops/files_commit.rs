//! The steps by which a member commits mutable files. Each names the caller's owner, so that a commit fails if the
//! member's role changes between two steps.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::claim::Owner;
use crate::files::Namespace;
use crate::id::{Cid, NodeId};

/// A namespace with every acknowledged change.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilesHead {
    /// Whose namespace it is.
    pub owner: Owner,
    /// Its latest roots.
    pub namespace: Namespace,
    /// Members with a complete replica of the current root.
    pub holders: Vec<NodeId>,
}

/// The response to a member that waits for its turn.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilesTurnResult {
    /// The namespace to build on; `None` if the member has to ask again.
    pub head: Option<FilesHead>,
}

/// A root to replicate.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilesStageRequest {
    /// Whose namespace it is for.
    pub owner: Owner,
    /// The root directory, whose new blocks the calling member has.
    pub root: Cid,
    /// Its cumulative size, which is checked against the limits for leechers.
    pub dag_size_bytes: u64,
}

/// A staged root to make the current one.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilesCommitRequest {
    /// Whose namespace it is.
    pub owner: Owner,
    /// The revision that the root was built on.
    pub from: u64,
    /// The new root directory.
    pub root: Cid,
    /// A random number by which the caller recognises its commit.
    pub commit: u64,
}
