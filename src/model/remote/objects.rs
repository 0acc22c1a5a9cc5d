//! The objects on a remote, and their names below its prefix.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::KeyId;
use crate::id::Cid;

/// The directory of the packs.
pub const PACKS: &str = "packs";
/// The directory of the backups of the cluster state.
pub const BACKUPS: &str = "backups";
const INDEXES: &str = "indexes";

/// A pack's random number. It is never reused, so a late deletion cannot hit a newer pack with the same content.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, JsonSchema,
)]
#[serde(transparent)]
pub struct PackId(pub u64);

impl fmt::Display for PackId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl PackId {
    /// The name of the pack. Names sort like the numbers.
    pub fn pack_name(self) -> String {
        format!("{PACKS}/{self}.car")
    }

    /// The name of its index.
    pub fn index_name(self) -> String {
        format!("{INDEXES}/{self}.idx")
    }

    /// The pack that has this name.
    pub fn from_name(name: &str) -> Option<Self> {
        let digits = name.strip_prefix(PACKS)?.strip_prefix('/')?.strip_suffix(".car")?;
        u64::from_str_radix(digits, 16).ok().map(Self).filter(|id| id.pack_name() == name)
    }
}

/// The name of a backup that was taken at this cluster time. Names sort by time.
pub fn backup_name(at_ms: u64) -> String {
    format!("{BACKUPS}/{at_ms:016}.backup")
}

/// The time of the backup that has this name.
pub fn backup_time_ms(name: &str) -> Option<u64> {
    let digits = name.strip_prefix(BACKUPS)?.strip_prefix('/')?.strip_suffix(".backup")?;
    digits.parse().ok().filter(|at_ms| backup_name(*at_ms) == name)
}

/// What it takes to read an object besides its name: its address on Storacha, or its key on an encrypted remote.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct Blob {
    /// Storacha: the SHA2-256 of its bytes.
    pub digest: [u8; 32],
    /// Storacha: where it can be read, or empty until it is stored. Encrypted remote: the ID of its key.
    pub url: String,
}

impl Blob {
    /// That of an object which this key encrypts.
    pub fn encrypted(key: KeyId) -> Self {
        Self { digest: [0; 32], url: key.to_string() }
    }

    /// The key, if it is of an encrypted object.
    pub fn key(&self) -> Option<KeyId> {
        self.url.parse().ok()
    }
}

/// An object on a remote.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct RemoteObject {
    /// Its name below the remote's prefix.
    pub name: String,
    /// Only for Storacha, and for the packs and indexes of an encrypted remote.
    pub blob: Option<Blob>,
}

impl RemoteObject {
    /// An object that its name identifies.
    pub fn named(name: String) -> Self {
        Self { name, blob: None }
    }

    /// The key that the catalog records for it.
    pub fn key(&self) -> Option<KeyId> {
        self.blob.as_ref()?.key()
    }
}

/// The directory of the markers.
pub const MARKERS: &str = "files";

/// A root of mutable files. The name of a small object records it; the greatest one is the newest.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug)]
pub struct Marker {
    /// The key of its owner's row.
    pub namespace: String,
    /// The cluster's epoch, because revisions repeat after a restore.
    pub epoch: u64,
    /// The root's number in the namespace.
    pub revision: u64,
    /// The root directory.
    pub root: Cid,
}

impl Marker {
    /// The name of its object.
    pub fn name(&self) -> String {
        let Self { namespace, epoch, revision, root } = self;
        format!("{MARKERS}/{namespace}.{epoch}.{revision}.{root}")
    }

    /// The marker that has this name.
    pub fn from_name(name: &str) -> Option<Self> {
        let mut parts = name.strip_prefix(MARKERS)?.strip_prefix('/')?.splitn(4, '.');
        Some(Self {
            namespace: parts.next()?.to_owned(),
            epoch: parts.next()?.parse().ok()?,
            revision: parts.next()?.parse().ok()?,
            root: parts.next()?.parse().ok()?,
        })
    }
}
