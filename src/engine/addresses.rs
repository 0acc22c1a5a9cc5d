//! Where members reach this node.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};

use ipfs_kit_config::{HostPort, Settings};
use ipfs_kit_core::id::{ClusterId, Incarnation};
use ipfs_kit_net as net;

use super::error::EngineError;

/// What was set, or what is listened on; a wildcard stands for the address that leads out of this
/// machine. A port that the kernel chooses is not known yet.
pub fn advertised(listen: &[HostPort], advertise: &[HostPort]) -> Vec<String> {
    if !advertise.is_empty() {
        return advertise.iter().map(ToString::to_string).collect();
    }
    if listen.iter().any(|address| address.port == 0) {
        return Vec::new();
    }
    let mut addrs = Vec::new();
    for address in listen {
        let text = if address.is_wildcard() {
            match outward_ip(&address.to_string()) {
                Some(ip) => SocketAddr::new(ip, address.port).to_string(),
                None => continue,
            }
        } else {
            address.to_string()
        };
        if !addrs.contains(&text) {
            addrs.push(text);
        }
    }
    addrs
}

/// The address that packets to the outside would carry; nothing is sent. Loopback on a machine without
/// a way out.
fn outward_ip(wildcard: &str) -> Option<IpAddr> {
    let v6 = wildcard.starts_with('[');
    // Documentation prefixes (RFC 5737, RFC 3849): they are routed like any other and belong to nobody.
    let (local, remote) =
        if v6 { ("[::]:0", "[2001:db8::1]:9") } else { ("0.0.0.0:0", "192.0.2.1:9") };
    let socket = UdpSocket::bind(local).ok()?;
    match socket.connect(remote).and_then(|()| socket.local_addr()) {
        Ok(addr) => Some(addr.ip()),
        Err(_) if v6 => None,
        Err(_) => Some(Ipv4Addr::LOCALHOST.into()),
    }
}

/// Finds out before anything is started whether members can reach this node at all. One address is enough; the
/// others are warned of.
pub(super) async fn check_listen(listen: &[HostPort]) -> Result<(), EngineError> {
    let addrs: Vec<net::NetAddr> = listen.iter().filter_map(to_net).collect();
    net::check_listen(&addrs).await.map_err(|error| match error {
        net::StartError::Listen { addr, source } => {
            EngineError::Listen { address: addr.to_string(), source }
        }
        other => EngineError::NothingListens(other),
    })
}

fn to_net(address: &HostPort) -> Option<net::NetAddr> {
    address.to_string().parse().ok()
}

/// What the cluster's network is told.
pub(super) fn net_config(
    settings: &Settings,
    keypair: net::Keypair,
    incarnation: Incarnation,
    (cluster, epoch): (ClusterId, u64),
) -> net::NetConfig {
    let mut config = net::NetConfig::new(keypair, net::ClusterId(cluster.0));
    config.epoch = epoch;
    config.incarnation = incarnation.0;
    config.listen = settings.listen.iter().filter_map(to_net).collect();
    config.advertise = settings.advertise.iter().filter_map(to_net).collect();
    if !settings.gossip.enabled {
        config.gossip = net::GossipMode::Disabled;
    }
    config.limits.control_calls.concurrent_per_peer = 256;
    config
}
