//! The replicated tables: rows by key that masters change by commands, and of which every follower keeps the part that
//! concerns it. One hash over all rows of all tables shows that nothing was missed.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Debug;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::codec;
use crate::id::NodeId;

#[cfg(test)]
mod tests;

/// Rows by key.
pub type Rows<R> = BTreeMap<<R as Row>::Key, R>;

/// What stands in a replicated table.
pub trait Row: Clone + Eq + Debug + Serialize + DeserializeOwned {
    /// By which it is found.
    type Key: Clone + Ord + Debug + Serialize + DeserializeOwned;

    /// Tells rows of different tables apart in the hash. Never changed, and never given to another table.
    const TABLE: u8;

    /// The bytes that are hashed: equal on every node, or the nodes take each other for diverged.
    fn encoded(&self) -> Cow<'_, [u8]>;

    /// Whether a follower of this scope keeps it.
    fn is_in(&self, scope: Scope) -> bool;
}

/// Which rows a follower keeps, of those that not everybody has.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum Scope {
    /// The pins that it is asked to hold.
    Holder(NodeId),
    /// No pins: a leecher follows the members only.
    MembersOnly,
}

/// Sum of all rows' hashes modulo 2^256: order does not matter, and a row is taken out by subtraction.
/// (Multiset hashing by addition: Clarke et al., ASIACRYPT 2003.)
#[derive(Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, Debug)]
pub struct SetHash([u64; 4]);

impl SetHash {
    /// The hash of one row; `None`, the absent row, is zero.
    pub fn of<R: Row>(row: Option<&R>) -> Self {
        let Some(row) = row else { return Self::default() };
        let mut hasher = blake3::Hasher::new();
        let digest = hasher.update(&[R::TABLE]).update(&row.encoded()).finalize();
        let mut words = [0u64; 4];
        for (word, bytes) in words.iter_mut().zip(digest.as_bytes().as_chunks().0) {
            *word = u64::from_le_bytes(*bytes);
        }
        Self(words)
    }

    /// The set with a row's old form replaced by its new one.
    #[must_use]
    pub fn replace(self, old: Self, new: Self) -> Self {
        self.minus(old).plus(new)
    }

    fn plus(self, other: Self) -> Self {
        let mut out = [0u64; 4];
        let mut carry = false;
        for (i, word) in out.iter_mut().enumerate() {
            let (sum, over) = self.0[i].overflowing_add(other.0[i]);
            let (sum, over_carry) = sum.overflowing_add(u64::from(carry));
            *word = sum;
            carry = over || over_carry;
        }
        Self(out)
    }

    fn minus(self, other: Self) -> Self {
        let mut out = [0u64; 4];
        let mut borrow = false;
        for (i, word) in out.iter_mut().enumerate() {
            let (difference, under) = self.0[i].overflowing_sub(other.0[i]);
            let (difference, under_borrow) = difference.overflowing_sub(u64::from(borrow));
            *word = difference;
            borrow = under || under_borrow;
        }
        Self(out)
    }

    /// The first 8 bytes, as shown to people.
    pub fn short(self) -> String {
        hex::encode(self.0[0].to_le_bytes())
    }
}

/// A row that came, changed or went.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(bound = "")]
pub struct Edit<R: Row> {
    /// Which row.
    pub key: R::Key,
    /// Hash of what stood there.
    pub old: SetHash,
    /// What stands there now.
    pub new: Option<R>,
}

impl<R: Row> Edit<R> {
    /// Puts a row in its place, or takes it out, and folds that into the hash; `None` if nothing changes.
    pub fn make(
        rows: &mut Rows<R>,
        hash: &mut SetHash,
        key: R::Key,
        new: Option<R>,
    ) -> Option<Self> {
        let old = rows.get(&key);
        if old == new.as_ref() {
            return None;
        }
        let old = SetHash::of(old);
        match &new {
            Some(row) => rows.insert(key.clone(), row.clone()),
            None => rows.remove(&key),
        };
        let edit = Self { key, old, new };
        *hash = edit.fold(*hash);
        Some(edit)
    }

    /// The set's hash after it.
    pub fn fold(&self, hash: SetHash) -> SetHash {
        hash.replace(self.old, SetHash::of(self.new.as_ref()))
    }

    /// An edit without the row that changes the hash in the same way, for a row that no follower keeps.
    #[must_use]
    pub fn without_row(self) -> Self {
        Self { key: self.key, old: self.old.minus(SetHash::of(self.new.as_ref())), new: None }
    }

    /// Does the same to a follower's rows.
    pub fn follow(&self, rows: &mut Rows<R>, scope: Scope) {
        match &self.new {
            Some(row) if row.is_in(scope) => rows.insert(self.key.clone(), row.clone()),
            _ => rows.remove(&self.key),
        };
    }

    /// No less than its encoded size, without encoding a pin.
    pub fn size_bytes_max(&self) -> usize {
        // Numbers take 9 bytes at most, and lengths, tags and optional ones likewise.
        const NUMBER: usize = 9;
        const HASH: usize = 4 * NUMBER;
        let row = self.new.as_ref().map_or(0, |row| row.encoded().len());
        codec::sealed_len(&self.key) + HASH + 2 * NUMBER + row
    }
}
