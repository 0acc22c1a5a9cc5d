//! Importing one file.

use std::convert::Infallible;
use std::io::Read;

use super::assembly::{Assembly, Consumer};
use super::emit::Emitter;
use super::{BlockSink, Child, Hashing, ImportError, symlink};
use crate::cid::Cid;
use crate::profile::ImportParams;
use crate::unixfs::Attributes;

/// A finished file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ImportedFile {
    /// Its root.
    pub cid: Cid,
    /// Bytes of its content.
    pub size_bytes: u64,
    /// Bytes of all its blocks, repetitions included.
    pub dag_size_bytes: u64,
    /// Blocks given to the sink, repetitions included.
    pub blocks: u64,
}

/// Imports single files, one after the other.
#[derive(Debug, Clone, Copy, Default)]
pub struct FileImporter {
    params: ImportParams,
    hashing: Hashing,
}

impl FileImporter {
    /// An importer with these parameters.
    pub const fn new(params: ImportParams, hashing: Hashing) -> Self {
        Self { params, hashing }
    }

    /// Reads `reader` to its end and gives its blocks to `sink`, in constant memory: up to four chunks, the
    /// leaves being hashed (about 1 MiB for each of `2 * threads + 2` batches) and the open nodes.
    ///
    /// # Errors
    /// [`ImportError::Params`], [`ImportError::Thread`], [`ImportError::Read`],
    /// [`ImportError::Sink`].
    pub fn import(
        &self,
        reader: impl Read,
        sink: &dyn BlockSink,
    ) -> Result<ImportedFile, ImportError> {
        self.import_with(reader, Attributes::default(), sink)
    }

    /// The same with the file's attributes, as far as the parameters keep them.
    ///
    /// # Errors
    /// As [`Self::import`].
    pub fn import_with(
        &self,
        mut reader: impl Read,
        attributes: Attributes,
        sink: &dyn BlockSink,
    ) -> Result<ImportedFile, ImportError> {
        let mut assembly = Assembly::new(self.params, self.hashing, sink)?;
        let mut root = Root { file: None };
        assembly.file(&mut reader, b"", attributes, (), &mut root)?;
        assembly.finish(&mut root)?;
        let file = root.file.expect("finishing carries out the end of the only file");
        Ok(ImportedFile {
            cid: file.cid,
            size_bytes: file.content_len_bytes,
            dag_size_bytes: file.tsize,
            blocks: assembly.out.blocks,
        })
    }

    /// Imports a symbolic link as a root. It gets the CID that it would have in a tree.
    ///
    /// # Errors
    /// [`ImportError::Params`], [`ImportError::SymlinkTarget`], or the sink's.
    pub fn import_symlink(
        &self,
        target: &[u8],
        attributes: Attributes,
        sink: &dyn BlockSink,
    ) -> Result<ImportedFile, ImportError> {
        symlink::check_target(b"", target)?;
        let mut assembly: Assembly<'_, Root> = Assembly::new(self.params, Hashing::Inline, sink)?;
        let link = symlink::emit(target, self.params.kept(attributes), &mut assembly.out)?;
        assembly.out.flush()?;
        Ok(ImportedFile {
            cid: link.cid,
            size_bytes: link.content_len_bytes,
            dag_size_bytes: link.tsize,
            blocks: assembly.out.blocks,
        })
    }
}

struct Root {
    file: Option<Child>,
}

impl Consumer for Root {
    type File = ();
    type Other = Infallible;

    fn file(&mut self, (): (), file: Child) -> Result<(), ImportError> {
        self.file = Some(file);
        Ok(())
    }

    fn other(&mut self, never: Infallible, _: &mut Emitter<'_>) -> Result<(), ImportError> {
        match never {}
    }
}
