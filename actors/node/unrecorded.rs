//! Releases up to 8c944272 dropped the record of a damaged replica, so it looks like an unfinished fetch, whose blocks go
//! with its assignment. The first start after one of them retains those replicas.

use std::sync::Arc;

use ipfs_kit_core::cluster::follow::{Scope, View};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::replicas::pin_tracker::{Desire, Held};
use ipfs_kit_store::blocks::BlockStore;
use ipfs_kit_store::checkpoint::Checkpoints;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::raft_log::RaftLog;

use crate::consensus::{self, Replayed};
use crate::content::holdings::{Holdings, SavedAssignments};
use crate::content::store::is_gone;
use crate::node::journal;

/// After a failure the node starts anyway, and the next start tries again.
pub(super) fn retain_once(
    disk: &dyn Disk,
    (log, checkpoints): &(Arc<RaftLog>, Arc<Checkpoints>),
    blocks: &BlockStore,
    holdings: &Holdings,
    node: NodeId,
) {
    let may_exist = |root: &Cid| !is_gone(blocks, &root.to_cid());
    if journal::are_holdings_checked(disk) {
        // Completes the check of a rejoin, and frees what the replay has collected.
        holdings.retain_unheld(None, may_exist);
        return;
    }
    let replayed = consensus::replay(log, checkpoints, |state| state);
    let saved = assignments(disk, replayed.as_ref().ok().and_then(Option::as_ref), node);
    let checked = match (holdings.retain_unheld(Some(saved), may_exist), replayed) {
        (false, _) => Err("the records of held roots cannot be written".to_owned()),
        (true, Err(error)) => Err(error.to_string()),
        (true, Ok(_)) => journal::save_holdings_checked(disk).map_err(|error| error.to_string()),
    };
    if let Err(reason) = checked {
        tracing::warn!(%reason, "the next start looks for damaged replicas again");
    }
}

/// From the saved view, and from the state because a master saves no view.
pub(super) fn assignments(
    disk: &dyn Disk,
    replayed: Option<&Replayed>,
    node: NodeId,
) -> SavedAssignments {
    let views =
        [replayed.map(|it| View::of(&it.state, Scope::Holder(node))), journal::load_view(disk)];
    let pins = views.iter().flatten().flat_map(|view| view.pins().values());
    let roots = pins
        .filter_map(|pin| Desire::of(&pin.read(), node))
        .map(|it| (Held { cid: it.cid.clone(), granted: it.granted }, it.is_direct()));
    let index = views.iter().flatten().map(View::index).max().unwrap_or(0);
    SavedAssignments { index, roots: roots.collect() }
}
