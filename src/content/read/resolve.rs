//! From a path to what it names.

use bytes::Bytes;

use super::inbox::Inbox;
use super::node::Node;
use super::shard::{Place, Shard, Target};
use super::{Cursor, Flaw, ReadError, Step};
use crate::cid::Cid;
use crate::import::EntryKind;
use crate::limits::MAX_RESOLVE_DEPTH;
use crate::name;
use crate::unixfs::{Attributes, DataType, MODE_BITS, Mtime};

/// What a path names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resolved {
    /// Its root.
    pub cid: Cid,
    /// What it is.
    pub kind: EntryKind,
    /// Bytes of its content: of the file, of the symlink's target, 0 for a directory.
    pub size_bytes: u64,
    /// Bytes of all its blocks, as far as its root block tells the truth.
    pub dag_size_bytes: u64,
    /// Unix permissions, if its writer kept them.
    pub mode: Option<u32>,
    /// The modification time, if its writer kept it.
    pub mtime: Option<Mtime>,
    /// Where a symlink points.
    pub symlink_target: Option<Bytes>,
}

impl Resolved {
    /// Tells what `cid` is from its block, which is given.
    ///
    /// # Errors
    /// Any error about that block.
    pub fn of_block(cid: Cid, block: &Bytes) -> Result<Self, ReadError> {
        let node = Node::decode(cid, block)?;
        describe(cid, node.kind(cid)?, &node, block)
    }

    /// What its writer kept beside the content. Bits of the mode without a meaning are left out.
    pub fn attributes(&self) -> Attributes {
        Attributes { mode: self.mode.map(|mode| mode & MODE_BITS), mtime: self.mtime }
    }
}

/// Follows a path, name by name; yields one [`Resolved`].
#[derive(Debug)]
pub struct Resolver {
    inbox: Inbox,
    /// As they were typed.
    names: Vec<String>,
    /// Names already followed.
    followed: usize,
    cid: Cid,
    /// Set while `cid` is a shard below a HAMT's root.
    place: Option<Place>,
    done: bool,
}

impl Resolver {
    /// A resolver of `path` below `root`; names are separated by slashes and written as [`crate::name`] has
    /// it, empty parts are skipped.
    ///
    /// # Errors
    /// [`ReadError::PathTooDeep`].
    pub fn new(root: Cid, path: &str) -> Result<Self, ReadError> {
        let names = || path.split('/').filter(|name| !name.is_empty());
        let depth = names().count();
        if depth > MAX_RESOLVE_DEPTH {
            return Err(ReadError::PathTooDeep { depth });
        }
        let names = names().map(str::to_owned).collect();
        let inbox = Inbox::new(1);
        Ok(Self { inbox, names, followed: 0, cid: root, place: None, done: false })
    }

    /// Reads the block the path has led to; gives the result once the path is used up.
    fn read(&mut self, block: &Bytes) -> Result<Option<Resolved>, ReadError> {
        let node = Node::decode(self.cid, block)?;
        let kind = node.kind(self.cid)?;
        let Some(text) = self.names.get(self.followed) else {
            return describe(self.cid, kind, &node, block).map(Some);
        };
        if kind != EntryKind::Directory && self.place.is_none() {
            let path = self.names[..self.followed].join("/");
            return Err(ReadError::NotADirectory { path, kind });
        }
        let next = look_up(self.cid, &node, self.place, &name::parse(text))?;
        let Some((cid, place)) = next else {
            return Err(ReadError::NotFound { path: self.names[..=self.followed].join("/") });
        };
        self.followed += usize::from(place.is_none());
        (self.cid, self.place) = (cid, place);
        Ok(None)
    }
}

/// Where a name leads from a directory's block: to its entry, or to the next shard with its place.
pub(super) fn look_up(
    cid: Cid,
    node: &Node<'_>,
    place: Option<Place>,
    name: &[u8],
) -> Result<Option<(Cid, Option<Place>)>, ReadError> {
    let Node::DagPb(node) = node else {
        return Err(ReadError::Malformed { cid, flaw: Flaw::WrongType });
    };
    let found = if node.data.data_type == DataType::HamtShard || place.is_some() {
        Shard::decode(cid, node, place)?.find(name).and_then(|link| match link.target {
            Target::Shard(place) => Some((link.cid.clone(), Some(place))),
            Target::Entry(found) => (found == name).then(|| (link.cid.clone(), None)),
        })
    } else {
        // The first entry with this name, as the specification has it.
        let link = node.links.iter().find(|link| link.name.unwrap_or_default() == name);
        link.map(|link| (link.cid.clone(), None))
    };
    let Some((next, place)) = found else { return Ok(None) };
    Ok(Some((next.map_err(|error| ReadError::link(cid, &error))?, place)))
}

fn describe(
    cid: Cid,
    kind: EntryKind,
    node: &Node<'_>,
    block: &Bytes,
) -> Result<Resolved, ReadError> {
    let block_len_bytes = block.len() as u64;
    let plain = Resolved {
        cid,
        kind,
        size_bytes: block_len_bytes,
        dag_size_bytes: block_len_bytes,
        mode: None,
        mtime: None,
        symlink_target: None,
    };
    let Node::DagPb(node) = node else { return Ok(plain) };
    if kind == EntryKind::Symlink && !node.links.is_empty() {
        return Err(ReadError::Malformed { cid, flaw: Flaw::Links });
    }
    let content = node.data.data.unwrap_or_default();
    let size_bytes = match kind {
        EntryKind::File => node.content_len_bytes(cid)?,
        EntryKind::Symlink => content.len() as u64,
        EntryKind::Directory => 0,
    };
    let tsizes = node.links.iter().filter_map(|link| link.tsize);
    Ok(Resolved {
        size_bytes,
        dag_size_bytes: tsizes.fold(block_len_bytes, u64::saturating_add),
        mode: node.data.mode,
        mtime: node.data.mtime,
        symlink_target: (kind == EntryKind::Symlink).then(|| Bytes::copy_from_slice(content)),
        ..plain
    })
}

impl Cursor for Resolver {
    type Item = Resolved;

    fn step(&mut self) -> Result<Step<Resolved>, ReadError> {
        while !self.done {
            let Some(block) = self.inbox.take(&self.cid) else {
                return Ok(Step::Need(self.inbox.want(std::iter::once(self.cid))));
            };
            if let Some(resolved) = self.read(&block)? {
                self.done = true;
                return Ok(Step::Data(resolved));
            }
        }
        Ok(Step::Done)
    }

    fn provide(&mut self, cid: Cid, block: Bytes) -> Result<(), ReadError> {
        self.inbox.provide(cid, block)
    }
}
