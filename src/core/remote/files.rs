//! Remote copies of mutable files.
//!
//! A namespace may change faster than it can be uploaded, so its roots are copied one at a time. Each gets a claim that
//! names the remote. Once its copy is stored, a [`Marker`] is written to the bucket and the previous claim is removed.
//!
//! In [`TableId::REMOTE_FILES`], the row `PREFIX` says that a remote was chosen for mutable files, and `PREFIX/NAMESPACE`
//! has that namespace's [`Progress`].

use serde::{Deserialize, Serialize};

use super::Remote;
use crate::id::Cid;
use crate::records::{Records, TableId};

/// The directory of the markers.
pub const MARKERS: &str = "files";

/// A root of a namespace. The name of a small object in the bucket records it; the greatest one is the newest.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug)]
pub struct Marker {
    /// See [`crate::files::key`].
    pub namespace: String,
    /// The cluster's epoch, because revisions repeat after a restore.
    pub epoch: u64,
    /// The root's number in the namespace.
    pub revision: u64,
    /// The root directory.
    pub root: Cid,
}

impl Marker {
    /// The name of its object.
    pub fn name(&self) -> String {
        let Self { namespace, epoch, revision, root } = self;
        format!("{MARKERS}/{namespace}.{epoch}.{revision}.{root}")
    }

    /// The marker that has this name.
    pub fn from_name(name: &str) -> Option<Self> {
        let mut parts = name.strip_prefix(MARKERS)?.strip_prefix('/')?.splitn(4, '.');
        Some(Self {
            namespace: parts.next()?.to_owned(),
            epoch: parts.next()?.parse().ok()?,
            revision: parts.next()?.parse().ok()?,
            root: parts.next()?.parse().ok()?,
        })
    }
}

/// The roots of one namespace that have a claim for one remote.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default)]
pub struct Progress {
    /// The root that has a copy and a marker.
    pub stored: Option<Marker>,
    /// The root that is being copied.
    pub pending: Option<Marker>,
}

impl Progress {
    /// The progress of a namespace on the remote with this prefix.
    pub fn read(records: Records<'_>, prefix: &str, namespace: &str) -> Self {
        let row = records.get(TableId::REMOTE_FILES, &format!("{prefix}/{namespace}"));
        row.and_then(|row| serde_json::from_slice(&row.value).ok()).unwrap_or_default()
    }

    /// Its roots, newest first.
    pub fn markers(&self) -> impl Iterator<Item = &Marker> {
        self.pending.iter().chain(&self.stored)
    }
}

/// Whether mutable files are copied to a remote.
pub fn covers(records: Records<'_>, remote: &Remote) -> bool {
    remote.policy.is_default && records.get(TableId::REMOTE_FILES, &remote.prefix).is_some()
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
