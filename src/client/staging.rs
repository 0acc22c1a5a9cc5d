//! What is made beside its destination, and appears there whole or not at all.
//!
//! `.NAME.ipfs-kit-partial` belongs to whoever makes NAME, and is locked for as long as that goes on. One that nobody
//! has locked was left by a command that was killed, and the next one for NAME replaces it.
//!
//! Others may write to the folder of the destination, as in `/tmp`. It is opened once, and so is what is made there:
//! nothing lands anywhere else, whatever is moved or linked meanwhile.

use std::ffi::{OsStr, OsString};
use std::fs::{File, TryLockError};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::RenameFlags;
use rustix::io::Errno;

use crate::open_folder::OpenFolder;

mod error;

pub use error::DestinationError;

/// What a folder in the making holds. One that holds anything else was made by somebody else, and is not removed.
pub const CONTENT: &str = "content";
const SUFFIX: &str = ".ipfs-kit-partial";
/// Longest name that stands whole in that of its staging: with the rest it has to be a file name.
const NAME_LEN_BYTES_MAX: usize = 200;
/// Characters of a longer one; a hash tells it from others that begin so.
const SHORT_CHARS: usize = 40;
/// Tries to get a place that others clear or take at the same moment.
const TRIES: usize = 100;

/// A file or folder in the making; it goes with everything in it, unless it was moved into place.
pub struct Staging {
    /// Where the destination is to be.
    folder: OpenFolder,
    /// Its name there, while it is made.
    name: OsString,
    dest: PathBuf,
    /// Locked.
    made: File,
    is_placed: bool,
}

#[derive(Clone, Copy)]
enum Form {
    File,
    Folder,
}

impl Staging {
    /// An empty file for the bytes of `dest`.
    pub fn file(dest: &Path) -> Result<Self, DestinationError> {
        Self::new(dest, Form::File)
    }

    /// An empty folder, for its owner only, for [`CONTENT`] that becomes `dest`.
    pub fn folder(dest: &Path) -> Result<Self, DestinationError> {
        Self::new(dest, Form::Folder)
    }

    fn new(dest: &Path, form: Form) -> Result<Self, DestinationError> {
        let cannot_create = |error: io::Error| cannot("create", dest, error);
        let folder = OpenFolder::at(folder_of(dest)).map_err(cannot_create)?;
        let name = name_for(dest);
        for _ in 0..TRIES {
            match create(&folder, &name, form) {
                Ok(Some(made)) if lock(&made, &folder, &name, dest)? => {
                    let dest = dest.to_owned();
                    return Ok(Self { folder, name, dest, made, is_placed: false });
                }
                // Whoever clears up took it for a remnant before it was locked.
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                    clear_remnant(&folder, &name, dest)?;
                }
                Err(error) => return Err(cannot_create(error)),
            }
        }
        Err(under_way(dest))
    }

    /// The folder in the making.
    pub fn inside(&self) -> Result<OpenFolder, DestinationError> {
        let made = self.made.try_clone().map_err(|error| cannot("create", &self.dest, error))?;
        Ok(made.into())
    }

    /// The folder in which the destination is to be.
    pub fn beside(&self) -> &OpenFolder {
        &self.folder
    }

    /// Writes to the file.
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), DestinationError> {
        let written = io::Write::write_all(&mut self.made, bytes);
        written.map_err(|error| cannot("write", &self.dest, error))
    }

    /// Gives the file its name, which nothing may have yet.
    pub fn place(mut self) -> Result<(), DestinationError> {
        self.move_into_place(&self.folder, &self.name)?;
        self.is_placed = true;
        Ok(())
    }

    /// Gives the content of the folder its name, which nothing may have yet.
    pub fn place_content(&self) -> Result<(), DestinationError> {
        self.move_into_place(&self.inside()?, OsStr::new(CONTENT))
    }

    /// Renames without overwriting what may have appeared meanwhile.
    fn move_into_place(&self, from: &OpenFolder, name: &OsStr) -> Result<(), DestinationError> {
        let dest = &last_part(&self.dest);
        let moved = match from.rename(name, &self.folder, dest, RenameFlags::NOREPLACE) {
            // Not every file system knows the flag; then looking first is the best there is.
            Err(error)
                if matches!(Errno::from_io_error(&error), Some(Errno::INVAL | Errno::NOSYS)) =>
            {
                refuse_existing(&self.dest)?;
                from.rename(name, &self.folder, dest, RenameFlags::empty())
            }
            moved => moved,
        };
        moved.map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => exists_already(&self.dest),
            _ => cannot("create", &self.dest, error),
        })
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        if !self.is_placed {
            // What stays is a remnant, which the next one for this destination replaces.
            let _ = self.folder.remove(&self.name);
        }
    }
}

