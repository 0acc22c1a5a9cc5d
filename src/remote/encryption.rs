//! The format of encrypted objects: AES-256-GCM in the STREAM construction, with a key for each upload.
//!
//! An object is a series of frames. Each has the same header, 64 KiB of ciphertext or less in the last one, and a tag,
//! so a range can be decrypted without the beginning of its object.

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use ipfs_kit_actors::ports::Entropy;
use ipfs_kit_adapters::entropy::SystemEntropy;
use ipfs_kit_core::remote::{KeyId, RemoteError, RemoteFault};
use ring::aead::{Aad, LessSafeKey, NONCE_LEN, Nonce};

mod keys;
#[cfg(feature = "testkit")]
pub mod testkit;
#[cfg(test)]
pub(crate) mod tests;

pub use keys::{Keyring, generate_key};

/// The last byte is the version of the format.
const MAGIC: &[u8; 4] = b"IKE\x01";
const SALT_BYTES: usize = 32;
/// The magic bytes, the key's ID and the salt.
pub const HEADER_BYTES: usize = MAGIC.len() + size_of::<KeyId>() + SALT_BYTES;
const TAG_BYTES: usize = 16;
const PLAIN_BYTES: usize = 64 << 10;
const FRAME_BYTES: usize = HEADER_BYTES + PLAIN_BYTES + TAG_BYTES;

/// Why an object cannot be encrypted or decrypted. Each continues a sentence about the object.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum EncryptionError {
    /// It says nothing about the object's integrity.
    #[error("needs the encryption key {0}, which is not in the credentials")]
    MissingKey(KeyId),
    /// It is plain, or something else.
    #[error("is not encrypted in a format that this version knows")]
    Foreign,
    /// A frame does not authenticate.
    #[error("was altered, truncated or replaced by another object")]
    Altered,
    /// It is authentic, but does not have the requested range.
    #[error("is too short")]
    Short,
}

impl EncryptionError {
    /// A missing key is never damage, which would lead to deletions.
    pub(crate) fn of(self, name: &str) -> RemoteError {
        let fault = match self {
            Self::MissingKey(_) => RemoteFault::Credentials,
            Self::Foreign | Self::Altered | Self::Short => RemoteFault::Corrupt,
        };
        RemoteError::new(fault, format!("{name} {self}"))
    }
}

/// The size of an object's plaintext.
pub fn plain_bytes(stored_bytes: u64) -> u64 {
    let frames = stored_bytes.div_ceil(FRAME_BYTES as u64);
    stored_bytes.saturating_sub(frames * (HEADER_BYTES + TAG_BYTES) as u64)
}

/// The frames with a range of the plaintext. The object may end within the last one.
pub(crate) fn stored_range(plain: &Range<u64>) -> Range<u64> {
    let (size, frame) = (PLAIN_BYTES as u64, FRAME_BYTES as u64);
    plain.start / size * frame..plain.end.div_ceil(size).saturating_mul(frame)
}

/// The key that a frame names. Only decrypting the frame authenticates it.
///
/// # Errors
/// The bytes do not begin with a header.
pub fn key_of(frame: &[u8]) -> Result<KeyId, EncryptionError> {
    let fields = frame.get(..HEADER_BYTES).and_then(|header| header.strip_prefix(MAGIC));
    fields.and_then(<[u8]>::first_chunk).map(|id| KeyId(*id)).ok_or(EncryptionError::Foreign)
}

/// The frame's number in 11 bytes, and whether it is the last.
fn nonce(number: u64, is_last: bool) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    nonce[3..11].copy_from_slice(&number.to_be_bytes());
    nonce[11] = is_last.into();
    Nonce::assume_unique_for_key(nonce)
}

/// A `name` is the remote's prefix, a slash and the object's name.
impl Keyring {
    pub(crate) fn encrypt(
        &self,
        key: KeyId,
        name: &str,
        plain: &[u8],
    ) -> Result<Bytes, EncryptionError> {
        let mut salt = [0; SALT_BYTES];
        SystemEntropy.fill(&mut salt);
        self.encrypt_with(key, &salt, name, plain)
    }

