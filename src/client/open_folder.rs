//! Folders that stay the ones they were when they were opened.
//!
//! A path means whatever stands there at each use of it, and whoever may write to a folder on the way can put a
//! link there meanwhile. What is walked or written below a folder that a user named therefore goes from open
//! folder to open folder, a name at a time, and no link is followed.

use std::ffi::{CStr, OsStr, OsString};
use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::Path;

use rustix::fs::{self, AtFlags, FileType, Mode, OFlags, RawDir, RenameFlags, Timestamps};
use rustix::io::Errno;

pub mod named;

use named::Named;

/// Bytes of entries that are asked for at once.
const ENTRIES_LEN_BYTES: usize = 32 * 1024;
/// Levels that a removal descends at a time. Each takes a stack frame and a file descriptor.
const REMOVED_DEPTH_MAX: usize = 64;

/// An open folder. Names are those of its own entries: `..`, or one with a slash, is refused.
#[derive(Debug)]
pub struct OpenFolder(OwnedFd);

impl OpenFolder {
    /// The folder at a path that a user gave, only to reach what is in it; that needs no right to list it.
    pub fn at(path: &Path) -> io::Result<Self> {
        match named::find(path)?.0 {
            Named::Folder(folder) => Ok(folder),
            Named::Entry(..) => Err(Errno::NOTDIR.into()),
        }
    }

    /// The same folder, to list it.
    pub fn to_list(&self) -> io::Result<Self> {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        Ok(Self(fs::openat(&self.0, ".", flags, Mode::empty())?))
    }

    /// A folder in it.
    pub fn folder(&self, name: &OsStr) -> io::Result<Self> {
        self.open(name, OFlags::RDONLY | OFlags::DIRECTORY, Mode::empty()).map(Self)
    }

    /// A file in it, to be read. This waits for nobody at the other end of a pipe.
    pub fn file(&self, name: &OsStr) -> io::Result<File> {
        let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOCTTY;
        self.open(name, flags, Mode::empty()).map(File::from)
    }

    /// An entry of any kind, a link among them, open only to ask what it is.
    pub fn handle(&self, name: &OsStr) -> io::Result<File> {
        self.open(name, OFlags::PATH, Mode::empty()).map(File::from)
    }

    /// A new file in it.
    pub fn create(&self, name: &OsStr, mode: u32) -> io::Result<File> {
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL;
        self.open(name, flags, Mode::from_raw_mode(mode)).map(File::from)
    }

    /// Makes a folder in it.
    pub fn create_folder(&self, name: &OsStr, mode: u32) -> io::Result<()> {
        Ok(fs::mkdirat(&self.0, entry(name)?, Mode::from_raw_mode(mode))?)
    }

    /// Makes a link in it, with its times if they are given.
    pub fn create_link(
        &self,
        name: &OsStr,
        target: &OsStr,
        times: Option<Timestamps>,
    ) -> io::Result<()> {
        fs::symlinkat(target, &self.0, entry(name)?)?;
        times.map_or(Ok(()), |times| {
            Ok(fs::utimensat(&self.0, name, &times, AtFlags::SYMLINK_NOFOLLOW)?)
        })
    }

    /// What stands under a name.
    pub fn stat(&self, name: &OsStr) -> io::Result<fs::Stat> {
        Ok(fs::statat(&self.0, entry(name)?, AtFlags::SYMLINK_NOFOLLOW)?)
    }

    /// Whether what stands under a name may be read.
    pub fn may_read(&self, name: &OsStr) -> io::Result<()> {
        Ok(fs::accessat(&self.0, entry(name)?, fs::Access::READ_OK, AtFlags::empty())?)
    }

    /// Gives what stands under a name another one, here or elsewhere.
    pub fn rename(&self, name: &OsStr, to: &Self, new: &OsStr, how: RenameFlags) -> io::Result<()> {
        Ok(fs::renameat_with(&self.0, entry(name)?, &to.0, new, how)?)
    }

