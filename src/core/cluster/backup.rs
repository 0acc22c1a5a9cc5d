//! A backup: the replicated state in a file, for the day on which no master is left.
//!
//! A line with the format's version, the state as checkpoints have it, and a hash of both. What would be of use to
//! nobody, or to a thief only, is not in it: join tokens and the memory of requests. Nor are blocks, or the keys of
//! sites unless it will be encrypted.

use serde::Serialize;

use crate::id::ClusterId;
use crate::state::{ClusterState, FormerMember, LoadError, Loader, Snapshot};

#[cfg(test)]
mod tests;

/// Largest backup that is read.
pub const BACKUP_BYTES_MAX: u64 = 8 << 30;

/// Every version begins with it.
const NAME: &[u8] = b"ipfs-kit-backup ";
/// The version that is written, the only one so far.
const HEAD: &[u8] = b"ipfs-kit-backup 1\n";
const DIGEST_BYTES: usize = 32;

/// Why a backup can't be read.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// It is something else.
    #[error("this is not a cluster backup")]
    Foreign,
    /// A newer program wrote it.
    #[error("the backup was written by a newer version of ipfs-kit")]
    Newer,
    /// Bytes are missing or changed.
    #[error("the backup is corrupt: checksum mismatch")]
    Damaged,
    /// The state in it can't be understood.
    #[error("the state in the backup can't be read")]
    State(#[from] LoadError),
    /// Nobody had founded the cluster yet.
    #[error("the backup contains no cluster")]
    Empty,
}

/// What is in a backup.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Summary {
    /// The cluster.
    pub cluster: Option<ClusterId>,
    /// The log index that it is of.
    pub index: u64,
    /// Committed time at that index, in milliseconds.
    pub at_ms: u64,
    /// Pins.
    pub pins: u64,
    /// Members, and how many pins each holds: there are the blocks.
    pub members: Vec<FormerMember>,
}

/// The file of a state.
pub fn write(state: Snapshot) -> Vec<u8> {
    write_with_site_keys(state.without_site_keys())
}

/// The file of a state, which must only be stored encrypted.
pub fn write_with_site_keys(state: Snapshot) -> Vec<u8> {
    let mut bytes = HEAD.to_vec();
    let Ok(()) = state.without_tokens().save(|piece| {
        bytes.extend_from_slice(piece);
        Ok::<(), std::convert::Infallible>(())
    });
    let digest = blake3::hash(&bytes);
    bytes.extend_from_slice(digest.as_bytes());
    bytes
}

/// Reads what [`write()`] made.
///
/// # Errors
/// See [`BackupError`].
pub fn read(bytes: &[u8]) -> Result<ClusterState, BackupError> {
    let Some(rest) = bytes.strip_prefix(HEAD) else {
        return Err(if bytes.starts_with(NAME) {
            BackupError::Newer
        } else {
            BackupError::Foreign
        });
    };
    let (state, digest) = rest.split_last_chunk::<DIGEST_BYTES>().ok_or(BackupError::Damaged)?;
    if blake3::hash(&bytes[..bytes.len() - DIGEST_BYTES]) != *digest {
        return Err(BackupError::Damaged);
    }
    let mut loader = Loader::default();
    loader.push(state)?;
    let state = loader.finish()?;
    if state.cluster().is_none() { Err(BackupError::Empty) } else { Ok(state) }
}

/// What a backup's state has, for people.
pub fn summary(state: &ClusterState) -> Summary {
    Summary {
        cluster: state.cluster(),
        index: state.index(),
        at_ms: state.clock_ms(),
        pins: state.pins().len() as u64,
        members: state.members_with_pins(),
    }
}
