//! This node's IPNS keys, and the last record that it signed for each name.
//!
//! Every change is one job on the serial file lane: it reads the state, writes durably, and only then updates memory.
//! Concurrent or cancelled requests therefore never sign two values with one sequence number.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_content::ipns::key::{MAX_KEY_LEN_BYTES, PrivateKey};
use ipfs_kit_content::ipns::{MAX_RECORD_LEN_BYTES, Name, Record, RecordError};
use ipfs_kit_store::disk::{Disk, DiskError, create_dir_durable, join};
use ipfs_kit_store::files::{FileError, read_bounded, read_record, write_atomic, write_record};

use crate::ports::{Executor, WorkDropped, WorkLane, work};
use crate::shared::Shared;

#[cfg(test)]
mod tests;

/// The label of the IPFS swarm's key, which is stored elsewhere.
pub const SELF: &str = "self";
/// Holds `LABEL.key` for each key, in libp2p's protobuf format.
pub const KEYS_DIR: &str = "keys";
/// Holds a file for each name: the lifetime, then the record. It outlives the key, which may be imported again.
const PUBLISHED_DIR: &str = "published";
const MAGIC: [u8; 4] = *b"IKNS";
const VERSION: u16 = 1;
const KEYS_MAX: usize = 256;
const LABEL_LEN_MAX: usize = 160;

/// Why nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum KeystoreError {
    /// The label could not be a file name.
    #[error(
        "a key's name has 1 to {LABEL_LEN_MAX} bytes, no slash or control character, \
         and does not begin with a dot"
    )]
    Label,
    /// The label is [`SELF`].
    #[error("\"self\" is this node's identity, and can't be created, removed or exported")]
    Reserved,
    /// No key has this label.
    #[error("there is no key {0:?}")]
    Unknown(String),
    /// The label is taken, or the same key is stored under this one.
    #[error("the key {0:?} already exists")]
    Exists(String),
    /// The limit on keys is reached.
    #[error("a node has at most {KEYS_MAX} keys")]
    TooMany,
    /// No record could replace the current one.
    #[error("the name's sequence number is at its maximum")]
    SequenceExhausted,
    /// The record can't be encoded.
    #[error("the record can't be signed: {0}")]
    Record(#[from] RecordError),
    /// A file can't be written.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The node is stopping.
    #[error(transparent)]
    Stopping(#[from] WorkDropped),
}

/// The last record that this node signed for a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Published {
    /// The signed record.
    pub encoded: Bytes,
    /// Its fields.
    pub record: Record,
    /// How long it and each renewal are valid, in milliseconds.
    pub lifetime_ms: u64,
}

impl Published {
    /// When half of its lifetime is left, in milliseconds since 1970.
    pub fn renew_at_ms(&self) -> u64 {
        self.record.expires_ms.saturating_sub(self.lifetime_ms / 2)
    }
}

/// See the module; clones share the state.
#[derive(Clone)]
pub struct Keystore {
    disk: Arc<dyn Disk>,
    executor: Arc<dyn Executor>,
    /// By label.
    keys: Shared<BTreeMap<String, PrivateKey>>,
    /// By name, in base36.
    published: Shared<BTreeMap<String, Published>>,
}

fn check_label(label: &str) -> Result<(), KeystoreError> {
    let is_valid = label.len() <= LABEL_LEN_MAX
        && label.starts_with(|first: char| first != '.')
        && !label.contains(|it: char| it == '/' || it.is_control());
    match label {
        SELF => Err(KeystoreError::Reserved),
        _ if is_valid => Ok(()),
        _ => Err(KeystoreError::Label),
    }
}

fn key_path(label: &str) -> String {
    format!("{KEYS_DIR}/{label}.key")
}

fn list(disk: &dyn Disk, dir: &str) -> Result<Vec<String>, DiskError> {
    match disk.list(dir) {
        Err(error) if error.is_not_found() => Ok(Vec::new()),
        listed => Ok(listed?.into_iter().map(|entry| entry.name).collect()),
    }
}

