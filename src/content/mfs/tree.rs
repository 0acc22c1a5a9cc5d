//! An open tree and its edits.

use std::collections::BTreeMap;

use super::blocks::{Blocks, Pending, describe, encode, fetch};
use super::directory::Directory;
use super::edit::{Editor, Location};
use super::file::FileNode;
use super::{
    FileWriter, Listed, MfsError, MfsPath, MkdirOptions, PutOptions, RemoveOptions, Stat,
    WriteOptions, WrittenFile,
};
use crate::cid::{Cid, CidFormat, is_inlined};
use crate::import::BlockSink;
use crate::profile::ImportParams;
use crate::read::BlockSource;
use crate::unixfs::{Attributes, Data, DataType, MODE_BITS, Mtime};

/// The bits that Kubo's `chmod` stores.
const PERMISSION_BITS: u32 = 0o777;

/// A directory tree with edits that are not flushed yet. It is `Send` and `Sync`, and a clone is a cheap snapshot.
///
/// The parameters give the chunk size, the links per file node and the sharding rules. Kubo's defaults are those of
/// `Profile::UnixfsV0_2015`. Every method that takes a source can fail with [`MfsError::Missing`] or
/// [`MfsError::Read`], and every path with [`MfsError::NotFound`] or [`MfsError::NotADirectory`].
///
/// One kind of edit reads beyond its path: when a HAMT shrinks, its entries are read up to the size limit of a
/// directory, to find out whether they fit in one block.
#[derive(Debug, Clone)]
pub struct Tree {
    root: Cid,
    params: ImportParams,
    pending: Pending,
}

impl Tree {
    /// The tree at `root`. Nothing is read until it is needed.
    ///
    /// # Errors
    /// [`MfsError::Params`].
    pub fn open(root: Cid, params: ImportParams) -> Result<Self, MfsError> {
        params.validate()?;
        Ok(Self { root, params, pending: Pending::default() })
    }

    /// An empty directory with the CID version and hash of `params`.
    ///
    /// # Errors
    /// [`MfsError::Params`].
    pub fn empty(params: ImportParams) -> Result<Self, MfsError> {
        let (link, block) = encode(params.cid_builder(), &[], &Data::new(DataType::Directory))?;
        let mut tree = Self::open(link.cid, params)?;
        tree.pending.extend(BTreeMap::from([(link.cid, block)]), link.cid);
        Ok(tree)
    }

    /// Changes the parameters of later edits.
    ///
    /// # Errors
    /// [`MfsError::Params`].
    pub fn set_params(&mut self, params: ImportParams) -> Result<(), MfsError> {
        params.validate()?;
        self.params = params;
        Ok(())
    }

    /// The root, including edits that are not flushed yet.
    pub const fn root(&self) -> Cid {
        self.root
    }

    /// Gives the changed blocks to `sink`, children first, and returns the root. The tree stays usable, and reads these
    /// blocks from the source from now on.
    ///
    /// # Errors
    /// [`MfsError::Sink`]; the flush can be repeated.
    pub fn flush(&mut self, sink: &dyn BlockSink) -> Result<Cid, MfsError> {
        let mut blocks = self.pending.reachable(self.root)?;
        blocks.retain(|block| !is_inlined(&block.cid));
        if !blocks.is_empty() {
            sink.put_many(blocks)?;
        }
        self.pending = Pending::default();
        Ok(self.root)
    }

    fn editor<'a>(&'a self, source: &'a dyn BlockSource) -> Editor<'a> {
        let Self { root, params, pending } = self;
        let blocks = Blocks { params: *params, source, pending, added: BTreeMap::new() };
        Editor { root: *root, blocks }
    }

    /// Runs an edit, and adopts its result only if it succeeds.
    fn edit(
        &mut self,
        source: &dyn BlockSource,
        change: impl FnOnce(&mut Editor<'_>) -> Result<(), MfsError>,
    ) -> Result<(), MfsError> {
        let mut editor = self.editor(source);
        change(&mut editor)?;
        let Editor { root, blocks: Blocks { added, .. } } = editor;
        self.root = root;
        self.pending.extend(added, root);
        Ok(())
    }

    /// Describes the entry at `path`.
    pub fn stat(&self, path: &MfsPath, source: &dyn BlockSource) -> Result<Stat, MfsError> {
        let editor = self.editor(source);
        editor.blocks.stat(editor.lookup(path.names())?)
    }

    /// Describes any UnixFS root, reading only that block.
    pub fn stat_cid(cid: Cid, source: &dyn BlockSource) -> Result<Stat, MfsError> {
        Ok(describe(cid, &fetch(source, cid)?)?)
    }

    /// The entries of the directory at `path` in stored order, or the entry itself if it is not a directory.
    pub fn list(&self, path: &MfsPath, source: &dyn BlockSource) -> Result<Vec<Listed>, MfsError> {
        let editor = self.editor(source);
        let cid = editor.lookup(path.names())?;
        let Some(directory) = Directory::load(&editor.blocks, cid)? else {
            let name = path.name().unwrap_or_default().to_owned();
            let dag_size_bytes = editor.blocks.stat(cid)?.dag_size_bytes;
            return Ok(vec![Listed { name, cid, dag_size_bytes }]);
        };
        let listed = directory.into_entries(&editor.blocks)?.into_iter().map(|entry| Listed {
            name: String::from_utf8_lossy(&entry.name).into_owned(),
            cid: entry.link.cid,
            dag_size_bytes: entry.link.tsize,
        });
        Ok(listed.collect())
    }

    /// Creates a directory.
    ///
    /// # Errors
    /// [`MfsError::Exists`].
    pub fn mkdir(
        &mut self,
        path: &MfsPath,
        options: MkdirOptions,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        self.edit(source, |editor| editor.mkdir(path.names(), options))
    }

    /// Links `cid` at exactly `path`, reading only its root block. `Replace::Anything` at `/` replaces the root.
    ///
    /// # Errors
    /// [`MfsError::NotUnixfs`], [`MfsError::Exists`], [`MfsError::IsADirectory`], and [`MfsError::Root`] if a file would
    /// replace the root.
    pub fn put(
        &mut self,
        path: &MfsPath,
        cid: Cid,
        options: PutOptions,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        self.edit(source, |editor| editor.put(path.names(), cid, options))
    }

    /// Copies an entry. If `to` ends with a slash, the copy keeps its name in that directory.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub fn copy(
        &mut self,
        from: &MfsPath,
        to: &MfsPath,
        options: PutOptions,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        self.edit(source, |editor| editor.copy(from, to, options))
    }

