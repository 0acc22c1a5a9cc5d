//! The certificates of libp2p's TLS handshake.
//!
//! A certificate is self-signed with a temporary key. An extension holds the peer's identity key and its signature of
//! that temporary key. Only the few X.509 fields that this needs are read.

use chrono::NaiveDate;
use libp2p::PeerId;
use libp2p::identity::{Keypair, PublicKey};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, KeyPair as _};
use rustls::pki_types::SignatureVerificationAlgorithm;

#[cfg(test)]
mod tests;

const BOOLEAN: u8 = 0x01;
const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
const OCTET_STRING: u8 = 0x04;
const OID: u8 = 0x06;
const UTF8_STRING: u8 = 0x0c;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;

/// 1.3.6.1.4.1.53594.1.1
const LIBP2P_EXTENSION: &[u8] = b"\x2b\x06\x01\x04\x01\x83\xa2\x5a\x01\x01";
const COMMON_NAME: &[u8] = b"\x55\x04\x03";
const ECDSA_WITH_SHA256: &[u8] = b"\x2a\x86\x48\xce\x3d\x04\x03\x02";
const EC_PUBLIC_KEY: &[u8] = b"\x2a\x86\x48\xce\x3d\x02\x01";
const P256: &[u8] = b"\x2a\x86\x48\xce\x3d\x03\x01\x07";
const SIGNATURE_PREFIX: &[u8] = b"libp2p-tls-handshake:";

/// A certificate for `identity` and its private key in PKCS #8. `None` if the system has no entropy.
pub fn generate(identity: &Keypair) -> Option<(Vec<u8>, Vec<u8>)> {
    let (random, algorithm) = (SystemRandom::new(), &ECDSA_P256_SHA256_ASN1_SIGNING);
    let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).ok()?;
    let key = EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).ok()?;
    let key_type = sequence(&[der(OID, EC_PUBLIC_KEY), der(OID, P256)]);
    let key_info = sequence(&[key_type, bit_string(key.public_key().as_ref())]);
    let proof = identity.sign(&[SIGNATURE_PREFIX, key_info.as_slice()].concat()).ok()?;
    let identity = identity.public().encode_protobuf();
    let signed_key = sequence(&[der(OCTET_STRING, &identity), der(OCTET_STRING, &proof)]);
    let extension = sequence(&[der(OID, LIBP2P_EXTENSION), der(OCTET_STRING, &signed_key)]);
    let name = sequence(&[der(OID, COMMON_NAME), der(UTF8_STRING, b"libp2p")]);
    let name = sequence(&[der(SET, &name)]);
    let signature_type = sequence(&[der(OID, ECDSA_WITH_SHA256)]);
    let body = sequence(&[
        der(VERSION, &der(INTEGER, &[2])),
        der(INTEGER, &[1]),
        signature_type.clone(),
        name.clone(),
        sequence(&[der(UTC_TIME, b"750101000000Z"), der(GENERALIZED_TIME, b"40960101000000Z")]),
        name,
        key_info,
        der(EXTENSIONS, &sequence(&[extension])),
    ]);
    let signature = bit_string(key.sign(&random, &body).ok()?.as_ref());
    Some((sequence(&[body, signature_type, signature]), pkcs8.as_ref().to_vec()))
}

/// Encodes one value of less than 64 KiB.
fn der(tag: u8, content: &[u8]) -> Vec<u8> {
    let mut encoded = match (content.len() as u16).to_be_bytes() {
        [0, low @ 0..=0x7f] => vec![tag, low],
        [0, low] => vec![tag, 0x81, low],
        [high, low] => vec![tag, 0x82, high, low],
    };
    encoded.extend_from_slice(content);
    encoded
}

fn sequence(values: &[Vec<u8>]) -> Vec<u8> {
    der(SEQUENCE, &values.concat())
}

fn bit_string(bytes: &[u8]) -> Vec<u8> {
    der(BIT_STRING, &[&[0_u8][..], bytes].concat())
}

