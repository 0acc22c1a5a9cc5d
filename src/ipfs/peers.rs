//! The connected peers, and which of them to prune.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use libp2p::core::ConnectedPoint;
use libp2p::swarm::ConnectionId;
use libp2p::{Multiaddr, PeerId, identify, relay};
use tokio::time::Instant;

use crate::addr::{PeerAddr, Reach, is_relayed, normalized};
use crate::config::Limits;
use crate::status::PeerInfo;
use crate::transport::traffic::{Counter, Traffic};

#[cfg(test)]
mod tests;

/// Traffic between two samples that counts as use. Pings and occasional wants stay below it.
const ACTIVE_BYTES: u64 = 1024;
/// The grace period near the connection limit, which a burst of DHT lookups would otherwise reach.
const SHORT_GRACE: Duration = Duration::from_secs(3);
const MAX_AGENT_CHARS: usize = 128;

struct Peer {
    connections: BTreeMap<ConnectionId, ConnectedPoint>,
    agent: Option<String>,
    listen_addrs: Vec<Multiaddr>,
    /// It offers to relay, and has not been tried since it said so.
    is_relay_candidate: bool,
    latency: Option<Duration>,
    traffic: Arc<Counter>,
    sampled_bytes: u64,
    active_at: Instant,
}

impl Peer {
    /// The addresses at which we reached it.
    fn dialled(&self) -> Vec<Multiaddr> {
        let outbound = self.connections.values().filter(|endpoint| endpoint.is_dialer());
        normalized(outbound.map(ConnectedPoint::get_remote_address))
    }
}

pub(crate) struct Peers {
    limits: Limits,
    traffic: Traffic,
    connected: BTreeMap<PeerId, Peer>,
}

impl Peers {
    pub(crate) fn new(limits: Limits, traffic: Traffic) -> Self {
        Self { limits, traffic, connected: BTreeMap::new() }
    }

    pub(crate) fn count(&self) -> usize {
        self.connected.len()
    }

    pub(crate) fn is_almost_full(&self) -> bool {
        self.count() * 10 >= self.limits.connections as usize * 9
    }

    pub(crate) fn opened(&mut self, peer: PeerId, id: ConnectionId, endpoint: ConnectedPoint) {
        let entry = self.connected.entry(peer).or_insert_with(|| Peer {
            connections: BTreeMap::new(),
            agent: None,
            listen_addrs: Vec::new(),
            is_relay_candidate: false,
            latency: None,
            traffic: self.traffic.counter(peer),
            sampled_bytes: 0,
            active_at: Instant::now(),
        });
        entry.connections.insert(id, endpoint);
    }

    pub(crate) fn closed(&mut self, peer: PeerId, id: ConnectionId) {
        let Some(entry) = self.connected.get_mut(&peer) else { return };
        entry.connections.remove(&id);
        if entry.connections.is_empty() {
            self.connected.remove(&peer);
        }
    }

    /// Returns the remote address of the connection, if it is still open.
    pub(crate) fn identified(
        &mut self,
        peer: PeerId,
        id: ConnectionId,
        info: &identify::Info,
    ) -> Option<Multiaddr> {
        let entry = self.connected.get_mut(&peer)?;
        // It is shown on terminals.
        let printable = info.agent_version.chars().filter(|character| !character.is_control());
        entry.agent = Some(printable.take(MAX_AGENT_CHARS).collect());
        entry.listen_addrs = normalized(&info.listen_addrs);
        entry.is_relay_candidate = info.protocols.contains(&relay::HOP_PROTOCOL_NAME);
        Some(entry.connections.get(&id)?.get_remote_address().clone())
    }

    pub(crate) fn pinged(&mut self, peer: PeerId, latency: Duration) {
        if let Some(entry) = self.connected.get_mut(&peer) {
            entry.latency = Some(latency);
        }
    }

    pub(crate) fn is_idle(&self, peer: PeerId, now: Instant) -> bool {
        self.connected.get(&peer).is_some_and(|entry| now >= entry.active_at + self.limits.grace)
    }

    /// The addresses of a connected peer, if any is known.
    pub(crate) fn find(&self, peer: PeerId) -> Option<PeerAddr> {
        let entry = self.connected.get(&peer)?;
        let addrs = normalized(entry.dialled().iter().chain(&entry.listen_addrs));
        (!addrs.is_empty()).then_some(PeerAddr { peer, addrs })
    }

    /// The peers that we dialled, with the addresses that worked.
    pub(crate) fn dialled(&self) -> Vec<PeerAddr> {
        let all = self.connected.iter();
        let all = all.map(|(peer, entry)| PeerAddr { peer: *peer, addrs: entry.dialled() });
        all.filter(|entry| !entry.addrs.is_empty()).collect()
    }

    /// A relay with a public address that has not been tried.
    pub(crate) fn take_relay_candidate(&mut self) -> Option<(PeerId, Multiaddr)> {
        self.connected.iter_mut().find_map(|(peer, entry)| {
            if !std::mem::take(&mut entry.is_relay_candidate) {
                return None;
            }
            let is_public =
                |addr: &Multiaddr| Reach::of(addr) == Reach::Public && !is_relayed(addr);
            Some((*peer, entry.dialled().into_iter().find(is_public)?))
        })
    }

    pub(crate) fn list(&self) -> Vec<PeerInfo> {
        self.connected
            .iter()
            .filter_map(|(peer, entry)| {
                let endpoint = entry.connections.values().min_by_key(|it| it.is_relayed())?;
                let addr = match endpoint {
                    // The remote address of such a connection is only the peer's ID.
                    ConnectedPoint::Listener { local_addr, .. } if endpoint.is_relayed() => {
                        local_addr
                    }
                    _ => endpoint.get_remote_address(),
                };
                Some(PeerInfo {
                    peer: *peer,
                    addr: normalized([addr]).pop().unwrap_or_else(Multiaddr::empty),
                    is_inbound: endpoint.is_listener(),
                    agent: entry.agent.clone(),
                    latency: entry.latency,
                    received_bytes: entry.traffic.received(),
                    sent_bytes: entry.traffic.sent(),
                })
            })
            .collect()
    }

    /// Notes which peers have been active since the last call.
    pub(crate) fn sample(&mut self, now: Instant) {
        for entry in self.connected.values_mut() {
            let bytes = entry.traffic.received() + entry.traffic.sent();
            if bytes - std::mem::replace(&mut entry.sampled_bytes, bytes) >= ACTIVE_BYTES {
                entry.active_at = now;
            }
        }
    }

    /// The peers to disconnect, longest idle first.
    pub(crate) fn surplus(&self, now: Instant, protected: &BTreeSet<PeerId>) -> Vec<PeerId> {
        let (count, limits) = (self.connected.len(), self.limits);
        if count <= limits.high_water {
            return Vec::new();
        }
        let is_near_limit = count >= limits.connections as usize / 2;
        let grace = if is_near_limit { limits.grace.min(SHORT_GRACE) } else { limits.grace };
        let all = self.connected.iter().map(|(peer, entry)| (entry.active_at, *peer));
        let mut idle: Vec<(Instant, PeerId)> =
            all.filter(|(at, peer)| now >= *at + grace && !protected.contains(peer)).collect();
        idle.sort_unstable();
        idle.into_iter()
            .take(count.saturating_sub(limits.low_water))
            .map(|(_, peer)| peer)
            .collect()
    }
}
