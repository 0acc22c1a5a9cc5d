//! Why a destination can't be made.

use std::io;
use std::path::PathBuf;

use ipfs_kit_model::error_code::Code;

/// Why nothing appears at a destination. What was there before is untouched.
#[derive(Debug, thiserror::Error)]
pub enum DestinationError {
    /// Nothing is overwritten.
    #[error("{} already exists", path.display())]
    Exists {
        /// The destination.
        path: PathBuf,
    },
    /// Somebody else is at it.
    #[error("another command is currently writing {}", path.display())]
    UnderWay {
        /// The destination.
        path: PathBuf,
    },
    /// What an earlier command has left, or what somebody put in its place.
    #[error("{} is in the way and can't be replaced", path.display())]
    InTheWay {
        /// What is there.
        path: PathBuf,
        /// Why it stays.
        #[source]
        source: io::Error,
    },
    /// The file system refuses.
    #[error("cannot {doing} {}", path.display())]
    Refused {
        /// What was to be done.
        doing: &'static str,
        /// With what.
        path: PathBuf,
        /// Why not.
        #[source]
        source: io::Error,
    },
}

impl DestinationError {
    /// The stable code.
    pub fn code(&self) -> Code {
        Code::Destination
    }

    /// What to do about it.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Exists { .. } => "choose another destination, or move the existing one",
            Self::UnderWay { .. } => "wait for it to finish, or choose another destination",
            Self::InTheWay { .. } => {
                "it belongs to a command that was killed or is still running: remove it if none is running"
            }
            Self::Refused { .. } => {
                "choose another destination, in a writable directory with enough free space"
            }
        }
    }
}
