//! What a node's folder says in small files: its key, the cluster that it is about to join, how often it has run.

use std::io;
use std::path::Path;
use std::sync::Arc;

use ipfs_kit_actors::node::release_preallocation;
use ipfs_kit_actors::ports::Clock;
use ipfs_kit_adapters::clock::SystemClock;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::id::{Incarnation, PeerKey};
use ipfs_kit_core::member::Role;
use ipfs_kit_net as net;
use ipfs_kit_store::ballast;
use ipfs_kit_store::disk::{Disk, DiskError, RealDisk};
use ipfs_kit_store::files::{read_bounded, write_atomic};
use ipfs_kit_store::folder::FolderError;

use super::error::{EngineError, file_error};

/// The node's secret key: 64 hexadecimal digits, readable by its owner only.
pub const KEY_FILE: &str = "identity.key";
/// Its key on the IPFS network, in the same format; absent until that network is first turned on.
pub const IPFS_KEY_FILE: &str = "ipfs.key";
/// The join token between `init --join` and the first `up`.
pub const JOIN_TOKEN_FILE: &str = "join.token";
const INCARNATION_FILE: &str = "incarnation";
const INCARNATION_BYTES_MAX: u64 = 64;
pub(super) const CONFIG_BYTES_MAX: u64 = 1 << 20;
const SMALL_FILE_BYTES_MAX: u64 = 16 * 1024;

/// Makes the disk of a node's folder.
pub type DiskMaker = fn(&Path) -> Result<Arc<dyn Disk>, DiskError>;

/// The disk that the folder lies on.
pub fn real_disk(folder: &Path) -> Result<Arc<dyn Disk>, DiskError> {
    Ok(Arc::new(RealDisk::new(folder)?))
}

pub(super) fn open_disk(folder: &Path, disk: DiskMaker) -> Result<Arc<dyn Disk>, EngineError> {
    disk(folder).map_err(|source| EngineError::Folder {
        path: folder.to_owned(),
        source: FolderError::Disk(source),
    })
}

pub(super) fn read_text(path: &Path) -> Result<Option<String>, EngineError> {
    match std::fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(file_error(path.to_owned(), source)),
        Ok(metadata) if metadata.len() > SMALL_FILE_BYTES_MAX => {
            return Err(EngineError::Malformed { path: path.to_owned(), expected: "a short text" });
        }
        Ok(_) => {}
    }
    let text = std::fs::read_to_string(path);
    text.map(Some).map_err(|source| file_error(path.to_owned(), source))
}

pub(super) fn read_key(path: &Path) -> Result<net::Keypair, EngineError> {
    let malformed =
        || EngineError::Malformed { path: path.to_owned(), expected: "a node's secret key" };
    let text = read_text(path)?.ok_or_else(malformed)?;
    let mut seed = [0; 32];
    hex::decode_to_slice(text.trim(), &mut seed).map_err(|_| malformed())?;
    Ok(net::Keypair::from_seed(seed))
}

/// The seed of the IPFS swarm's key; `None` until that network is first turned on.
pub(super) fn read_ipfs_seed(folder: &Path) -> Result<Option<[u8; 32]>, EngineError> {
    let path = folder.join(IPFS_KEY_FILE);
    let Some(text) = read_text(&path)? else { return Ok(None) };
    let mut seed = [0; 32];
    hex::decode_to_slice(text.trim(), &mut seed)
        .map_err(|_| EngineError::Malformed { path, expected: "a node's secret key" })?;
    Ok(Some(seed))
}

/// The token with which the node joins at its next start. The role that it asks for may stand in a second line;
/// otherwise it is in the settings.
pub(super) fn read_join_token(
    folder: &Path,
) -> Result<Option<(JoinToken, Option<Role>)>, EngineError> {
    let path = folder.join(JOIN_TOKEN_FILE);
    let Some(text) = read_text(&path)? else { return Ok(None) };
    let (token, role) = text.trim().split_once('\n').unwrap_or((text.trim(), ""));
    let token = JoinToken::from_text(token).ok();
    let role = Some(role.trim()).filter(|role| !role.is_empty()).map(str::parse).transpose().ok();
    match token.zip(role) {
        Some(joining) => Ok(Some(joining)),
        None => Err(EngineError::Malformed { path, expected: "a join token" }),
    }
}

pub(super) fn remove_join_token(folder: &Path) -> Result<(), EngineError> {
    let path = folder.join(JOIN_TOKEN_FILE);
    match std::fs::remove_file(&path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_error(path, error)),
        _ => Ok(()),
    }
}

/// A number for this run that no earlier one had, whatever the clock did; durable on return. A file that does
/// not say which was the last one is refused: a smaller number would be another node's to the members.
pub(super) fn next_incarnation(
    folder: &Path,
    disk: &Arc<dyn Disk>,
    key: &PeerKey,
) -> Result<Incarnation, EngineError> {
    let malformed = || EngineError::Malformed {
        path: folder.join(INCARNATION_FILE),
        expected: "the number of this node's last run",
    };
    let least = match read_bounded(&**disk, INCARNATION_FILE, INCARNATION_BYTES_MAX)? {
        None => 1,
        Some(bytes) => {
            let last = std::str::from_utf8(&bytes).ok().and_then(|text| text.trim().parse().ok());
            last.and_then(|last: u64| last.checked_add(1)).ok_or_else(malformed)?
        }
    };
    let next = SystemClock.wall_ms().max(least);
    let write = || write_atomic(&**disk, INCARNATION_FILE, next.to_string().as_bytes());
    let mut written = write();
    // This is a run's first write, so it is the one that finds the disk full.
    if written.as_ref().is_err_and(DiskError::is_full) {
        ballast::release(&**disk).map_err(|error| EngineError::SmallFile(error.into()))?;
        release_preallocation(disk, key)?;
        written = write();
    }
    written.map_err(|error| EngineError::SmallFile(error.into()))?;
    ballast::adjust(&**disk);
    Ok(Incarnation(next))
}

#[cfg(test)]
mod tests;
