//! The commands that change the remotes.

use serde::{Deserialize, Serialize};

use super::Remote;
use super::catalog::CatalogStep;
use super::encryption::Encryption;
use super::evidence::PackCheck;
use super::objects::Marker;
use crate::id::Cid;

/// A change of the remotes. Each names a remote by its prefix, so it cannot reach a later one of the same name.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum RemoteOp {
    /// Adds a remote.
    Add(Remote),
    /// Replaces a remote's options.
    Set(Remote),
    /// Removes a remote from the claims on these roots, and forgets their copies. Refused for an only copy.
    Detach(String, Vec<Cid>),
    /// Removes a remote that has no copies.
    Remove(String),
    /// Changes a remote's catalog.
    Step(String, CatalogStep),
    /// Archives the cluster's claims on a root, and has them name the remote.
    Archive(String, Cid),
    /// Archives those of the cluster's claims on these roots that name the remote, unless they were read meanwhile.
    ArchiveUnread(String, Vec<Cid>),
    /// Gives the archived claims on a root their replicas back.
    Restore(Cid),
    /// Releases the replicas and the unwanted copies of these roots, as far as checked copies replace them.
    Release(Vec<Cid>, PackCheck),
    /// [`RemoteOp::Detach`], for roots that may depend on checked copies on other remotes.
    DetachChecked(String, Vec<Cid>, PackCheck),
    /// Changes what a remote has of the mutable files.
    Files(String, FilesStep),
    /// Adds an encrypted remote.
    AddEncrypted(Remote, Encryption),
}

impl RemoteOp {
    /// What it does, in a few words.
    pub fn in_words(&self) -> String {
        match self {
            Self::Add(remote) | Self::AddEncrypted(remote, _) => {
                format!("add the remote {}", remote.prefix)
            }
            Self::Set(remote) => format!("change the remote {}", remote.prefix),
            Self::Release(roots, _) => format!("release {} roots with checked copies", roots.len()),
            Self::Detach(remote, roots) | Self::DetachChecked(remote, roots, _) => {
                format!("{} roots leave {remote}", roots.len())
            }
            Self::Remove(remote) => format!("remove the remote {remote}"),
            Self::Step(remote, step) => format!("{remote}: {}", step.in_words()),
            Self::Archive(remote, root) => format!("archive {root} on {remote}"),
            Self::ArchiveUnread(remote, roots) => {
                format!("archive {} roots on {remote}", roots.len())
            }
            Self::Files(remote, step) => format!("{remote}: mutable files: {step:?}"),
            Self::Restore(root) => format!("restore {root}"),
        }
    }
}

/// A change of what a remote has of the mutable files.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum FilesStep {
    /// The remote gets copies for as long as it is a default.
    Cover,
    /// The current root of this namespace becomes the pending one.
    Begin(String),
    /// The pending root has a copy and a marker.
    Finish(Marker),
    /// This namespace was removed, or is no longer covered.
    Forget(String),
    /// After a restore, the root of this marker becomes the current one.
    Adopt(Marker),
}
