//! The cryptography of every TLS connection: between members, to IPFS peers, and for HTTPS.

use rustls::crypto::CryptoProvider;

/// ring's algorithms, in the order that rustls prefers. It has no post-quantum key exchange.
#[expect(deprecated, reason = "ring is the only provider; see deny.toml")]
pub fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
