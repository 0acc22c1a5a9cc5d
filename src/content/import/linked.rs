//! Directories of content that exists already.

use std::cell::RefCell;

use super::{BlockSink, Hashing, ImportError, ImportedTree, SinkError, TreeBuilder};
use crate::cid::{Block, Cid};
use crate::profile::ImportParams;

struct Blocks(RefCell<Vec<Block>>);

impl BlockSink for Blocks {
    fn put(&self, block: Block) -> Result<(), SinkError> {
        self.0.borrow_mut().push(block);
        Ok(())
    }
}

/// A tree whose entries are a path, a root and its DAG size each, in any order, with the blocks of its
/// directories. It reads none of the roots, and is the tree that an import of their content gives.
///
/// # Errors
/// As [`TreeBuilder::add_directory`].
pub fn link_tree<'a>(
    params: ImportParams,
    entries: impl IntoIterator<Item = (&'a str, Cid, u64)>,
) -> Result<(ImportedTree, Vec<Block>), ImportError> {
    let blocks = Blocks(RefCell::default());
    let mut builder = TreeBuilder::new(params, Hashing::Inline, &blocks)?;
    for (path, cid, dag_size_bytes) in entries {
        builder.add_link(path.as_bytes(), cid, dag_size_bytes)?;
    }
    Ok((builder.finish()?, blocks.0.take()))
}
