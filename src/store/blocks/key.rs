//! What blocks are keyed by, and checking bytes against it.

use std::fmt;

use bytes::Bytes;
use sha2::{Digest, Sha256};

pub(super) const SHA2_256: u64 = 0x12;
const IDENTITY: u64 = 0x00;
const RAW: u64 = 0x55;
/// Longest digest in bytes; only keys that are the data itself come near it.
const MAX_DIGEST_BYTES: usize = 128;
/// Longest binary form of a key: code, length, digest.
pub(super) const MAX_KEY_BYTES: usize = 9 + 2 + MAX_DIGEST_BYTES;

/// The codecs for which the index notes that a block has no links: dag-pb, dag-cbor, dag-json and dag-jose.
pub(super) const LINKED_CODECS: [u64; 4] = [0x70, 0x71, 0x0129, 0x85];
const SHA2_256_PREFIX: [u8; 2] = [SHA2_256 as u8, 32];

/// One bit for each of [`LINKED_CODECS`]; 0 for any other codec.
pub(super) fn leaf_bit(codec: u64) -> u8 {
    LINKED_CODECS.iter().position(|it| *it == codec).map_or(0, |at| 1 << at)
}

fn sha2_256_digest(key: &[u8]) -> Option<&[u8; 32]> {
    key.strip_prefix(&SHA2_256_PREFIX)?.try_into().ok()
}

/// 40 uniform bits of a key's binary form. They keep SHA2-256 keys in order.
pub(super) fn fingerprint(key: &[u8]) -> u64 {
    let [a, b, c, d, e, ..] =
        sha2_256_digest(key).copied().unwrap_or_else(|| blake3::hash(key).into());
    u64::from_be_bytes([0, 0, 0, a, b, c, d, e])
}

/// Hashes as the store takes them.
pub type Multihash = multihash::Multihash<MAX_DIGEST_BYTES>;
type Cid = cid::CidGeneric<MAX_DIGEST_BYTES>;

/// Whether bytes hash to a multihash. Which functions there are is not the store's business.
pub type Matches = fn(&Multihash, &[u8]) -> bool;

/// The multihash of a block. CIDs of either version and any codec over the same bytes share it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key(Multihash);

impl Key {
    /// The SHA2-256 key of `data`.
    #[must_use]
    pub fn sha2_256(data: &[u8]) -> Self {
        Self::from_sha2_256(Sha256::digest(data).into())
    }

    pub(super) fn from_sha2_256(digest: [u8; 32]) -> Self {
        Self(Multihash::wrap(SHA2_256, &digest).expect("32 bytes are no long digest"))
    }

    /// The digest, if the hash function is SHA2-256 at full length.
    pub(super) fn as_sha2_256(&self) -> Option<&[u8; 32]> {
        if self.0.code() == SHA2_256 { self.0.digest().try_into().ok() } else { None }
    }

    /// The bytes that an identity key carries itself.
    pub(super) fn identity(&self) -> Option<&[u8]> {
        (ipfs_kit_private::hash_function(self.0.code()) == IDENTITY).then(|| self.0.digest())
    }

    /// The multihash.
    #[must_use]
    pub fn multihash(&self) -> &Multihash {
        &self.0
    }

    /// Binary form: code, length, digest.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.0.to_bytes()
    }

    /// [`Key::to_bytes`], without an allocation for SHA2-256.
    pub(super) fn with_bytes<T>(&self, look: impl FnOnce(&[u8]) -> T) -> T {
        let Some(digest) = self.as_sha2_256() else { return look(&self.to_bytes()) };
        let mut bytes = [0; 34];
        bytes[..2].copy_from_slice(&SHA2_256_PREFIX);
        bytes[2..].copy_from_slice(digest);
        look(&bytes)
    }

    /// Whether these are the bytes that some key is written as.
    pub(super) fn is_valid(bytes: &[u8]) -> bool {
        sha2_256_digest(bytes).is_some()
            || Self::from_bytes(bytes).is_some_and(|key| key.to_bytes() == bytes)
    }

    /// Reads the binary form; `None` if it is malformed or longer than its digest.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Multihash::from_bytes(bytes).ok().map(Self)
    }
}

/// Shown as the CIDv1 of the raw block, which people can paste into other tools.
impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Cid::new_v1(RAW, self.0).fmt(f)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl From<Multihash> for Key {
    fn from(multihash: Multihash) -> Self {
        Self(multihash)
    }
}

impl From<&Multihash> for Key {
    fn from(multihash: &Multihash) -> Self {
        Self(*multihash)
    }
}

impl From<&Cid> for Key {
    fn from(cid: &Cid) -> Self {
        Self(*cid.hash())
    }
}

impl From<Cid> for Key {
    fn from(cid: Cid) -> Self {
        Self(*cid.hash())
    }
}

impl From<&Key> for Key {
    fn from(key: &Key) -> Self {
        *key
    }
}

/// A block whose bytes are known to match its key.
#[derive(Debug, Clone)]
pub struct VerifiedBlock {
    key: Key,
    data: Bytes,
    pub(super) leaf_bits: u8,
}

impl VerifiedBlock {
    /// For a caller that has just computed or checked the key from these very bytes.
    #[must_use]
    pub fn already_checked(key: impl Into<Key>, data: Bytes) -> Self {
        Self { key: key.into(), data, leaf_bits: 0 }
    }

    /// Says that it has no links under a codec, so that garbage collection does not read it.
    #[must_use]
    pub fn leaf_under(self, codec: u64) -> Self {
        Self { leaf_bits: leaf_bit(codec), ..self }
    }

    /// The key.
    #[must_use]
    pub fn key(&self) -> &Key {
        &self.key
    }

    /// The bytes.
    #[must_use]
    pub fn data(&self) -> &Bytes {
        &self.data
    }
}
