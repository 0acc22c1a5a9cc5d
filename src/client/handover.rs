//! Large files of a client on this machine: it hands them over open, and the node reads or writes them itself.
//!
//! Sending a file over the API copies each of its bytes four times more than hashing and storing it needs.
//! So a client asks for an *offer* (`POST /handover`): the path of a unix socket in the node's folder and a
//! ticket. It connects there, shows the ticket, hears a byte of welcome, and names the ticket in the header
//! [`TICKET_HEADER`](crate::wire::TICKET_HEADER) of its upload. Where the archive has an entry of type
//! [`EntryKind::Handed`](crate::tarball::EntryKind::Handed), the client sends the size in 8 bytes (little
//! endian) together with the open file, and hears what became of it: an [`Outcome`]. A client that can't
//! connect, because the node is another machine's or another user's, sends its bytes as ever: the ticket
//! proves that both ends of the socket are those of the API, and being able to open a file proves that the
//! client may read it. In the other direction a client hands over its output with a `cat`, and the answer says
//! how much the node has written there. Nor does a client connect to whatever an answer names: see [`take_up`].

use std::fs::File;
use std::io::{self, IoSlice, Read};
use std::mem::MaybeUninit;
use std::os::fd::AsFd;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::os::unix::net::UnixStream as BlockingStream;
use std::path::Path;
use std::time::Duration;

use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;

use crate::users::ROOT;
use crate::wire::HandoverOffer;

/// The socket's name in the node's folder.
pub const SOCKET_FILE: &str = "handover.sock";
/// Answers a ticket that is good.
pub const WELCOME: u8 = 1;
/// Random bytes of a ticket; it is written in hexadecimal.
pub const TICKET_LEN_BYTES: usize = 16;
/// How long a client waits for its welcome.
const PATIENCE: Duration = Duration::from_secs(60);
/// Linux' number of `/dev/null`.
const NULL_DEVICE: u64 = 0x103;

/// What became of a file that was handed over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Outcome {
    /// All of its bytes were read.
    Taken = 0,
    /// It has fewer bytes than was said.
    Shorter = 1,
    /// The import ends; why is in the answer to the upload.
    Refused = 2,
}

/// Hands a file of `size_bytes` over, and waits until the node is done with it.
///
/// # Errors
/// The node is gone, or has ended the import.
pub fn give(mut to: &BlockingStream, file: &File, size_bytes: u64) -> io::Result<Outcome> {
    send(to, file, size_bytes)?;
    let mut outcome = [0];
    to.read_exact(&mut outcome)?;
    match outcome {
        [0] => Ok(Outcome::Taken),
        [1] => Ok(Outcome::Shorter),
        [2] => Ok(Outcome::Refused),
        _ => Err(io::Error::other("the node sent an unexpected reply")),
    }
}

fn send(to: &BlockingStream, file: &File, size_bytes: u64) -> io::Result<()> {
    let files = [file.as_fd()];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut rights = SendAncillaryBuffer::new(&mut space);
    if !rights.push(SendAncillaryMessage::ScmRights(&files)) {
        return Err(io::Error::other("the control message is too small for a file descriptor"));
    }
    let size = size_bytes.to_le_bytes();
    // A message that short goes whole.
    sendmsg(to, &[IoSlice::new(&size)], &mut rights, SendFlags::NOSIGNAL)?;
    Ok(())
}

/// Whether writing there never waits for somebody else: into a file, or into nothing. A pipe or a terminal
/// would hold a thread of the node for as long as its reader likes.
///
/// # Errors
/// The operating system does not say.
pub fn never_waits(output: &File) -> io::Result<bool> {
    let about = output.metadata()?;
    let kind = about.file_type();
    Ok(kind.is_file() || kind.is_char_device() && about.rdev() == NULL_DEVICE)
}

/// Hands an output over: what the request asks for is to be written there, from where the client is in it.
///
/// # Errors
/// The node is gone.
pub fn lend(to: &BlockingStream, output: &File) -> io::Result<()> {
    send(to, output, 0)
}

/// Connects to where an offer leads and shows its ticket. Whoever listens there has to be the client's own
/// user, root, or `node_user`, who is known to run the node.
///
/// An answer that is no node's could name any socket of this machine and what to say there, with the
/// client's rights. So only a ticket goes to a socket of the name that nodes use, and only to those users.
///
/// # Errors
/// The offer or the user is none of these, the socket is another machine's, or its node is gone: nothing
/// can be handed over.
pub async fn take_up(offer: &HandoverOffer, node_user: Option<u32>) -> io::Result<BlockingStream> {
    let socket = Path::new(&offer.socket);
    if !socket.is_absolute() || !socket.ends_with(SOCKET_FILE) || !is_ticket(&offer.ticket) {
        return Err(io::Error::other("the node's offer is not valid"));
    }
    let stream = tokio::time::timeout(PATIENCE, greet(socket, &offer.ticket, node_user)).await??;
    let stream = stream.into_std()?;
    stream.set_nonblocking(false)?;
    Ok(stream)
}

async fn greet(socket: &Path, ticket: &str, node_user: Option<u32>) -> io::Result<UnixStream> {
    let mut stream = UnixStream::connect(socket).await?;
    let listens = stream.peer_cred()?.uid();
    if !is_trusted(listens, rustix::process::geteuid().as_raw(), node_user) {
        return Err(io::Error::other("the socket belongs to another user"));
    }
    stream.write_all(ticket.as_bytes()).await?;
    let mut answer = [0];
    stream.read_exact(&mut answer).await?;
    if answer != [WELCOME] {
        return Err(io::Error::other("the socket belongs to another process"));
    }
    Ok(stream)
}

fn is_ticket(text: &str) -> bool {
    let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    text.len() == 2 * TICKET_LEN_BYTES && text.bytes().all(is_digit)
}

fn is_trusted(listens: u32, own: u32, node: Option<u32>) -> bool {
    listens == own || listens == ROOT || Some(listens) == node
}

#[cfg(test)]
mod tests;
