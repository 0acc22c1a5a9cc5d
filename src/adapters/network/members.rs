//! Who belongs to the cluster, in the shells' terms and in the network's: nodes and keys, roles and rights.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

use ipfs_kit_actors::ports::{Keep, PeerEntry, Registry};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::{RaftStanding, Role};
use ipfs_kit_core::proto::Topic;
use ipfs_kit_core::rights::{may_author, may_send_raft};
use ipfs_kit_net as net;
use tokio::sync::Notify;

/// The members, and the way of the newest registry to the network's driver.
#[derive(Default)]
pub(super) struct Members {
    names: RwLock<Names>,
    /// The registry that the driver has not taken yet.
    pending: RwLock<Option<Arc<Registry>>>,
    changed: Notify,
    taken: Notify,
}

/// Node ids and peer keys, both ways.
#[derive(Default)]
struct Names {
    keys: BTreeMap<NodeId, net::PeerKey>,
    nodes: BTreeMap<net::PeerKey, NodeId>,
}

impl Members {
    pub(super) fn key_of(&self, node: NodeId) -> Option<net::PeerKey> {
        self.names.read().unwrap_or_else(PoisonError::into_inner).keys.get(&node).copied()
    }

    pub(super) fn node_of(&self, key: &net::PeerKey) -> Option<NodeId> {
        self.names.read().unwrap_or_else(PoisonError::into_inner).nodes.get(key).copied()
    }

    pub(super) fn replace(&self, registry: Registry) {
        let keys: BTreeMap<_, _> =
            registry.peers.iter().map(|p| (p.node, net::PeerKey::from(p.key.0))).collect();
        let nodes = keys.iter().map(|(node, key)| (*key, *node)).collect();
        // Held meanwhile: whoever is found here is on the way to the driver, and whom that connects is found here.
        let mut names = self.names.write().unwrap_or_else(PoisonError::into_inner);
        let registry = Some(Arc::new(registry));
        *self.pending.write().unwrap_or_else(PoisonError::into_inner) = registry;
        *names = Names { keys, nodes };
        self.changed.notify_one();
    }

    /// Gives the driver every new registry, in order, the newest only.
    pub(super) async fn forward(self: Arc<Self>, handle: net::NetHandle) {
        loop {
            let Some(registry) = self.pending() else {
                self.changed.notified().await;
                continue;
            };
            if let Err(reason) = handle.set_registry(registry_of(&registry)).await {
                tracing::error!(%reason, "cannot update the peer registry");
            }
            let mut pending = self.pending.write().unwrap_or_else(PoisonError::into_inner);
            if pending.take_if(|newest| Arc::ptr_eq(newest, &registry)).is_some() {
                self.taken.notify_waiters();
            }
        }
    }

    fn pending(&self) -> Option<Arc<Registry>> {
        self.pending.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Ends when the driver knows everybody whom this side knows.
    pub(super) async fn taken(&self) {
        loop {
            // Enrols before it looks.
            let taken = self.taken.notified();
            if self.pending().is_none() {
                return;
            }
            taken.await;
        }
    }
}

fn registry_of(registry: &Registry) -> net::Registry {
    let entry = |peer: &PeerEntry| {
        // An address that can't be read is skipped; the member says so itself when it registers one.
        let addrs = peer.addrs.iter().filter_map(|addr| addr.parse().ok()).collect();
        let link = match peer.keep {
            Keep::Connected => net::Link::Keep,
            Keep::OnDemand => net::Link::OnDemand,
        };
        net::PeerEntry { addrs, rights: rights_of(peer.role, peer.raft), link }
    };
    let members = registry.peers.iter();
    net::Registry {
        members: members.map(|peer| (net::PeerKey::from(peer.key.0), entry(peer))).collect(),
        removed: registry.removed.iter().map(|key| net::PeerKey::from(key.0)).collect(),
    }
}

fn rights_of(role: Role, raft: RaftStanding) -> net::Rights {
    let held = [
        (may_author(role, Topic::Pins), net::Rights::AUTHOR_PINS),
        (may_author(role, Topic::Status), net::Rights::AUTHOR_STATUS),
        (may_author(role, Topic::Discovery), net::Rights::AUTHOR_DISCOVERY),
        (may_author(role, Topic::Tasks), net::Rights::AUTHOR_TASKS),
        (may_send_raft(role, raft), net::Rights::RAFT),
    ];
    let held = held.into_iter().filter(|(may, _)| *may).map(|(_, right)| right);
    held.fold(net::Rights::NONE, |rights, right| rights | right)
}
