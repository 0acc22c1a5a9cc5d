//! Positions agree with libp2p-kad's, and messages have the specified encoding.

use libp2p::kad::KBucketKey;

use super::*;

#[test]
fn a_key_is_found_in_any_region() {
    for bits in [0, 1, 10] {
        let region = Region::around(0xabcd << 48, bits);
        let peer = PeerId::from_bytes(&key_in(region)).unwrap();
        let hashed = KBucketKey::from(peer).hashed_bytes()[..8].try_into().unwrap();
        assert!(region.contains(u64::from_be_bytes(hashed)));
    }
}

#[test]
fn add_provider_is_encoded_as_specified() {
    let peer = PeerId::from_bytes(&[0, 1, 7]).unwrap();
    let provider = PeerAddr { peer, addrs: vec!["/ip4/10.0.0.1".parse().unwrap()] };
    let mut encoded = Vec::new();
    add_provider(&mut encoded, b"k", &provider_field(&provider));
    assert_eq!(
        encoded,
        b"\x13\x08\x02\x12\x01k\x4a\x0c\x0a\x03\x00\x01\x07\x12\x05\x04\x0a\x00\x00\x01"
    );
}
