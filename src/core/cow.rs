//! Copy-on-write collections, which make a snapshot of a large state cheap.
//!
//! A clone shares all chunks with its original. Whichever changes a chunk first copies that one.

use std::collections::BTreeMap;
use std::ops::{Bound, Index, RangeBounds};
use std::sync::Arc;

#[cfg(test)]
mod tests;

const CHUNK_LEN: usize = 512;

/// An array that grows with default values.
#[derive(Clone, Debug, Default)]
pub(crate) struct CowVec<T>(Vec<Arc<[T; CHUNK_LEN]>>);

impl<T: Clone + Default> CowVec<T> {
    pub(crate) fn get(&self, at: u32) -> Option<&T> {
        Some(&self.0.get(at as usize / CHUNK_LEN)?[at as usize % CHUNK_LEN])
    }

    pub(crate) fn get_mut(&mut self, at: u32) -> &mut T {
        let chunk = at as usize / CHUNK_LEN;
        while self.0.len() <= chunk {
            self.0.push(Arc::new(std::array::from_fn(|_| T::default())));
        }
        &mut Arc::make_mut(&mut self.0[chunk])[at as usize % CHUNK_LEN]
    }

    pub(crate) fn fill(&mut self, value: &T) {
        self.0.fill(Arc::new(std::array::from_fn(|_| value.clone())));
    }
}

/// An ordered map. Its methods are those of [`BTreeMap`].
#[derive(Clone, Debug)]
pub struct CowMap<K, V> {
    /// The lower bound of each chunk after the first.
    bounds: Vec<K>,
    /// At least one.
    chunks: Vec<Arc<BTreeMap<K, V>>>,
    len: usize,
}

impl<K, V> Default for CowMap<K, V> {
    fn default() -> Self {
        Self { bounds: Vec::new(), chunks: vec![Arc::default()], len: 0 }
    }
}

impl<K: Ord + Clone, V: Clone> CowMap<K, V> {
    fn chunk_of(&self, key: &K) -> usize {
        self.bounds.partition_point(|bound| bound <= key)
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn get(&self, key: &K) -> Option<&V> {
        self.chunks[self.chunk_of(key)].get(key)
    }

    pub fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.chunks.iter().flat_map(|chunk| chunk.iter())
    }

    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    pub fn range<R: RangeBounds<K> + Clone>(
        &self,
        range: R,
    ) -> impl Iterator<Item = (&K, &V)> + Clone {
        let chunk_of = |bound: Bound<&K>, unbounded| match bound {
            Bound::Included(key) | Bound::Excluded(key) => self.chunk_of(key),
            Bound::Unbounded => unbounded,
        };
        let chunks =
            chunk_of(range.start_bound(), 0)..=chunk_of(range.end_bound(), self.bounds.len());
        self.chunks[chunks].iter().flat_map(move |chunk| chunk.range(range.clone()))
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let at = self.chunk_of(key);
        self.chunks[at].get(key)?;
        Arc::make_mut(&mut self.chunks[at]).get_mut(key)
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.chunks.iter_mut().flat_map(|chunk| Arc::make_mut(chunk).values_mut())
    }

    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let at = self.chunk_of(&key);
        let chunk = Arc::make_mut(&mut self.chunks[at]);
        let old = chunk.insert(key, value);
        self.len += usize::from(old.is_none());
        if chunk.len() > 2 * CHUNK_LEN
            && let Some(middle) = chunk.keys().nth(CHUNK_LEN).cloned()
        {
            let upper = Arc::new(chunk.split_off(&middle));
            self.chunks.insert(at + 1, upper);
            self.bounds.insert(at, middle);
        }
        old
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let at = self.chunk_of(key);
        self.chunks[at].get(key)?;
        let old = Arc::make_mut(&mut self.chunks[at]).remove(key);
        self.len -= 1;
        if at > 0 && self.chunks[at].is_empty() {
            self.chunks.remove(at);
            self.bounds.remove(at - 1);
        }
        old
    }
}

impl<K: Ord + Clone, V: Clone> Extend<(K, V)> for CowMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, items: I) {
        items.into_iter().for_each(|(key, value)| drop(self.insert(key, value)));
    }
}

impl<K: Ord + Clone, V: Clone> Index<&K> for CowMap<K, V> {
    type Output = V;

    fn index(&self, key: &K) -> &V {
        &self.chunks[self.chunk_of(key)][key]
    }
}

impl<K: Ord + Clone, V: Clone + PartialEq> PartialEq for CowMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<K: Ord + Clone, V: Clone + Eq> Eq for CowMap<K, V> {}
