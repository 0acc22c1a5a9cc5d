//! Encryption keys as the credentials have them, and the keys that are derived from them.

use ipfs_kit_actors::ports::Entropy;
use ipfs_kit_adapters::entropy::SystemEntropy;
use ipfs_kit_core::remote::{KeyId, RemoteError, RemoteFault};
use ring::aead::{AES_256_GCM, LessSafeKey};
use ring::{hkdf, hmac};

use crate::credentials::{Credentials, ENCRYPTION_KEY};

const KEYS_MAX: usize = 64;

type Secret = [u8; 32];

/// The encryption keys of one remote. It has no `Debug`, so that no log can show them.
#[derive(Clone, Default)]
pub struct Keyring(Vec<(KeyId, Secret)>);

fn id_of(secret: &Secret) -> KeyId {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), b"ipfs-kit-key-id-1");
    KeyId(std::array::from_fn(|at| tag.as_ref()[at]))
}

/// A new random key as `ID-SECRET`, and its ID.
pub fn generate_key() -> (String, KeyId) {
    let mut secret = Secret::default();
    SystemEntropy.fill(&mut secret);
    let id = id_of(&secret);
    (format!("{id}-{}", hex::encode(secret)), id)
}

/// The ID doubles as a checksum, so a mistyped key is not taken for another one.
fn parse(text: &str) -> Option<(KeyId, Secret)> {
    let (id, secret) = text.split_once('-')?;
    let (id, secret) = (id.parse().ok()?, hex::FromHex::from_hex(secret).ok()?);
    (id == id_of(&secret)).then_some((id, secret))
}

impl Keyring {
    /// The keys in a remote's credentials, which may be none.
    ///
    /// # Errors
    /// A key is malformed, or there are too many. The error repeats none.
    pub fn of(credentials: &Credentials) -> Result<Self, RemoteError> {
        let invalid = |reason: String| RemoteError::new(RemoteFault::Credentials, reason);
        let texts =
            credentials.get(ENCRYPTION_KEY).unwrap_or_default().split([',', ' ', '\t', '\n']);
        let texts = texts.filter(|text| !text.is_empty());
        if texts.clone().count() > KEYS_MAX {
            return Err(invalid(format!(
                "the credentials have more than {KEYS_MAX} encryption keys"
            )));
        }
        let key = |(number, text): (u32, &str)| {
            parse(text).ok_or_else(|| {
                invalid(format!(
                    "{ENCRYPTION_KEY} number {number} is mistyped or incomplete; a key is generated, and has 16 \
                     hexadecimal digits, '-' and 64 more"
                ))
            })
        };
        (1..).zip(texts).map(key).collect::<Result<_, _>>().map(Self)
    }

    /// Their IDs, in the order of the credentials.
    pub fn ids(&self) -> Vec<KeyId> {
        self.0.iter().map(|(id, _)| *id).collect()
    }

    /// The key of one upload. It depends on the name, so an object cannot pass for another.
    pub(super) fn derive(&self, key: KeyId, salt: &[u8], name: &str) -> Option<LessSafeKey> {
        let (_, secret) = self.0.iter().find(|(id, _)| *id == key)?;
        let extracted = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(secret);
        let info = [b"ipfs-kit-object-1:", name.as_bytes()];
        let expanded = extracted.expand(&info, &AES_256_GCM).expect("HKDF can derive 32 bytes");
        Some(LessSafeKey::new(expanded.into()))
    }
}
