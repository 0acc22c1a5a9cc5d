//! Local trees on their way to a node: walks paths in a fixed order and writes them as one TAR stream.
//!
//! Folders come before what is in them, entries sorted by name. Symbolic links stay links, except the
//! paths that were given themselves. A file that can't be read, or that changes while it is
//! read, ends the walk with an error that names it: an add is all or nothing.
//!
//! Others may write to what is walked. Each entry is opened from its folder, which is held open, so that
//! nothing outside of the paths given is read, whatever is put in the place of a folder or file meanwhile.

use std::ffi::{OsStr, OsString};
use std::fmt;
use std::fs::{File, Metadata};
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ipfs_kit_content::unixfs::{Attributes, Mtime};
use rustix::fs::FileType;

use crate::open_folder::OpenFolder;
use crate::open_folder::named::{self, Named};
use crate::tarball::{self, DEPTH_MAX, EntryKind};

mod error;
mod files;

pub use error::WalkError;
use files::{Sink, Trouble};

/// Names kept per reason for skipping; the rest is only counted.
const SKIPPED_NAMES_MAX: usize = 10;

/// What became of an entry that is not what it was a moment ago.
const REPLACED: &str = "it was replaced by something else";

/// Whether files whose name begins with a dot are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hidden {
    /// They are left out and counted.
    Skip,
    /// They are taken like others.
    Take,
}

/// What is told of files and folders beside their content.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Preserve {
    /// Permissions.
    pub mode: bool,
    /// Modification times.
    pub mtime: bool,
}

impl Preserve {
    fn of(self, metadata: &Metadata) -> Attributes {
        let nanoseconds = u32::try_from(metadata.mtime_nsec()).ok().filter(|part| *part > 0);
        let mtime = Mtime { seconds: metadata.mtime(), nanoseconds };
        Attributes {
            mode: self.mode.then_some(metadata.mode()),
            mtime: self.mtime.then_some(mtime),
        }
    }
}

/// What a walk found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Survey {
    /// Files.
    pub files: u64,
    /// Folders, the root among them.
    pub directories: u64,
    /// Symbolic links.
    pub symlinks: u64,
    /// Bytes of the files.
    pub bytes: u64,
    /// Entries left out because their name begins with a dot.
    pub hidden: Skipped,
    /// Sockets, pipes and devices, which have no content.
    pub special: Skipped,
    /// Entries left out by rules.
    pub ignored: Skipped,
    /// Entries of the root left out by name.
    pub excluded: Skipped,
}

/// Entries that were left out for one reason.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Skipped {
    /// How many.
    pub count: u64,
    /// The first of them.
    pub names: Vec<String>,
}

impl Skipped {
    /// Counts an entry, and remembers the paths of the first few.
    pub fn add(&mut self, path: &Path) {
        self.count += 1;
        if self.names.len() < SKIPPED_NAMES_MAX {
            self.names.push(path.to_string_lossy().into_owned());
        }
    }

    /// `3 hidden: .a, .b, …`, or nothing.
    pub fn describe(&self, what: &str) -> Option<String> {
        let more = if self.count > self.names.len() as u64 { ", …" } else { "" };
        (self.count > 0).then(|| format!("{} {what}: {}{more}", self.count, self.names.join(", ")))
    }
}

/// Says of a path from the root of what is added down, and of whether a folder stands there, whether it is left out.
type Rule = dyn Fn(&Path, bool) -> bool + Send + Sync;

/// What is left out besides hidden files.
#[derive(Clone, Default)]
struct Ignored(Option<Arc<Rule>>);

impl fmt::Debug for Ignored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Ignored({})", if self.0.is_some() { "…" } else { "" })
    }
}

/// What is added: the paths given, and under which names.
#[derive(Clone, Debug)]
pub struct Walk {
    roots: Vec<Root>,
    hidden: Hidden,
    /// A name that is left out at the top.
    excluded: Option<OsString>,
    ignored: Ignored,
    preserve: Preserve,
}

#[derive(Clone, Debug)]
struct Root {
    /// Empty for a single path, which is the root itself.
    names: Vec<OsString>,
    path: PathBuf,
    /// Device and inode of what stood there when the walk was made. Whatever comes in its place was not meant.
    identity: (u64, u64),
}

impl Walk {
    /// Looks at the paths given: one is the root itself, several become entries of a new folder.
    pub fn new(paths: &[PathBuf], hidden: Hidden) -> Result<Self, WalkError> {
        Self::named(paths, hidden, paths.len() > 1)
    }

    /// The same, but a single path becomes an entry of a new folder too.
    pub fn wrapped(paths: &[PathBuf], hidden: Hidden) -> Result<Self, WalkError> {
        Self::named(paths, hidden, true)
    }

