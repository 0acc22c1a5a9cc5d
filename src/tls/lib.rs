//! The cryptography of every TLS connection: between members, to IPFS peers, and for HTTPS.

use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};

/// ring's algorithms, with X25519 as the first key exchange. rustls prefers P-384, which takes much more CPU time.
#[expect(deprecated, reason = "ring is the only provider; see deny.toml")]
pub fn provider() -> CryptoProvider {
    let kx_groups = vec![X25519, SECP256R1, SECP384R1];
    CryptoProvider { kx_groups, ..rustls::crypto::ring::default_provider() }
}
