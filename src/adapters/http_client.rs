//! The HTTP client for servers on the internet.

use std::sync::Once;

use reqwest::{Client, ClientBuilder};

/// For servers on the internet. Those with `https` are checked against the machine's certificates, and a
/// machine without any can't have such a client.
pub fn of_internet(needs_https: bool) -> ClientBuilder {
    if needs_https { builder() } else { builder().tls_certs_only([]) }
}

fn builder() -> ClientBuilder {
    static CRYPTOGRAPHY: Once = Once::new();
    CRYPTOGRAPHY.call_once(|| {
        // Another part of the process may have chosen already, and then its choice counts.
        let _ = rustls::crypto::ring::default_provider().install_default();
    });
    Client::builder().user_agent(concat!("ipfs-kit/", env!("CARGO_PKG_VERSION")))
}
