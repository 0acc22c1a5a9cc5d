//! Unpacks what `get` receives: all of it appears under its name, or nothing does.
//!
//! Content is foreign: names may be hostile. Everything is made in a new folder beside the destination, each
//! entry in the open folder that it belongs to, so that no link leads out, neither one of the content nor one
//! that somebody puts there meanwhile. What the file system has no name for is left out and told. What has a
//! mode of its own is its owner's alone until it has that mode, and folders get theirs when nothing is put into
//! them any more.

use std::ffi::OsStr;
use std::fs::{File, Permissions};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use ipfs_kit_content::name;
use ipfs_kit_content::unixfs::{Attributes, Mtime};
use rustix::fs::{Timespec, Timestamps, UTIME_OMIT, futimens};
use rustix::io::Errno;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::left_out::LeftOut;
use crate::open_folder::{OpenFolder, is_something_else};
use crate::staging::{CONTENT, Staging, cannot, refuse_existing};
use crate::tarball::{EntryKind, read_entries};

mod error;
mod writers;

pub use error::UnpackError;
use writers::{Made, SMALL_BYTES, Writers};

/// Folders with a mode or time are kept in memory until the end; more than this is no tree that anybody made by
/// hand.
const KEPT_MAX: usize = 1_000_000;

/// What was written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub struct Unpacked {
    /// Files.
    pub files: u64,
    /// Folders.
    pub directories: u64,
    /// Symbolic links.
    pub symlinks: u64,
    /// Bytes of the files.
    pub bytes: u64,
}

/// Unpacks an archive as `dest`, as far as its file system has names for what is in it. On an error nothing
/// is left behind.
pub fn unpack(
    archive: impl Read,
    dest: &Path,
    on_bytes: &mut dyn FnMut(u64),
) -> Result<(Unpacked, LeftOut), UnpackError> {
    refuse_existing(dest)?;
    let staging = Staging::folder(dest)?;
    let mut tree = Tree {
        dest,
        place: Place { top: staging.inside()?, open: Vec::new() },
        directories: Vec::new(),
        done: Unpacked::default(),
        left_out: LeftOut::default(),
        without: None,
        writers: Writers::start(),
        on_bytes,
    };
    read_entries(archive, |names, kind, stated, bytes| {
        tree.entry(names, kind, stated.kept(), bytes)
    })?;
    tree.finish(&staging)
}

struct Tree<'a> {
    dest: &'a Path,
    place: Place,
    /// Those with a mode or time, parents first.
    directories: Vec<(Vec<Vec<u8>>, Attributes)>,
    done: Unpacked,
    left_out: LeftOut,
    /// The folder that was left out last: what is below it comes right behind it.
    without: Option<Vec<Vec<u8>>>,
    writers: Writers,
    on_bytes: &'a mut dyn FnMut(u64),
}

/// Where the work goes on: the folders down to there, open.
struct Place {
    /// It holds the root.
    top: OpenFolder,
    open: Vec<(Vec<u8>, OpenFolder)>,
}

impl Place {
    /// The folder that an entry is in, and its name there. The root has a name of ours.
    fn of<'a>(&mut self, names: &'a [Vec<u8>]) -> io::Result<(&OpenFolder, &'a OsStr)> {
        let Some((name, folders)) = names.split_last() else {
            self.open.clear();
            return Ok((&self.top, OsStr::new(CONTENT)));
        };
        let root = CONTENT.as_bytes();
        let wanted = || std::iter::once(root).chain(folders.iter().map(Vec::as_slice));
        let same = self.open.iter().zip(wanted()).take_while(|((open, _), name)| open == name);
        let same = same.count();
        self.open.truncate(same);
        for name in wanted().skip(same) {
            let folder = self.innermost().folder(OsStr::from_bytes(name))?;
            self.open.push((name.to_vec(), folder));
        }
        Ok((self.innermost(), OsStr::from_bytes(name)))
    }

    fn innermost(&self) -> &OpenFolder {
        self.open.last().map_or(&self.top, |(_, folder)| folder)
    }
}