/// The folder that `dest` is to appear in: what is staged for it is made there, on one file system.
fn folder_of(dest: &Path) -> &Path {
    match dest.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    }
}

/// The last name, with the slash behind it that says that it is to be a folder.
fn last_part(dest: &Path) -> OsString {
    let mut name = dest.file_name().unwrap_or(OsStr::new("..")).to_owned();
    if dest.as_os_str().as_bytes().ends_with(b"/") {
        name.push("/");
    }
    name
}

/// Nothing is overwritten.
pub fn refuse_existing(dest: &Path) -> Result<(), DestinationError> {
    match dest.symlink_metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(cannot("inspect", dest, error)),
        Ok(_) => Err(exists_already(dest)),
    }
}

fn exists_already(dest: &Path) -> DestinationError {
    DestinationError::Exists { path: dest.to_owned() }
}

/// The same for the same destination, so that a later command finds it.
fn name_for(dest: &Path) -> OsString {
    let name = dest.file_name().unwrap_or(OsStr::new("root"));
    let mut staged = OsString::from(".");
    if name.len() <= NAME_LEN_BYTES_MAX {
        staged.push(name);
    } else {
        let mut hasher = DefaultHasher::new();
        name.hash(&mut hasher);
        let start: String = name.to_string_lossy().chars().take(SHORT_CHARS).collect();
        staged.push(format!("{start}.{:016x}", hasher.finish()));
    }
    staged.push(SUFFIX);
    staged
}

/// `None` if what was made is not there any more.
fn create(folder: &OpenFolder, name: &OsStr, form: Form) -> io::Result<Option<File>> {
    match form {
        Form::File => folder.create(name, 0o666).map(Some),
        Form::Folder => {
            folder.create_folder(name, 0o700)?;
            match folder.folder(name) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
                made => made.map(|made| Some(made.into())),
            }
        }
    }
}

/// Locks what was opened under a name; whether it still stands there. Where there are no locks, that is enough.
fn lock(
    made: &File,
    folder: &OpenFolder,
    name: &OsStr,
    dest: &Path,
) -> Result<bool, DestinationError> {
    match made.try_lock() {
        Err(TryLockError::WouldBlock) => return Ok(false),
        Ok(()) => {}
        Err(TryLockError::Error(error)) if has_no_locks(&error) => {}
        Err(TryLockError::Error(error)) => return Err(cannot("lock", dest, error)),
    }
    stands_there(made, folder, name).map_err(|error| cannot("create", dest, error))
}

fn stands_there(open: &File, folder: &OpenFolder, name: &OsStr) -> io::Result<bool> {
    let here = open.metadata()?;
    let there = folder.handle(name).and_then(|there| there.metadata());
    Ok(there.is_ok_and(|there| (there.dev(), there.ino()) == (here.dev(), here.ino())))
}

fn has_no_locks(error: &io::Error) -> bool {
    use rustix::io::Errno;
    let errno = error.raw_os_error().map(Errno::from_raw_os_error);
    matches!(errno, Some(Errno::NOLCK | Errno::OPNOTSUPP | Errno::NOSYS | Errno::INVAL))
}

/// Removes what a killed command has left; what somebody is at work on stays.
fn clear_remnant(folder: &OpenFolder, name: &OsStr, dest: &Path) -> Result<(), DestinationError> {
    let in_the_way = |error: io::Error| in_the_way(&folder_of(dest).join(name), error);
    let remnant = match folder.file(name) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        opened => opened.map_err(in_the_way)?,
    };
    match remnant.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Err(under_way(dest)),
        Err(TryLockError::Error(error)) => return Err(in_the_way(error)),
    }
    let clear = || {
        if !stands_there(&remnant, folder, name)? {
            // Somebody else has cleared it meanwhile.
            return Ok(());
        }
        if remnant.metadata()?.is_dir() {
            let entries = OpenFolder::from(remnant.try_clone()?).entries()?;
            if entries.iter().any(|(name, _)| name != CONTENT) {
                return Err(io::Error::other("it contains unexpected entries"));
            }
        }
        folder.remove(name)
    };
    clear().map_err(in_the_way)
}

fn under_way(dest: &Path) -> DestinationError {
    DestinationError::UnderWay { path: dest.to_owned() }
}

fn in_the_way(path: &Path, source: io::Error) -> DestinationError {
    DestinationError::InTheWay { path: path.to_owned(), source }
}

/// What the file system refuses.
pub(crate) fn cannot(doing: &'static str, path: &Path, source: io::Error) -> DestinationError {
    DestinationError::Refused { doing, path: path.to_owned(), source }
}

#[cfg(test)]
mod tests;
