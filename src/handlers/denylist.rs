//! The denylist as a node keeps it for matching.

use std::sync::Arc;

use ipfs_kit_content::deny::Denylist;

/// The denylist, and the revisions of the cluster's and of this node's own rules that it was built from.
#[derive(Clone, Default)]
pub(crate) struct Built {
    pub revisions: (u64, u64),
    pub list: Arc<Denylist>,
}