impl Tree<'_> {
    fn entry(
        &mut self,
        names: &[Vec<u8>],
        kind: &EntryKind,
        attributes: Attributes,
        bytes: &mut dyn Read,
    ) -> Result<(), UnpackError> {
        if self.without.as_ref().is_some_and(|folder| names.starts_with(folder)) {
            return Ok(());
        }
        let path = path_of(self.dest, names);
        let (folder, name) = self.place.of(names).map_err(|error| misplaced(&path, error))?;
        let made = match kind {
            EntryKind::Directory => {
                let mode = if attributes.mode.is_some() { 0o700 } else { 0o777 };
                folder.create_folder(name, mode).map(|()| None)
            }
            EntryKind::File { .. } => {
                let mode = if attributes.mode.is_some() { 0o600 } else { 0o666 };
                folder.create(name, mode).map(Some)
            }
            EntryKind::Symlink { target } => {
                let target = OsStr::from_bytes(target);
                folder.create_link(name, target, attributes.mtime.map(times)).map(|()| None)
            }
            EntryKind::Handed => {
                return Err(UnpackError::WithoutBytes { path });
            }
        };
        match made {
            Err(error) => {
                let Some(reason) = why_no_name(folder, name, &error).filter(|_| !names.is_empty())
                else {
                    return Err(cannot("create", &path, error).into());
                };
                self.left_out.push(&name::path_text(&names.join(&b'/')), reason);
                if *kind == EntryKind::Directory {
                    self.without = Some(names.to_vec());
                }
            }
            Ok(Some(file)) => self.file(file, path, kind, attributes, bytes)?,
            Ok(None) if *kind == EntryKind::Directory => {
                self.done.directories += 1;
                if !attributes.is_empty() {
                    check_kept(self.directories.len())?;
                    self.directories.push((names.to_vec(), attributes));
                }
            }
            Ok(None) => self.done.symlinks += 1,
        }
        Ok(())
    }

    fn file(
        &mut self,
        mut file: File,
        path: PathBuf,
        kind: &EntryKind,
        attributes: Attributes,
        bytes: &mut dyn Read,
    ) -> Result<(), UnpackError> {
        let before = self.done.bytes;
        let mut counted = Counted { inner: bytes, count: before, on_bytes: &mut *self.on_bytes };
        let written = match kind {
            EntryKind::File { size_bytes } if *size_bytes <= SMALL_BYTES => {
                let mut bytes = Vec::with_capacity(*size_bytes as usize);
                counted.read_to_end(&mut bytes).map_err(|error| broken_off(&path, error))?;
                self.writers.fill(Made { file, path, attributes, bytes })?;
                *size_bytes
            }
            _ => {
                let written = copy(&mut counted, &mut file, &path)?;
                apply(&file, &path, attributes)?;
                written
            }
        };
        self.done.bytes = before + written;
        self.done.files += 1;
        Ok(())
    }

    /// Gives folders their modes and times, and everything its name.
    fn finish(mut self, staging: &Staging) -> Result<(Unpacked, LeftOut), UnpackError> {
        let dest = self.dest;
        self.writers.finish()?;
        if self.place.top.handle(OsStr::new(CONTENT)).is_err() {
            return Err(UnpackError::Empty);
        }
        let mut root = None;
        for (names, attributes) in self.directories.iter().rev() {
            let path = path_of(dest, names);
            let opened = self.place.of(names).and_then(|(folder, name)| folder.folder(name));
            let folder = File::from(opened.map_err(|error| cannot("open", &path, error))?);
            if names.is_empty() {
                root = Some((folder, *attributes));
            } else {
                apply(&folder, &path, *attributes)?;
            }
        }
        staging.place_content()?;
        // Only now: a folder that its owner may not write to can't be moved.
        if let Some((root, attributes)) = root {
            apply(&root, dest, attributes)?;
        }
        Ok((self.done, self.left_out))
    }
}

