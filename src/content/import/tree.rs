//! Importing a tree whose entries come in any order.

use std::io::Read;

use super::assembly::{Assembly, Consumer};
use super::directory::{self, Entries, Entry};
use super::emit::Emitter;
use super::record::{self, Record};
use super::sort::Sorter;
use super::{BlockSink, Child, EntryKind, Hashing, ImportError, Scratch, SinkError};
use super::{path, symlink};
use crate::cid::Cid;
use crate::profile::{ImportParams, Inclusion};
use crate::unixfs::Attributes;

/// A finished entry of the tree. Files and symlinks are reported in the order of the input. The directories follow by
/// name, each after those below it, and the root is last with an empty path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportedEntry<'a> {
    /// Its path in the tree.
    pub path: &'a str,
    /// What it is.
    pub kind: EntryKind,
    /// Bytes of its content: of the file, of the symlink's target, 0 for a directory.
    pub size_bytes: u64,
    /// Bytes of all its blocks, repetitions included: the `Size` that Kubo's `add` reports.
    pub dag_size_bytes: u64,
    /// Its root.
    pub cid: Cid,
}

/// What a tree consists of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Totals {
    /// Files.
    pub files: u64,
    /// Directories, the root included.
    pub directories: u64,
    /// Symbolic links.
    pub symlinks: u64,
    /// Bytes of content of all files.
    pub file_bytes: u64,
    /// Blocks given to the sink, repetitions included.
    pub blocks: u64,
    /// Bytes of these blocks.
    pub block_bytes: u64,
}

/// A finished tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ImportedTree {
    /// The root directory.
    pub cid: Cid,
    /// Bytes of all blocks of the DAG, repetitions included.
    pub dag_size_bytes: u64,
    /// What it consists of.
    pub totals: Totals,
}

/// Builds a directory from entries in any order. Files become blocks as they arrive; directories are built at the end,
/// from the sorted entries. With [scratch space](Self::with_scratch), it holds in memory 8 MiB of entries, the
/// directories of one path, and about 1 MiB of leaves for each of `2 * threads + 2` batches.
///
/// After an error the builder must be dropped; further calls would build a tree with a gap.
pub struct TreeBuilder<'s> {
    assembly: Assembly<'s, TreeState<'s>>,
    state: TreeState<'s>,
    declared_directories: u64,
}

/// It waits for the files before it, so that it is reported in order.
struct Symlink {
    path: String,
    target: Box<[u8]>,
    attributes: Attributes,
}

impl<'s> TreeBuilder<'s> {
    /// A builder of an empty tree.
    ///
    /// # Errors
    /// [`ImportError::Params`], [`ImportError::Thread`].
    pub fn new(
        params: ImportParams,
        hashing: Hashing,
        sink: &'s dyn BlockSink,
    ) -> Result<Self, ImportError> {
        Ok(Self {
            assembly: Assembly::new(params, hashing, sink)?,
            state: TreeState {
                params,
                records: Sorter::default(),
                totals: Totals::default(),
                observer: None,
            },
            declared_directories: 0,
        })
    }

