//! Ed25519 private keys: Kubo's two export formats, and signing records.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use data_encoding::BASE64;
use ring::signature::{Ed25519KeyPair, KeyPair};

use super::{MAX_RECORD_LEN_BYTES, Message, Name, Record, RecordError, SIGNED_PREFIX};
use crate::cid::{Codec, Multihash};
use crate::hash::IDENTITY;
use crate::ipld::{self, Ipld};
use crate::protobuf::{put_bytes, put_number};

#[cfg(test)]
mod tests;

/// The longest key file that is parsed. It fits an RSA key, so that the error can name the type.
pub const MAX_KEY_LEN_BYTES: usize = 16 * 1024;
/// The key type in libp2p's encoding.
const ED25519: u64 = 1;
/// The DER of a PKCS #8 Ed25519 key up to its seed (RFC 8410).
const PKCS8_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
const PEM_BEGIN: &str = "-----BEGIN PRIVATE KEY-----";
const PEM_END: &str = "-----END PRIVATE KEY-----";
/// The start of the year 10000, which RFC 3339 can't express.
const EXPIRES_MS_END: u64 = 253_402_300_800_000;

/// The key of an IPNS name. It does not implement `Debug`, so that it can't be logged by accident.
#[derive(Clone)]
pub struct PrivateKey {
    seed: [u8; 32],
    pair: Arc<Ed25519KeyPair>,
    name: Name,
}

/// Why bytes are not a usable key. The messages never quote them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// Neither format matches.
    #[error("it is not an unencrypted private key in libp2p's protobuf format or in PKCS #8 PEM")]
    Malformed,
    /// RSA, ECDSA or secp256k1.
    #[error("it is not an Ed25519 key")]
    KeyType,
    /// The file is corrupt.
    #[error("its public key does not match its private key")]
    Mismatch,
}

fn libp2p_encoded(key: &[u8]) -> Vec<u8> {
    let mut encoded = Vec::new();
    put_number(&mut encoded, 1, ED25519);
    put_bytes(&mut encoded, 2, key);
    encoded
}

impl PrivateKey {
    /// The key that 32 random bytes stand for.
    ///
    /// # Errors
    /// None in practice: every seed is valid.
    pub fn from_seed(seed: [u8; 32]) -> Result<Self, KeyError> {
        let pair = Ed25519KeyPair::from_seed_unchecked(&seed).or(Err(KeyError::Malformed))?;
        let public = libp2p_encoded(pair.public_key().as_ref());
        let hash = Multihash::wrap(IDENTITY, &public).or(Err(KeyError::Malformed))?;
        Ok(Self { seed, pair: Arc::new(pair), name: Name(hash) })
    }

    /// Reads either format.
    ///
    /// # Errors
    /// See [`KeyError`].
    pub fn decode(encoded: &[u8]) -> Result<Self, KeyError> {
        if encoded.len() > MAX_KEY_LEN_BYTES {
            return Err(KeyError::Malformed);
        }
        match str::from_utf8(encoded).ok().and_then(|text| text.split_once(PEM_BEGIN)) {
            Some((_, rest)) => Self::from_pem(rest),
            None => Self::from_protobuf(encoded),
        }
    }

    fn from_pem(after_begin: &str) -> Result<Self, KeyError> {
        let (body, _) = after_begin.split_once(PEM_END).ok_or(KeyError::Malformed)?;
        let body: String = body.split_whitespace().collect();
        let der = BASE64.decode(body.as_bytes()).or(Err(KeyError::Malformed))?;
        let seed = der.strip_prefix(PKCS8_PREFIX).ok_or(KeyError::KeyType)?;
        Self::from_seed(<[u8; 32]>::try_from(seed).or(Err(KeyError::Malformed))?)
    }

    fn from_protobuf(encoded: &[u8]) -> Result<Self, KeyError> {
        let message = Message::decode(encoded, "private key").or(Err(KeyError::Malformed))?;
        let (seed, public) =
            message.bytes[2].split_first_chunk::<32>().ok_or(KeyError::Malformed)?;
        if message.numbers[1] != ED25519 {
            return Err(KeyError::KeyType);
        }
        let key = Self::from_seed(*seed)?;
        let expected: &[u8] = key.pair.public_key().as_ref();
        // Old versions of go-libp2p wrote the public key twice.
        let matches = public == expected || public == expected.repeat(2).as_slice();
        if matches { Ok(key) } else { Err(KeyError::Mismatch) }
    }

    /// The name that it signs for.
    pub fn name(&self) -> Name {
        self.name
    }

    /// Kubo's `libp2p-protobuf-cleartext`.
    pub fn to_protobuf(&self) -> Vec<u8> {
        let public: &[u8] = self.pair.public_key().as_ref();
        libp2p_encoded(&[self.seed.as_slice(), public].concat())
    }

    /// Kubo's `pem-pkcs8-cleartext`.
    pub fn to_pem(&self) -> String {
        let body = BASE64.encode(&[PKCS8_PREFIX, self.seed.as_slice()].concat());
        format!("{PEM_BEGIN}\n{body}\n{PEM_END}\n")
    }

    /// Encodes and signs a version 2 record. Like Kubo's, it repeats the version 1 fields for old peers.
    ///
    /// # Errors
    /// The record is too large, or its TTL or expiry is out of range.
    pub fn sign(&self, record: &Record) -> Result<Vec<u8>, RecordError> {
        if record.expires_ms >= EXPIRES_MS_END {
            return Err(RecordError::Malformed("Validity"));
        }
        let expires = UNIX_EPOCH + Duration::from_millis(record.expires_ms);
        let validity = humantime::format_rfc3339_millis(expires).to_string().into_bytes();
        let ttl_ns = record.ttl_ms.checked_mul(1_000_000).ok_or(RecordError::Malformed("TTL"))?;
        let fields = [
            ("Value", Ipld::Bytes(record.value.clone())),
            ("Validity", Ipld::Bytes(validity.clone())),
            ("ValidityType", Ipld::Integer(0)),
            ("Sequence", Ipld::Integer(record.sequence.into())),
            ("TTL", Ipld::Integer(ttl_ns.into())),
        ];
        let data = Ipld::Map(fields.map(|(key, value)| (key.to_owned(), value)).into());
        let data = ipld::encode(Codec::DagCbor, &data).or(Err(RecordError::TooLarge))?;
        let signed_v1 = [record.value.as_slice(), validity.as_slice(), b"EOL".as_slice()].concat();
        let signed_v2 = [SIGNED_PREFIX, data.as_slice()].concat();

        let mut encoded = Vec::new();
        put_bytes(&mut encoded, 1, &record.value);
        put_bytes(&mut encoded, 2, self.pair.sign(&signed_v1).as_ref());
        put_number(&mut encoded, 3, 0);
        put_bytes(&mut encoded, 4, &validity);
        put_number(&mut encoded, 5, record.sequence);
        put_number(&mut encoded, 6, ttl_ns);
        put_bytes(&mut encoded, 8, self.pair.sign(&signed_v2).as_ref());
        put_bytes(&mut encoded, 9, &data);
        if encoded.len() > MAX_RECORD_LEN_BYTES { Err(RecordError::TooLarge) } else { Ok(encoded) }
    }
}