    /// A salt must never be used twice.
    fn encrypt_with(
        &self,
        key: KeyId,
        salt: &[u8; SALT_BYTES],
        name: &str,
        plain: &[u8],
    ) -> Result<Bytes, EncryptionError> {
        let header = [&MAGIC[..], &key.0, salt].concat();
        let cipher = self.cipher(&header, name)?;
        let frames = plain.len().div_ceil(PLAIN_BYTES).max(1);
        let mut stored = Vec::with_capacity(plain.len() + frames * (HEADER_BYTES + TAG_BYTES));
        for number in 0..frames {
            stored.extend_from_slice(&header);
            let (at, rest) = (stored.len(), &plain[number * PLAIN_BYTES..]);
            stored.extend_from_slice(&rest[..rest.len().min(PLAIN_BYTES)]);
            let nonce = nonce(number as u64, number + 1 == frames);
            let tag =
                cipher.seal_in_place_separate_tag(nonce, Aad::from(&header), &mut stored[at..]);
            stored.extend_from_slice(tag.expect("GCM can encrypt 64 KiB").as_ref());
        }
        Ok(stored.into())
    }

    /// The plaintext of a whole object.
    ///
    /// # Errors
    /// See [`EncryptionError`].
    pub fn decrypt(&self, name: &str, stored: Bytes) -> Result<Bytes, EncryptionError> {
        let stored_bytes = stored.len() as u64;
        self.decrypt_range(name, stored.into(), stored_bytes, 0..plain_bytes(stored_bytes))
    }

    /// A range of the plaintext, from the [`stored_range`] of an object of `stored_bytes`. It decrypts in place.
    pub(crate) fn decrypt_range(
        &self,
        name: &str,
        mut frames: BytesMut,
        stored_bytes: u64,
        plain: Range<u64>,
    ) -> Result<Bytes, EncryptionError> {
        // The first frame's key opens all, so frames of another upload fail.
        let cipher = self.cipher(&frames, name)?;
        // A cut that leaves a last frame without content would hide that frame from every range.
        let last_bytes = (stored_bytes % FRAME_BYTES as u64) as usize;
        if stored_bytes > FRAME_BYTES as u64 && (1..=HEADER_BYTES + TAG_BYTES).contains(&last_bytes)
        {
            return Err(EncryptionError::Altered);
        }
        let (first, mut written) = (plain.start / PLAIN_BYTES as u64, 0);
        for (number, start) in (first..).zip((0..frames.len()).step_by(FRAME_BYTES)) {
            let end = frames.len().min(start + FRAME_BYTES);
            let header: [u8; HEADER_BYTES] =
                *frames[start..end].first_chunk().ok_or(EncryptionError::Altered)?;
            let nonce = nonce(number, number + 1 == stored_bytes.div_ceil(FRAME_BYTES as u64));
            let (buffer, ciphertext) =
                (&mut frames[written..end], start + HEADER_BYTES - written..);
            let opened = cipher.open_within(nonce, Aad::from(header), buffer, ciphertext);
            written += opened.map_err(|_| EncryptionError::Altered)?.len();
        }
        let start = (plain.start % PLAIN_BYTES as u64) as usize;
        let end = start.saturating_add((plain.end - plain.start) as usize);
        if end > written {
            return Err(EncryptionError::Short);
        }
        Ok(frames.freeze().slice(start..end))
    }

    /// The cipher of the upload that a frame belongs to.
    fn cipher(&self, frame: &[u8], name: &str) -> Result<LessSafeKey, EncryptionError> {
        let key = key_of(frame)?;
        let salt = &frame[HEADER_BYTES - SALT_BYTES..HEADER_BYTES];
        self.derive(key, salt, name).ok_or(EncryptionError::MissingKey(key))
    }
}
