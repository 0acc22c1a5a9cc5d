//! The links that a walk has yet to follow.

use crate::cid::Cid;
use crate::limits::MAX_WALK_FRONTIER;

/// A stack of nodes with their remaining links. Beyond [`MAX_WALK_FRONTIER`], it drops the links and keeps the nodes.
#[derive(Debug, Default)]
pub(super) struct Frontier {
    parents: CidStack,
    /// For each parent, how many of its last links remain; never 0.
    remaining: Vec<usize>,
    /// Those of the parents that were pushed since the last drop.
    links: CidStack,
}

impl Frontier {
    pub(super) fn is_empty(&self) -> bool {
        self.parents.is_empty()
    }

    pub(super) fn push(&mut self, parent: &Cid, links: &[Cid]) {
        if links.is_empty() {
            return;
        }
        if self.links.count + links.len() > MAX_WALK_FRONTIER {
            self.links = CidStack::default();
        }
        self.parents.push(parent);
        self.remaining.push(links.len());
        self.links.push_all(links);
    }

    /// The next link, unless it was dropped.
    pub(super) fn pop(&mut self) -> Option<Cid> {
        let (link, remaining) = (self.links.pop()?, self.remaining.last_mut()?);
        *remaining -= 1;
        if *remaining == 0 {
            self.remaining.pop();
            self.parents.pop();
        }
        Some(link)
    }

    /// Once `pop` has nothing: the next parent, and how many of its links remain.
    pub(super) fn pop_dropped(&mut self) -> Option<(Cid, usize)> {
        self.parents.pop().zip(self.remaining.pop())
    }

    pub(super) fn top(&self, max: usize) -> Vec<Cid> {
        self.links.top(max)
    }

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
        cids.iter().rev().for_each(|cid| self.push(cid));
    }

    fn push(&mut self, cid: &Cid) {
        let start = self.bytes.len();
        cid.write_bytes(&mut self.bytes).expect("writing to memory cannot fail");
        let len = u8::try_from(self.bytes.len() - start);
        self.bytes.push(len.expect("a cid has at most 128 bytes of digest and four numbers"));
        self.count += 1;
    }

    pub(super) fn pop(&mut self) -> Option<Cid> {
        let (start, cid) = Self::last(&self.bytes)?;
        self.bytes.truncate(start);
        self.count -= 1;
        Some(cid)
    }

    /// Up to `max` from the top down, which stay.
    pub(super) fn top(&self, max: usize) -> Vec<Cid> {
        let mut rest = &self.bytes[..];
        let mut cids = Vec::new();
        while cids.len() < max
            && let Some((start, cid)) = Self::last(rest)
        {
            cids.push(cid);
            rest = &rest[..start];
        }
        cids
    }

    /// The last CID in a buffer, and where it starts.
    fn last(bytes: &[u8]) -> Option<(usize, Cid)> {
        let start = bytes.len().checked_sub(1 + usize::from(*bytes.last()?))?;
        let cid = Cid::read_bytes(&bytes[start..]).expect("only whole cids are pushed");
        Some((start, cid))
    }
}
