//! Editing one directory, which becomes a HAMT above the size limit and a single block again at or below it.

use bytes::Bytes;

use super::MfsError;
use super::blocks::{Blocks, Link};
use super::shard::{Entry, Shard};
use crate::cid::{Cid, CidBuilder, Codec};
use crate::read::node::Node;
use crate::read::shard::Place;
use crate::unixfs::{Attributes, Data, DataType};

/// The decoded root block of a directory.
#[derive(Debug)]
pub(super) struct Directory {
    pub(super) builder: CidBuilder,
    attributes: Attributes,
    entries: Entries,
}

#[derive(Debug)]
enum Entries {
    Basic(Vec<Entry>),
    Sharded(Shard),
}

impl Directory {
    pub(super) fn empty(builder: CidBuilder) -> Self {
        Self { builder, attributes: Attributes::default(), entries: Entries::Basic(Vec::new()) }
    }

    /// The directory at `cid`; `None` if that is a file or symlink.
    pub(super) fn load(blocks: &Blocks<'_>, cid: Cid) -> Result<Option<Self>, MfsError> {
        if Codec::of(&cid) == Some(Codec::Raw) {
            return Ok(None);
        }
        let block = blocks.get(cid)?;
        let Node::DagPb(node) = Node::decode(cid, &block)? else { return Ok(None) };
        let entries = match node.data.data_type {
            DataType::HamtShard => Entries::Sharded(Shard::decode(cid, &block, &node, None)?),
            DataType::Directory => {
                let mut entries = Vec::with_capacity(node.links.len() + 1);
                for link in &node.links {
                    let name = block.slice_ref(link.name.unwrap_or_default());
                    entries.push(Entry { name, link: Link::found(cid, link)? });
                }
                Entries::Basic(entries)
            }
            _ => return Ok(None),
        };
        let attributes = Attributes { mode: node.data.mode, mtime: node.data.mtime };
        Ok(Some(Self { builder: CidBuilder::like(&cid), attributes, entries }))
    }

    /// Sets how the root block gets its CID. Entries and lower shards keep theirs.
    pub(super) fn set_builder(&mut self, builder: CidBuilder) {
        self.builder = builder;
        if let Entries::Sharded(root) = &mut self.entries {
            root.builder = builder;
        }
    }

    pub(super) fn find(&self, blocks: &Blocks<'_>, name: &[u8]) -> Result<Option<Link>, MfsError> {
        match &self.entries {
            Entries::Basic(entries) => {
                Ok(entries.iter().find(|entry| entry.name[..] == *name).map(|entry| entry.link))
            }
            Entries::Sharded(root) => root.find(blocks, name),
        }
    }

    /// All entries, in stored order.
    pub(super) fn into_entries(self, blocks: &Blocks<'_>) -> Result<Vec<Entry>, MfsError> {
        match self.entries {
            Entries::Basic(entries) => Ok(entries),
            Entries::Sharded(root) => {
                let mut entries = Vec::new();
                root.visit(blocks, &mut |entry: &Entry| {
                    entries.push(entry.clone());
                    true
                })?;
                Ok(entries)
            }
        }
    }

    /// Inserts, replaces or, with `None`, removes an entry.
    pub(super) fn set(
        &mut self,
        blocks: &mut Blocks<'_>,
        name: &[u8],
        link: Option<Link>,
    ) -> Result<(), MfsError> {
        let params = blocks.params;
        let rule = params.directory_size;
        let size_of_entry = |entry: &Entry| rule.of_link(&entry.link.named(&entry.name));
        let mut size = rule.of_empty(self.attributes);
        match &mut self.entries {
            Entries::Basic(entries) => {
                entries.retain(|entry| entry.name[..] != *name);
                let Some(link) = link else { return Ok(()) };
                let index = entries.partition_point(|entry| entry.name[..] < *name);
                entries.insert(index, Entry { name: Bytes::copy_from_slice(name), link });
                size += entries.iter().map(size_of_entry).sum::<usize>();
                if size > params.directory_limit_bytes {
                    let width = params.hamt_width()?;
                    let place = Place { width, level: 0, prefix: 0 };
                    let root = Shard::build(blocks, self.builder, place, std::mem::take(entries))?;
                    self.entries = Entries::Sharded(root);
                }
            }
            Entries::Sharded(root) => {
                let earlier = root.set(blocks, name, link)?;
                let size_of_link =
                    |link: Option<Link>| link.map_or(0, |link| rule.of_link(&link.named(name)));
                if size_of_link(link) >= size_of_link(earlier) {
                    return Ok(());
                }
                // A HAMT does not record its size, so entries are read until they exceed the limit.
                let mut entries = Vec::new();
                let fits = root.visit(blocks, &mut |entry: &Entry| {
                    size += size_of_entry(entry);
                    entries.push(entry.clone());
                    size <= params.directory_limit_bytes
                })?;
                if fits {
                    self.entries = Entries::Basic(entries);
                }
            }
        }
        Ok(())
    }

    pub(super) fn save(&self, blocks: &mut Blocks<'_>) -> Result<Link, MfsError> {
        match &self.entries {
            Entries::Basic(entries) => {
                let links: Vec<_> =
                    entries.iter().map(|entry| entry.link.named(&entry.name)).collect();
                let Attributes { mode, mtime } = self.attributes;
                blocks.add(
                    self.builder,
                    &links,
                    &Data { mode, mtime, ..Data::new(DataType::Directory) },
                )
            }
            Entries::Sharded(root) => root.save(blocks, self.attributes),
        }
    }
}
