//! Scratch space in the data directory.

use std::cell::{Cell, RefCell};

use ipfs_kit_content::import::{Scratch, SinkError};
use ipfs_kit_content::walk::Visited;
use ipfs_kit_store::blocks::{BlockStore, ScratchFile};

/// An empty map that overflows into the data directory.
pub fn new_visited(blocks: &BlockStore) -> Visited {
    Visited::new(StoreScratch::new(blocks))
}

pub(super) struct StoreScratch {
    file: RefCell<ScratchFile>,
    /// Whether a write has found no space.
    pub(super) is_full: Cell<bool>,
}

impl StoreScratch {
    pub(super) fn new(blocks: &BlockStore) -> Self {
        Self { file: ScratchFile::new(blocks).into(), is_full: false.into() }
    }
}

impl Scratch for StoreScratch {
    fn append(&self, bytes: &[u8]) -> Result<(), SinkError> {
        let written = self.file.borrow_mut().append(bytes);
        written.inspect_err(|error| self.is_full.set(error.is_full())).map_err(SinkError::new)
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<(), SinkError> {
        let read = self.file.borrow().read_at(offset, buffer).map_err(SinkError::new)?;
        if read == buffer.len() {
            Ok(())
        } else {
            Err(SinkError::new("a scratch file is truncated"))
        }
    }
}
