//! Peer addresses, and the address filters of the public and the LAN DHT.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId};

#[cfg(test)]
mod tests;

/// Addresses that are kept per peer. Kubo lists about five for each of its IP addresses, and we can dial three of them.
pub(crate) const MAX_ADDRS: usize = 16;
/// Enough for a relayed address with a long DNS name.
const MAX_ADDR_BYTES: usize = 384;

/// A peer and where to reach it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerAddr {
    /// The identity that the peer must prove.
    pub peer: PeerId,
    /// Without the final `/p2p/ID`. If empty, the peer is looked up in the DHT.
    pub addrs: Vec<Multiaddr>,
}

/// Why text is not a peer's address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddrError {
    /// It is neither a multiaddr nor a peer ID.
    #[error("{0:?} is not a multiaddr, such as /ip4/192.0.2.1/tcp/4001/p2p/PEER_ID")]
    Malformed(String),
    /// The multiaddr names no peer.
    #[error("{0} does not end with /p2p/PEER_ID")]
    NoPeerId(String),
}

impl FromStr for PeerAddr {
    type Err = AddrError;

    /// Parses a multiaddr that ends with `/p2p/ID`, or a bare peer ID.
    fn from_str(text: &str) -> Result<Self, AddrError> {
        if let Ok(peer) = text.parse::<PeerId>() {
            return Ok(Self { peer, addrs: Vec::new() });
        }
        let mut addr: Multiaddr =
            text.parse().map_err(|_| AddrError::Malformed(text.to_owned()))?;
        let Some(Protocol::P2p(peer)) = addr.pop() else {
            return Err(AddrError::NoPeerId(text.to_owned()));
        };
        Ok(Self { peer, addrs: if addr.is_empty() { Vec::new() } else { vec![addr] } })
    }
}

impl PeerAddr {
    /// One string per address, in the form that [`FromStr`] parses.
    pub fn to_strings(&self) -> Vec<String> {
        if self.addrs.is_empty() {
            return vec![format!("/p2p/{}", self.peer)];
        }
        self.addrs.iter().map(|addr| format!("{addr}/p2p/{}", self.peer)).collect()
    }
}

impl fmt::Display for PeerAddr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_strings().join(" "))
    }
}

/// Merges the entries of each peer, keeping their order.
pub(crate) fn merged(entries: impl IntoIterator<Item = PeerAddr>) -> Vec<PeerAddr> {
    let mut peers: Vec<PeerAddr> = Vec::new();
    for entry in entries {
        match peers.iter_mut().find(|known| known.peer == entry.peer) {
            Some(known) => known.addrs = normalized(known.addrs.iter().chain(&entry.addrs)),
            None => peers.push(entry),
        }
    }
    peers
}

/// At most [`MAX_ADDRS`] distinct addresses, without their final `/p2p/ID`. Those that we can dial come first.
pub(crate) fn normalized<'a>(addrs: impl IntoIterator<Item = &'a Multiaddr>) -> Vec<Multiaddr> {
    let mut kept = Vec::new();
    let short = addrs.into_iter().filter(|addr| addr.len() <= MAX_ADDR_BYTES);
    let (dialable, others): (Vec<_>, Vec<_>) = short.partition(|addr| is_dialable(addr));
    for addr in dialable.into_iter().chain(others) {
        let mut addr = addr.clone();
        if matches!(addr.iter().last(), Some(Protocol::P2p(_))) {
            addr.pop();
        }
        if !addr.is_empty() && !kept.contains(&addr) {
            kept.push(addr);
        }
        if kept.len() == MAX_ADDRS {
            break;
        }
    }
    kept
}

/// Whether we have the transport of an address, or may find one behind its `/dnsaddr`.
pub(crate) fn is_dialable(addr: &Multiaddr) -> bool {
    use Protocol::{Dnsaddr, P2p, QuicV1, Tcp, Ws, Wss};
    let last = addr.iter().take_while(|part| !matches!(part, P2p(_))).last();
    matches!(last, Some(Dnsaddr(_) | QuicV1 | Tcp(_) | Ws(_) | Wss(_)))
}