    fn named(paths: &[PathBuf], hidden: Hidden, as_entries: bool) -> Result<Self, WalkError> {
        let mut roots = Vec::with_capacity(paths.len());
        for path in paths {
            let full = std::fs::canonicalize(path).map_err(|error| not_there(path, error))?;
            let names = if as_entries { vec![file_name(&full)] } else { Vec::new() };
            let (_, metadata) = named::find(path).map_err(|error| not_there(path, error))?;
            roots.push(Root { names, path: path.clone(), identity: identity(&metadata) });
        }
        roots.sort_by(|a, b| a.names.cmp(&b.names));
        if let Some([a, b]) = roots.array_windows().find(|[a, b]| a.names == b.names) {
            let name = b.names.first().cloned().unwrap_or_default();
            return Err(WalkError::SameName { one: a.path.clone(), other: b.path.clone(), name });
        }
        let (ignored, preserve) = (Ignored::default(), Preserve::default());
        Ok(Self { roots, hidden, excluded: None, ignored, preserve })
    }

    /// Leaves out what has this name directly below the root.
    #[must_use]
    pub fn without(mut self, name: &str) -> Self {
        self.excluded = Some(name.into());
        self
    }

    /// Leaves out that of which `rule` says so, given its path from the root of what is added down, and whether it is a
    /// folder.
    #[must_use]
    pub fn ignoring(self, rule: impl Fn(&Path, bool) -> bool + Send + Sync + 'static) -> Self {
        Self { ignored: Ignored(Some(Arc::new(rule))), ..self }
    }

    /// Tells modes and times too.
    #[must_use]
    pub fn preserving(self, preserve: Preserve) -> Self {
        Self { preserve, ..self }
    }

    /// The name that a pin of it gets if none is given: the last part of a single path.
    pub fn default_name(&self) -> String {
        match &self.roots[..] {
            [root] => std::fs::canonicalize(&root.path)
                .map(|full| file_name(&full).to_string_lossy().into_owned())
                .unwrap_or_default(),
            _ => String::new(),
        }
    }

    /// Counts everything and checks that it may be read, without reading it.
    pub fn survey(&self) -> Result<Survey, WalkError> {
        let mut pass = self.pass(None);
        self.drive(&mut pass)?;
        Ok(pass.survey)
    }

    /// Writes everything as TAR; `on_bytes` hears how many bytes of files are written so far.
    pub fn write_tar(
        &self,
        out: &mut dyn Write,
        on_bytes: &mut dyn FnMut(u64),
    ) -> Result<Survey, WalkError> {
        self.write_tar_handing(None, out, on_bytes)
    }

    /// The same, but large files are handed over to the node at the other end of `to`, where there is one.
    pub fn write_tar_handing(
        &self,
        to: Option<&UnixStream>,
        out: &mut dyn Write,
        on_bytes: &mut dyn FnMut(u64),
    ) -> Result<Survey, WalkError> {
        let sink = Some(Sink::new(to, self.preserve, out, on_bytes));
        let mut pass = self.pass(sink);
        self.drive(&mut pass)?;
        if let Some(sink) = &mut pass.sink {
            sink.write(&tarball::END)?;
            sink.flush()?;
        }
        Ok(pass.survey)
    }

    fn pass<'a>(&self, sink: Option<Sink<'a>>) -> Pass<'a> {
        let excluded = self.excluded.clone();
        let ignored = self.ignored.clone();
        let (survey, root, root_depth) = (Survey::default(), PathBuf::new(), 0);
        Pass { hidden: self.hidden, excluded, ignored, survey, root, root_depth, sink }
    }

    fn drive(&self, pass: &mut Pass<'_>) -> Result<(), WalkError> {
        if self.roots.iter().any(|root| !root.names.is_empty()) {
            // Whoever reads the archive makes it: it has neither a mode nor a time.
            pass.survey.directories += 1;
        }
        for root in &self.roots {
            pass.root(root)?;
        }
        Ok(())
    }
}

/// One pass over the tree: counting only, or also writing.
struct Pass<'a> {
    hidden: Hidden,
    excluded: Option<OsString>,
    ignored: Ignored,
    survey: Survey,
    /// The path given under which the pass is.
    root: PathBuf,
    /// How many names that path itself has in the tree.
    root_depth: usize,
    sink: Option<Sink<'a>>,
}

