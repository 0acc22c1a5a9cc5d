//! The HTTP client for servers on the internet.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Once;
use std::time::Duration;

use ipfs_kit_actors::causes::with_causes;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Client, ClientBuilder};
use rustls::pki_types::CertificateDer;

mod progress;
mod retry;
#[cfg(test)]
pub(crate) mod tests;
pub use ipfs_kit_client::trust;

pub use progress::Download;
pub(crate) use retry::retry_after;
pub use retry::{Retries, RetryPolicy, is_transient};

/// Why a request has no complete response. The message has no URL, which may hold a secret.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// The connection failed.
    #[error("{reason}")]
    Transport {
        /// With all its causes.
        reason: String,
        /// The scheme, host and port.
        origin: Option<String>,
    },
    /// Too little was transferred for too long.
    #[error("the request timed out without progress")]
    Stalled,
    /// Nothing was sent, because this much of the server's `Retry-After` is left.
    #[error("the server limits requests, and has asked to wait {} s more", .0.as_secs() + 1)]
    Paused(Duration),
    /// The body is over this limit.
    #[error("the response has more than {0} bytes")]
    TooLarge(usize),
}

impl From<reqwest::Error> for RequestError {
    fn from(error: reqwest::Error) -> Self {
        let origin = error.url().map(|url| url.origin().ascii_serialization());
        Self::Transport { reason: with_causes(&error.without_url()), origin }
    }
}

/// A client that checks `https` servers against the machine's certificates. A machine without any gets one for
/// `http` only, unless it `needs_https`.
pub fn of_internet(
    needs_https: bool,
    configure: impl Fn(ClientBuilder) -> ClientBuilder,
) -> reqwest::Result<Client> {
    trusting(&[], needs_https, configure)
}

/// [`of_internet`] with more root certificates.
pub fn trusting(
    extra_roots: &[CertificateDer<'static>],
    needs_https: bool,
    configure: impl Fn(ClientBuilder) -> ClientBuilder,
) -> reqwest::Result<Client> {
    let builder = configure(builder());
    match trust::config(extra_roots) {
        Ok(config) => builder.tls_backend_preconfigured(config).build(),
        // reqwest fails for the same reason.
        Err(_) if needs_https => builder.build(),
        Err(_) => builder.tls_certs_only([]).build(),
    }
}

fn builder() -> ClientBuilder {
    static CRYPTOGRAPHY: Once = Once::new();
    CRYPTOGRAPHY.call_once(|| {
        // Another part of the process may have chosen already, and then its choice counts.
        let _ = ipfs_kit_tls::provider().install_default();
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
