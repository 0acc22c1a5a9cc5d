//! The keys that a node announces, by root and by position in the key space.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use super::keyspace::Region;
use crate::id::Cid;

#[cfg(test)]
mod tests;

/// See the module. A key's 64-bit position identifies it.
#[derive(Debug, Default)]
pub struct Keys {
    /// The positions of each root's keys, its own first.
    roots: BTreeMap<Cid, Box<[u64]>>,
    /// Each key, and how many roots have it.
    keys: BTreeMap<u64, (Cid, u32)>,
    fingerprint: u64,
}

impl Keys {
    /// Adds a root, given its distinct keys with its own first, and returns the positions of those that are new.
    pub fn insert(&mut self, root: Cid, keys: Vec<(u64, Cid)>) -> Vec<u64> {
        if self.contains(&root) {
            return Vec::new();
        }
        let positions: Box<[u64]> = keys.iter().map(|(position, _)| *position).collect();
        self.fingerprint = self.fingerprint.wrapping_add(positions.first().copied().unwrap_or(0));
        self.roots.insert(root, positions);
        let mut new = Vec::new();
        for (position, cid) in keys {
            let (_, roots) = self.keys.entry(position).or_insert((cid, 0));
            new.extend((*roots == 0).then_some(position));
            *roots += 1;
        }
        new
    }

    /// Removes a root, and the keys that no other root has.
    pub fn remove(&mut self, root: &Cid) {
        let Some(positions) = self.roots.remove(root) else { return };
        self.fingerprint = self.fingerprint.wrapping_sub(positions.first().copied().unwrap_or(0));
        for position in positions {
            if let Entry::Occupied(mut key) = self.keys.entry(position) {
                key.get_mut().1 -= 1;
                if key.get().1 == 0 {
                    key.remove();
                }
            }
        }
    }

    /// Whether the root is among them.
    pub fn contains(&self, root: &Cid) -> bool {
        self.roots.contains_key(root)
    }

    /// The key at a position.
    pub fn at(&self, position: u64) -> Option<&Cid> {
        self.keys.get(&position).map(|(cid, _)| cid)
    }

    /// The keys in a region.
    pub fn within(&self, region: Region) -> impl Iterator<Item = &Cid> {
        self.keys.range(region.range()).map(|(_, (cid, _))| cid)
    }

    /// The numbers of roots and of keys.
    pub fn counts(&self) -> (usize, usize) {
        (self.roots.len(), self.keys.len())
    }

    /// A number that depends only on the set of roots.
    pub fn fingerprint(&self) -> u64 {
        self.fingerprint
    }
}
