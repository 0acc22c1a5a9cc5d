//! Files that hold secrets are for their owner's eyes only, and nobody else may put anything in their place.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use ipfs_kit_actors::naming::keystore::KEYS_DIR;
use ipfs_kit_client::folder::{METRICS_TOKEN_FILE, TOKEN_FILE};
use ipfs_kit_client::users::trusted_users;
use ipfs_kit_config::CREDENTIALS_FILE;

use super::error::{EngineError, file_error};
pub use super::exposure::Exposure;
use super::files::{IPFS_KEY_FILE, KEY_FILE};
use super::volume;

/// Files of a node's folder whose secrets last. The join token is none: it works once, at the next start.
pub const SECRET_FILES: [&str; 5] =
    [KEY_FILE, IPFS_KEY_FILE, TOKEN_FILE, METRICS_TOKEN_FILE, CREDENTIALS_FILE];
/// Bits that let anybody but the owner in.
const OTHERS: u32 = 0o077;
/// Bits that let others write to a folder.
const OTHERS_WRITE: u32 = 0o022;
/// The bit that lets everybody write to a folder. A group may share what is above a node's folder: many users have a
/// group of their own, which may write to all that they make.
const ALL_WRITE: u32 = 0o002;
/// In a folder with this bit entries are renamed and removed by their owners only.
const STICKY: u32 = 0o1000;

/// Refuses a folder whose secrets others may read or write. Nothing is repaired: whoever could read a
/// key may have it, and only the operator knows what to do about that. The group of a [`volume`] is the exception.
pub(super) fn refuse_exposed(folder: &Path) -> Result<(), EngineError> {
    if volume::is_marked(folder) {
        ["", KEYS_DIR, ipfs_kit_remote::TOKENS_DIR]
            .iter()
            .try_for_each(|it| volume::restrict(&folder.join(it)))?;
    }
    match exposed(folder)? {
        Some((path, exposure)) => Err(EngineError::Exposed { path, exposure }),
        None => Ok(()),
    }
}

/// Refuses a place for a node's folder, which need not exist, where others could put something else in its place.
pub(super) fn refuse_exposed_place(folder: &Path) -> Result<(), EngineError> {
    match exposed_place(folder).map_err(|error| file_error(folder.to_owned(), error))? {
        Some((path, exposure)) => Err(EngineError::Exposed { path, exposure }),
        None => Ok(()),
    }
}

/// The folder itself, or one on the way to it, if others may write there.
fn exposed_place(folder: &Path) -> io::Result<Option<(PathBuf, Exposure)>> {
    // The root of a volume is the data directory or its parent.
    let is_volume = volume::is_marked(folder);
    let typed = std::path::absolute(folder)?;
    let metadata = known(fs::metadata(&typed))?;
    let trusted = trusted_users();
    if let Some(metadata) = &metadata
        && !is_volume
        && metadata.mode() & OTHERS_WRITE != 0
    {
        return Ok(Some((typed, Exposure::Writable(metadata.mode() & 0o7777))));
    }
    // Links on the way have two places: their own, and where they lead.
    let there = typed.ancestors().find_map(|path| fs::canonicalize(path).ok());
    for path in [Some(typed), there].into_iter().flatten() {
        for (entry, parent) in path.ancestors().zip(path.ancestors().skip(1)).skip(is_volume.into())
        {
            let Some(above) = known(fs::metadata(parent))? else { continue };
            let owner = known(fs::symlink_metadata(entry))?.map(|entry| entry.uid());
            let node_owner = metadata.as_ref().map(MetadataExt::uid);
            let found = judge_parent(above.mode(), above.uid(), owner, &trusted, node_owner);
            if let Some((of_parent, exposure)) = found {
                let path = if of_parent { parent } else { entry };
                return Ok(Some((path.to_owned(), exposure)));
            }
        }
    }
    Ok(None)
}

/// Whether others may rename or replace an entry of a folder; whether it is the folder that lets them, or the entry,
/// which belongs to them.
fn judge_parent(
    mode: u32,
    owner: u32,
    entry_owner: Option<u32>,
    trusted: &[u32],
    node_owner: Option<u32>,
) -> Option<(bool, Exposure)> {
    if !trusted.contains(&owner) && Some(owner) != node_owner {
        return Some((true, Exposure::Owner(owner)));
    }
    match (mode & ALL_WRITE != 0, mode & STICKY != 0) {
        (true, false) => Some((true, Exposure::Writable(mode & 0o7777))),
        // Whoever comes first takes a name there.
        (true, true) => entry_owner
            .filter(|owner| !trusted.contains(owner))
            .map(|owner| (false, Exposure::Owner(owner))),
        (false, _) => None,
    }
}

fn known(metadata: io::Result<fs::Metadata>) -> io::Result<Option<fs::Metadata>> {
    match metadata {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        metadata => metadata.map(Some),
    }
}

/// The first secret of a folder that others may read, write or replace. Absent files are nobody's.
pub fn exposed(folder: &Path) -> Result<Option<(PathBuf, Exposure)>, EngineError> {
    let place = exposed_place(folder).map_err(|error| file_error(folder.to_owned(), error))?;
    if place.is_some() {
        return Ok(place);
    }
    let owner = fs::metadata(folder).map_err(|error| file_error(folder.to_owned(), error))?.uid();
    let trusted = [0, owner, rustix::process::geteuid().as_raw()];
    // The keystore reports a directory that can't be read.
    let keys = [KEYS_DIR, ipfs_kit_remote::TOKENS_DIR]
        .into_iter()
        .flat_map(|it| fs::read_dir(folder.join(it)))
        .flatten()
        .flatten();
    for path in SECRET_FILES.iter().map(|name| folder.join(name)).chain(keys.map(|key| key.path()))
    {
        let metadata = match fs::metadata(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(file_error(path, error)),
            Ok(metadata) => metadata,
        };
        if let Some(exposure) = judge(metadata.mode(), metadata.uid(), &trusted) {
            return Ok(Some((path, exposure)));
        }
    }
    Ok(None)
}

/// Who may own a secret: whoever looks, the folder's owner, who is the node's user, and root, who reads
/// everything anyway.
fn judge(mode: u32, owner: u32, trusted: &[u32]) -> Option<Exposure> {
    if mode & OTHERS != 0 {
        Some(Exposure::Mode(mode & 0o777))
    } else if !trusted.contains(&owner) {
        Some(Exposure::Owner(owner))
    } else {
        None
    }
}

#[cfg(test)]
mod tests;