/// Where an entry will be, for people.
fn path_of(dest: &Path, names: &[Vec<u8>]) -> PathBuf {
    let mut path = dest.to_owned();
    path.extend(names.iter().map(|name| OsStr::from_bytes(name)));
    path
}

/// Nobody but this command writes where the tree is made: what leads to an entry is what the archive has there.
fn misplaced(path: &Path, error: io::Error) -> UnpackError {
    if error.kind() != io::ErrorKind::NotFound && !is_something_else(&error) {
        return cannot("create", path, error).into();
    }
    UnpackError::Misplaced { path: path.to_owned() }
}

fn check_kept(count: usize) -> Result<(), UnpackError> {
    if count < KEPT_MAX {
        return Ok(());
    }
    Err(UnpackError::TooMany { max: KEPT_MAX })
}

/// The mode comes last: it may forbid the rest. As with tar for users other than root, nothing becomes setuid,
/// setgid or sticky because foreign content says so.
fn apply(file: &File, path: &Path, attributes: Attributes) -> Result<(), UnpackError> {
    if let Some(mtime) = attributes.mtime {
        futimens(file, &times(mtime))
            .map_err(|error| cannot("set the time of", path, error.into()))?;
    }
    if let Some(mode) = attributes.mode {
        file.set_permissions(Permissions::from_mode(mode & 0o777))
            .map_err(|error| cannot("set the mode of", path, error))?;
    }
    Ok(())
}

fn times(mtime: Mtime) -> Timestamps {
    let tv_nsec = mtime.nanoseconds.unwrap_or(0).into();
    Timestamps {
        last_access: Timespec { tv_sec: 0, tv_nsec: UTIME_OMIT },
        last_modification: Timespec { tv_sec: mtime.seconds, tv_nsec },
    }
}

/// Why a file system refuses a name, or the target of a link, if that is what its error means.
fn why_no_name(folder: &OpenFolder, name: &OsStr, error: &io::Error) -> Option<&'static str> {
    match Errno::from_io_error(error)? {
        Errno::NAMETOOLONG => Some("the name is too long for this file system"),
        Errno::INVAL | Errno::ILSEQ => Some("this file system does not allow the name"),
        Errno::EXIST if !is_there_exactly(folder, name) => {
            Some("the name collides with another one in the directory on this file system")
        }
        _ => None,
    }
}

/// Whether the folder has an entry of this very name, and not one that only counts as the same.
fn is_there_exactly(folder: &OpenFolder, name: &OsStr) -> bool {
    folder.entries().map_or(true, |entries| entries.iter().any(|(entry, _)| entry == name))
}

struct Counted<'a> {
    inner: &'a mut dyn Read,
    count: u64,
    on_bytes: &'a mut dyn FnMut(u64),
}

impl Read for Counted<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.count += read as u64;
        (self.on_bytes)(self.count);
        Ok(read)
    }
}

fn broken_off(path: &Path, source: io::Error) -> UnpackError {
    UnpackError::CutOff { path: path.to_owned(), source }
}

/// Copies, and tells an archive that breaks off from a disk that is full.
fn copy(from: &mut impl Read, to: &mut File, path: &Path) -> Result<u64, UnpackError> {
    const BUFFER_LEN_BYTES: usize = 256 * 1024;
    let mut buffer = vec![0; BUFFER_LEN_BYTES];
    let mut written_bytes = 0;
    loop {
        let read = match from.read(&mut buffer) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            other => other.map_err(|error| broken_off(path, error))?,
        };
        if read == 0 {
            return Ok(written_bytes);
        }
        io::Write::write_all(to, &buffer[..read]).map_err(|error| cannot("write", path, error))?;
        written_bytes += read as u64;
    }
}

#[cfg(test)]
mod tests;
