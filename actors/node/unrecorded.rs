//! Releases up to 8c944272 dropped the record of a damaged replica, so it looks like an unfinished fetch, whose blocks go
//! with its assignment. The first start after one of them retains those replicas.

use std::sync::Arc;

use ipfs_kit_core::cluster::follow::{Scope, View};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::replicas::pin_tracker::{Desire, Held};
use ipfs_kit_store::blocks::BlockStore;
use ipfs_kit_store::checkpoint::Checkpoints;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::raft_log::RaftLog;

use crate::consensus;
use crate::content::holdings::Holdings;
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
    if journal::are_holdings_checked(disk) {
        return;
    }
    // A master saves no view.
    let replayed = consensus::replay(log, checkpoints, |state| state);
    let is_read = replayed.is_ok();
    let of_state = replayed.ok().flatten().map(|it| View::of(&it.state, Scope::Holder(node)));
    let views = [of_state, journal::load_view(disk)];
    let pins = views.iter().flatten().flat_map(|view| view.pins().values());
    let assigned = pins
        .filter_map(|pin| Desire::of(&pin.read(), node))
        .filter(|it| !is_gone(blocks, &it.cid.to_cid()))
        .map(|it| (Held { cid: it.cid.clone(), granted: it.granted }, it.is_direct()));
    if !(holdings.retain_unheld(assigned)
        && is_read
        && journal::save_holdings_checked(disk).is_ok())
    {
        tracing::warn!("the next start looks for damaged replicas again");
    }
}
