//! A job's output on its way into the store.

use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use ipfs_kit_actors::api::{Attributes, ImportError, ImportSink};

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
