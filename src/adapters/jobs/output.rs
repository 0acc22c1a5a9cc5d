//! A job's output on its way into the store.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use ipfs_kit_actors::api::{Attributes, ImportError, ImportSink, ImportSource};
use rustix::fs::{Mode, OFlags};

/// Files of a [`SmallOutput`].
const SMALL_FILES_MAX: usize = 16;
/// Their bytes.
const SMALL_BYTES_MAX: u64 = 64 << 10;

/// An output of a few small files without directories, by name.
pub(super) struct SmallOutput(Vec<(OsString, Vec<u8>)>);

impl SmallOutput {
    /// `None` if the output is anything else, or can't be read. It follows no link, even while the directory changes.
    pub fn read(top: &Path) -> Option<Self> {
        let (mut files, mut room_bytes) = (Vec::new(), SMALL_BYTES_MAX);
        for entry in fs::read_dir(top).ok()? {
            let entry = entry.ok().filter(|_| files.len() < SMALL_FILES_MAX)?;
            let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
            let mut file = File::from(rustix::fs::open(entry.path(), flags, Mode::empty()).ok()?);
            let len = file.metadata().ok().filter(fs::Metadata::is_file)?.len();
            room_bytes = room_bytes.checked_sub(len)?;
            let mut bytes = vec![0; len as usize];
            file.read_exact(&mut bytes).ok()?;
            files.push((entry.file_name(), bytes));
        }
        Some(Self(files))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl ImportSource for SmallOutput {
    fn drive(self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        let plain = Attributes::default();
        sink.directory(&[], plain)?;
        self.0
            .iter()
            .try_for_each(|(name, bytes)| sink.file(name.as_bytes(), plain, &mut &bytes[..]))
    }
}

/// Hands over a folder in which nothing runs any more. Links stay links: a job may point them at the node's secrets.
pub(super) fn import(top: &Path, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
    let mut open = vec![(top.to_owned(), PathBuf::new())];
    while let Some((path, below)) = open.pop() {
        let unread = |source| ImportError::Read { path: below.display().to_string(), source };
        let (name, plain) = (below.as_os_str().as_bytes(), Attributes::default());
        let kind = path.symlink_metadata().map_err(unread)?.file_type();
        if kind.is_dir() {
            sink.directory(name, plain)?;
            let entries = fs::read_dir(&path).map_err(unread)?;
            let mut entries = entries.collect::<io::Result<Vec<_>>>().map_err(unread)?;
            entries.sort_by_cached_key(fs::DirEntry::file_name);
            open.extend(entries.iter().rev().map(|one| (one.path(), below.join(one.file_name()))));
        } else if kind.is_symlink() {
            sink.symlink(
                name,
                plain,
                fs::read_link(&path).map_err(unread)?.as_os_str().as_bytes(),
            )?;
        } else if kind.is_file() {
            sink.file(name, plain, &mut File::open(&path).map_err(unread)?)?;
        } else {
            let reason = "it is no file, folder or link".to_owned();
            return Err(ImportError::Invalid { path: below.display().to_string(), reason });
        }
    }
    Ok(())
}
