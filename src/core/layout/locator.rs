//! Which parts have which blocks, as far as a master has read their lists.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;

use crate::id::{Cid, ParsedCid};
use crate::layout::{LayoutId, Layouts};
use crate::ops::PartPlace;
use crate::remote::locator::BlockKey;

const PURGED_AT_ONCE: usize = 16_384;

/// See the module. An entry has 28 bytes.
#[derive(Default, Debug)]
pub struct Locator {
    blocks: BTreeSet<(BlockKey, PartPlace)>,
    /// The lists of the groups that are known, by the number that their places have.
    groups: BTreeMap<u32, Vec<Cid>>,
    /// Those of them whose first part has only leaves.
    leaves: BTreeSet<u32>,
    /// The first list of each of them, with the group's number until its lists have been read.
    known: BTreeMap<Cid, Option<u32>>,
    last: u32,
    has_ended_groups: bool,
    /// Where the current purge goes on.
    purged: Option<Bound<(BlockKey, PartPlace)>>,
    /// How many groups of each layout have been looked at, and how many it had dropped then.
    seen: BTreeMap<LayoutId, (usize, u64)>,
    /// The groups whose lists have yet to be read.
    pub unread: VecDeque<u32>,
}

impl Locator {
    /// Queues new groups, and unread ones that a layout has made again, since their lists may have been lost until then.
    /// It forgets those that are no longer pinned, and leaves their entries to [`Locator::purge`].
    pub fn follow(&mut self, layouts: &Layouts, is_pinned: impl Fn(&Cid) -> bool) {
        let (before, groups) = (self.seen.len(), self.groups.len());
        self.seen.retain(|id, _| layouts.get(*id).is_some());
        if self.seen.len() < before {
            self.known.retain(|first, _| is_pinned(first));
            self.groups.retain(|_, lists| self.known.contains_key(&lists[0]));
            self.leaves.retain(|group| self.groups.contains_key(group));
            self.has_ended_groups |= self.groups.len() < groups;
            self.unread.retain(|group| self.groups.contains_key(group));
        }
        for (id, layout) in layouts.iter() {
            let (seen, dropped) =
                self.seen.insert(id, (layout.groups.len(), layout.dropped)).unwrap_or_default();
            let seen = seen.saturating_sub(layout.dropped.saturating_sub(dropped) as usize);
            for lists in layout.groups.iter().skip(seen) {
                if let Some(first) = lists.first().filter(|it| self.known.get(*it) != Some(&None)) {
                    self.last += 1;
                    if let Some(Some(unread)) = self.known.insert(first.clone(), Some(self.last)) {
                        self.groups.remove(&unread);
                    }
                    self.groups.insert(self.last, lists.clone());
                    self.unread.push_back(self.last);
                }
            }
        }
    }

    /// Looks through a slice of the entries for those of ended groups. Returns whether there is more to do.
    pub fn purge(&mut self) -> bool {
        let begin = || std::mem::take(&mut self.has_ended_groups).then_some(Bound::Unbounded);
        let Some(from) = self.purged.take().or_else(begin) else { return false };
        let slice = Vec::from_iter(
            self.blocks.range((from, Bound::Unbounded)).take(PURGED_AT_ONCE).copied(),
        );
        for ended in slice.iter().filter(|(_, place)| !self.groups.contains_key(&place.0)) {
            self.blocks.remove(ended);
        }
        self.purged = slice.last().copied().map(Bound::Excluded);
        true
    }

    #[cfg(test)]
    pub(crate) fn entries(&self) -> usize {
        self.blocks.len()
    }

    pub fn lists(&self, group: u32) -> Option<&[Cid]> {
        self.groups.get(&group).map(Vec::as_slice)
    }

    pub fn note_read(&mut self, group: u32) {
        if let Some(lists) = self.groups.get(&group) {
            self.known.insert(lists[0].clone(), None);
        }
    }

    /// For a manifest, whose blocks are no content. Its end then causes no purge.
    pub fn ignore(&mut self, group: u32) {
        self.groups.remove(&group);
    }

    pub fn note_only_leaves(&mut self, group: u32) {
        self.leaves.insert(group);
    }

    pub fn has_only_leaves(&self, group: u32) -> bool {
        self.leaves.contains(&group)
    }

    pub fn insert(&mut self, blocks: impl IntoIterator<Item = (BlockKey, PartPlace)>) {
        self.blocks.extend(blocks.into_iter().filter(|(_, it)| self.groups.contains_key(&it.0)));
    }

    /// The places of a block, the newest first.
    pub fn find(&self, cid: &ParsedCid) -> impl Iterator<Item = PartPlace> {
        let key = BlockKey::of(cid);
        let range = (key, PartPlace(0, 0, 0))..=(key, PartPlace(u32::MAX, u8::MAX, u32::MAX));
        self.blocks
            .range(range)
            .rev()
            .map(|(_, place)| *place)
            .filter(|it| self.groups.contains_key(&it.0))
    }
}
