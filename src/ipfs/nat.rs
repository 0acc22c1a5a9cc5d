//! Acts on the verdict of AutoNAT: a reachable node serves the public DHT, and an unreachable one listens on relays.

use libp2p::autonat::NatStatus;
use libp2p::core::transport::ListenerId;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId, Swarm};

use crate::addr::Scope;
use crate::behaviour::Protocols;
use crate::config::{Config, DhtMode};
use crate::peers::Peers;
use crate::status::Reachability;

const RELAYS: usize = 2;

pub(crate) struct Nat {
    pub(crate) reachability: Reachability,
    is_dht_automatic: bool,
    announced: Vec<Multiaddr>,
    relays: Vec<(ListenerId, PeerId)>,
}

impl Nat {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            reachability: Reachability::Unknown,
            is_dht_automatic: config.dht == DhtMode::Auto,
            announced: config.announce.clone(),
            relays: Vec::new(),
        }
    }

    pub(crate) fn relays(&self) -> impl Iterator<Item = PeerId> {
        self.relays.iter().map(|(_, peer)| *peer)
    }

    pub(crate) fn changed(
        &mut self,
        swarm: &mut Swarm<Protocols>,
        old: &NatStatus,
        new: &NatStatus,
    ) {
        self.reachability = match new {
            NatStatus::Public(_) => Reachability::Public,
            NatStatus::Private => Reachability::Private,
            NatStatus::Unknown => Reachability::Unknown,
        };
        tracing::info!(reachability = ?self.reachability, "IPFS reachability changed");
        // AutoNAT confirms addresses, but never withdraws one.
        if let NatStatus::Public(addr) = old
            && !self.announced.iter().any(|announced| addr.starts_with(announced))
        {
            swarm.remove_external_address(addr);
        }
        if self.is_dht_automatic
            && let Some(dht) = swarm.behaviour_mut().dht(Scope::Public)
        {
            dht.set_server(new.is_public());
        }
        if new.is_public() {
            for (listener, _) in self.relays.drain(..) {
                swarm.remove_listener(listener);
            }
        }
    }

    /// Asks another relay for a reservation, if one is needed.
    pub(crate) fn reserve(&mut self, swarm: &mut Swarm<Protocols>, peers: &mut Peers) {
        if self.reachability != Reachability::Private || self.relays.len() >= RELAYS {
            return;
        }
        let Some((peer, addr)) = peers.take_relay_candidate() else { return };
        if self.relays().any(|relay| relay == peer) {
            return;
        }
        match swarm.listen_on(addr.with(Protocol::P2p(peer)).with(Protocol::P2pCircuit)) {
            Ok(listener) => self.relays.push((listener, peer)),
            Err(error) => tracing::debug!(%peer, ?error, "cannot listen on a relay"),
        }
    }

    /// Frees the slot of a reservation that was refused or lost.
    pub(crate) fn listener_closed(&mut self, closed: ListenerId) {
        self.relays.retain(|(listener, _)| *listener != closed);
    }
}
