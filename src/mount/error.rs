//! Why nothing is mounted, or something cannot be read.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ipfs_kit_model::error_code::{AnyCode, Code};

/// Receives what could not be read, and why. The kernel passes on only an error number.
pub type Report = Arc<dyn Fn(&str, &(dyn std::error::Error + 'static)) + Send + Sync>;

const DEVICE: &str = "/dev/fuse";

#[derive(Debug, thiserror::Error)]
pub enum MountError {
    #[error(transparent)]
    Node(#[from] ipfs_kit_client::Error),
    #[error("{path} is not a directory")]
    NotADirectory { path: String },
    #[error("cannot mount on {}", directory.display())]
    Directory { directory: PathBuf, source: io::Error },
    #[error("cannot open {DEVICE}")]
    Device { source: io::Error },
    #[error("mounting needs root or the program fusermount3, which is not on PATH")]
    NoHelper { source: io::Error },
    #[error("the system refused to mount {}", directory.display())]
    Refused { directory: PathBuf, allows_others: bool, source: io::Error },
    #[error("the mount at {} failed", directory.display())]
    Stopped { directory: PathBuf, source: io::Error },
}

impl MountError {
    /// Finds out what is missing.
    pub(crate) fn refused(directory: &Path, allows_others: bool, source: io::Error) -> Self {
        if let Err(source) = File::options().read(true).write(true).open(DEVICE) {
            return Self::Device { source };
        }
        let path = std::env::var_os("PATH").unwrap_or_default();
        let has_helper = std::env::split_paths(&path)
            .any(|it| it.join("fusermount3").exists() || it.join("fusermount").exists());
        if !has_helper && !rustix::process::geteuid().is_root() {
            return Self::NoHelper { source };
        }
        Self::Refused { directory: directory.to_owned(), allows_others, source }
    }

    pub fn code(&self) -> AnyCode {
        match self {
            Self::Node(error) => error.code(),
            Self::NotADirectory { .. } => Code::Usage.into(),
            Self::Directory { .. } => Code::Destination.into(),
            Self::Device { .. } | Self::NoHelper { .. } | Self::Refused { .. } => {
                Code::Start.into()
            }
            Self::Stopped { .. } => Code::Io.into(),
        }
    }

    pub fn hint(&self) -> Option<String> {
        const UNMOUNT: &str = "unmount it with fusermount3 -u DIR, or as root with umount DIR";
        let hint = match self {
            Self::Node(error) => return error.hint(),
            Self::NotADirectory { .. } => "mount the directory that contains it",
            Self::Directory { source, .. } if source.kind() == ErrorKind::NotConnected => {
                return Some(format!("the process of an earlier mount was killed; {UNMOUNT}"));
            }
            Self::Directory { .. } => "name an empty directory that exists",
            Self::Device { source } if source.kind() == ErrorKind::NotFound => {
                "run modprobe fuse; give a container --device /dev/fuse and --cap-add SYS_ADMIN"
            }
            Self::Device { .. } => "this user needs read and write access to the device",
            Self::NoHelper { .. } => "install the package fuse3",
            Self::Refused { allows_others: true, .. } => {
                "without root, --allow-other needs user_allow_other in /etc/fuse.conf"
            }
            Self::Refused { .. } => {
                "use a directory that you own; give a container --cap-add SYS_ADMIN"
            }
            Self::Stopped { .. } => UNMOUNT,
        };
        Some(hint.to_owned())
    }
}
