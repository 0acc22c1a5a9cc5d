//! How a secret is open to others, and what to do about it.

use std::path::Path;

/// Why a secret may be none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// A file's permissions let others in.
    Mode(u32),
    /// A folder's permissions let others write.
    Writable(u32),
    /// It belongs to another user, who may do with it what they like.
    Owner(u32),
}

impl Exposure {
    /// What to do about it.
    pub fn remedy(&self, path: &Path) -> String {
        let path = path.display();
        match self {
            Self::Mode(_) => format!("chmod 600 {path}"),
            Self::Writable(_) => format!("chmod go-w {path}, or move the data directory"),
            Self::Owner(_) => {
                format!("chown {path} to the node's user, or move the data directory")
            }
        }
    }
}

impl std::fmt::Display for Exposure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Mode(mode) => write!(f, "its mode is {mode:03o}, so other users can access it"),
            Self::Writable(mode) => {
                write!(f, "its mode is {mode:03o}, so other users can replace its contents")
            }
            Self::Owner(uid) => write!(f, "it is owned by user ID {uid}"),
        }
    }
}
