//! Content as a read-only FUSE file system. It is a client of a node's API, and reads what its caller may read.
//!
//! [`Snapshot`] fixes what is shown, and [`Protection`] keeps it from garbage collection. `filesystem` speaks the kernel's
//! protocol, `tree` and `listing` ask the node, and `inodes` remembers what the kernel refers to.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use fuser::{Config, MountOption, Session, SessionACL, SessionUnmounter};
use ipfs_kit_client::Client;
use tokio::sync::oneshot;

mod attempts;
mod error;
mod filesystem;
mod inodes;
mod listing;
mod protection;
mod snapshot;
mod tree;

pub use error::{MountError, Report};
pub use protection::{Protection, Unprotected};
pub use snapshot::Snapshot;

pub struct Options {
    /// How long a request of the kernel is retried before it fails.
    pub io_timeout: Duration,
    /// Whether other users of this machine may read it, as far as its modes allow.
    pub allows_others: bool,
    pub report: Report,
}

/// A mounted file system. Dropping it unmounts it, also while it is in use.
pub struct Mount {
    directory: PathBuf,
    unmounter: SessionUnmounter,
    ended: oneshot::Receiver<io::Result<()>>,
}

impl Mount {
    /// Mounts a snapshot or, without one, `ipfs/CID` and `ipns/NAME`. It needs a runtime with worker threads.
    pub fn start(
        client: Client,
        snapshot: Option<&Snapshot>,
        directory: &Path,
        options: Options,
    ) -> Result<Self, MountError> {
        check_directory(directory)?;
        let mut config = Config::default();
        let source = snapshot.map_or_else(|| "ipfs-kit".to_owned(), |it| it.path.clone());
        config.mount_options = vec![
            MountOption::FSName(source),
            MountOption::Subtype("ipfs-kit".to_owned()),
            MountOption::RO,
            MountOption::NoAtime,
            MountOption::NoDev,
            MountOption::NoSuid,
        ];
        if options.allows_others {
            config.acl = SessionACL::All;
            config.mount_options.push(MountOption::DefaultPermissions);
        }
        let refused = |source| MountError::refused(directory, options.allows_others, source);
        let root = snapshot.map_or_else(inodes::Inode::top, |it| it.root_inode.clone());
        let tree = tree::Tree::new(client, root, options.io_timeout, options.report);
        let mut session =
            Session::new(filesystem::Filesystem::new(tree), directory, &config).map_err(refused)?;
        let unmounter = session.unmount_callable();
        let (end, ended) = oneshot::channel();
        let run = move || drop(end.send(session.run()));
        std::thread::Builder::new().name("fuse".to_owned()).spawn(run).map_err(refused)?;
        Ok(Self { directory: directory.to_owned(), unmounter, ended })
    }

    /// Waits until something else has unmounted it.
    pub async fn ended(&mut self) -> Result<(), MountError> {
        let result = (&mut self.ended).await.map_err(io::Error::other).flatten();
        result.map_err(|source| MountError::Stopped { directory: self.directory.clone(), source })
    }

    pub fn unmount(mut self) -> Result<(), MountError> {
        let result = self.unmounter.unmount();
        result.map_err(|source| MountError::Stopped { directory: self.directory.clone(), source })
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        // A caller that can report the error uses `unmount`.
        let _ = self.unmounter.unmount();
    }
}

/// A mount would hide the files in a directory, which may be those of the node or of another mount.
pub fn check_directory(directory: &Path) -> Result<(), MountError> {
    let unusable = |source| MountError::Directory { directory: directory.to_owned(), source };
    match std::fs::read_dir(directory).map_err(unusable)?.next().transpose().map_err(unusable)? {
        Some(_) => Err(unusable(io::ErrorKind::DirectoryNotEmpty.into())),
        None => Ok(()),
    }
}
