//! How much has to be fetched for a replica: the root block, the changes since an earlier root, or the whole DAG.

use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::files::read_namespace;
use ipfs_kit_core::files::{self, NAMESPACE_KEY};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::pin::{SharedPin, direct};

use crate::content::fetched::{TransferError, Transferred};
use crate::content::guard::{Guard, Whole};
use crate::content::holdings::Holdings;
use crate::content::pace::Purpose;
use crate::content::transfer::Transfer;

/// A replica to make.
pub(super) struct Replica {
    pub(super) root: Cid,
    pub(super) is_direct: bool,
    /// Roots that probably share most of their blocks with it, the best first.
    pub(super) earlier: Vec<Cid>,
    pub(super) sources: Vec<NodeId>,
    pub(super) purpose: Purpose,
}

impl Replica {
    pub(super) async fn fetch(
        self,
        transfer: &Transfer,
        holdings: &Holdings,
    ) -> Result<(Transferred, Whole), TransferError> {
        let Self { root, is_direct, earlier, sources, purpose } = self;
        let guard = transfer.guards.guard(root.to_cid());
        // Before the lookup, so that the base cannot be released and collected after it.
        let _guards: Vec<Guard> =
            earlier.iter().map(|root| transfer.guards.guard(root.to_cid())).collect();
        // A damaged block may be below any held root.
        let base = if earlier.is_empty() || !transfer.blocks.damaged().is_empty() {
            None
        } else {
            holdings.first_complete(earlier).await.map_err(|_| TransferError::Stopping)?
        };
        let (scope, base) = (direct::scope(&root, is_direct), base.map(|base| base.to_cid()));
        let (moved, _whole) = transfer.fetch(&scope, base, &sources, purpose).await?;
        Ok((moved, guard.whole()))
    }
}

/// The latest roots of the namespace that `root` is staged for. A replica that is made again after damage gets none,
/// because they may lack the same block.
pub(super) fn earlier_roots(view: &View, me: NodeId, root: &Cid) -> Vec<Cid> {
    let key = match view.pins().get(root).map(SharedPin::read) {
        Some(pin) if pin.pinned_on().any(|node| node == me) => None,
        Some(pin) => pin.spec.metadata.get(NAMESPACE_KEY).cloned(),
        // The assignment has overtaken the view. A wrong guess costs one block read.
        None => Some(files::key(Owner::Cluster)),
    };
    let namespace = key.and_then(|key| read_namespace(view.records(), &key).ok());
    namespace.unwrap_or_default().retained().cloned().collect()
}
