//! The pins of the state, by root and by number.
//!
//! Each pin has a small number for as long as it is there; whatever else speaks of many pins holds these
//! numbers. They are no part of the state: masters that read it from a checkpoint give out others.

use std::iter;
use std::ops::{Bound, Index};

use roaring::RoaringBitmap;

use crate::cow::{CowMap, CowVec};
use crate::id::Cid;
use crate::pin::SharedPin;

/// A pin's number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Slot(pub(super) u32);

/// How a root begins. Its order is that of the roots, as far as it tells them apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Start(u128);

impl Start {
    fn of(root: &[u8]) -> Self {
        let mut start = [0; 16];
        let len = root.len().min(start.len());
        start[..len].copy_from_slice(&root[..len]);
        Self(u128::from_be_bytes(start))
    }
}

/// Pins in the order of their roots. A million of them are searched all the time, so the tree holds how
/// they begin and not whole roots: a third of the memory, and compared as numbers. A clone is cheap.
#[derive(Clone, Default, Debug)]
pub struct Pins {
    slots: CowVec<Option<SharedPin>>,
    free: Vec<u32>,
    /// One of the pins that begin so; nearly always the only one.
    starts: CowMap<Start, Slot>,
    /// The others that begin so. Twelve bytes of two hashes are equal only if somebody has worked for it.
    twins: CowMap<Cid, Slot>,
}

impl Pins {
    /// How many there are.
    pub fn len(&self) -> usize {
        self.starts.len() + self.twins.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.starts.is_empty() && self.twins.is_empty()
    }

    /// The pin of a root.
    pub fn get(&self, cid: &Cid) -> Option<&SharedPin> {
        self.at(self.slot(cid)?)
    }

    /// Whether a root is pinned.
    pub fn contains_key(&self, cid: &Cid) -> bool {
        self.slot(cid).is_some()
    }

    /// All pins by root.
    pub fn iter(&self) -> impl Iterator<Item = (Cid, &SharedPin)> {
        self.values().map(|pin| (pin.cid(), pin))
    }

    /// All roots.
    pub fn keys(&self) -> impl Iterator<Item = Cid> {
        self.values().map(SharedPin::cid)
    }

    /// All pins in the order of their roots.
    pub fn values(&self) -> impl Iterator<Item = &SharedPin> {
        self.after(None)
    }

    /// All pins behind a root, in the order of their roots.
    pub fn after(&self, root: Option<&Cid>) -> impl Iterator<Item = &SharedPin> {
        self.slots_after(root).filter_map(|slot| self.at(slot))
    }

    /// [`Pins::after`] for the pins with these numbers.
    pub(super) fn some_after(
        &self,
        slots: &RoaringBitmap,
        root: Option<&Cid>,
    ) -> impl Iterator<Item = &SharedPin> {
        // Sorting a few costs less than passing all the others.
        let (mut few, are_few) = (Vec::new(), slots.len() < self.len() as u64 / 256);
        if are_few {
            few.extend(slots.iter().filter_map(|slot| self.at(Slot(slot))));
            few.retain(|pin| Some(pin.root()) > root.map(Cid::as_bytes));
            few.sort_unstable_by_key(|pin| pin.root());
        }
        let many = (!are_few).then(|| self.slots_after(root)).into_iter().flatten();
        many.filter(|slot| slots.contains(slot.0)).filter_map(|slot| self.at(slot)).chain(few)
    }

    /// The numbers of the pins behind a root. It reads hardly any of them.
    pub(super) fn slots_after(&self, root: Option<&Cid>) -> impl Iterator<Item = Slot> {
        let root_of = |slot: &Slot| self.at(*slot).map(SharedPin::root);
        let from =
            root.map_or(Bound::Unbounded, |root| Bound::Included(Start::of(root.as_bytes())));
        let starts = self.starts.range((from, Bound::Unbounded)).map(|(_, slot)| *slot);
        let mut starts =
            starts.skip_while(move |slot| root_of(slot) <= root.map(Cid::as_bytes)).peekable();
        let from = root.map_or(Bound::Unbounded, Bound::Excluded);
        let mut twins =
            self.twins.range((from, Bound::Unbounded)).map(|(_, slot)| *slot).peekable();
        iter::from_fn(move || match (starts.peek(), twins.peek()) {
            (Some(start), Some(twin)) if root_of(twin) < root_of(start) => twins.next(),
            (Some(_), _) => starts.next(),
            (None, _) => twins.next(),
        })
    }

    /// The number of a root's pin.
    pub(super) fn slot(&self, cid: &Cid) -> Option<Slot> {
        let slot = self.starts.get(&Start::of(cid.as_bytes())).copied();
        let is_it = |slot: &Slot| self.is_at(*slot, cid.as_bytes());
        slot.filter(is_it).or_else(|| self.twins.get(cid).copied())
    }

    /// The pin with this number.
    pub(super) fn at(&self, slot: Slot) -> Option<&SharedPin> {
        self.slots.get(slot.0)?.as_ref()
    }

    fn is_at(&self, slot: Slot, root: &[u8]) -> bool {
        self.at(slot).is_some_and(|pin| pin.root() == root)
    }

    /// Puts a pin in the place of the one with its root, which is returned, or in a new one.
    pub(crate) fn insert(&mut self, pin: SharedPin) -> (Slot, Option<SharedPin>) {
        let start = Start::of(pin.root());
        let first = self.starts.get(&start).copied();
        let known = match first {
            Some(slot) if self.is_at(slot, pin.root()) => Some(slot),
            _ if self.twins.is_empty() => None,
            _ => self.twins.get(&pin.cid()).copied(),
        };
        let slot = known.unwrap_or_else(|| {
            let len = u32::try_from(self.len()).expect("no memory holds four billion pins");
            let slot = Slot(self.free.pop().unwrap_or(len));
            match first {
                None => self.starts.insert(start, slot),
                Some(_) => self.twins.insert(pin.cid(), slot),
            };
            slot
        });
        (slot, self.slots.get_mut(slot.0).replace(pin))
    }

    /// Takes a pin out.
    pub(crate) fn remove(&mut self, cid: &Cid) -> Option<(Slot, SharedPin)> {
        let slot = self.slot(cid)?;
        if self.twins.remove(cid).is_none() {
            self.starts.remove(&Start::of(cid.as_bytes()));
        }
        self.free.push(slot.0);
        Some((slot, self.slots.get_mut(slot.0).take()?))
    }
}

impl Index<&Cid> for Pins {
    type Output = SharedPin;

    /// # Panics
    /// If the root is not pinned.
    fn index(&self, cid: &Cid) -> &SharedPin {
        self.get(cid).expect("the caller knows that the root is pinned")
    }
}

#[cfg(test)]
mod tests;
