//! Which of a provider's addresses may be contacted. Anyone can announce any address, so without this check a provider
//! record could direct the node's requests at its own network.

use std::net::{IpAddr, SocketAddr};

use ipfs_kit_config::GatewayUrl;
use ipfs_kit_ipfs::PeerAddr;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};

use super::records::ProviderRecord;

/// URLs that are tried for one provider, so that one record can't use up a search.
const URLS_MAX: usize = 2;

/// Where an address is, and where the providers that a router at that address names may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// The internet. Its routers may name only public addresses, and only HTTPS.
    Public,
    /// Loopback and private networks. Their routers may also name such addresses, and plain HTTP.
    Private,
}

impl Scope {
    /// `None` for link-local, multicast and reserved addresses, which are never contacted.
    pub(super) fn of(ip: IpAddr) -> Option<Self> {
        match ip.to_canonical() {
            IpAddr::V4(ip) => match ip.octets() {
                [10 | 127, ..] | [172, 16..=31, ..] | [192, 168, ..] | [100, 64..=127, ..] => {
                    Some(Self::Private)
                }
                [0 | 224..=255, ..] | [169, 254, ..] | [198, 18 | 19, ..] => None,
                [192, 0, 0, _] | [192, 88, 99, _] => None,
                _ => (!ip.is_documentation()).then_some(Self::Public),
            },
            IpAddr::V6(ip) => match ip.segments() {
                [0, 0, 0, 0, 0, 0, 0, 1] | [0xfc00..=0xfdff, ..] => Some(Self::Private),
                // Teredo and 6to4 embed an IPv4 address, which may be private.
                [0x2001, 0 | 0xdb8, ..] | [0x2002, ..] => None,
                [0x2000..=0x3fff, ..] => Some(Self::Public),
                _ => None,
            },
        }
    }

    pub(super) fn allows(self, ip: IpAddr) -> bool {
        Self::of(ip).is_some_and(|scope| scope == Self::Public || self == Self::Private)
    }
}

/// Resolves to the allowed addresses only. The client connects to exactly these, so a second answer can't differ.
impl Resolve for Scope {
    fn resolve(&self, name: Name) -> Resolving {
        let scope = *self;
        Box::pin(async move {
            let found = tokio::net::lookup_host((name.as_str(), 0)).await?;
            let allowed: Vec<SocketAddr> = found.filter(|it| scope.allows(it.ip())).collect();
            if allowed.is_empty() {
                return Err(std::io::Error::other("the provider has no public address").into());
            }
            Ok(Box::new(allowed.into_iter()) as Addrs)
        })
    }
}

/// The host of a URL, if it is an IP address. The client does not pass those to its resolver.
pub(super) fn ip_of(url: &Url) -> Option<IpAddr> {
    url.host_str()?.trim_matches(['[', ']']).parse().ok()
}

/// A provider as the swarm takes it, without the IP addresses that are out of scope.
pub(super) fn peer(record: &ProviderRecord, scope: Scope) -> PeerAddr {
    let allowed = record.addrs.iter().filter(|addr| {
        let ip = addr.split('/').nth(2).and_then(|host| host.parse::<IpAddr>().ok());
        ip.is_none_or(|ip| scope.allows(ip))
    });
    PeerAddr { peer: record.peer, addrs: allowed.filter_map(|addr| addr.parse().ok()).collect() }
}

/// The URLs at which a provider may be asked as a trustless gateway.
pub(super) fn gateway_urls(record: &ProviderRecord, scope: Scope) -> Vec<GatewayUrl> {
    let urls = |takes_tcp: bool| -> Vec<Url> {
        record.addrs.iter().filter_map(|addr| url_of(addr, takes_tcp)).collect()
    };
    let mut found = urls(false);
    if found.is_empty() && record.is_gateway {
        found = urls(true);
    }
    found.retain(|url| {
        (url.scheme() == "https" || scope == Scope::Private)
            && ip_of(url).is_none_or(|ip| scope.allows(ip))
    });
    found.iter().filter_map(|url| url.as_str().parse().ok()).take(URLS_MAX).collect()
}

/// The URL of an HTTP multiaddr. With `takes_tcp`, a bare TCP address counts as HTTPS.
fn url_of(addr: &str, takes_tcp: bool) -> Option<Url> {
    let parts: Vec<&str> = addr.strip_prefix('/')?.split('/').collect();
    let parts = match parts.as_slice() {
        [before @ .., "p2p", _] => before,
        all => all,
    };
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_');
    let (host, rest) = match parts {
        ["ip6", ip, rest @ ..] => (format!("[{}]", ip.parse::<std::net::Ipv6Addr>().ok()?), rest),
        ["ip4" | "dns" | "dns4" | "dns6", host, rest @ ..] if host.bytes().all(is_plain) => {
            ((*host).to_owned(), rest)
        }
        _ => return None,
    };
    let (port, rest) = match rest {
        ["tcp", port, rest @ ..] => (format!(":{}", port.parse::<u16>().ok()?), rest),
        rest => (String::new(), rest),
    };
    let scheme = match rest {
        ["https"] | ["tls", "http"] | ["tls", "sni", _, "http"] => "https",
        ["http"] => "http",
        [] if takes_tcp && !port.is_empty() => "https",
        _ => return None,
    };
    Url::parse(&format!("{scheme}://{host}{port}")).ok()
}
