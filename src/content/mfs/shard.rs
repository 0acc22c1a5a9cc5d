//! Editing a HAMT directory, one shard per level.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::MfsError;
use super::blocks::{Blocks, Link};
use crate::cid::{Cid, CidBuilder};
use crate::hamt::{Bitmap, murmur3_x64_64};
use crate::read::node::{DagPbNode, Node};
use crate::read::shard::{self, Place, Target};
use crate::read::{Flaw, ReadError};
use crate::unixfs::{Attributes, Data, DataType, HAMT_HASH_MURMUR3};

/// A named link of a directory.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) name: Bytes,
    pub(super) link: Link,
}

/// What a bucket holds.
#[derive(Debug)]
enum Slot {
    Entry(Entry),
    Shard(Link),
}

/// One decoded block of a HAMT.
#[derive(Debug)]
pub(super) struct Shard {
    pub(super) builder: CidBuilder,
    place: Place,
    slots: BTreeMap<usize, Slot>,
}

impl Shard {
    /// Checks `node`, which was decoded from `block`, as the shard at `expected` or as a root.
    pub(super) fn decode(
        cid: Cid,
        block: &Bytes,
        node: &DagPbNode<'_>,
        expected: Option<Place>,
    ) -> Result<Self, ReadError> {
        let checked = shard::Shard::decode(cid, node, expected)?;
        let mut slots = BTreeMap::new();
        for (slot, found) in checked.links.iter().zip(&node.links) {
            let link = Link::found(cid, found)?;
            let content = match slot.target {
                Target::Shard(_) => Slot::Shard(link),
                Target::Entry(name) => {
                    checked.check_place(cid, slot.bucket, name)?;
                    Slot::Entry(Entry { name: block.slice_ref(name), link })
                }
            };
            slots.insert(slot.bucket, content);
        }
        Ok(Self { builder: CidBuilder::like(&cid), place: checked.place, slots })
    }

    /// The shard at `place` with these entries; the shards below it are added to `blocks`.
    pub(super) fn build(
        blocks: &mut Blocks<'_>,
        builder: CidBuilder,
        place: Place,
        entries: Vec<Entry>,
    ) -> Result<Self, MfsError> {
        let mut built = Self { builder, place, slots: BTreeMap::new() };
        let mut buckets: BTreeMap<usize, Vec<Entry>> = BTreeMap::new();
        for entry in entries {
            // In a shard, a link without a name would be read as another shard.
            if entry.name.is_empty() {
                let cid = entry.link.cid;
                return Err(ReadError::Malformed { cid, flaw: Flaw::ShardLinks }.into());
            }
            buckets.entry(built.bucket(&entry.name)).or_default().push(entry);
        }
        for (bucket, entries) in buckets {
            let slot = built.slot_of(blocks, bucket, entries)?;
            built.slots.insert(bucket, slot);
        }
        Ok(built)
    }

    /// The slot for the entries of one bucket. The recursion ends with the hash, after at most 21 levels.
    fn slot_of(
        &self,
        blocks: &mut Blocks<'_>,
        bucket: usize,
        entries: Vec<Entry>,
    ) -> Result<Slot, MfsError> {
        let below = self.place.below(bucket);
        match entries.as_slice() {
            [only] => return Ok(Slot::Entry(only.clone())),
            [.., last] if below.level == below.width.levels() => {
                let name = String::from_utf8_lossy(&last.name).into_owned();
                return Err(MfsError::HashCollision { name });
            }
            _ => {}
        }
        let child = Self::build(blocks, self.builder, below, entries)?;
        child.save(blocks, Attributes::default()).map(Slot::Shard)
    }

    fn bucket(&self, name: &[u8]) -> usize {
        self.place.width.bucket(murmur3_x64_64(name), self.place.level)
    }

    fn child(&self, blocks: &Blocks<'_>, bucket: usize, cid: Cid) -> Result<Self, MfsError> {
        let block = blocks.get(cid)?;
        let Node::DagPb(node) = Node::decode(cid, &block)? else {
            return Err(ReadError::Malformed { cid, flaw: Flaw::WrongType }.into());
        };
        Ok(Self::decode(cid, &block, &node, Some(self.place.below(bucket)))?)
    }

