//! The certificates of libp2p's TLS handshake, as any IPFS peer can send them over QUIC.

use ipfs_kit_ipfs::Keypair;
use ipfs_kit_ipfs::certificate::{Certificate, generate};

fn identity() -> Keypair {
    Keypair::ed25519_from_bytes([7_u8; 32]).expect("every seed is a key")
}

pub fn certificate(bytes: &[u8]) {
    let Some(certificate) = Certificate::parse(bytes) else { return };
    // These two parse the nested fields.
    let _ = certificate.peer();
    assert!(!certificate.is_self_signed(&[]));
    assert!(!certificate.is_valid_at(u64::MAX));
}

pub fn certificate_seeds() -> Vec<Vec<u8>> {
    let key = identity();
    let (encoded, _) = generate(&key).expect("the system has entropy");
    let peer = Certificate::parse(&encoded).and_then(|certificate| certificate.peer());
    assert_eq!(peer, Some(key.public().to_peer_id()));
    vec![encoded]
}
