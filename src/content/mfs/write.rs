//! Streamed writes to one file.

use super::MfsError;
use crate::cid::Cid;
use crate::import::BlockSink;
use crate::read::BlockSource;

/// A write in progress. It is `Send`, and holds one chunk and one path of file nodes.
///
/// After [`MfsError::Missing`], repeat the call with the same data. After any other error, drop the writer.
#[derive(Debug)]
pub struct FileWriter {}

/// A complete file whose blocks are in the sink, for [`super::Tree::finish_write`].
#[derive(Debug, Clone)]
pub struct WrittenFile {}

impl FileWriter {
    /// Takes the next bytes. How the data is divided into calls does not affect the CID.
    pub fn write(
        &mut self,
        data: &[u8],
        source: &dyn BlockSource,
        sink: &dyn BlockSink,
    ) -> Result<(), MfsError> {
        todo!()
    }
    /// Ends the data, and gives the remaining blocks to `sink`.
    pub fn finish(
        &mut self,
        source: &dyn BlockSource,
        sink: &dyn BlockSink,
    ) -> Result<WrittenFile, MfsError> {
        todo!()
    }
}

impl WrittenFile {
    /// The file's new root.
    pub fn cid(&self) -> Cid {
        todo!()
    }
}
