//! Temporary files on the store's file system.

use std::sync::Arc;

use super::{BlockStore, PutError, lock};
use crate::disk::{DiskError, DiskFile, Io, Open, join};
use crate::files::TEMPORARY;

/// A file without a name, which is created by the first write and freed when this is dropped.
#[derive(Debug)]
pub struct ScratchFile {
    store: BlockStore,
    file: Option<Arc<dyn DiskFile>>,
}

impl ScratchFile {
    /// An empty file. It does not count towards `storage.max`, but respects the reserve.
    #[must_use]
    pub fn new(store: &BlockStore) -> Self {
        Self { store: store.clone(), file: None }
    }

    /// Writes at the end.
    ///
    /// # Errors
    /// [`PutError::Reserved`], or the disk's.
    pub fn append(&mut self, bytes: &[u8]) -> Result<(), PutError> {
        let store = &self.store.inner;
        let (reserve, wanted) = (store.options.reserve_bytes, bytes.len() as u64);
        let free = store.disk.space()?.free_bytes;
        if free < reserve.saturating_add(wanted) {
            return Err(PutError::Reserved { free, reserve, wanted });
        }
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                // All scratch files have the same name until it is removed.
                let _exclusive = lock(&store.creating_scratch);
                let path = join(&store.dir, &format!("scratch{TEMPORARY}"));
                let file = store.disk.open(&path, Open::Create, Io::Buffered)?;
                store.disk.remove(&path)?;
                none.insert(file)
            }
        };
        Ok(file.append(bytes).map(drop)?)
    }

    /// As [`DiskFile::read_at`].
    ///
    /// # Errors
    /// The disk's.
    pub fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, DiskError> {
        self.file.as_ref().map_or(Ok(0), |file| file.read_at(offset, buffer))
    }
}
