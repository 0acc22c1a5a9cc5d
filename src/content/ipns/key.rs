//! Ed25519 and RSA private keys: Kubo's two export formats, and signing records.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use data_encoding::BASE64;
use ring::rand::SystemRandom;
use ring::signature::{Ed25519KeyPair, KeyPair, RSA_PKCS1_SHA256, RsaKeyPair};

use super::{MAX_RECORD_LEN_BYTES, Message, Name, Record, RecordError, SIGNED_PREFIX, der_item};
use crate::cid::{Codec, Hash, Multihash};
use crate::hash::IDENTITY;
use crate::ipld::{self, Ipld};
use crate::protobuf::{put_bytes, put_number};

#[cfg(test)]
mod tests;

/// The longest key file that is parsed.
pub const MAX_KEY_LEN_BYTES: usize = 16 * 1024;
/// The DER of the algorithm `rsaEncryption` (RFC 8017).
const RSA_ALGORITHM: &[u8] = b"\x30\x0d\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\x00";
const PKCS8_VERSION: &[u8] = b"\x02\x01\x00";
/// Key types in libp2p's encoding.
const RSA: u64 = 0;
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
    pair: Arc<Pair>,
    name: Name,
}

enum Pair {
    /// With its seed.
    Ed25519(Ed25519KeyPair, [u8; 32]),
    /// With its PKCS #1 encoding.
    Rsa(RsaKeyPair, Vec<u8>),
}

/// Why bytes are not a usable key. The messages never quote them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// Neither format matches.
    #[error("it is not an unencrypted private key in libp2p's protobuf format or in PKCS #8 PEM")]
    Malformed,
    /// Such as ECDSA or secp256k1.
    #[error("it is neither an Ed25519 key nor a valid RSA key of 2048, 3072 or 4096 bits")]
    KeyType,
    /// The file is corrupt.
    #[error("its public key does not match its private key")]
    Mismatch,
}

/// A DER item with 256 to 65,535 bytes of content.
fn long_der_item(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    [&[tag, 0x82], &(content.len() as u16).to_be_bytes(), content.as_slice()].concat()
}

fn rsa_public_key(pair: &RsaKeyPair) -> Vec<u8> {
    let bits = long_der_item(0x03, &[&[0], pair.public_key().as_ref()]);
    libp2p_encoded(RSA, &long_der_item(0x30, &[RSA_ALGORITHM, &bits]))
}

fn libp2p_encoded(key_type: u64, key: &[u8]) -> Vec<u8> {
    let mut encoded = Vec::new();
    put_number(&mut encoded, 1, key_type);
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
        let public = libp2p_encoded(ED25519, pair.public_key().as_ref());
        let hash = Multihash::wrap(IDENTITY, &public).or(Err(KeyError::Malformed))?;
        Ok(Self { pair: Arc::new(Pair::Ed25519(pair, seed)), name: Name(hash) })
    }

    /// Reads an RSA key in PKCS #1 DER.
    ///
    /// # Errors
    /// [`KeyError::KeyType`].
    pub fn from_pkcs1(der: &[u8]) -> Result<Self, KeyError> {
        let pair = RsaKeyPair::from_der(der).or(Err(KeyError::KeyType))?;
        let name = Name(Hash::Sha2_256.digest(&rsa_public_key(&pair)));
        let key = Self { pair: Arc::new(Pair::Rsa(pair, der.to_vec())), name };
        // Only signing checks the private exponents.
        key.signature(b"").or(Err(KeyError::Mismatch))?;
        Ok(key)
    }

    /// `None` unless it is an Ed25519 key.
    pub fn seed(&self) -> Option<[u8; 32]> {
        if let Pair::Ed25519(_, seed) = *self.pair { Some(seed) } else { None }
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
        let rsa = || {
            der_item(
                der_item(&der, 0x30)?.0.strip_prefix(PKCS8_VERSION)?.strip_prefix(RSA_ALGORITHM)?,
                0x04,
            )
        };
        if let Some((pkcs1, _)) = rsa() {
            return Self::from_pkcs1(pkcs1);
        }
        let seed = der.strip_prefix(PKCS8_PREFIX).ok_or(KeyError::KeyType)?;
        Self::from_seed(<[u8; 32]>::try_from(seed).or(Err(KeyError::Malformed))?)
    }

    fn from_protobuf(encoded: &[u8]) -> Result<Self, KeyError> {
        let message = Message::decode(encoded, "private key").or(Err(KeyError::Malformed))?;
        let (seed, public) =
            message.bytes[2].split_first_chunk::<32>().ok_or(KeyError::Malformed)?;
        let key = match message.numbers[1] {
            ED25519 => Self::from_seed(*seed)?,
            RSA => return Self::from_pkcs1(message.bytes[2]),
            _ => return Err(KeyError::KeyType),
        };
        // The name is the public key after a protobuf header.
        let expected = &key.name.0.digest()[4..];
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
        match &*self.pair {
            Pair::Ed25519(pair, seed) => {
                libp2p_encoded(ED25519, &[seed, pair.public_key().as_ref()].concat())
            }
            Pair::Rsa(_, pkcs1) => libp2p_encoded(RSA, pkcs1),
        }
    }

    /// Kubo's `pem-pkcs8-cleartext`.
    pub fn to_pem(&self) -> String {
        let der = match &*self.pair {
            Pair::Ed25519(_, seed) => [PKCS8_PREFIX, seed].concat(),
            Pair::Rsa(_, pkcs1) => {
                long_der_item(0x30, &[PKCS8_VERSION, RSA_ALGORITHM, &long_der_item(0x04, &[pkcs1])])
            }
        };
        let lines: String = der.chunks(48).map(|line| BASE64.encode(line) + "\n").collect();
        format!("{PEM_BEGIN}\n{lines}{PEM_END}\n")
    }

    fn signature(&self, data: &[u8]) -> Result<Vec<u8>, RecordError> {
        match &*self.pair {
            Pair::Ed25519(pair, _) => Ok(pair.sign(data).as_ref().to_vec()),
            Pair::Rsa(pair, _) => {
                let mut signature = vec![0; pair.public().modulus_len()];
                // This padding is deterministic, so the generator is never read.
                let signed =
                    pair.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), data, &mut signature);
                signed.map(|()| signature).or(Err(RecordError::Signature))
            }
        }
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
        put_bytes(&mut encoded, 2, &self.signature(&signed_v1)?);
        put_number(&mut encoded, 3, 0);
        put_bytes(&mut encoded, 4, &validity);
        put_number(&mut encoded, 5, record.sequence);
        put_number(&mut encoded, 6, ttl_ns);
        if let Pair::Rsa(pair, _) = &*self.pair {
            put_bytes(&mut encoded, 7, &rsa_public_key(pair));
        }
        put_bytes(&mut encoded, 8, &self.signature(&signed_v2)?);
        put_bytes(&mut encoded, 9, &data);
        if encoded.len() > MAX_RECORD_LEN_BYTES { Err(RecordError::TooLarge) } else { Ok(encoded) }
    }
}
