//! Whom the network lets in, and whom it stays connected to.

use ipfs_kit_core::cluster::connections;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::limits;

use crate::consensus::ConsensusHandle;
use crate::ports::{Keep, PeerEntry, Registry};
use crate::shared::SharedView;

/// Everybody whom this node may talk to, and who was removed.
pub(super) fn registry_of(view: &SharedView, consensus: &ConsensusHandle, me: NodeId) -> Registry {
    let removed = consensus.state.read(|state| state.removed_last(limits::REMOVED_KNOWN_MAX));
    Registry { me: Some(me), peers: view.read(|view| peers_of(view, me)), removed }
}

/// Everybody whom this node may talk to.
fn peers_of(view: &View, me: NodeId) -> Vec<PeerEntry> {
    let kept = connections::kept(me, view.members());
    let keep = |node| if kept.contains(&node) { Keep::Connected } else { Keep::OnDemand };
    view.members()
        .values()
        .filter(|member| member.id != me)
        .map(|member| PeerEntry {
            node: member.id,
            key: member.spec.key,
            role: member.spec.role,
            raft: member.raft,
            addrs: member.spec.addrs.clone(),
            keep: keep(member.id),
        })
        .collect()
}
