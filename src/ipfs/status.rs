//! What the swarm reports about itself and its peers.

use std::time::Duration;

use libp2p::{Multiaddr, PeerId};

/// Whether peers on the internet can dial this node, according to AutoNAT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reachability {
    /// No probe has finished. In local mode there are none.
    Unknown,
    /// A peer dialled back successfully.
    Public,
    /// Peers could not dial back, so the node uses relays.
    Private,
}

/// The state of one DHT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DhtStatus {
    /// Whether the node answers queries.
    pub is_server: bool,
    /// Entries in the routing table.
    pub peers: usize,
    /// Queries in progress for callers and sessions.
    pub queries: usize,
}

/// The state of the swarm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The node's identity.
    pub id: PeerId,
    /// Confirmed, announced, relayed and listen addresses, without the final `/p2p/ID`.
    pub addrs: Vec<Multiaddr>,
    /// The verdict of AutoNAT.
    pub reachability: Reachability,
    /// Connected peers.
    pub peers: usize,
    /// Whether any bootstrap peer has been connected since the start. `None` if there are none, or in local mode.
    pub bootstrap_answered: Option<bool>,
    /// `None` if the DHT is off.
    pub public_dht: Option<DhtStatus>,
    /// `None` if the DHT is off.
    pub lan_dht: Option<DhtStatus>,
    /// Open bitswap sessions.
    pub sessions: usize,
}

/// A connected peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerInfo {
    /// Its identity.
    pub peer: PeerId,
    /// The remote address of its oldest connection, without the final `/p2p/ID`.
    pub addr: Multiaddr,
    /// Whether the peer opened that connection.
    pub is_inbound: bool,
    /// Its agent version; `None` until it has identified itself.
    pub agent: Option<String>,
    /// The round-trip time of the last ping.
    pub latency: Option<Duration>,
    /// Payload bytes from it since it connected.
    pub received_bytes: u64,
    /// Payload bytes to it since it connected.
    pub sent_bytes: u64,
}
