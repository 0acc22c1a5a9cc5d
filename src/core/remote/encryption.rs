//! What the state knows of an encrypted remote. It never has a key, only IDs.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::KeyId;
use super::catalog::{Catalog, PackState};
use super::objects::{MARKERS, Marker, PackId};
use crate::records::{Records, TableId, Write};

/// A row of [`TableId::REMOTE_ENCRYPTION`], stored as JSON under the remote's prefix.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Encryption {
    /// The ID of the key for new objects.
    pub key_id: [u8; 8],
    /// Random, and the same for every key. It hides namespaces in the names of markers.
    pub name_salt: [u8; 32],
}

impl Encryption {
    /// That of the remote with this prefix, and the revision of its row.
    pub fn find(records: Records<'_>, prefix: &str) -> Option<(Self, u64)> {
        let row = records.get(TableId::REMOTE_ENCRYPTION, prefix)?;
        Some((serde_json::from_slice(&row.value).ok()?, row.revision))
    }

    /// The write that stores or removes a remote's row.
    pub fn write(row: Option<&Self>, prefix: &str, expected: Option<u64>) -> Write {
        let value = row.and_then(|it| serde_json::to_vec(it).ok()).map(Into::into);
        Write { key: prefix.to_owned(), value, expected }
    }

    /// The key for new objects.
    pub fn key(&self) -> KeyId {
        KeyId(self.key_id)
    }

    /// What the names of a namespace's markers begin with.
    pub fn marker_prefix(&self, namespace: &str) -> String {
        let hash = blake3::keyed_hash(&self.name_salt, namespace.as_bytes());
        format!("{MARKERS}/{}.", &hash.to_hex()[..32])
    }

    /// A name that shows neither the owner nor the root. Those of one namespace sort like their markers.
    pub fn marker_name(&self, marker: &Marker) -> String {
        let prefix = self.marker_prefix(&marker.namespace);
        format!("{prefix}{:020}.{:020}", marker.epoch, marker.revision)
    }
}

/// For each key, the number of packs that it encrypts, or whose indexes it does.
pub fn packs_by_key(catalog: &Catalog) -> BTreeMap<KeyId, u64> {
    let mut counts = BTreeMap::new();
    for key in catalog.packs().values().flat_map(|pack| pack.files.keys()) {
        *counts.entry(key).or_default() += 1;
    }
    counts
}

/// The keys that every master must have: the current one, and those of the packs whose indexes a leader loads.
pub fn needed_keys(catalog: &Catalog, current: KeyId) -> BTreeSet<KeyId> {
    let readable = catalog.packs().values().filter(|pack| pack.state.is_readable());
    readable.flat_map(|pack| pack.files.keys()).chain([current]).collect()
}

/// The row that exists once somebody has asked to re-encrypt a remote's packs. Its value is the ID of that key.
pub fn reencryption_row(prefix: &str) -> String {
    format!("{prefix}/reencrypt")
}

/// The packs whose replacement can begin now, so that at most `max` wait for it and new pins do not wait long.
pub fn next_to_reencrypt(records: Records<'_>, catalog: &Catalog, max: usize) -> Vec<PackId> {
    let prefix = &catalog.remote().prefix;
    let asked = records.get(TableId::REMOTE_ENCRYPTION, &reencryption_row(prefix));
    let current = Encryption::find(records, prefix).map(|(it, _)| it.key());
    let key = current.filter(|key| asked.is_some_and(|row| row.value[..] == key.0));
    let Some(key) = key.filter(|_| !catalog.needs_reconcile()) else { return Vec::new() };
    let is_used = |id: &PackId| catalog.used_bytes(*id).is_some();
    let sparse = catalog.packs().iter().filter(|(_, pack)| pack.state == PackState::Sparse);
    let room = max.saturating_sub(sparse.filter(|(id, _)| is_used(id)).count());
    // Unused ones cost nothing, and no new pin may use them again.
    let (used, unused): (Vec<_>, _) = outdated_packs(catalog, key).into_iter().partition(is_used);
    used.into_iter().take(room).chain(unused).collect()
}

/// The packs that need another key than `current`, and are not being replaced already.
pub fn outdated_packs(catalog: &Catalog, current: KeyId) -> Vec<PackId> {
    let stored = catalog.packs().iter().filter(|(_, pack)| pack.state == PackState::Stored);
    let outdated = stored.filter(|(_, pack)| pack.files.keys().any(|key| key != current));
    outdated.map(|(id, _)| *id).collect()
}