    /// Names and kinds of all entries, in no order.
    pub fn entries(&self) -> io::Result<Vec<(OsString, FileType)>> {
        fs::seek(&self.0, fs::SeekFrom::Start(0))?;
        let mut buffer = Box::new_uninit_slice(ENTRIES_LEN_BYTES);
        let buffer: &mut [MaybeUninit<u8>] = &mut buffer;
        let mut listing = RawDir::new(&self.0, buffer);
        let mut entries = Vec::new();
        while let Some(entry) = listing.next() {
            let entry = entry?;
            let name = CStr::to_bytes(entry.file_name());
            if name == b"." || name == b".." {
                continue;
            }
            let name = OsString::from_vec(name.to_vec());
            let kind = match entry.file_type() {
                // Not every file system tells it here.
                FileType::Unknown => FileType::from_raw_mode(self.stat(&name)?.st_mode),
                kind => kind,
            };
            entries.push((name, kind));
        }
        Ok(entries)
    }

    /// Removes what stands under a name, with all that is in it.
    pub fn remove(&self, name: &OsStr) -> io::Result<()> {
        match self.remove_within(name, None) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    /// Removes all entries, however deep. Directories below the depth limit are moved up here for the next pass.
    pub fn clear(&self) -> io::Result<()> {
        loop {
            let entries = self.to_list()?.entries()?;
            for (name, _) in &entries {
                self.remove_within(name, Some((self, REMOVED_DEPTH_MAX)))?;
            }
            if !entries.iter().any(|(_, kind)| kind.is_dir()) {
                return Ok(());
            }
        }
    }

    /// `within` is the directory that is being cleared, and the number of levels left to descend.
    fn remove_within(&self, name: &OsStr, within: Option<(&Self, usize)>) -> io::Result<()> {
        match fs::unlinkat(&self.0, entry(name)?, AtFlags::empty()) {
            // Linux says the first, POSIX the second.
            Err(Errno::ISDIR | Errno::PERM) => {}
            removed => return Ok(removed?),
        }
        let folder = Self(self.open(name, OFlags::PATH | OFlags::DIRECTORY, Mode::empty())?);
        // What was got may have a mode that keeps its owner out. By its name it could be a link by now. Of somebody
        // else's folder this fails, and then the next step says so.
        let _ = fs::chmod(format!("/proc/self/fd/{}", folder.0.as_raw_fd()), Mode::RWXU);
        match within {
            None => folder.clear()?,
            Some((top, 0)) => {
                let unique = format!(".removed-{}", fs::fstat(&folder.0)?.st_ino);
                return self.rename(name, top, unique.as_ref(), RenameFlags::empty());
            }
            Some((top, levels)) => {
                for (inner, _) in folder.to_list()?.entries()? {
                    folder.remove_within(&inner, Some((top, levels - 1)))?;
                }
            }
        }
        Ok(fs::unlinkat(&self.0, entry(name)?, AtFlags::REMOVEDIR)?)
    }

    fn open(&self, name: &OsStr, flags: OFlags, mode: Mode) -> io::Result<OwnedFd> {
        let flags = flags | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        Ok(fs::openat(&self.0, entry(name)?, flags, mode)?)
    }
}

impl From<OpenFolder> for File {
    fn from(folder: OpenFolder) -> Self {
        folder.0.into()
    }
}

impl From<File> for OpenFolder {
    fn from(folder: File) -> Self {
        Self(folder.into())
    }
}

/// A name that leads no further than to an entry.
fn entry(name: &OsStr) -> io::Result<&OsStr> {
    let bytes = name.as_bytes();
    if bytes.is_empty() || bytes == b"." || bytes == b".." || bytes.contains(&b'/') {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "invalid entry name"));
    }
    Ok(name)
}

/// Whether an error means that something else stands under a name than was expected: a link, or no folder.
pub fn is_something_else(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::LOOP | Errno::NOTDIR | Errno::NXIO))
}
