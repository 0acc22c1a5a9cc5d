//! The links that a walk has yet to follow.

use crate::cid::Cid;
use crate::limits::MAX_WALK_FRONTIER;

/// How a [`Frontier`] stores its items.
pub trait Stack: Default {
    /// A link, with whatever the walk needs to know about it.
    type Item;
    /// How many links take about 40 MB.
    const LINKS_MAX: usize;
    /// The number of items.
    fn count(&self) -> usize;
    /// Puts an item on top.
    fn push(&mut self, item: Self::Item);
    /// Takes the top item.
    fn pop(&mut self) -> Option<Self::Item>;
}

impl<T> Stack for Vec<T> {
    type Item = T;
    const LINKS_MAX: usize = MAX_WALK_FRONTIER / 8;

    fn count(&self) -> usize {
        self.len()
    }

    fn push(&mut self, item: T) {
        self.push(item);
    }

    fn pop(&mut self) -> Option<T> {
        self.pop()
    }
}

/// A stack of nodes with their remaining links. Beyond [`Stack::LINKS_MAX`], it drops the links and keeps the nodes.
#[derive(Debug, Default)]
pub struct Frontier<S> {
    parents: S,
    /// For each parent, how many of its last links remain; never 0.
    remaining: Vec<usize>,
    /// Those of the parents that were pushed since the last drop.
    links: S,
}

impl<S: Stack> Frontier<S> {
    /// How many nodes have links left.
    pub fn depth(&self) -> usize {
        self.remaining.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.remaining.is_empty()
    }

    /// Adds a node with all its links. `rest` is what came with it from [`Frontier::pop`].
    pub fn push(&mut self, parent: S::Item, links: Vec<S::Item>, rest: Option<usize>) {
        let count = links.len().min(rest.unwrap_or(usize::MAX));
        if count == 0 {
            return;
        }
        if self.links.count() + count > S::LINKS_MAX {
            self.links = S::default();
        }
        self.parents.push(parent);
        self.remaining.push(count);
        links.into_iter().rev().take(count).for_each(|link| self.links.push(link));
    }

    /// The next link; or a parent that has to be read and pushed again, with the number of its remaining links.
    pub fn pop(&mut self) -> Option<(S::Item, Option<usize>)> {
        match self.pop_link() {
            Some(link) => Some((link, None)),
            None => self.pop_dropped().map(|(parent, rest)| (parent, Some(rest))),
        }
    }

    /// The next link, unless it was dropped.
    pub(super) fn pop_link(&mut self) -> Option<S::Item> {
        let (link, remaining) = (self.links.pop()?, self.remaining.last_mut()?);
        *remaining -= 1;
        if *remaining == 0 {
            self.remaining.pop();
            self.parents.pop();
        }
        Some(link)
    }

    /// Once `pop_link` has nothing: the next parent, and how many of its links remain.
    pub(super) fn pop_dropped(&mut self) -> Option<(S::Item, usize)> {
        self.parents.pop().zip(self.remaining.pop())
    }
}

impl Frontier<CidStack> {
    #[cfg(test)]
    pub(super) fn held_bytes(&self) -> usize {
        self.parents.bytes.len() + size_of_val(&self.remaining[..]) + self.links.bytes.len()
    }
}

/// CIDs on top of each other in one buffer: the bytes of each, then their number.
#[derive(Debug, Default)]
pub(super) struct CidStack {
    bytes: Vec<u8>,
    count: usize,
}

impl CidStack {
    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The first ends on top.
    pub(super) fn push_all(&mut self, cids: &[Cid]) {
        cids.iter().rev().for_each(|cid| self.push(*cid));
    }

    /// The last CID in a buffer, and where it starts.
    fn last(bytes: &[u8]) -> Option<(usize, Cid)> {
        let start = bytes.len().checked_sub(1 + usize::from(*bytes.last()?))?;
        let cid = Cid::read_bytes(&bytes[start..]).expect("only whole cids are pushed");
        Some((start, cid))
    }
}

impl Stack for CidStack {
    type Item = Cid;
    const LINKS_MAX: usize = MAX_WALK_FRONTIER;

    fn count(&self) -> usize {
        self.count
    }

    fn push(&mut self, cid: Cid) {
        let start = self.bytes.len();
        cid.write_bytes(&mut self.bytes).expect("writing to memory cannot fail");
        let len = u8::try_from(self.bytes.len() - start);
        self.bytes.push(len.expect("a cid has at most 128 bytes of digest and four numbers"));
        self.count += 1;
    }

    fn pop(&mut self) -> Option<Cid> {
        let (start, cid) = Self::last(&self.bytes)?;
        self.bytes.truncate(start);
        self.count -= 1;
        Some(cid)
    }
}
