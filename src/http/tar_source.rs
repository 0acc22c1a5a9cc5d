//! An uploaded archive as the tree that the importer reads.

use std::io::{self, Read};

use ipfs_kit_client::tarball::{self, EntryKind, TarError};
use ipfs_kit_interface::{Attributes, ImportError, ImportSink, ImportSource};

/// Files that come beside an archive, whose entries have no bytes for them.
pub trait Beside: Send {
    /// Gives the next one to `take`, and hears whether it was taken.
    ///
    /// # Errors
    /// It does not come. Then `take` was not called.
    fn next_to(
        &mut self,
        take: &mut dyn FnMut(&mut dyn Read) -> Result<(), ImportError>,
    ) -> io::Result<Result<(), ImportError>>;
}

/// A tree that comes as TAR. A first entry `.` is the root itself; otherwise the entries go into a root
/// folder of their own. Folders that the archive leaves out follow from what is in them.
pub struct TarSource<R> {
    archive: R,
    beside: Option<Box<dyn Beside>>,
}

impl<R: Read + Send> TarSource<R> {
    /// Reads from `archive`, on the thread that drives the import.
    pub fn new(archive: R) -> Self {
        Self { archive, beside: None }
    }

    /// Takes the files that come without their bytes from there.
    #[must_use]
    pub fn beside(mut self, files: Option<impl Beside + 'static>) -> Self {
        self.beside = files.map(|files| Box::new(files) as _);
        self
    }
}

impl<R: Read + Send> ImportSource for TarSource<R> {
    fn drive(self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        let mut tree = Tree { sink, beside: self.beside, state: State::Empty };
        let read = tarball::read_entries(self.archive, |path, kind, stated, bytes| {
            tree.entry(path, kind, stated.all(), bytes).map_err(Refused)
        });
        read.map_err(|Refused(error)| error)?;
        match tree.state {
            State::Empty => Err(ImportError::Invalid {
                path: "(archive)".to_owned(),
                reason: "it is empty".to_owned(),
            }),
            State::Leaf | State::Folder => Ok(()),
        }
    }
}

/// Why an import ends, from the archive or from whoever takes it in.
struct Refused(ImportError);

impl From<TarError> for Refused {
    fn from(error: TarError) -> Self {
        Self(match error {
            TarError::Read { after, source } => {
                ImportError::Read { path: format!("the archive, after {after}"), source }
            }
            TarError::Invalid { path, reason } => {
                ImportError::Invalid { path, reason: reason.to_owned() }
            }
        })
    }
}

struct Tree<'a> {
    sink: &'a mut dyn ImportSink,
    beside: Option<Box<dyn Beside>>,
    state: State,
}

enum State {
    /// Nothing came yet.
    Empty,
    /// A file or link is the root, so nothing may follow.
    Leaf,
    /// The root is a directory.
    Folder,
}

impl Tree<'_> {
    fn entry(
        &mut self,
        path: &[Vec<u8>],
        kind: &EntryKind,
        attributes: Attributes,
        bytes: &mut dyn Read,
    ) -> Result<(), ImportError> {
        let is_leaf_root = path.is_empty() && *kind != EntryKind::Directory;
        match self.state {
            State::Empty if is_leaf_root => self.state = State::Leaf,
            State::Empty => {
                self.state = State::Folder;
                if !path.is_empty() {
                    self.sink.directory(b"", Attributes::default())?;
                }
            }
            State::Leaf => return Err(invalid(path, "it follows a root that is not a directory")),
            State::Folder if is_leaf_root => return Err(invalid(path, "the root appears twice")),
            State::Folder => {}
        }
        let joined = path.join(&b'/');
        match kind {
            EntryKind::File { .. } => self.sink.file(&joined, attributes, bytes),
            EntryKind::Symlink { target } => self.sink.symlink(&joined, attributes, target),
            EntryKind::Handed => {
                let Self { sink, beside: Some(files), .. } = self else {
                    return Err(invalid(
                        path,
                        "it is marked as passed by file descriptor, but none was passed",
                    ));
                };
                let taken = files.next_to(&mut |bytes| sink.file(&joined, attributes, bytes));
                taken.unwrap_or_else(|source| {
                    let path = String::from_utf8_lossy(&joined).into_owned();
                    Err(ImportError::Read { path, source })
                })
            }
            EntryKind::Directory => self.sink.directory(&joined, attributes),
        }
    }
}

fn invalid(path: &[Vec<u8>], reason: &str) -> ImportError {
    let path = String::from_utf8_lossy(&path.join(&b'/')).into_owned();
    ImportError::Invalid { path, reason: reason.to_owned() }
}

#[cfg(test)]
mod tests;
