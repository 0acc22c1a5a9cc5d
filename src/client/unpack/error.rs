//! Why an archive is not unpacked.

use std::io;
use std::path::PathBuf;

use ipfs_kit_model::error_code::Code;

use crate::staging::DestinationError;
use crate::tarball::TarError;

/// Why nothing was unpacked. Nothing is left behind.
#[derive(Debug, thiserror::Error)]
pub enum UnpackError {
    /// It can't be written.
    #[error(transparent)]
    Destination {
        /// Why not.
        #[from]
        source: DestinationError,
    },
    /// It is no archive that we take.
    #[error(transparent)]
    Archive {
        /// What is wrong with it.
        #[from]
        source: TarError,
    },
    /// An entry is not below a folder of the archive.
    #[error("the archive puts {} under an entry that is not a directory", path.display())]
    Misplaced {
        /// Where it would have been.
        path: PathBuf,
    },
    /// A file without its bytes.
    #[error("the archive omits the content of {}", path.display())]
    WithoutBytes {
        /// Which one.
        path: PathBuf,
    },
    /// Nothing is in it.
    #[error("the node sent an empty archive")]
    Empty,
    /// It ends within a file.
    #[error("the archive is truncated in {}", path.display())]
    CutOff {
        /// Which one.
        path: PathBuf,
        /// How that was noticed.
        #[source]
        source: io::Error,
    },
    /// More than anybody made by hand.
    #[error("more than {max} directories with a mode or modification time")]
    TooMany {
        /// The bound.
        max: usize,
    },
    /// A thread that writes files has ended: our fault.
    #[error("writing stopped unexpectedly")]
    Stopped,
}

impl UnpackError {
    /// The stable code.
    pub fn code(&self) -> Code {
        match self {
            Self::Destination { source } => source.code(),
            Self::Archive { .. }
            | Self::Misplaced { .. }
            | Self::WithoutBytes { .. }
            | Self::Empty => Code::Protocol,
            Self::CutOff { .. } => Code::Io,
            Self::TooMany { .. } => Code::TooLarge,
            Self::Stopped => Code::Internal,
        }
    }

    /// What to do about it.
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Destination { source } => Some(source.hint()),
            Self::Misplaced { .. } => {
                Some("nothing was written; do not trust the node that sent it")
            }
            _ => None,
        }
    }
}
