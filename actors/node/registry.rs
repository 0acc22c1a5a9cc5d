//! Whom the network lets in, and whom it stays connected to.

use std::sync::Arc;

use ipfs_kit_core::cluster::connections;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::id::{NodeId, PeerKey};
use ipfs_kit_core::limits;

use crate::consensus::ConsensusHandle;
use crate::ports::{Keep, PeerEntry, Peers, Registry};
use crate::shared::{Shared, SharedView};

/// Keeps the network's registry up to date.
#[derive(Clone)]
pub(super) struct Registrar {
    node: NodeId,
    view: SharedView,
    consensus: ConsensusHandle,
    peers: Arc<dyn Peers>,
    /// Where members were just found, which overrides their registered addresses.
    found: Shared<Vec<(PeerKey, String)>>,
    /// What the network has.
    set: Shared<Option<Registry>>,
}

impl Registrar {
    pub(super) fn new(
        node: NodeId,
        view: SharedView,
        consensus: ConsensusHandle,
        peers: Arc<dyn Peers>,
    ) -> Self {
        Self { node, view, consensus, peers, found: Shared::default(), set: Shared::default() }
    }

    /// For a new run of the network, which knows nobody.
    pub(super) fn reset(&self) {
        self.set.write(Option::take);
        self.update();
    }

    pub(super) fn set_found(&self, found: Vec<(PeerKey, String)>) {
        if self.found.write(|old| std::mem::replace(old, found.clone())) != found {
            self.update();
        }
    }

    pub(super) fn update(&self) {
        let removed =
            self.consensus.state.read(|state| state.removed_last(limits::REMOVED_KNOWN_MAX));
        let mut peers = self.view.read(|view| peers_of(view, self.node));
        for (key, addr) in self.found.read(Clone::clone) {
            peers
                .iter_mut()
                .filter(|it| it.key == key)
                .for_each(|it| it.addrs = vec![addr.clone()]);
        }
        let registry = Registry { me: Some(self.node), peers, removed };
        if self.set.write(|set| set.replace(registry.clone())).as_ref() != Some(&registry) {
            self.peers.set_registry(registry);
        }
    }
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