/// Reads consecutive DER values. A failed read consumes nothing.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    /// The next value's encoding and its content, if it has this tag.
    fn value(&mut self, tag: u8) -> Option<(&'a [u8], &'a [u8])> {
        let input = self.0;
        let (header, len) = match *input.strip_prefix(&[tag])? {
            [len @ 0..=0x7f, ..] => (2, usize::from(len)),
            [0x81, len, ..] => (3, usize::from(len)),
            [0x82, high, low, ..] => (4, usize::from(u16::from_be_bytes([high, low]))),
            _ => return None,
        };
        let (encoding, rest) = input.split_at_checked(header + len)?;
        self.0 = rest;
        Some((encoding, &encoding[header..]))
    }

    fn content(&mut self, tag: u8) -> Option<&'a [u8]> {
        self.value(tag).map(|(_, content)| content)
    }

    fn nested(&mut self, tag: u8) -> Option<Self> {
        self.content(tag).map(Self)
    }

    fn bits(&mut self) -> Option<&'a [u8]> {
        self.content(BIT_STRING)?.strip_prefix(&[0_u8])
    }

    /// A time, in seconds since 1970.
    fn time(&mut self) -> Option<i64> {
        let text = match self.content(UTC_TIME) {
            Some(short) => {
                let century: &[u8] = if *short.first()? < b'5' { b"20" } else { b"19" };
                [century, short].concat()
            }
            None => self.content(GENERALIZED_TIME)?.to_vec(),
        };
        let text = std::str::from_utf8(&text).ok()?.strip_suffix('Z')?;
        let number = |at: usize, len: usize| text.get(at..at + len)?.parse::<u32>().ok();
        let date = NaiveDate::from_ymd_opt(number(0, 4)? as i32, number(4, 2)?, number(6, 2)?)?;
        let time = date.and_hms_opt(number(8, 2)?, number(10, 2)?, number(12, 2)?)?;
        Some(time.and_utc().timestamp())
    }
}

/// A parsed certificate. Nothing in it is verified yet.
pub struct Certificate<'a> {
    /// The encoded SubjectPublicKeyInfo of the temporary key.
    pub(super) key_info: &'a [u8],
    body: &'a [u8],
    signature_type: &'a [u8],
    signature: &'a [u8],
    not_before_s: i64,
    not_after_s: i64,
    signed_key: &'a [u8],
}

impl<'a> Certificate<'a> {
    /// `None` if the DER is malformed or lacks the libp2p extension.
    pub fn parse(encoded: &'a [u8]) -> Option<Self> {
        let mut outer = Reader(encoded).nested(SEQUENCE)?;
        let (body, fields) = outer.value(SEQUENCE)?;
        let (signature_type, signature) = (outer.content(SEQUENCE)?, outer.bits()?);
        let mut fields = Reader(fields);
        // The version, serial number, signature algorithm and issuer.
        for tag in [VERSION, INTEGER, SEQUENCE, SEQUENCE] {
            fields.value(tag)?;
        }
        let mut validity = fields.nested(SEQUENCE)?;
        let (not_before_s, not_after_s) = (validity.time()?, validity.time()?);
        let _subject = fields.value(SEQUENCE)?;
        let (key_info, _) = fields.value(SEQUENCE)?;
        let signed_key = signed_key(fields.nested(EXTENSIONS)?.nested(SEQUENCE)?)?;
        Some(Self {
            key_info,
            body,
            signature_type,
            signature,
            not_before_s,
            not_after_s,
            signed_key,
        })
    }

    /// The peer that vouches for the temporary key, if its signature is valid.
    pub fn peer(&self) -> Option<PeerId> {
        let mut fields = Reader(self.signed_key).nested(SEQUENCE)?;
        let identity = PublicKey::try_decode_protobuf(fields.content(OCTET_STRING)?).ok()?;
        let message = [SIGNATURE_PREFIX, self.key_info].concat();
        identity.verify(&message, fields.content(OCTET_STRING)?).then(|| identity.to_peer_id())
    }

    /// Whether a time, in seconds since 1970, is within the validity period.
    pub fn is_valid_at(&self, now_s: u64) -> bool {
        i64::try_from(now_s).is_ok_and(|now| (self.not_before_s..=self.not_after_s).contains(&now))
    }

    /// Whether the temporary key has signed the certificate with one of these algorithms.
    pub fn is_self_signed(&self, algorithms: &[&dyn SignatureVerificationAlgorithm]) -> bool {
        let Some(mut info) = Reader(self.key_info).nested(SEQUENCE) else { return false };
        let (Some(key_type), Some(key)) = (info.content(SEQUENCE), info.bits()) else {
            return false;
        };
        algorithms.iter().any(|algorithm| {
            *algorithm.public_key_alg_id() == *key_type
                && *algorithm.signature_alg_id() == *self.signature_type
                && algorithm.verify_signature(key, self.body, self.signature).is_ok()
        })
    }
}

/// The content of the libp2p extension. `None` if it is missing or repeated, or another extension is critical.
fn signed_key(mut extensions: Reader<'_>) -> Option<&[u8]> {
    let mut found = None;
    while !extensions.0.is_empty() {
        let mut extension = extensions.nested(SEQUENCE)?;
        let is_ours = extension.content(OID)? == LIBP2P_EXTENSION;
        let is_critical = extension.content(BOOLEAN).is_some_and(|flag| flag != [0_u8]);
        let content = extension.content(OCTET_STRING)?;
        match (is_ours, found) {
            (true, None) => found = Some(content),
            (false, _) if !is_critical => {}
            _ => return None,
        }
    }
    found
}
