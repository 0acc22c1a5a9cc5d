//! Why an edit or a lookup failed.

use crate::cid::Cid;
use crate::import::SinkError;
use crate::profile::BadParam;
use crate::read::ReadError;

/// Why an edit or a lookup failed. The tree is unchanged. Kubo's text is quoted where a caller may need to reproduce it.
#[derive(Debug, thiserror::Error)]
pub enum MfsError {
    /// The source does not have a block. Fetch it and repeat the call.
    #[error("block {cid} is missing")]
    Missing {
        /// The block to fetch.
        cid: Cid,
    },
    /// The source failed ([`ReadError::Source`]), or a block is not valid UnixFS.
    #[error(transparent)]
    Read(Box<ReadError>),
    /// The sink refused blocks.
    #[error("blocks cannot be stored")]
    Sink(#[from] SinkError),
    /// A parameter of the tree is out of range.
    #[error(transparent)]
    Params(#[from] BadParam),
    /// Kubo: `file does not exist`.
    #[error("{path} does not exist")]
    NotFound {
        /// The path up to the first name that does not exist.
        path: String,
    },
    /// Kubo: `file already exists` from `mkdir`, and `directory already has entry by that name` from `cp` and `mv`.
    #[error("{path} already exists")]
    Exists {
        /// The existing entry; `/` for `mkdir /`.
        path: String,
    },
    /// A path continues below a file. Kubo: `cannot access a/file/next: Not a directory` from a lookup, and
    /// `/a/file/ is not a directory` if the file is the parent of a destination.
    #[error("{path} is not a directory")]
    NotADirectory {
        /// The file; the next name of the requested path could not be looked up in it.
        path: String,
    },
    /// Kubo: `PATH was not a file` from `write`, `not a file: PATH` from `cp --force`, and
    /// `path is a directory, use -r to remove directories` from `rm`.
    #[error("{path} is a directory")]
    IsADirectory {
        /// The directory.
        path: String,
    },
    /// Kubo: `symlinks not yet supported`.
    #[error("{path} is a symlink, which cannot be written to")]
    IsASymlink {
        /// The symlink.
        path: String,
    },
    /// Kubo: `cannot delete root`.
    #[error("the root directory cannot be removed, moved or replaced")]
    Root,
    /// A directory would be moved below itself. Kubo accepts this and loses the directory.
    #[error("{path} cannot be moved into itself")]
    IntoItself {
        /// The directory.
        path: String,
    },
    /// Kubo: `cp: source must be a valid UnixFS (dag-pb or raw codec)`.
    #[error("{cid} is not a UnixFS file, directory or symlink")]
    NotUnixfs {
        /// The root that was to be inserted.
        cid: Cid,
        /// Why it does not decode.
        #[source]
        source: Box<ReadError>,
    },
    /// Another edit changed the file during a streamed write. Repeat the write.
    #[error("{path} was changed by another write")]
    Conflict {
        /// The file.
        path: String,
    },
    /// Two names of a sharded directory have the same hash. Use another name.
    #[error("the hash of {name:?} collides with that of another name in the directory")]
    HashCollision {
        /// One of the names.
        name: String,
    },
    /// A node would exceed the block size limit.
    #[error("a node would have {len_bytes} bytes, more than the block size limit")]
    NodeTooLarge {
        /// The node's length.
        len_bytes: usize,
    },
    /// A write starts too far after the end of the file. Use a smaller offset.
    #[error("the offset is {gap_bytes} bytes past the end of the file; the limit is {limit_bytes}")]
    GapTooLarge {
        /// The zeros that would be written.
        gap_bytes: u64,
        /// [`crate::limits::MAX_WRITE_GAP_BYTES`].
        limit_bytes: u64,
    },
}

impl From<ReadError> for MfsError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Missing { cid } => Self::Missing { cid },
            other => Self::Read(Box::new(other)),
        }
    }
}
