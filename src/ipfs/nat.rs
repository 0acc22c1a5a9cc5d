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
    inferred: Vec<Multiaddr>,
    relays: Vec<(ListenerId, PeerId)>,
}

/// AutoNAT confirms only one address. If that has a listener's port, the other ports of its interface are likely to be
/// mapped in the same way.
fn behind_one_to_one_nat(confirmed: &Multiaddr, listeners: &[&Multiaddr]) -> Vec<Multiaddr> {
    let Some(ip @ (Protocol::Ip4(_) | Protocol::Ip6(_))) = confirmed.iter().next() else {
        return Vec::new();
    };
    let is_direct = |it: &&&Multiaddr| !it.iter().any(|part| part == Protocol::P2pCircuit);
    let mapped = Vec::from_iter(
        listeners
            .iter()
            .filter(is_direct)
            .filter_map(|it| it.replace(0, |own| (own.tag() == ip.tag()).then(|| ip.clone()))),
    );
    if mapped.iter().any(|it| confirmed.starts_with(it)) { mapped } else { Vec::new() }
}

impl Nat {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            reachability: Reachability::Unknown,
            is_dht_automatic: config.dht == DhtMode::Auto,
            announced: config.announce.clone(),
            inferred: Vec::new(),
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
        let confirmed = if let NatStatus::Public(addr) = old { Some(addr.clone()) } else { None };
        for addr in self.inferred.drain(..).chain(confirmed) {
            if !self.announced.iter().any(|announced| addr.starts_with(announced)) {
                swarm.remove_external_address(&addr);
            }
        }
        if let NatStatus::Public(addr) = new {
            self.inferred = behind_one_to_one_nat(addr, &Vec::from_iter(swarm.listeners()));
            self.inferred.iter().for_each(|it| swarm.add_external_address(it.clone()));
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