    /// Moves an entry: into `to` if that is a directory, and over it if it is a file.
    ///
    /// # Errors
    /// [`MfsError::Exists`], [`MfsError::IntoItself`], [`MfsError::Root`].
    pub fn rename(
        &mut self,
        from: &MfsPath,
        to: &MfsPath,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        self.edit(source, |editor| editor.rename(from, to))
    }

    /// Removes an entry.
    ///
    /// # Errors
    /// [`MfsError::IsADirectory`], [`MfsError::Root`].
    pub fn remove(
        &mut self,
        path: &MfsPath,
        options: RemoveOptions,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        self.edit(source, |editor| editor.remove(path.names(), options))
    }

    /// Sets the permission bits; 0 removes them. As in Kubo, the setuid, setgid and sticky bits are cleared.
    pub fn chmod(
        &mut self,
        path: &MfsPath,
        mode: u32,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        let change = |earlier: Attributes| {
            let mode = (earlier.mode.unwrap_or(0) & !MODE_BITS) | (mode & PERMISSION_BITS);
            Attributes { mode: (mode != 0).then_some(mode), ..earlier }
        };
        self.edit(source, |editor| editor.change_attributes(path.names(), change))
    }

    /// Gives a directory's root block another CID format, which new entries inherit.
    ///
    /// # Errors
    /// [`MfsError::NotADirectory`].
    pub fn chcid(
        &mut self,
        path: &MfsPath,
        format: CidFormat,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        self.edit(source, |editor| editor.change_format(path.names(), format))
    }

    /// Sets the modification time.
    pub fn touch(
        &mut self,
        path: &MfsPath,
        mtime: Mtime,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        let change =
            |earlier: Attributes| Attributes { mtime: Some(mtime.normalized()), ..earlier };
        self.edit(source, |editor| editor.change_attributes(path.names(), change))
    }

    /// Writes data that is in memory, in one step. This never conflicts.
    ///
    /// # Errors
    /// As [`Self::begin_write`] and [`FileWriter::write`].
    pub fn write(
        &mut self,
        path: &MfsPath,
        options: WriteOptions,
        data: &[u8],
        source: &dyn BlockSource,
        sink: &dyn BlockSink,
    ) -> Result<(), MfsError> {
        self.edit(source, |editor| {
            let location = editor.locate_file(path, options)?;
            let mut writer = writer(editor, &location, path, options)?;
            writer.write(data, source, sink)?;
            editor.set(location, Some(writer.finish(source, sink)?.link))
        })
    }

    /// Starts a streamed write to the file as it is now. The tree does not change.
    ///
    /// # Errors
    /// [`MfsError::IsADirectory`], [`MfsError::IsASymlink`], [`MfsError::GapTooLarge`].
    pub fn begin_write(
        &self,
        path: &MfsPath,
        options: WriteOptions,
        source: &dyn BlockSource,
    ) -> Result<FileWriter, MfsError> {
        let editor = self.editor(source);
        let location = editor.locate_file(path, options)?;
        writer(&editor, &location, path, options)
    }

    /// Links the result of a streamed write, in this or a later version of the tree.
    ///
    /// # Errors
    /// [`MfsError::Conflict`] if the file has changed since [`Self::begin_write`], unless the write truncates it. Also
    /// as that method.
    pub fn finish_write(
        &mut self,
        written: &WrittenFile,
        source: &dyn BlockSource,
    ) -> Result<(), MfsError> {
        self.edit(source, |editor| {
            let location = editor.locate_file(&written.path, written.options)?;
            if location.existing != written.base && !written.options.truncate {
                return Err(MfsError::Conflict { path: written.path.to_string() });
            }
            editor.set(location, Some(written.link))
        })
    }
}

/// A writer for the file at `location`, or for a new one.
fn writer(
    editor: &Editor<'_>,
    location: &Location<'_>,
    path: &MfsPath,
    options: WriteOptions,
) -> Result<FileWriter, MfsError> {
    let root = match location.existing {
        Some(cid) => FileNode::decode(cid, &editor.blocks.get(cid)?)?,
        None => FileNode::empty(location.builder(options.format)),
    };
    FileWriter::new(path.clone(), options, editor.blocks.params, location.existing, root)
}