/// The DNS name with which an address begins.
pub(crate) fn name_of(addr: &Multiaddr) -> Option<String> {
    use Protocol::{Dns, Dns4, Dns6, Dnsaddr};
    let (Dns(name) | Dns4(name) | Dns6(name) | Dnsaddr(name)) = addr.iter().next()? else {
        return None;
    };
    Some(name.into_owned())
}

pub(crate) fn is_relayed(addr: &Multiaddr) -> bool {
    addr.iter().any(|part| matches!(part, Protocol::P2pCircuit))
}

/// From where an address can be reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    Public,
    Private,
    Loopback,
    /// Reserved ranges, and link-local ones, where cloud metadata services are.
    Unroutable,
}

impl Reach {
    pub(crate) fn of(addr: &Multiaddr) -> Self {
        match addr.iter().next() {
            Some(Protocol::Ip4(ip)) => Self::of_v4(ip),
            Some(Protocol::Ip6(ip)) => {
                ip.to_ipv4_mapped().map_or_else(|| Self::of_v6(ip), Self::of_v4)
            }
            _ => name_of(addr).map_or(Self::Unroutable, |name| Self::of_name(&name)),
        }
    }

    fn of_v4(ip: Ipv4Addr) -> Self {
        match ip.octets() {
            [127, ..] => Self::Loopback,
            [10, ..] | [172, 16..=31, ..] | [192, 168, ..] | [100, 64..=127, ..] => Self::Private,
            [0 | 224..=255, ..] | [169, 254, ..] | [198, 18 | 19, ..] => Self::Unroutable,
            [192, 0, 0, _] | [192, 88, 99, _] => Self::Unroutable,
            _ if ip.is_documentation() => Self::Unroutable,
            _ => Self::Public,
        }
    }

    fn of_v6(ip: Ipv6Addr) -> Self {
        match ip.segments() {
            _ if ip.is_loopback() => Self::Loopback,
            [0xfc00..=0xfdff, ..] => Self::Private,
            [0x2001, 0xdb8, ..] => Self::Unroutable,
            [0x2000..=0x3fff, ..] => Self::Public,
            _ => Self::Unroutable,
        }
    }

    fn of_name(name: &str) -> Self {
        let name = name.trim_end_matches('.').to_ascii_lowercase();
        // Resolvers return an IP address as it is.
        if name.parse::<IpAddr>().is_ok() {
            return Self::Unroutable;
        }
        match name.rsplit('.').next() {
            Some("localhost") => Self::Loopback,
            Some("invalid") => Self::Unroutable,
            Some("local" | "internal" | "arpa" | "test") => Self::Private,
            _ if !name.contains('.') => Self::Private,
            _ => Self::Public,
        }
    }
}

/// One of the two DHTs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    Public,
    Lan,
}

/// Which addresses a DHT stores, passes on and dials.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Filter {
    pub(crate) scope: Scope,
    pub(crate) loopback_on_lan: bool,
}

impl Filter {
    pub(crate) fn apply(self, addrs: &[Multiaddr]) -> Vec<Multiaddr> {
        normalized(addrs.iter().filter(|addr| match (self.scope, Reach::of(addr)) {
            (_, Reach::Public) | (Scope::Lan, Reach::Private) => true,
            (Scope::Lan, Reach::Loopback) => self.loopback_on_lan,
            _ => false,
        }))
    }

    /// Whether a peer that is connected through `remote` belongs to this DHT.
    pub(crate) fn admits(self, remote: &Multiaddr) -> bool {
        !is_relayed(remote)
            && match (self.scope, Reach::of(remote)) {
                (Scope::Public, Reach::Public) | (Scope::Lan, Reach::Private) => true,
                (Scope::Lan, Reach::Loopback) => self.loopback_on_lan,
                _ => false,
            }
    }
}
