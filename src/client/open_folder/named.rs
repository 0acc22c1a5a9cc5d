//! What a path leads to that a user gave.
//!
//! Links on the way are followed, as `cp` and `tar` do. But whoever may write to a folder on the way can put one there
//! that leads to what only the user may read or write. So a link of somebody else leads to what is theirs, or nowhere.

use std::ffi::{OsStr, OsString};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path};

use rustix::fs::{self, Mode, OFlags};
use rustix::io::Errno;

use super::OpenFolder;
use crate::users::trusted_users;

/// As many as Linux follows on one way.
const LINKS_MAX: usize = 40;

/// What was found.
pub enum Named {
    /// A folder, open to reach what is in it.
    Folder(OpenFolder),
    /// Something else, with the folder that it is in and its name there.
    Entry(OpenFolder, OsString),
}

/// Follows a path, a name at a time.
pub fn find(path: &Path) -> io::Result<(Named, Metadata)> {
    let trusted = trusted_users();
    let mut at = start(path)?;
    let mut rest = parts(path);
    let mut links = 0;
    let mut strangers = Vec::new();
    let found = loop {
        let Some(name) = rest.pop() else {
            break (Named::Folder(at.try_clone()?.into()), at.metadata()?);
        };
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let next = File::from(fs::openat(&at, &name, flags, Mode::empty())?);
        let metadata = next.metadata()?;
        if metadata.is_dir() {
            at = next;
        } else if metadata.is_symlink() {
            links += 1;
            if links > LINKS_MAX {
                return Err(Errno::LOOP.into());
            }
            if !trusted.contains(&metadata.uid()) {
                strangers.push(metadata.uid());
            }
            // An empty name means the link itself.
            let target = fs::readlinkat(&next, "", Vec::new())?;
            let target = Path::new(OsStr::from_bytes(target.as_bytes()));
            if target.is_absolute() {
                at = start(target)?;
            }
            rest.extend(parts(target));
        } else if rest.is_empty() {
            break (Named::Entry(at.into(), name), metadata);
        } else {
            return Err(Errno::NOTDIR.into());
        }
    };
    match strangers.into_iter().find(|stranger| *stranger != found.1.uid()) {
        Some(stranger) => Err(io::Error::new(
            io::ErrorKind::PermissionDenied,
            format!(
                "the path follows a symbolic link owned by user ID {stranger} to a target that this user does not own"
            ),
        )),
        None => Ok(found),
    }
}

fn start(path: &Path) -> io::Result<File> {
    let start = if path.is_absolute() { "/" } else { "." };
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    Ok(fs::open(start, flags, Mode::empty())?.into())
}

/// The names of a path, the last one first.
fn parts(path: &Path) -> Vec<OsString> {
    let names = path.components().rev().filter_map(|part| match part {
        Component::Normal(_) | Component::ParentDir => Some(part.as_os_str().to_owned()),
        Component::RootDir | Component::CurDir | Component::Prefix(_) => None,
    });
    names.collect()
}
