//! Writes and reads the objects of an encrypted remote. No request stores or returns plain bytes.

use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use ipfs_kit_core::remote::objects::RemoteObject;
use ipfs_kit_core::remote::{KeyId, RemoteError, RemoteFault};

use crate::encryption::{EncryptionError, Keyring};
use crate::http::aborted;

/// The keys of one remote. The work runs on blocking threads, because a pack takes milliseconds.
pub(super) struct Encrypted {
    keys: Arc<Keyring>,
    current: KeyId,
    prefix: String,
}

impl Encrypted {
    /// Fails without the current key, so that such a node does not touch the bucket at all.
    pub(super) fn new(keys: Keyring, current: KeyId, prefix: &str) -> Result<Self, RemoteError> {
        if !keys.ids().contains(&current) {
            return Err(EncryptionError::MissingKey(current).of("it"));
        }
        Ok(Self { keys: Arc::new(keys), current, prefix: prefix.to_owned() })
    }

    /// With the key that the catalog records for the object, or else the current one.
    pub(super) async fn encrypt(
        &self,
        object: &RemoteObject,
        plain: Bytes,
    ) -> Result<Bytes, RemoteError> {
        let key = object.key().unwrap_or(self.current);
        self.run(object, move |keys, name| keys.encrypt(key, name, &plain)).await
    }

    pub(super) async fn decrypt(
        &self,
        object: &RemoteObject,
        (frames, stored_bytes): (BytesMut, u64),
        range: Range<u64>,
    ) -> Result<Bytes, RemoteError> {
        let recorded = object.key();
        let decrypt = move |keys: &Keyring, name: &str| {
            keys.decrypt_range(name, frames, stored_bytes, range).map_err(|error| match error {
                // Or one altered byte in a header would block the repair of its pack.
                EncryptionError::MissingKey(key) if recorded.is_some_and(|it| it != key) => {
                    EncryptionError::Altered
                }
                error => error,
            })
        };
        self.run(object, decrypt).await.map_err(|mut error| {
            if recorded.is_none() && error.fault == RemoteFault::Credentials {
                error.reason += "; if there never was such a key, the object is damaged: move it out of the bucket";
            }
            error
        })
    }

    async fn run(
        &self,
        object: &RemoteObject,
        work: impl FnOnce(&Keyring, &str) -> Result<Bytes, EncryptionError> + Send + 'static,
    ) -> Result<Bytes, RemoteError> {
        let (keys, name) = (Arc::clone(&self.keys), format!("{}/{}", self.prefix, object.name));
        let done =
            tokio::task::spawn_blocking(move || work(&keys, &name)).await.map_err(aborted)?;
        done.map_err(|error| error.of(&object.name))
    }
}
