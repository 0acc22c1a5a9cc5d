//! Why a tree can't be sent.

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;

use ipfs_kit_model::error_code::Code;

use crate::tarball::DEPTH_MAX;

/// Why a walk ended. Nothing was added: an add is all or nothing.
#[derive(Debug, thiserror::Error)]
pub enum WalkError {
    /// Nothing stands at a path that was given.
    #[error("no such file or directory: {}", path.display())]
    Absent {
        /// The path.
        path: PathBuf,
    },
    /// Something may not or can't be read.
    #[error("cannot read {}", path.display())]
    Unreadable {
        /// What.
        path: PathBuf,
        /// Why.
        #[source]
        source: io::Error,
    },
    /// Somebody writes to what is being read.
    #[error("{} changed while it was being added: {how}", path.display())]
    Changed {
        /// What.
        path: PathBuf,
        /// What became of it.
        how: &'static str,
    },
    /// A pipe or a device was given.
    #[error("{} has no content to add", path.display())]
    NoContent {
        /// What.
        path: PathBuf,
    },
    /// Folders within folders without end.
    #[error("{} is deeper than {DEPTH_MAX} directories", path.display())]
    TooDeep {
        /// The innermost one.
        path: PathBuf,
    },
    /// Two of the paths that were given end in the same name.
    #[error("{} and {} would both be named {}", one.display(), other.display(), name.display())]
    SameName {
        /// One of them.
        one: PathBuf,
        /// Another one.
        other: PathBuf,
        /// Their name.
        name: OsString,
    },
    /// Whoever is written to takes no more. A node says why in its answer.
    #[error("the node stopped accepting the upload")]
    Stopped {
        /// How that was noticed.
        #[source]
        source: io::Error,
    },
}

impl WalkError {
    /// The stable code.
    pub fn code(&self) -> Code {
        match self {
            Self::Absent { .. } => Code::Path,
            Self::SameName { .. } => Code::Usage,
            Self::Stopped { .. } => Code::Upload,
            Self::Unreadable { .. }
            | Self::Changed { .. }
            | Self::NoContent { .. }
            | Self::TooDeep { .. } => Code::Source,
        }
    }

    /// What to do about it.
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Absent { .. } => Some("specify an existing path; nothing was added"),
            Self::Unreadable { .. } => Some("make it readable or exclude it; nothing was added"),
            Self::Changed { .. } => {
                Some("add it again once it is no longer being modified; nothing was added")
            }
            Self::NoContent { .. } => Some("specify a file or a directory"),
            Self::TooDeep { .. } => Some("nothing was added; add the subdirectories separately"),
            Self::SameName { .. } => {
                Some("add their parent directory, or give them different names")
            }
            Self::Stopped { .. } => None,
        }
    }
}
