//! A data directory that is an orchestrator's volume.
//!
//! Its root may belong to root and be writable by all, and each mount may open every file to a group. `up --init` marks
//! such a directory. The node then accepts the root as it is, and takes the group's access to its contents away again.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use ipfs_kit_store::files::write_atomic;
use ipfs_kit_store::folder::{self, FolderError, LOST_AND_FOUND, VOLUME_FILE};
use rustix::process::geteuid;

use crate::error::{EngineError, file_error, folder_error};
use crate::exposure::Exposure;
use crate::files::{KEY_FILE, open_disk, real_disk};

const GROUP: u32 = 0o070;

/// Another user cannot have put a marker there that this user owns.
pub(crate) fn is_marked(path: &Path) -> bool {
    let marker = fs::symlink_metadata(path.join(VOLUME_FILE));
    marker.is_ok_and(|it| it.is_file() && it.uid() == geteuid().as_raw())
}

/// Marks an empty directory or a node's, and returns whether it has a node.
pub(crate) fn mark(path: &Path) -> Result<bool, EngineError> {
    let disk = open_disk(path, real_disk)?;
    let has_node = match folder::check_free(&*disk) {
        Err(FolderError::Exists) => true,
        free => free.map(|()| false).map_err(|source| folder_error(path, source))?,
    };
    if !is_marked(path) {
        // Marking another user's node would lock that user out.
        let key = path.join(KEY_FILE);
        if let Some(owner) =
            key.metadata().ok().map(|it| it.uid()).filter(|it| *it != geteuid().as_raw())
        {
            return Err(EngineError::Exposed { path: key, exposure: Exposure::Owner(owner) });
        }
        write_atomic(&*disk, VOLUME_FILE, b"")
            .map_err(|error| EngineError::SmallFile(error.into()))?;
    }
    Ok(has_node)
}

/// Closes the entries of a directory to the group, and refuses those that another user has put there.
pub(crate) fn restrict(dir: &Path) -> Result<(), EngineError> {
    let own = geteuid().as_raw();
    let clear = |path: &Path, bits: u32| {
        let found = fs::symlink_metadata(path)?;
        if found.uid() == own && found.mode() & bits != 0 && (found.is_file() || found.is_dir()) {
            fs::set_permissions(path, Permissions::from_mode(found.mode() & !bits))?;
        }
        io::Result::Ok(found.uid())
    };
    let entries: Vec<fs::DirEntry> =
        match clear(dir, 0o022).and_then(|_| fs::read_dir(dir)?.collect()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            entries => entries.map_err(|error| file_error(dir.to_owned(), error))?,
        };
    for path in entries.iter().filter(|it| it.file_name() != LOST_AND_FOUND).map(fs::DirEntry::path)
    {
        let owner = clear(&path, GROUP).map_err(|error| file_error(path.clone(), error))?;
        if ![0, own].contains(&owner) {
            return Err(EngineError::Exposed { path, exposure: Exposure::Owner(owner) });
        }
    }
    Ok(())
}
