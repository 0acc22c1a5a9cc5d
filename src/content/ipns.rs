//! IPNS names and their signed records, version 2.

use std::fmt;
use std::time::UNIX_EPOCH;

use ::cid::multibase::Base;
use ring::signature::{self, UnparsedPublicKey, VerificationAlgorithm};

use crate::cid::{Cid, Codec, Multihash};
use crate::hash::{self, IDENTITY, SHA2_256};
use crate::ipld::{self, Ipld};
use crate::protobuf::{Fields, Value};

pub mod key;
pub mod resolution;
#[cfg(test)]
mod tests;

/// The largest record that the specification allows.
pub const MAX_RECORD_LEN_BYTES: usize = 10 * 1024;
/// The multicodec of a name.
pub const LIBP2P_KEY: u64 = 0x72;
const NAME_TEXT_LEN_MAX: usize = 128;
/// A longer key is hashed to make its name.
const DIGEST_LEN_MAX: usize = 42;
const SIGNED_PREFIX: &[u8] = b"ipns-signature:";

/// The multihash of a public key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Name(Multihash);

/// What a record says. Its signature is checked by [`Record::verified`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The path that the name points to.
    pub value: Vec<u8>,
    /// A record replaces those with lower numbers.
    pub sequence: u64,
    /// How long it may be cached, in milliseconds.
    pub ttl_ms: u64,
    /// When it expires, in milliseconds since 1970.
    pub expires_ms: u64,
}

/// Why a record is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// It exceeds [`MAX_RECORD_LEN_BYTES`].
    #[error("it is larger than {MAX_RECORD_LEN_BYTES} bytes")]
    TooLarge,
    /// It, or the named part, can't be decoded.
    #[error("its {0} is malformed")]
    Malformed(&'static str),
    /// It has only the obsolete signature.
    #[error("it has no version 2 signature")]
    Unsigned,
    /// The key is missing, or is not the name's.
    #[error("it does not carry the public key of that name")]
    WrongKey,
    /// The key is of a type that can't be checked here.
    #[error("its key is not Ed25519, RSA or ECDSA P-256")]
    KeyType,
    /// Somebody else signed it, or it was changed.
    #[error("its signature does not match that name")]
    Signature,
    /// An old client would read another record than a new one.
    #[error("its version 1 fields differ from the signed ones")]
    Inconsistent,
}

impl Name {
    /// Whether it contains a secp256k1 key, whose records can't be verified.
    pub fn is_secp256k1(&self) -> bool {
        self.0.code() == IDENTITY
            && Message::decode(self.0.digest(), "public key").is_ok_and(|key| key.numbers[1] == 2)
    }

    /// Reads a peer ID in base58, or a CID with the codec of keys in any multibase.
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() > NAME_TEXT_LEN_MAX || text.contains('/') {
            return None;
        }
        if text.starts_with('1') || text.starts_with("Qm") {
            let hash = Multihash::from_bytes(&Base::Base58Btc.decode(text).ok()?).ok()?;
            return (hash.digest().len() <= DIGEST_LEN_MAX).then_some(Self(hash));
        }
        let cid: Cid = text.parse().ok()?;
        (cid.codec() == LIBP2P_KEY && cid.hash().digest().len() <= DIGEST_LEN_MAX)
            .then(|| Self::of(&cid))
    }

    /// The name with a CID's multihash, whatever its codec.
    pub fn of(cid: &Cid) -> Self {
        Self(*cid.hash())
    }

    /// The name as a CID.
    pub fn cid(&self) -> Cid {
        Cid::new_v1(LIBP2P_KEY, self.0)
    }

    /// The name as a peer ID, in base58.
    pub fn peer_id(&self) -> String {
        Base::Base58Btc.encode(self.0.to_bytes())
    }
}

/// In base36, which fits a DNS label.
impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&base36(&self.cid()))
    }
}

/// The shortest form of a CID that ignores case.
pub fn base36(cid: &Cid) -> String {
    ::cid::multibase::encode(Base::Base36Lower, cid.to_bytes())
}

/// The first fields of a protobuf message, by number.
#[derive(Default)]
struct Message<'a> {
    bytes: [&'a [u8]; 10],
    numbers: [u64; 10],
}

impl<'a> Message<'a> {
    fn decode(encoded: &'a [u8], what: &'static str) -> Result<Self, RecordError> {
        let (mut fields, mut message) = (Fields::new(encoded), Self::default());
        while let Some(field) = fields.next().map_err(|_| RecordError::Malformed(what))? {
            match field {
                (at @ 1..=9, Value::Bytes(bytes)) => message.bytes[at as usize] = bytes,
                (at @ 1..=9, Value::Varint(number)) => message.numbers[at as usize] = number,
                _ => {}
            }
        }
        Ok(message)
    }
}

impl Record {
    /// Reads a record whose signature was checked before.
    ///
    /// # Errors
    /// See [`RecordError`].
    pub fn decode(encoded: &[u8]) -> Result<Self, RecordError> {
        Self::of(&envelope(encoded)?)
    }

