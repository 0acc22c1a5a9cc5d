//! Unix sockets that a node serves, and for whom they are.

use std::io;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt, chown};
use std::os::unix::net::UnixListener as BlockingListener;
use std::path::Path;

use ipfs_kit_client::socket::{ShortPath, connect};
use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType};
use tokio::net::UnixListener;

/// Connections that wait to be accepted.
const BACKLOG: i32 = 1024;

/// Listens there, for this user alone or for a group too. Nobody gets in before that holds. A socket that nobody
/// serves any more is replaced; one that is served is `AddrInUse`.
pub async fn listen(path: &Path, group: Option<u32>) -> io::Result<UnixListener> {
    if path.symlink_metadata().is_ok_and(|metadata| metadata.file_type().is_socket()) {
        if connect(path).await.is_ok() {
            return Err(io::ErrorKind::AddrInUse.into());
        }
        std::fs::remove_file(path)?;
    }
    let short = ShortPath::of(path)?;
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let socket = rustix::net::socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None)?;
    rustix::net::bind(&socket, &SocketAddrUnix::new(short.as_path())?)?;
    let set_up = || {
        // Until it listens, whoever connects is refused, whatever the mode says.
        if let Some(group) = group {
            give_to(path, group)?;
        }
        let mode = if group.is_some() { 0o660 } else { 0o600 };
        std::fs::set_permissions(path, PermissionsExt::from_mode(mode))?;
        rustix::net::listen(&socket, BACKLOG)?;
        Ok(())
    };
    if let Err(error) = set_up() {
        // It is of no use; what is said is why.
        let _ = std::fs::remove_file(path);
        return Err(error);
    }
    UnixListener::from_std(BlockingListener::from(socket))
}

/// Gives a file of ours to a group. A service may be forbidden to do that at all, and needs it for other groups than its
/// own only.
pub fn give_to(path: &Path, group: u32) -> io::Result<()> {
    if std::fs::metadata(path)?.gid() == group {
        return Ok(());
    }
    chown(path, None, Some(group))
}

#[cfg(test)]
mod tests;