    /// Tells `observer` every finished entry.
    #[must_use]
    pub fn with_observer(mut self, observer: impl FnMut(&ImportedEntry<'_>) + 's) -> Self {
        self.state.observer = Some(Box::new(observer));
        self
    }

    /// Sorts the entries of a large tree in `scratch` instead of in memory.
    #[must_use]
    pub fn with_scratch(mut self, scratch: &'s dyn Scratch) -> Self {
        self.state.records.scratch = Some(scratch);
        self
    }

    /// Gives the root these attributes, as far as the parameters keep them.
    ///
    /// # Errors
    /// Any error of entries before it.
    pub fn describe_root(&mut self, attributes: Attributes) -> Result<(), ImportError> {
        self.declare("", attributes)
    }

    fn declare(&mut self, path: &str, attributes: Attributes) -> Result<(), ImportError> {
        self.declared_directories += 1;
        let attributes = self.state.params.kept(attributes);
        let record = record::of_directory(path, self.declared_directories, attributes);
        Ok(self.state.records.push(record)?)
    }

    /// Adds a directory, which stays empty if nothing follows below it. One slash at the end of
    /// `path` is allowed. A directory that is added several times keeps the first attributes given.
    ///
    /// # Errors
    /// [`ImportError::Path`], and any error of entries before it.
    pub fn add_directory(&mut self, path: &[u8]) -> Result<(), ImportError> {
        self.add_directory_with(path, Attributes::default())
    }

    /// The same with the directory's attributes, as far as the parameters keep them.
    ///
    /// # Errors
    /// As [`Self::add_directory`].
    pub fn add_directory_with(
        &mut self,
        path: &[u8],
        attributes: Attributes,
    ) -> Result<(), ImportError> {
        self.declare(&path::checked(path.strip_suffix(b"/").unwrap_or(path))?, attributes)
    }

    /// Adds a file with the content of `reader`.
    ///
    /// # Errors
    /// As [`Self::add_directory`], and [`ImportError::Read`].
    pub fn add_file(&mut self, path: &[u8], reader: impl Read) -> Result<(), ImportError> {
        self.add_file_with(path, Attributes::default(), reader)
    }

    /// The same with the file's attributes, as far as the parameters keep them.
    ///
    /// # Errors
    /// As [`Self::add_file`].
    pub fn add_file_with(
        &mut self,
        path: &[u8],
        attributes: Attributes,
        mut reader: impl Read,
    ) -> Result<(), ImportError> {
        self.assembly.file(&mut reader, path, attributes, path::checked(path)?, &mut self.state)
    }

    /// Adds a file to the root directory, with its CID as its name.
    ///
    /// # Errors
    /// As [`Self::add_file`].
    pub fn add_unnamed_file(
        &mut self,
        attributes: Attributes,
        mut reader: impl Read,
    ) -> Result<(), ImportError> {
        self.assembly.file(&mut reader, &[], attributes, String::new(), &mut self.state)
    }

    /// Adds a symbolic link to `target`, which is stored and not followed.
    ///
    /// # Errors
    /// As [`Self::add_directory`], and [`ImportError::SymlinkTarget`].
    pub fn add_symlink(&mut self, path: &[u8], target: &[u8]) -> Result<(), ImportError> {
        self.add_symlink_with(path, Attributes::default(), target)
    }

    /// The same with the link's time, if the parameters keep times. A link has no mode of its own.
    ///
    /// # Errors
    /// As [`Self::add_symlink`].
    pub fn add_symlink_with(
        &mut self,
        path: &[u8],
        attributes: Attributes,
        target: &[u8],
    ) -> Result<(), ImportError> {
        let link = Symlink { path: path::checked(path)?, target: target.into(), attributes };
        symlink::check_target(path, target)?;
        self.assembly.other(link, &mut self.state)
    }

    /// Adds a link to existing content, which counts towards the DAG size but not towards the totals.
    pub(super) fn add_link(
        &mut self,
        path: &[u8],
        cid: Cid,
        tsize: u64,
    ) -> Result<(), ImportError> {
        let child = Child { cid, tsize, content_len_bytes: 0 };
        self.state.add(&path::checked(path)?, EntryKind::File, child)
    }

    /// Builds the directories.
    ///
    /// # Errors
    /// [`ImportError::Duplicate`], [`ImportError::NotADirectory`], and any error of entries that were still on their way.
    pub fn finish(mut self) -> Result<ImportedTree, ImportError> {
        self.assembly.finish(&mut self.state)?;
        let (state, out) = (&mut self.state, &mut self.assembly.out);
        let records = std::mem::take(&mut state.records);
        let mut walk = Walk { state, out, root: OpenDirectory::default(), open: Vec::new() };
        records.drain(|record| walk.visit(record))?;
        walk.leave_to(0)?;
        let root = walk.state.close("", &walk.root, walk.out)?;
        out.flush()?;
        let totals = Totals { blocks: out.blocks, block_bytes: out.block_bytes, ..state.totals };
        Ok(ImportedTree { cid: root.cid, dag_size_bytes: root.tsize, totals })
    }
}

#[derive(Default)]
struct OpenDirectory {
    name: String,
    attributes: Attributes,
    entries: Entries,
}

type Observer<'s> = Box<dyn FnMut(&ImportedEntry<'_>) + 's>;

/// The tree as far as its leaves are hashed.
struct TreeState<'s> {
    params: ImportParams,
    records: Sorter<'s>,
    totals: Totals,
    observer: Option<Observer<'s>>,
}

