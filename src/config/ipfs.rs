//! The settings of the IPFS swarm.

use std::path::PathBuf;
use std::time::Duration;

use ipfs_kit_core::ops::NetworkMode;
use ipfs_kit_core::pin::network::Announce;
use ipfs_kit_core::quantity;
use ipfs_kit_core::quantity::count_or_auto::AUTO;
use serde::{Deserialize, Serialize};

/// What `auto` means: the defaults of Kubo 0.40.
pub const WELL_KNOWN_PEERS: [&str; 7] = [
    "/dnsaddr/bootstrap.libp2p.io/p2p/QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN",
    "/dnsaddr/bootstrap.libp2p.io/p2p/QmQCU2EcMqAqQPR2i9bChDtGNJchTbq5TbXJJ16u19uLTa",
    "/dnsaddr/bootstrap.libp2p.io/p2p/QmbLHAnMoJPWSCR5Zhtx6BHJX9KiKNN6tpvbUcqanj75Nb",
    "/dnsaddr/bootstrap.libp2p.io/p2p/QmcZf59bWwK5XFi76CZX8cbJ4BhTzzA3gU1ZjYZcYW3dwt",
    "/dnsaddr/va1.bootstrap.libp2p.io/p2p/12D3KooWKnDdG3iXw9eTFijk3EWSunZcFi54Zka4wmtqtt6rPxc8",
    "/ip4/104.131.131.82/tcp/4001/p2p/QmaCpDMGvV2BGHeYERUEnRQAwe3N8SzbUtfsmvsqQLuvuJ",
    "/ip4/104.131.131.82/udp/4001/quic-v1/p2p/QmaCpDMGvV2BGHeYERUEnRQAwe3N8SzbUtfsmvsqQLuvuJ",
];
/// What `auto` means among the routers.
pub const WELL_KNOWN_ROUTERS: [&str; 1] = ["https://delegated-ipfs.dev"];

/// This node on the IPFS network. `keys` describes each setting.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IpfsSettings {
    /// Whether the swarm runs, and which peers it dials.
    pub network: NetworkMode,
    /// Multiaddrs to bind.
    pub listen: Vec<String>,
    /// Further multiaddrs to tell peers.
    pub advertise: Vec<String>,
    /// Multiaddrs that end in a peer ID, or `auto`.
    pub bootstrap: Vec<String>,
    /// Multiaddrs that end in a peer ID.
    pub peering: Vec<String>,
    /// Base URLs of delegated routers, or `auto`.
    pub routers: Vec<String>,
    /// Whether stored blocks are given to peers.
    pub serve: bool,
    /// Which pins are announced.
    pub announce: Announce,
    /// Bytes a second; 0 means no limit.
    #[serde(with = "quantity::size")]
    pub bandwidth: u64,
    /// Peers above which idle ones are disconnected.
    pub peers: usize,
    /// For the next block from the network.
    #[serde(with = "quantity::duration")]
    pub timeout: Duration,
    /// Whether peers on the local network are discovered.
    pub mdns: bool,
    /// Whether the LAN DHT takes loopback addresses.
    pub loopback_dht: bool,
    /// Empty without a private network.
    pub swarm_key: PathBuf,
}

fn expanded(list: &[String], well_known: &[&str]) -> Vec<String> {
    let items =
        list.iter().flat_map(|item| if item == AUTO { well_known.to_vec() } else { vec![&**item] });
    items.map(str::to_owned).collect()
}

impl IpfsSettings {
    /// `bootstrap`, with the well-known peers in place of `auto`.
    pub fn bootstrap_peers(&self) -> Vec<String> {
        expanded(&self.bootstrap, &WELL_KNOWN_PEERS)
    }

    /// `routers`, with the well-known one in place of `auto`.
    pub fn router_urls(&self) -> Vec<String> {
        expanded(&self.routers, &WELL_KNOWN_ROUTERS)
    }

    /// What is announced in effect: nothing that peers could not fetch.
    pub fn announced(&self) -> Announce {
        if self.network != NetworkMode::Off && self.serve { self.announce } else { Announce::None }
    }
}