impl Pass<'_> {
    /// The path was given by hand: a link there means what it points to, a pipe is a mistake.
    fn root(&mut self, root: &Root) -> Result<(), WalkError> {
        let Root { names, path, identity: expected } = root;
        (self.root, self.root_depth) = (path.clone(), names.len());
        let (found, metadata) = named::find(path).map_err(|error| not_there(path, error))?;
        if identity(&metadata) != *expected {
            return Err(changed(path, REPLACED));
        }
        let mut names = names.clone();
        let (folder, name) = match found {
            Named::Folder(folder) => {
                let folder = folder.to_list().map_err(|error| unreadable(path, error))?;
                return self.directory(&mut names, folder);
            }
            Named::Entry(folder, name) if metadata.is_file() => (folder, name),
            Named::Entry(..) => return Err(WalkError::NoContent { path: path.clone() }),
        };
        self.file(&names, &folder, &name).map_err(|trouble| trouble.at(path))
    }

    /// Where an entry of the tree stands, for people.
    fn path(&self, names: &[OsString]) -> PathBuf {
        let mut path = self.root.clone();
        path.extend(&names[self.root_depth..]);
        path
    }

    fn directory(
        &mut self,
        names: &mut Vec<OsString>,
        folder: OpenFolder,
    ) -> Result<(), WalkError> {
        if names.len() >= DEPTH_MAX {
            return Err(WalkError::TooDeep { path: self.path(names) });
        }
        self.survey.directories += 1;
        let folder = match &mut self.sink {
            Some(sink) => {
                let folder = File::from(folder);
                let told = sink.header(names, &EntryKind::Directory, &folder);
                told.map_err(|trouble| trouble.at(&self.path(names)))?;
                folder.into()
            }
            None => folder,
        };
        let mut children =
            folder.entries().map_err(|error| unreadable(&self.path(names), error))?;
        children.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        for (name, kind) in children {
            let is_hidden = self.hidden == Hidden::Skip && name.as_bytes().starts_with(b".");
            let is_excluded = names.is_empty() && self.excluded.as_ref() == Some(&name);
            names.push(name);
            if is_hidden {
                self.survey.hidden.add(&self.path(names));
            } else if is_excluded {
                self.survey.excluded.add(&self.path(names));
            } else if self.is_ignored(names, kind) {
                self.survey.ignored.add(&self.path(names));
            } else {
                self.entry(names, &folder, kind)?;
            }
            names.pop();
        }
        Ok(())
    }

    fn is_ignored(&self, names: &[OsString], kind: FileType) -> bool {
        let Some(rule) = &self.ignored.0 else { return false };
        rule(&names.iter().collect::<PathBuf>(), kind.is_dir())
    }

    /// An entry of a folder, under the last of its names.
    fn entry(
        &mut self,
        names: &mut Vec<OsString>,
        folder: &OpenFolder,
        kind: FileType,
    ) -> Result<(), WalkError> {
        let name = names.last().map(OsString::as_os_str).unwrap_or_default();
        let done = match kind {
            FileType::Directory => match folder.folder(name) {
                Ok(inner) => return self.directory(names, inner),
                Err(error) => Err(error.into()),
            },
            FileType::RegularFile => self.file(names, folder, name),
            FileType::Symlink => self.symlink(names, folder, name),
            _ => {
                self.survey.special.add(&self.path(names));
                Ok(())
            }
        };
        done.map_err(|trouble| trouble.at(&self.path(names)))
    }

    fn symlink(
        &mut self,
        names: &[OsString],
        folder: &OpenFolder,
        name: &OsStr,
    ) -> Result<(), Trouble> {
        self.survey.symlinks += 1;
        let Some(sink) = &mut self.sink else { return Ok(()) };
        let link = folder.handle(name)?;
        // An empty name means the link itself. What is none any more has no target.
        let target = rustix::fs::readlinkat(&link, "", Vec::new());
        let target = target.map_err(|_| Trouble::Changed(REPLACED))?.into_bytes();
        sink.header(names, &EntryKind::Symlink { target }, &link)
    }

    fn file(
        &mut self,
        names: &[OsString],
        folder: &OpenFolder,
        name: &OsStr,
    ) -> Result<(), Trouble> {
        let size_bytes = match &mut self.sink {
            Some(sink) => sink.file(self.survey.bytes, names, folder.file(name)?)?,
            None => {
                folder.may_read(name)?;
                u64::try_from(folder.stat(name)?.st_size).unwrap_or_default()
            }
        };
        self.count_file(size_bytes);
        Ok(())
    }

    fn count_file(&mut self, size_bytes: u64) {
        self.survey.files += 1;
        self.survey.bytes += size_bytes;
    }
}

fn identity(metadata: &Metadata) -> (u64, u64) {
    (metadata.dev(), metadata.ino())
}

fn file_name(full: &Path) -> OsString {
    full.file_name().unwrap_or(OsStr::new("root")).to_owned()
}

fn not_there(path: &Path, source: io::Error) -> WalkError {
    match source.kind() {
        io::ErrorKind::NotFound => WalkError::Absent { path: path.to_owned() },
        _ => unreadable(path, source),
    }
}

fn unreadable(path: &Path, source: io::Error) -> WalkError {
    match source.kind() {
        io::ErrorKind::NotFound => changed(path, "it was removed"),
        _ => WalkError::Unreadable { path: path.to_owned(), source },
    }
}

fn changed(path: &Path, how: &'static str) -> WalkError {
    WalkError::Changed { path: path.to_owned(), how }
}

#[cfg(test)]
mod tests;
