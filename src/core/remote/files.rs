//! Remote copies of mutable files.
//!
//! A namespace may change faster than it can be uploaded, so its roots are copied one at a time. Each gets a claim that
//! names the remote. Once its copy is stored, a [`Marker`] is written to the bucket and the previous claim is removed.
//!
//! In [`TableId::REMOTE_FILES`], the row `PREFIX` says that a remote was chosen for mutable files, and `PREFIX/NAMESPACE`
//! has that namespace's [`Progress`].

use serde::{Deserialize, Serialize};

use super::Remote;
use super::objects::Marker;
use crate::records::{Records, TableId};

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
