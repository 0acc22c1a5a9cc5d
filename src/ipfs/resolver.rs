//! Resolves the names in peers' addresses. Anybody can publish a name for any IP address, so one from the public network
//! leads only to public addresses.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::join_all;
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{LookupIpStrategy, ResolverConfig};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::RData;
use libp2p::Multiaddr;
use libp2p::multiaddr::Protocol;

use crate::addr::{MAX_ADDRS, Reach, is_dialable, name_of};
use crate::config::Config;
use crate::error::StartError;

/// Levels of `/dnsaddr`, and the host name below them.
const MAX_DEPTH: usize = 4;
const MAX_TRUSTED_NAMES: usize = 1024;

/// Who supplied a name, which decides where it may lead.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trust {
    /// Only to public addresses.
    Public,
    /// A peer or router on a private address: also to private and loopback addresses.
    Private,
    /// A user of this node: anywhere.
    User,
}

/// Clones share their cache and trusted names.
#[derive(Clone)]
pub(crate) struct Resolver {
    dns: Arc<TokioResolver>,
    configured: Arc<[String]>,
    /// Newest first. A transport is told only the address of a dial, not who asked for it.
    trusted: Arc<Mutex<VecDeque<(String, Trust)>>>,
}

impl Resolver {
    pub(crate) fn new(config: &Config) -> Result<Self, StartError> {
        let mut builder = TokioResolver::builder_tokio().unwrap_or_else(|error| {
            tracing::warn!(%error, "no DNS configuration, names resolve by the hosts file only");
            let no_servers = ResolverConfig::from_parts(None, Vec::new(), Vec::new());
            TokioResolver::builder_with_config(no_servers, TokioRuntimeProvider::default())
        });
        builder.options_mut().ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
        let dns = Arc::new(builder.build().map_err(|error| StartError::setup("DNS", error))?);
        let configured = config.bootstrap.iter().chain(&config.peering).flat_map(|it| &it.addrs);
        Ok(Self {
            dns,
            configured: configured.filter_map(name_of).collect(),
            trusted: Arc::default(),
        })
    }

    pub(crate) fn trust(&self, addrs: &[Multiaddr], trust: Trust) {
        for entry in addrs.iter().filter_map(name_of).map(|name| (name, trust)) {
            let mut trusted = self.trusted.lock().unwrap_or_else(PoisonError::into_inner);
            trusted.retain(|known| *known != entry);
            trusted.push_front(entry);
            trusted.truncate(MAX_TRUSTED_NAMES);
        }
    }

    fn trust_of(&self, name: &String) -> Trust {
        let trusted = self.trusted.lock().unwrap_or_else(PoisonError::into_inner);
        let levels = trusted.iter().filter(|it| it.0 == *name).map(|it| it.1);
        if self.configured.contains(name) {
            Trust::User
        } else {
            levels.max().unwrap_or(Trust::Public)
        }
    }

    /// Between one and [`MAX_ADDRS`] addresses without names, or why there is none.
    pub(crate) async fn resolve(&self, addr: Multiaddr) -> Result<Vec<Multiaddr>, String> {
        let trust = name_of(&addr).map_or(Trust::Public, |name| self.trust_of(&name));
        let needs = |addr: &Multiaddr| match Reach::of(addr) {
            Reach::Public => Trust::Public,
            Reach::Private | Reach::Loopback => Trust::Private,
            Reach::Unroutable => Trust::User,
        };
        let (mut named, mut resolved) = (vec![addr], Vec::new());
        let mut reason = "the name has no address that this node can dial".to_owned();
        for _ in 0..MAX_DEPTH {
            let lookups =
                Vec::from_iter(named.drain(..).take(MAX_ADDRS).map(|addr| self.look_up(addr)));
            for found in join_all(lookups).await {
                for addr in
                    found.map_err(|error| reason = error).into_iter().flatten().filter(is_dialable)
                {
                    match name_of(&addr) {
                        Some(_) => named.push(addr),
                        None if needs(&addr) <= trust => resolved.push(addr),
                        None => {
                            reason = "the name leads to an address that is not public".to_owned()
                        }
                    }
                }
            }
        }
        resolved.truncate(MAX_ADDRS);
        if resolved.is_empty() { Err(reason) } else { Ok(resolved) }
    }

    /// Replaces the name at the start of an address.
    pub(crate) async fn look_up(&self, addr: Multiaddr) -> Result<Vec<Multiaddr>, String> {
        let (Some(name), Some(first)) = (name_of(&addr), addr.iter().next()) else {
            return Ok(vec![addr]);
        };
        if let Protocol::Dnsaddr(_) = first {
            let found = self
                .dns
                .txt_lookup(format!("_dnsaddr.{name}"))
                .await
                .map_err(|it| it.to_string())?;
            let listed = found.answers().iter().filter_map(|record| -> Option<Multiaddr> {
                let RData::TXT(txt) = &record.data else { return None };
                String::from_utf8(txt.txt_data.concat())
                    .ok()?
                    .strip_prefix("dnsaddr=")?
                    .parse()
                    .ok()
            });
            let suffix = addr.iter().skip(1).collect();
            return Ok(listed.filter(|it| it.ends_with(&suffix)).collect());
        }
        let found = match first {
            Protocol::Dns4(_) => self.dns.ipv4_lookup(&name).await,
            Protocol::Dns6(_) => self.dns.ipv6_lookup(&name).await,
            _ => self.dns.lookup_ip(&name).await.map(Into::into),
        };
        let found = found.map_err(|it| it.to_string())?;
        Ok(found
            .answers()
            .iter()
            .filter_map(|it| Some(at_ip(&addr, &name, it.data.ip_addr()?)))
            .collect())
    }
}

/// A WebSocket address keeps the name as `/sni`, for TLS and the `Host` header.
fn at_ip(addr: &Multiaddr, name: &str, ip: IpAddr) -> Multiaddr {
    let mut resolved = Multiaddr::from(ip);
    for part in addr.iter().skip(1) {
        if matches!(part, Protocol::Ws(_) | Protocol::Wss(_))
            && !matches!(resolved.iter().last(), Some(Protocol::Sni(_)))
        {
            resolved.push(Protocol::Sni(name.into()));
        }
        resolved.push(part);
    }
    resolved
}
