//! The settings of the IPFS swarm.

use std::path::PathBuf;
use std::time::Duration;

use ipfs_kit_core::ops::NetworkMode;
use ipfs_kit_core::pin::network::Announce;
use ipfs_kit_core::quantity;
use serde::{Deserialize, Serialize};

use super::address::GatewayUrl;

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
    /// Multiaddrs that end in a peer ID.
    pub bootstrap: Vec<String>,
    /// Multiaddrs that end in a peer ID.
    pub peering: Vec<String>,
    /// Base URLs of delegated routers.
    pub routers: Vec<GatewayUrl>,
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

impl IpfsSettings {
    /// What is announced in effect: nothing that peers could not fetch.
    pub fn announced(&self) -> Announce {
        if self.network != NetworkMode::Off && self.serve { self.announce } else { Announce::None }
    }
}
