//! The tracker's entries by root. Each is looked up a dozen times until it is kept, which takes several times as long in
//! a tree.

#[expect(clippy::disallowed_types, reason = "whatever depends on the order gets it sorted")]
type Map = std::collections::HashMap<Cid, Box<Entry>>;

use super::Entry;
use crate::id::Cid;

/// See the module.
#[derive(Default)]
pub(super) struct Entries(Map);

impl Entries {
    pub fn get(&self, cid: &Cid) -> Option<&Entry> {
        self.0.get(cid).map(|entry| &**entry)
    }

    pub fn get_mut(&mut self, cid: &Cid) -> Option<&mut Entry> {
        self.0.get_mut(cid).map(|entry| &mut **entry)
    }

    /// The entry of a root, which is made if there is none.
    pub fn of(&mut self, cid: &Cid, new: impl FnOnce() -> Entry) -> &mut Entry {
        self.0.entry(cid.clone()).or_insert_with(|| Box::new(new()))
    }

    pub fn remove(&mut self, cid: &Cid) {
        self.0.remove(cid);
    }

    pub fn contains(&self, cid: &Cid) -> bool {
        self.0.contains_key(cid)
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// All of them in the order of their roots.
    pub fn sorted(&mut self) -> Vec<(&Cid, &mut Entry)> {
        let entries = self.0.iter_mut().map(|(cid, entry)| (cid, &mut **entry));
        let mut entries: Vec<_> = entries.collect();
        entries.sort_unstable_by_key(|(cid, _)| *cid);
        entries
    }
}