fn load_keys(disk: &dyn Disk) -> Result<BTreeMap<String, PrivateKey>, FileError> {
    let mut keys = BTreeMap::new();
    for file in list(disk, KEYS_DIR)? {
        let path = join(KEYS_DIR, &file);
        if file.ends_with(".key.tmp") {
            // An interrupted write left a secret that no command could remove.
            disk.remove(&path)?;
        } else if let Some(label) = file.strip_suffix(".key").filter(|it| check_label(it).is_ok()) {
            let bytes = read_bounded(disk, &path, MAX_KEY_LEN_BYTES as u64)?.unwrap_or_default();
            let corrupt =
                FileError::Corrupt { path, what: "it is not an Ed25519 or RSA private key" };
            keys.insert(label.to_owned(), PrivateKey::decode(&bytes).map_err(|_| corrupt)?);
        }
    }
    Ok(keys)
}

fn load_published(disk: &dyn Disk) -> Result<BTreeMap<String, Published>, FileError> {
    let decode = |payload: &[u8]| {
        let (lifetime, encoded) = payload.split_first_chunk::<8>()?;
        let (record, lifetime_ms) = (Record::decode(encoded).ok()?, u64::from_le_bytes(*lifetime));
        Some(Published { encoded: Bytes::copy_from_slice(encoded), record, lifetime_ms })
    };
    let mut published = BTreeMap::new();
    for name in list(disk, PUBLISHED_DIR)?.into_iter().filter(|it| Name::parse(it).is_some()) {
        let path = join(PUBLISHED_DIR, &name);
        let file = read_record(disk, &path, MAGIC, 8 + MAX_RECORD_LEN_BYTES as u64)?;
        let last = file.filter(|it| it.version == VERSION).and_then(|it| decode(&it.payload));
        let corrupt = FileError::Corrupt { path, what: "it is not a published IPNS record" };
        published.insert(name, last.ok_or(corrupt)?);
    }
    Ok(published)
}

impl Keystore {
    /// Reads the files; `own` becomes the key [`SELF`].
    ///
    /// # Errors
    /// A file is damaged. Skipping it would lose a key, or let a sequence number go back.
    pub fn open(
        disk: Arc<dyn Disk>,
        executor: Arc<dyn Executor>,
        own: Option<PrivateKey>,
    ) -> Result<Self, FileError> {
        let mut keys = load_keys(&*disk)?;
        keys.extend(own.map(|key| (SELF.to_owned(), key)));
        let published = Shared::new(load_published(&*disk)?);
        Ok(Self { disk, executor, keys: Shared::new(keys), published })
    }

    /// Every key's label and name, sorted by label.
    pub fn list(&self) -> Vec<(String, Name)> {
        self.keys.read(|keys| keys.iter().map(|(label, key)| (label.clone(), key.name())).collect())
    }

    /// A key for signing.
    pub fn key(&self, label: &str) -> Result<PrivateKey, KeystoreError> {
        let unknown = || KeystoreError::Unknown(label.chars().take(LABEL_LEN_MAX).collect());
        self.keys.read(|keys| keys.get(label).cloned()).ok_or_else(unknown)
    }

    /// A key that may leave the node, which is any but [`SELF`].
    pub fn exportable(&self, label: &str) -> Result<PrivateKey, KeystoreError> {
        check_label(label)?;
        self.key(label)
    }

    /// The last record of a name whose key this node has.
    pub fn published(&self, name: &Name) -> Option<Published> {
        let has_key = self.keys.read(|keys| keys.values().any(|key| key.name() == *name));
        if has_key { self.last(name) } else { None }
    }

    /// Stores a new key; durable on return.
    pub async fn add(&self, label: String, key: PrivateKey) -> Result<(), KeystoreError> {
        check_label(&label)?;
        self.change(move |store| {
            let stored = store.list();
            if let Some((other, _)) = stored.iter().find(|it| it.0 == label || it.1 == key.name()) {
                return Err(KeystoreError::Exists(other.clone()));
            }
            if stored.iter().filter(|it| it.0 != SELF).count() >= KEYS_MAX {
                return Err(KeystoreError::TooMany);
            }
            create_dir_durable(&*store.disk, KEYS_DIR)?;
            write_atomic(&*store.disk, &key_path(&label), &key.to_protobuf())?;
            store.keys.write(|keys| keys.insert(label, key));
            Ok(())
        })
        .await
    }

