//! Generated certificates verify, and damaged ones do not.

use super::*;

const NOW_S: u64 = 1_800_000_000;

fn verified(encoded: &[u8], now_s: u64) -> Option<PeerId> {
    let algorithms = ipfs_kit_tls::provider().signature_verification_algorithms;
    let certificate = Certificate::parse(encoded)?;
    let is_valid = certificate.is_valid_at(now_s) && certificate.is_self_signed(algorithms.all);
    certificate.peer().filter(|_| is_valid)
}

#[test]
fn a_certificate_names_its_peer_while_it_is_valid() {
    let key = Keypair::generate_ed25519();
    let (encoded, _) = generate(&key).unwrap();
    assert_eq!(verified(&encoded, NOW_S), Some(key.public().to_peer_id()));
    assert_eq!([verified(&encoded, 0), verified(&encoded, 100 * NOW_S)], [None, None]);
}

#[test]
fn a_truncated_or_changed_certificate_is_rejected() {
    let (encoded, _) = generate(&Keypair::generate_ed25519()).unwrap();
    for at in 0..encoded.len() {
        assert_eq!(verified(&encoded[..at], NOW_S), None);
        let mut changed = encoded.clone();
        changed[at] ^= 0x10;
        assert_eq!(verified(&changed, NOW_S), None, "byte {at}");
    }
}

#[test]
fn the_proof_of_identity_is_bound_to_the_temporary_key() {
    let (victim, _) = generate(&Keypair::generate_ed25519()).unwrap();
    let (other, _) = generate(&Keypair::generate_ed25519()).unwrap();
    let signed_key = Certificate::parse(&victim).unwrap().signed_key;
    assert_eq!(Certificate { signed_key, ..Certificate::parse(&other).unwrap() }.peer(), None);
}

#[test]
fn a_repeated_extension_or_an_unknown_critical_one_is_rejected() {
    let parses_with = |oid: &[u64], is_critical| {
        let mut params = CertificateParams::default();
        params.custom_extensions = [LIBP2P_EXTENSION, oid]
            .map(|it| CustomExtension::from_oid_content(it, vec![5, 0]))
            .into();
        params.custom_extensions[1].set_criticality(is_critical);
        Certificate::parse(params.self_signed(&KeyPair::generate().unwrap()).unwrap().der())
            .is_some()
    };
    assert!(parses_with(&[1, 2, 3], false));
    assert!(!parses_with(&[1, 2, 3], true));
    assert!(!parses_with(LIBP2P_EXTENSION, false));
}
