//! Mutable files: edits of a UnixFS tree, with the semantics and CIDs of Kubo's `ipfs files`.
//!
//! A [`Tree`] is opened at a root CID, takes any number of edits, and is flushed once to get the new root. It reads
//! only the blocks on the path of an edit. A failed edit leaves it unchanged, so after [`MfsError::Missing`] the caller
//! fetches the block and repeats the call. A [`FileWriter`] streams a large write without holding the tree.
//!
//! File content goes to the sink at once, and directories at the flush. A later edit of the same file reads that content
//! from the source, so the source should return what the sink has taken.
//!
//! The CIDs differ from Kubo's only where Kubo's are not reproducible, or where it loses data:
//!
//! - Kubo ends a leaf whenever it has buffered over 2 MiB, at a point that depends on how the data arrived. Here a write
//!   is chunked as a whole.
//! - Kubo keeps the content of a single dag-pb block in the root when it appends, and then skips it when it reads. Here
//!   that content becomes the first leaf.
//! - When a HAMT shrinks to within a few bytes of the limit, Kubo's choice of format depends on its cache. Here the
//!   importer's rule decides.

use crate::cid::{Cid, CidFormat};
use crate::import::EntryKind;
use crate::unixfs::{Attributes, Mtime};

mod append;
mod blocks;
mod directory;
mod edit;
mod error;
mod file;
mod overwrite;
mod path;
mod shard;
mod tree;
mod write;

#[cfg(test)]
mod tests;

pub use error::MfsError;
pub use path::{BadPath, MfsPath};
pub use tree::Tree;
pub use write::{FileWriter, WrittenFile};

/// Options of [`Tree::mkdir`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MkdirOptions {
    /// Creates missing parents, and accepts a directory that already exists.
    pub parents: bool,
    /// The format of new directories; `None` inherits the parent's.
    pub format: Option<CidFormat>,
}

/// Options of [`Tree::put`] and [`Tree::copy`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PutOptions {
    /// Creates missing parents.
    pub parents: bool,
    /// What may already be at the destination.
    pub replace: Replace,
    /// The format of new parents; `None` inherits their parent's.
    pub format: Option<CidFormat>,
}

/// Which existing entry a new one may replace.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Replace {
    /// None: an existing entry is an error.
    #[default]
    Nothing,
    /// A file or symlink, as `files cp --force` does.
    File,
    /// Any entry, including a directory with its contents.
    Anything,
}

/// Options of [`Tree::remove`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RemoveOptions {
    /// Also removes a directory.
    pub recursive: bool,
    /// Removes any entry without reading it, and accepts a path that does not exist.
    pub force: bool,
}

/// Options of [`Tree::write`] and [`Tree::begin_write`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct WriteOptions {
    /// Where the data starts, in bytes. A gap after the end of the file is filled with zeros.
    pub offset: u64,
    /// The most bytes to write; further data is ignored.
    pub count: Option<u64>,
    /// Creates the file if it does not exist.
    pub create: bool,
    /// Creates missing parents.
    pub parents: bool,
    /// Empties the file first.
    pub truncate: bool,
    /// Whether new leaves are raw blocks; `None` means that they are if the file has a CIDv1.
    pub raw_leaves: Option<bool>,
    /// The format of a new file and new parents; `None` inherits the parent's. An existing file keeps its own.
    pub format: Option<CidFormat>,
    /// The current time. It replaces the modification time of a single-block file that has one; `None` keeps that time.
    pub now: Option<Mtime>,
}

/// What `files stat` reports about an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stat {
    /// The entry's root, including edits that are not flushed yet.
    pub cid: Cid,
    /// Kubo reports a symlink as a file.
    pub kind: EntryKind,
    /// Bytes of a file's content or of a symlink's target; 0 for a directory.
    pub size_bytes: u64,
    /// Bytes of the root block plus the sizes that its links state: Kubo's `CumulativeSize`.
    pub dag_size_bytes: u64,
    /// Links of the root block: Kubo's `Blocks`.
    pub links: usize,
    /// The stored mode and modification time.
    pub attributes: Attributes,
}

/// An entry of a directory, as its link describes it. [`Tree::stat_cid`] gives its kind and size.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// The name; bytes that are not UTF-8 are replaced.
    pub name: String,
    /// The entry's root, including edits that are not flushed yet.
    pub cid: Cid,
    /// The cumulative size that the link states.
    pub dag_size_bytes: u64,
}