    /// Deletes a key and returns its name; durable on return.
    pub async fn remove(&self, label: String) -> Result<Name, KeystoreError> {
        check_label(&label)?;
        self.change(move |store| {
            let name = store.key(&label)?.name();
            match store.disk.remove(&key_path(&label)) {
                // An earlier attempt failed at the sync.
                Err(error) if error.is_not_found() => {}
                removed => removed?,
            }
            store.disk.sync_dir(KEYS_DIR)?;
            store.keys.write(|keys| keys.remove(&label));
            Ok(name)
        })
        .await
    }

    /// Gives a key another label, and returns its name and whether a key was replaced; durable on return.
    pub async fn rename(
        &self,
        from: String,
        to: String,
        may_replace: bool,
    ) -> Result<(Name, bool), KeystoreError> {
        check_label(&from)?;
        check_label(&to)?;
        self.change(move |store| {
            let key = store.key(&from)?;
            let (name, replaces) = (key.name(), from != to && store.key(&to).is_ok());
            if replaces && !may_replace {
                return Err(KeystoreError::Exists(to));
            }
            if from != to {
                store.disk.rename(&key_path(&from), &key_path(&to))?;
                // Before the sync, so that memory matches the files even if that fails.
                store.keys.write(|keys| {
                    keys.remove(&from);
                    keys.insert(to, key);
                });
            }
            store.disk.sync_dir(KEYS_DIR)?;
            Ok((name, replaces))
        })
        .await
    }

    /// Signs and saves `record`. Its sequence number is raised above this node's last one and above `seen`, the
    /// highest that is known from elsewhere.
    pub async fn publish(
        &self,
        key: PrivateKey,
        mut record: Record,
        lifetime_ms: u64,
        seen: Option<u64>,
    ) -> Result<Published, KeystoreError> {
        self.change(move |store| {
            let last = store.last(&key.name()).map(|last| last.record.sequence);
            if let Some(highest) = last.max(seen) {
                record.sequence = highest.checked_add(1).ok_or(KeystoreError::SequenceExhausted)?;
            }
            store.save(&key, record, lifetime_ms)
        })
        .await
    }

    /// The record to republish, with a later expiry if one is due; `None` if the key has published nothing.
    ///
    /// If `seen` is newer, another node has published with the same key. Its value is renewed instead, because the
    /// name would otherwise return to this node's old value when that record expires.
    pub async fn renew(
        &self,
        key: PrivateKey,
        seen: Option<Record>,
        now_ms: u64,
    ) -> Result<Option<Published>, KeystoreError> {
        self.change(move |store| {
            let Some(last) = store.last(&key.name()) else { return Ok(None) };
            let newer = seen.filter(|seen| seen.rank() > last.record.rank());
            if newer.is_none() && now_ms < last.renew_at_ms() {
                return Ok(Some(last));
            }
            if newer.as_ref().is_some_and(|newer| newer.value != last.record.value) {
                tracing::warn!(name = %key.name(), "a newer record from elsewhere replaces this node's value");
            }
            let mut record = newer.unwrap_or(last.record);
            record.expires_ms = now_ms.saturating_add(last.lifetime_ms).max(record.expires_ms + 1);
            store.save(&key, record, last.lifetime_ms).map(Some)
        })
        .await
    }

    fn last(&self, name: &Name) -> Option<Published> {
        self.published.read(|published| published.get(&name.to_string()).cloned())
    }

    fn save(
        &self,
        key: &PrivateKey,
        record: Record,
        lifetime_ms: u64,
    ) -> Result<Published, KeystoreError> {
        let (name, encoded) = (key.name().to_string(), key.sign(&record)?);
        let payload = [lifetime_ms.to_le_bytes().as_slice(), encoded.as_slice()].concat();
        create_dir_durable(&*self.disk, PUBLISHED_DIR)?;
        write_record(&*self.disk, &join(PUBLISHED_DIR, &name), MAGIC, VERSION, &payload)?;
        let saved = Published { encoded: encoded.into(), record, lifetime_ms };
        self.published.write(|published| published.insert(name, saved.clone()));
        Ok(saved)
    }

    async fn change<T: Send + 'static>(
        &self,
        job: impl FnOnce(&Self) -> Result<T, KeystoreError> + Send + 'static,
    ) -> Result<T, KeystoreError> {
        let store = self.clone();
        work(&*self.executor, WorkLane::Files, move || job(&store)).await?
    }
}
