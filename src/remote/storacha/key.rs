//! Ed25519 keys and DIDs, as UCANs encode them.

use data_encoding::BASE64;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};
use ring::signature::Ed25519KeyPair;

// Multicodec numbers, as varints.
const PRIVATE_KEY_TAG: &[u8] = &[0x80, 0x26];
const PUBLIC_KEY_TAG: &[u8] = &[0xed, 0x01];
const DID_TAG: &[u8] = &[0x9d, 0x1a];
/// EdDSA, and the length of the signature.
const SIGNATURE_TAG: &[u8] = &[0xed, 0xa1, 0x03, 0x40];

const SEED_BYTES: usize = 32;
const TEXT_BYTES_MAX: usize = 1024;

/// A DID in both of its forms.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Did {
    pub(super) text: String,
    pub(super) bytes: Vec<u8>,
}

impl Did {
    pub(super) fn parse(text: &str) -> Option<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return None;
        }
        let bytes = match text.strip_prefix("did:key:") {
            Some(key) => bs58::decode(key.strip_prefix('z')?).into_vec().ok()?,
            None => [DID_TAG, text.strip_prefix("did:")?.as_bytes()].concat(),
        };
        Some(Self { text: text.to_owned(), bytes })
    }
}

/// A private key.
pub(super) struct Key {
    pair: Ed25519KeyPair,
    pub(super) did: Did,
}

impl Key {
    /// Reads the output of `storacha key create`, with or without its comment line.
    pub(super) fn parse(text: &str) -> Result<Self, RemoteError> {
        Self::from_text(text).ok_or_else(|| {
            let reason = "the key is not an Ed25519 key as `storacha key create` prints it";
            RemoteError::new(RemoteFault::Credentials, reason)
        })
    }

    fn from_text(text: &str) -> Option<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return None;
        }
        let line = text.trim().lines().find(|line| !line.starts_with('#'))?;
        Self::decode(&BASE64.decode(line.strip_prefix('M')?.as_bytes()).ok()?)
    }

    /// Reads the seed and the public key, each behind its tag.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (seed, tagged) = bytes.strip_prefix(PRIVATE_KEY_TAG)?.split_at_checked(SEED_BYTES)?;
        let public_key = tagged.strip_prefix(PUBLIC_KEY_TAG)?;
        let pair = Ed25519KeyPair::from_seed_and_public_key(seed, public_key).ok()?;
        let text = format!("did:key:z{}", bs58::encode(tagged).into_string());
        Some(Self { pair, did: Did { text, bytes: tagged.to_vec() } })
    }

    /// The signature behind its tag.
    pub(super) fn sign(&self, payload: &[u8]) -> Vec<u8> {
        let mut tagged = SIGNATURE_TAG.to_vec();
        tagged.extend_from_slice(self.pair.sign(payload).as_ref());
        tagged
    }
}
