//! An open tree and its edits.

use super::{
    FileWriter, Listed, MfsError, MfsPath, MkdirOptions, PutOptions, RemoveOptions, Stat,
    WriteOptions, WrittenFile,
};
use crate::cid::Cid;
use crate::import::BlockSink;
use crate::profile::ImportParams;
use crate::read::BlockSource;
use crate::unixfs::Mtime;

/// A directory tree with edits that are not flushed yet. It is `Send` and `Sync`, and a clone is a cheap snapshot.
///
/// The parameters give the chunk size, the links per file node and the sharding rules. Kubo's defaults are those of
/// `Profile::UnixfsV0_2015`.
#[derive(Debug, Clone)]
pub struct Tree {}

impl Tree {
    /// The tree at `root`. Nothing is read until it is needed.
    pub fn open(root: Cid, params: ImportParams) -> Result<Self, MfsError> {
        todo!()
    }
    /// An empty directory with the CID version and hash of `params`.
    pub fn empty(params: ImportParams) -> Result<Self, MfsError> {
        todo!()
    }
    /// Gives the changed blocks to `sink`, children first, and returns the root. The tree stays usable.
    pub fn flush(&mut self, sink: &dyn BlockSink) -> Result<Cid, MfsError> {
        todo!()
    }
    /// Describes the entry at `path`.
    pub fn stat(&self, path: &MfsPath, source: &dyn BlockSource) -> Result<Stat, MfsError> {
        todo!()
    }
    /// Describes any UnixFS root, reading only that block.
    pub fn stat_cid(cid: Cid, source: &dyn BlockSource) -> Result<Stat, MfsError> {
        todo!()
    }
    /// The entries of the directory at `path` in stored order, or the entry itself if it is not a directory.
    pub fn list(&self, path: &MfsPath, source: &dyn BlockSource) -> Result<Vec<Listed>, MfsError> {
        todo!()
    }
    /// Creates a directory.
    pub fn mkdir(
        &mut self,
        path: &MfsPath,
        options: MkdirOptions,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        todo!()
    }
    /// Links `cid` at exactly `path`, reading only its root block. `Replace::Anything` at `/` replaces the root.
    pub fn put(
        &mut self,
        path: &MfsPath,
        cid: Cid,
        options: PutOptions,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        todo!()
    }
    /// Copies an entry. If `to` ends with a slash, the copy keeps its name in that directory.
    pub fn copy(
        &mut self,
        from: &MfsPath,
        to: &MfsPath,
        options: PutOptions,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        todo!()
    }
    /// Moves an entry: into `to` if that is a directory, and over it if it is a file.
    pub fn rename(
        &mut self,
        from: &MfsPath,
        to: &MfsPath,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        todo!()
    }
    /// Removes an entry.
    pub fn remove(
        &mut self,
        path: &MfsPath,
        options: RemoveOptions,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        todo!()
    }
    /// Sets the permission bits; 0 removes them.
    pub fn chmod(
        &mut self,
        path: &MfsPath,
        mode: u32,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        todo!()
    }
    /// Sets the modification time.
    pub fn touch(
        &mut self,
        path: &MfsPath,
        mtime: Mtime,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        todo!()
    }
    /// Writes data that is in memory, in one step. This never conflicts.
    pub fn write(
        &mut self,
        path: &MfsPath,
        options: WriteOptions,
        data: &[u8],
        source: &dyn BlockSource,
        sink: &dyn BlockSink,
    ) -> Result<(), MfsError> {
        todo!()
    }
    /// Starts a streamed write to the file as it is now. The tree does not change.
    pub fn begin_write(
        &self,
        path: &MfsPath,
        options: WriteOptions,
        source: &dyn BlockSource,
    ) -> Result<FileWriter, MfsError> {
        todo!()
    }
    /// Links the result of a streamed write, in this or a later version of the tree. If the file has changed since
    /// `begin_write`, a write with `truncate` replaces it, and any other fails with [`MfsError::Conflict`].
    pub fn finish_write(
        &mut self,
        written: &WrittenFile,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        todo!()
    }
}