    pub(super) fn find(&self, blocks: &Blocks<'_>, name: &[u8]) -> Result<Option<Link>, MfsError> {
        let bucket = self.bucket(name);
        match self.slots.get(&bucket) {
            None => Ok(None),
            Some(Slot::Entry(entry)) => Ok((entry.name[..] == *name).then_some(entry.link)),
            Some(Slot::Shard(link)) => self.child(blocks, bucket, link.cid)?.find(blocks, name),
        }
    }

    /// Inserts, replaces or, with `None`, removes an entry, and returns its earlier link.
    pub(super) fn set(
        &mut self,
        blocks: &mut Blocks<'_>,
        name: &[u8],
        link: Option<Link>,
    ) -> Result<Option<Link>, MfsError> {
        let bucket = self.bucket(name);
        let new = link.map(|link| Entry { name: Bytes::copy_from_slice(name), link });
        let (slot, earlier) = match self.slots.remove(&bucket) {
            None => (new.map(Slot::Entry), None),
            Some(Slot::Entry(old)) if old.name[..] == *name => {
                (new.map(Slot::Entry), Some(old.link))
            }
            Some(Slot::Entry(other)) => {
                let entries = std::iter::once(other).chain(new).collect();
                (Some(self.slot_of(blocks, bucket, entries)?), None)
            }
            Some(Slot::Shard(stored)) => {
                let mut child = self.child(blocks, bucket, stored.cid)?;
                let earlier = child.set(blocks, name, link)?;
                (child.into_slot(blocks)?, earlier)
            }
        };
        if let Some(slot) = slot {
            self.slots.insert(bucket, slot);
        }
        Ok(earlier)
    }

    /// What the parent holds for this shard. A last entry moves up, so that the shape depends only on the entries.
    fn into_slot(self, blocks: &mut Blocks<'_>) -> Result<Option<Slot>, MfsError> {
        Ok(match self.slots.values().next() {
            None => None,
            Some(Slot::Entry(only)) if self.slots.len() == 1 => Some(Slot::Entry(only.clone())),
            Some(_) => Some(Slot::Shard(self.save(blocks, Attributes::default())?)),
        })
    }

    /// Visits the entries in stored order until `visitor` returns `false`; returns whether it saw them all.
    pub(super) fn visit(
        &self,
        blocks: &Blocks<'_>,
        visitor: &mut dyn FnMut(&Entry) -> bool,
    ) -> Result<bool, MfsError> {
        for (bucket, slot) in &self.slots {
            let go_on = match slot {
                Slot::Entry(entry) => visitor(entry),
                Slot::Shard(link) => {
                    self.child(blocks, *bucket, link.cid)?.visit(blocks, visitor)?
                }
            };
            if !go_on {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) fn save(
        &self,
        blocks: &mut Blocks<'_>,
        attributes: Attributes,
    ) -> Result<Link, MfsError> {
        let width = self.place.width;
        let mut bitmap = Bitmap::empty(width);
        let mut named = Vec::with_capacity(self.slots.len());
        for (bucket, slot) in &self.slots {
            bitmap.set(*bucket);
            let mut name = width.link_name(*bucket, "").into_bytes();
            let link = match slot {
                Slot::Shard(link) => *link,
                Slot::Entry(entry) => {
                    name.extend_from_slice(&entry.name);
                    entry.link
                }
            };
            named.push((name, link));
        }
        let message = Data {
            data: Some(bitmap.encoded()),
            hash_type: Some(HAMT_HASH_MURMUR3),
            fanout: Some(width.fanout() as u64),
            ..Data::new(DataType::HamtShard).with_attributes(attributes)
        };
        let links: Vec<_> = named.iter().map(|(name, link)| link.named(name)).collect();
        blocks.add(self.builder, &links, &message)
    }
}