impl Consumer for TreeState<'_> {
    /// The path of the file; empty if it is named by its CID.
    type File = String;
    type Other = Symlink;

    fn file(&mut self, path: String, file: Child) -> Result<(), ImportError> {
        self.totals.files += 1;
        self.totals.file_bytes += file.content_len_bytes;
        let path = if path.is_empty() { file.cid.to_string() } else { path };
        self.add(&path, EntryKind::File, file)
    }

    fn other(&mut self, link: Symlink, out: &mut Emitter<'_>) -> Result<(), ImportError> {
        let child = symlink::emit(&link.target, self.params.kept(link.attributes), out)?;
        self.totals.symlinks += 1;
        self.add(&link.path, EntryKind::Symlink, child)
    }
}

impl TreeState<'_> {
    fn add(&mut self, path: &str, kind: EntryKind, child: Child) -> Result<(), ImportError> {
        self.observe(path, kind, child);
        Ok(self.records.push(record::of_leaf(path, &child))?)
    }

    fn close(
        &mut self,
        path: &str,
        open: &OpenDirectory,
        out: &mut Emitter<'_>,
    ) -> Result<Child, ImportError> {
        let child = directory::close(&open.entries, open.attributes, path, &self.params, out)?;
        self.totals.directories += 1;
        self.observe(path, EntryKind::Directory, child);
        Ok(child)
    }

    fn observe(&mut self, path: &str, kind: EntryKind, child: Child) {
        if let Some(observer) = &mut self.observer {
            let Child { cid, tsize: dag_size_bytes, content_len_bytes: size_bytes } = child;
            observer(&ImportedEntry { path, kind, size_bytes, dag_size_bytes, cid });
        }
    }
}

/// Builds the directories from records in ascending order.
struct Walk<'a, 's> {
    state: &'a mut TreeState<'s>,
    out: &'a mut Emitter<'s>,
    root: OpenDirectory,
    /// The directories below the root that lead to the latest record.
    open: Vec<OpenDirectory>,
}

impl Walk<'_, '_> {
    fn visit(&mut self, record: &[u8]) -> Result<(), ImportError> {
        let corrupt = || SinkError::new("the scratch space is corrupt");
        match record::decode(record).ok_or_else(corrupt)? {
            (names, Record::Directory(attributes)) => {
                let directory = self.enter(&names)?;
                if directory.attributes.is_empty() {
                    directory.attributes = attributes;
                }
            }
            (names, Record::Leaf(child)) => {
                let (&name, parents) = names.split_last().ok_or_else(corrupt)?;
                if self.enter(parents)?.entries.insert(name.into(), Entry::new(&child)).is_some() {
                    return Err(ImportError::Duplicate { path: names.join("/") });
                }
            }
        }
        Ok(())
    }

    fn last(&mut self) -> &mut OpenDirectory {
        self.open.last_mut().unwrap_or(&mut self.root)
    }

    /// Makes `names` the open directories, and returns the last.
    fn enter(&mut self, names: &[&str]) -> Result<&mut OpenDirectory, ImportError> {
        let common = names.iter().zip(&self.open).take_while(|(a, b)| **a == b.name).count();
        self.leave_to(common)?;
        for (depth, &name) in names.iter().enumerate().skip(common) {
            // A file's record sorts before those of a directory with the same path.
            if self.last().entries.contains_key(name) {
                return Err(ImportError::NotADirectory { path: names[..=depth].join("/") });
            }
            self.open.push(OpenDirectory { name: name.to_owned(), ..OpenDirectory::default() });
        }
        Ok(self.last())
    }

    fn leave_to(&mut self, depth: usize) -> Result<(), ImportError> {
        let keeps_empty = self.state.params.empty_directories == Inclusion::Included;
        while self.open.len() > depth
            && let Some(closed) = self.open.pop()
        {
            if keeps_empty || !closed.entries.is_empty() {
                let names: Vec<&str> =
                    self.open.iter().chain([&closed]).map(|open| open.name.as_str()).collect();
                let child = self.state.close(&names.join("/"), &closed, self.out)?;
                self.last().entries.insert(closed.name.into(), Entry::new(&child));
            }
        }
        Ok(())
    }
}
