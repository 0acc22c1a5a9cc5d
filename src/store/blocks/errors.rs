//! Why the store could not be opened, written or read.

use super::{DirProblem, Key, LeaseError, Place};
use crate::disk::DiskError;
use crate::files::FileError;
use crate::wal::WalError;

/// A block was not put.
#[derive(Debug, thiserror::Error)]
pub enum PutError {
    /// `storage.max` would be exceeded. Nothing of the batch was written; collect garbage or raise it.
    #[error(
        "storage.max is {max} bytes: {used} of them are used, and {wanted} more are needed at once"
    )]
    Full {
        /// Bytes in use.
        used: u64,
        /// The bound.
        max: u64,
        /// Bytes that the batch, or the block, takes beside them.
        wanted: u64,
    },
    /// The file system has little more left than `storage.reserve`. The block was not written; free
    /// space there, or lower the reserve.
    #[error(
        "the disk has {free} bytes left: storage.reserve keeps {reserve} of them free, and {wanted} are needed"
    )]
    Reserved {
        /// Bytes that are free.
        free: u64,
        /// Bytes that stay free.
        reserve: u64,
        /// Bytes that the block takes, with those that wait for their write.
        wanted: u64,
    },
    /// Every directory is full, draining or has failed. The block was not written.
    #[error("the active directories of storage.dirs have no space for {wanted} more bytes")]
    DirsFull {
        /// Bytes that are needed at once.
        wanted: u64,
    },
    /// The upload's [`Quota`](super::Quota) would be exceeded. The block was not written.
    #[error(
        "the upload exceeds the user's quota of {max} bytes, of which other uploads and unpinned blocks on this node take {elsewhere}"
    )]
    Quota {
        /// The limit.
        max: u64,
        /// What counted against it apart from this upload's open part.
        elsewhere: u64,
    },
    /// Blocks that this work has put or found may be gone. Begin it again.
    #[error("a disk that this work may depend on has failed: {cause}")]
    DirFailed {
        /// The failed directories, each with the reason.
        cause: String,
    },
    /// The bytes are not what their key says. Nothing of the batch was written; whoever sent them lies or
    /// is broken.
    #[error("the bytes do not match {key}")]
    HashMismatch {
        /// The key they came with.
        key: Key,
    },
    /// The block is larger than the store allows. Nothing of the batch was written.
    #[error("{key} has {len_bytes} bytes, more than the {max_bytes} allowed")]
    TooLarge {
        /// The key.
        key: Key,
        /// The block's length.
        len_bytes: usize,
        /// The bound.
        max_bytes: usize,
    },
    /// The disk failed. What was put stays readable and is tried again at the next put or sync; a
    /// full disk is worth a retry after space was freed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// An earlier sync failed. Reads still work; close and reopen the store to write again.
    #[error("the store is read-only after a failed sync: {cause}")]
    Poisoned {
        /// The first failure.
        cause: String,
    },
}

impl PutError {
    /// Whether freeing space would help.
    #[must_use]
    pub fn is_full(&self) -> bool {
        match self {
            Self::Full { .. } | Self::Reserved { .. } | Self::DirsFull { .. } => true,
            Self::Disk(error) => error.is_full(),
            _ => false,
        }
    }
}

/// A block could not be read.
#[derive(Debug, thiserror::Error)]
pub enum GetError {
    /// The block's record is corrupt. It counts as absent from now on; fetch and put it again.
    #[error("block {key} is corrupt in segment {} at offset {}", place.segment, place.offset)]
    Corrupt {
        /// The block.
        key: Key,
        /// Where.
        place: Place,
    },
    /// The disk failed; retry may help.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// The store could not be opened. Nothing but litter of interrupted writes was removed.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The options contradict each other.
    #[error("invalid block store options: {what}")]
    BadOptions {
        /// What is wrong.
        what: &'static str,
    },
    /// The directories are configured wrongly.
    #[error("storage.dirs: {path}: {problem}")]
    Dir {
        /// As it is or was configured.
        path: String,
        /// What is wrong with it.
        problem: DirProblem,
    },
    /// A listing or tombstone file could not be read.
    #[error(transparent)]
    File(#[from] FileError),
    /// The lease log could not be opened.
    #[error(transparent)]
    Leases(#[from] LeaseError),
    /// The disk failed; see its kind.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

impl From<WalError> for OpenError {
    fn from(error: WalError) -> Self {
        Self::Leases(error.into())
    }
}