    /// Reads a record and checks that the name's key has signed it. Whether it has expired is left to the caller.
    ///
    /// # Errors
    /// See [`RecordError`].
    pub fn verified(name: &Name, encoded: &[u8]) -> Result<Self, RecordError> {
        let message = envelope(encoded)?;
        let [.., carried, signature, data] = message.bytes;
        let key = if carried.is_empty() { name.0.digest() } else { carried };
        let is_of_name = match name.0.code() {
            IDENTITY => name.0.digest() == key,
            SHA2_256 => name.0.digest() == hash::sha2_256(key),
            _ => false,
        };
        if !is_of_name {
            return Err(RecordError::WrongKey);
        }
        verify(key, &[SIGNED_PREFIX, data].concat(), signature)?;
        Self::of(&message)
    }

    fn of(message: &Message<'_>) -> Result<Self, RecordError> {
        let Ok(Ipld::Map(signed)) = ipld::decode(Codec::DagCbor, message.bytes[9]) else {
            return Err(RecordError::Malformed("signed data"));
        };
        let bytes = |key| match signed.get(key) {
            Some(Ipld::Bytes(bytes)) => Ok(bytes.as_slice()),
            _ => Err(RecordError::Malformed(key)),
        };
        let number = |key| match signed.get(key) {
            Some(Ipld::Integer(number)) => {
                u64::try_from(*number).or(Err(RecordError::Malformed(key)))
            }
            _ => Err(RecordError::Malformed(key)),
        };
        let (value, validity) = (bytes("Value")?, bytes("Validity")?);
        let numbers @ [kind, sequence, ttl_ns] =
            [number("ValidityType")?, number("Sequence")?, number("TTL")?];
        let has_version_1 = !message.bytes[1].is_empty() || !message.bytes[2].is_empty();
        let agrees = (message.bytes[1], message.bytes[4]) == (value, validity)
            && [3, 5, 6].map(|field| message.numbers[field]) == numbers;
        if has_version_1 && !agrees {
            return Err(RecordError::Inconsistent);
        }
        let expires_ms = (kind == 0).then(|| time_ms(validity)).flatten();
        let expires_ms = expires_ms.ok_or(RecordError::Malformed("Validity"))?;
        // Early publishers wrote a binary CID.
        let cid = Cid::try_from(value).ok().filter(|cid| cid.encoded_len() == value.len());
        let value = cid.map_or_else(|| value.to_vec(), |cid| format!("/ipfs/{cid}").into());
        Ok(Self { value, sequence, ttl_ms: ttl_ns / 1_000_000, expires_ms })
    }

    /// Of two records for one name, the one with the greater rank counts.
    pub fn rank(&self) -> (u64, u64) {
        (self.sequence, self.expires_ms)
    }
}

fn envelope(encoded: &[u8]) -> Result<Message<'_>, RecordError> {
    if encoded.len() > MAX_RECORD_LEN_BYTES {
        return Err(RecordError::TooLarge);
    }
    let message = Message::decode(encoded, "encoding")?;
    if message.bytes[8].is_empty() || message.bytes[9].is_empty() {
        return Err(RecordError::Unsigned);
    }
    Ok(message)
}

fn time_ms(text: &[u8]) -> Option<u64> {
    let text = str::from_utf8(text).ok()?;
    let (local, zone) = text.split_at(text.rfind(['Z', '+', '-'])?);
    // humantime reads only UTC.
    let utc_ms = |text: String| {
        u64::try_from(
            humantime::parse_rfc3339(&text).ok()?.duration_since(UNIX_EPOCH).ok()?.as_millis(),
        )
        .ok()
    };
    let (local_ms, offset_ms) =
        (utc_ms(format!("{local}Z"))?, utc_ms(format!("1970-01-01T{}:00Z", &zone[1..])));
    match zone.split_at(1) {
        ("Z", "") => Some(local_ms),
        ("+", _) => local_ms.checked_sub(offset_ms?),
        ("-", _) => local_ms.checked_add(offset_ms?),
        _ => None,
    }
}

/// Checks a signature with a key in libp2p's encoding.
fn verify(key: &[u8], signed: &[u8], signature: &[u8]) -> Result<(), RecordError> {
    let key = Message::decode(key, "public key")?;
    let inner = || subject_key(key.bytes[2]).ok_or(RecordError::Malformed("public key"));
    let (algorithm, key): (&dyn VerificationAlgorithm, _) = match key.numbers[1] {
        0 => (&signature::RSA_PKCS1_2048_8192_SHA256, inner()?),
        1 => (&signature::ED25519, key.bytes[2]),
        3 => (&signature::ECDSA_P256_SHA256_ASN1, inner()?),
        _ => return Err(RecordError::KeyType),
    };
    UnparsedPublicKey::new(algorithm, key).verify(signed, signature).or(Err(RecordError::Signature))
}

/// The key inside a DER `SubjectPublicKeyInfo`: a sequence of the algorithm and a bit string.
fn subject_key(der: &[u8]) -> Option<&[u8]> {
    let (info, _) = der_item(der, 0x30)?;
    let (_algorithm, rest) = der_item(info, 0x30)?;
    der_item(rest, 0x03)?.0.strip_prefix(&[0])
}

/// The content of the first item, which must have this tag, and what follows it.
fn der_item(der: &[u8], tag: u8) -> Option<(&[u8], &[u8])> {
    let (len, rest) = match der.strip_prefix(&[tag])? {
        [len @ 0..=0x7f, rest @ ..] | [0x81, len, rest @ ..] => (u16::from(*len), rest),
        [0x82, high, low, rest @ ..] => (u16::from_be_bytes([*high, *low]), rest),
        _ => return None,
    };
    rest.split_at_checked(len.into())
}
