//! The HTTP client for servers on the internet.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Once;

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Client, ClientBuilder};

/// A client that checks `https` servers against the machine's certificates. A machine without any gets one for
/// `http` only, unless it `needs_https`.
pub fn of_internet(
    needs_https: bool,
    configure: impl Fn(ClientBuilder) -> ClientBuilder,
) -> reqwest::Result<Client> {
    match configure(builder()).build() {
        Err(_) if !needs_https => configure(builder()).tls_certs_only([]).build(),
        built => built,
    }
}

fn builder() -> ClientBuilder {
    static CRYPTOGRAPHY: Once = Once::new();
    CRYPTOGRAPHY.call_once(|| {
        // Another part of the process may have chosen already, and then its choice counts.
        let _ = rustls::crypto::ring::default_provider().install_default();
    });
    let agent = concat!("ipfs-kit/", env!("CARGO_PKG_VERSION"));
    Client::builder().user_agent(agent).dns_resolver(Resolver)
}

/// The system's resolver, with names below `localhost` on loopback as RFC 6761 asks. A local subdomain gateway
/// redirects to them, and glibc does not know them.
struct Resolver;

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let addresses: Vec<SocketAddr> = match name.as_str() {
                local if local.ends_with(".localhost") => {
                    vec![(Ipv4Addr::LOCALHOST, 0).into(), (Ipv6Addr::LOCALHOST, 0).into()]
                }
                other => tokio::net::lookup_host((other, 0)).await?.collect(),
            };
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}
