//! The certificates of libp2p's TLS handshake.
//!
//! A certificate is self-signed with a temporary key. An extension holds the peer's identity key and its signature of
//! that temporary key.

use libp2p::PeerId;
use libp2p::identity::{Keypair, PublicKey};
use rcgen::{
    CertificateParams, CustomExtension, DnType, KeyPair, PKCS_ECDSA_P256_SHA256, PublicKeyData,
};
use rustls::pki_types::SignatureVerificationAlgorithm;
use x509_parser::asn1_rs::Oid;
use x509_parser::certificate::{X509Certificate, X509CertificateParser};
use x509_parser::nom::Parser;

#[cfg(test)]
mod tests;

const LIBP2P_EXTENSION: &[u64] = &[1, 3, 6, 1, 4, 1, 53594, 1, 1];
const SIGNATURE_PREFIX: &[u8] = b"libp2p-tls-handshake:";
const CERTIFICATE_BYTES_MAX: usize = 64 << 10;

/// A certificate for `identity` and its private key in PKCS #8. `None` if the system has no entropy.
pub fn generate(identity: &Keypair) -> Option<(Vec<u8>, Vec<u8>)> {
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).ok()?;
    let proof = identity.sign(&[SIGNATURE_PREFIX, &key.subject_public_key_info()].concat()).ok()?;
    let signed_key = yasna::encode_der(&(identity.public().encode_protobuf(), proof));
    let mut params = CertificateParams::default();
    params.serial_number = Some(1.into());
    params.distinguished_name.push(DnType::CommonName, "libp2p");
    params.custom_extensions.push(CustomExtension::from_oid_content(LIBP2P_EXTENSION, signed_key));
    Some((params.self_signed(&key).ok()?.der().to_vec(), key.serialize_der()))
}

/// A parsed certificate. Nothing in it is verified yet.
pub struct Certificate<'a> {
    /// The encoded SubjectPublicKeyInfo of the temporary key.
    pub(super) key_info: &'a [u8],
    signed_key: &'a [u8],
    encoded: &'a [u8],
    x509: X509Certificate<'a>,
}

impl<'a> Certificate<'a> {
    /// `None` if the DER is malformed, the libp2p extension is missing or repeated, or another one is critical.
    pub fn parse(encoded: &'a [u8]) -> Option<Self> {
        let encoded = Some(encoded).filter(|it| it.len() <= CERTIFICATE_BYTES_MAX)?;
        let (_, x509) =
            X509CertificateParser::new().with_deep_parse_extensions(false).parse(encoded).ok()?;
        let ours = Oid::from(LIBP2P_EXTENSION).ok()?;
        let signed_key = x509.get_extension_unique(&ours).ok()??.value;
        let is_understood = x509.extensions().iter().all(|it| !it.critical || it.oid == ours);
        is_understood.then_some(Self { key_info: x509.subject_pki.raw, signed_key, encoded, x509 })
    }

    /// The peer that vouches for the temporary key, if its signature is valid.
    pub fn peer(&self) -> Option<PeerId> {
        let (identity, proof): (Vec<u8>, Vec<u8>) = yasna::decode_der(self.signed_key).ok()?;
        let identity = PublicKey::try_decode_protobuf(&identity).ok()?;
        identity
            .verify(&[SIGNATURE_PREFIX, self.key_info].concat(), &proof)
            .then(|| identity.to_peer_id())
    }

    /// Whether a time, in seconds since 1970, is within the validity period.
    pub fn is_valid_at(&self, now_s: u64) -> bool {
        let period =
            self.x509.validity.not_before.timestamp()..=self.x509.validity.not_after.timestamp();
        i64::try_from(now_s).is_ok_and(|now| period.contains(&now))
    }

    /// Whether the temporary key has signed the certificate with one of these algorithms.
    pub fn is_self_signed(&self, algorithms: &[&dyn SignatureVerificationAlgorithm]) -> bool {
        let (body, signature) =
            (self.x509.tbs_certificate.as_ref(), &self.x509.signature_value.data);
        let key = &self.x509.subject_pki.subject_public_key.data;
        // By their encodings, because the parser ignores some tags that the signature does not cover.
        algorithms.iter().any(|it| {
            self.key_info == with_algorithm(&[], &it.public_key_alg_id(), key)
                && self.encoded == with_algorithm(body, &it.signature_alg_id(), signature)
                && it.verify_signature(key, body, signature).is_ok()
        })
    }
}

/// The DER that keys and certificates share: any body, an algorithm and a bit string.
fn with_algorithm(body: &[u8], algorithm: &[u8], bits: &[u8]) -> Vec<u8> {
    yasna::construct_der(|out| {
        out.write_sequence(|out| {
            out.next().write_der(body);
            out.next().write_sequence(|out| out.next().write_der(algorithm));
            out.next().write_bitvec_bytes(bits, 8 * bits.len());
        })
    })
}
