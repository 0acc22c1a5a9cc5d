//! The configuration of the swarm.

use std::sync::Arc;
use std::time::Duration;

use libp2p::Multiaddr;
use libp2p::identity::Keypair;
use libp2p::pnet::PreSharedKey;

use crate::addr::PeerAddr;
use crate::bitswap;
use crate::ports::{Router, Validator};

/// Which peers the swarm dials. It accepts inbound connections in both modes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Only the peering list, the origins of sessions and peers passed to `connect`, at the given addresses. For a
    /// relayed address, the relay must be connected first.
    Local,
    /// Also the bootstrap list, known peers and discovered peers.
    Public,
}

/// The node's role in the two DHTs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DhtMode {
    /// A server on the LAN, and on the public DHT while AutoNAT finds the node reachable.
    Auto,
    /// Sends queries, but answers none.
    Client,
    /// Always a server.
    Server,
    /// Neither DHT runs.
    Off,
}

/// Resource limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Pruning stops at this many peers.
    pub low_water: usize,
    /// Above this many peers, idle ones are disconnected. Peering peers, relays in use and pubsub mesh peers are exempt.
    pub high_water: usize,
    /// How long a peer must have been idle to be pruned.
    pub grace: Duration,
    /// Further connections are refused, except those of the peering list. At most half may be inbound.
    pub connections: u32,
    /// Provider records that each DHT stores, at about 300 bytes each. One provider may use a quarter.
    pub provider_records: usize,
    /// IPNS and public key records that each DHT stores, at up to 10 KiB each.
    pub value_records: usize,
}

impl Default for Limits {
    /// The watermarks and the grace period are Kubo's.
    fn default() -> Self {
        Self {
            low_water: 32,
            high_water: 96,
            grace: Duration::from_secs(20),
            connections: 512,
            provider_records: 131_072,
            value_records: 4096,
        }
    }
}

/// The settings of one swarm. No host is built in.
pub struct Config {
    /// Which peers are dialled.
    pub mode: Mode,
    /// The node's identity on the IPFS network. It must differ from the cluster key.
    pub key: Keypair,
    /// Whether no swarm has run with `key`. Otherwise peers may still answer the wants of that run.
    pub is_new_key: bool,
    /// TCP and QUIC addresses, such as `/ip4/0.0.0.0/udp/4001/quic-v1`. May be empty.
    pub listen: Vec<Multiaddr>,
    /// Addresses that are announced in addition to the listeners', such as a forwarded port.
    pub announce: Vec<Multiaddr>,
    /// Dialled at startup and whenever few peers are connected. Unused in local mode.
    pub bootstrap: Vec<PeerAddr>,
    /// Peers that are kept connected.
    pub peering: Vec<PeerAddr>,
    /// The result of `known_peers` in the last run, used like `bootstrap`.
    pub known_peers: Vec<PeerAddr>,
    /// Resource limits.
    pub limits: Limits,
    /// The key of a private network, parsed from Kubo's `swarm.key`. It disables QUIC, which cannot use it.
    pub swarm_key: Option<PreSharedKey>,
    /// Whether to use mDNS. In local mode the node is discoverable, but does not dial the peers that it finds.
    pub mdns: bool,
    /// The role in the DHTs.
    pub dht: DhtMode,
    /// Whether the LAN DHT accepts loopback addresses, like Kubo's `Routing.LoopbackAddressesOnLanDHT`.
    pub loopback_on_lan: bool,
    /// Whether gossipsub runs.
    pub pubsub: bool,
    /// The agent version that peers see.
    pub agent: String,
    /// The blocks to serve, and how fast.
    pub bitswap: bitswap::Config,
    /// Validates DHT records.
    pub validator: Arc<dyn Validator>,
    /// Delegated routing.
    pub router: Option<Arc<dyn Router>>,
    /// Verifies secure WebSocket servers.
    pub tls: Option<Arc<rustls::ClientConfig>>,
}

impl Config {
    /// A configuration without listeners or peers.
    pub fn new(
        mode: Mode,
        key: Keypair,
        bitswap: bitswap::Config,
        validator: Arc<dyn Validator>,
    ) -> Self {
        Self {
            mode,
            key,
            is_new_key: false,
            listen: Vec::new(),
            announce: Vec::new(),
            bootstrap: Vec::new(),
            peering: Vec::new(),
            known_peers: Vec::new(),
            limits: Limits::default(),
            swarm_key: None,
            mdns: false,
            dht: DhtMode::Auto,
            loopback_on_lan: false,
            pubsub: true,
            agent: concat!("ipfs-kit/", env!("CARGO_PKG_VERSION")).to_owned(),
            bitswap,
            validator,
            router: None,
            tls: None,
        }
    }
}
