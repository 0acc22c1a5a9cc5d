//! Reads the headers of Yamux frames, and splits large data frames.
//!
//! The protocol limits a frame only by its stream's window, and js-libp2p sends frames of that size. The `yamux` crate
//! closes the connection at a frame above 1 MiB.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_util::AsyncRead;

#[cfg(test)]
mod tests;

pub(super) const HEADER_BYTES: usize = 12;
const BODY_BYTES_MAX: u32 = 1 << 20;
/// The only frame type that has a body.
const DATA: u8 = 0;
/// SYN and ACK apply before the data, and FIN and RST after it.
const OPENING_FLAGS: u8 = 0b0011;
const CLOSING_FLAGS: u8 = 0b1100;

/// A frame whose body is next on the socket.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Frame {
    pub(super) header: [u8; HEADER_BYTES],
    pub(super) stream: u32,
    pub(super) body_len: usize,
}

#[derive(Default)]
pub(super) struct Frames {
    /// The next header: as far as it was received, or that of the rest of a split frame.
    header: [u8; HEADER_BYTES],
    len: usize,
}

impl Frames {
    /// `None` at the end of the socket. The caller must read each frame's body before it asks for the next.
    pub(super) fn poll_next(
        &mut self,
        socket: &mut (impl AsyncRead + Unpin),
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<Option<Frame>>> {
        while self.len < HEADER_BYTES {
            match ready!(Pin::new(&mut *socket).poll_read(cx, &mut self.header[self.len..]))? {
                0 if self.len == 0 => return Poll::Ready(Ok(None)),
                0 => return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into())),
                len => self.len += len,
            }
        }
        let mut header = self.header;
        let [_version, kind, _, _flags, a, b, c, d, len @ ..] = header;
        let len = if kind == DATA { u32::from_be_bytes(len) } else { 0 };
        if len > BODY_BYTES_MAX {
            header[3] &= !CLOSING_FLAGS;
            header[8..].copy_from_slice(&BODY_BYTES_MAX.to_be_bytes());
            self.header[3] &= !OPENING_FLAGS;
            self.header[8..].copy_from_slice(&(len - BODY_BYTES_MAX).to_be_bytes());
        } else {
            self.len = 0;
        }
        let (stream, body_len) =
            (u32::from_be_bytes([a, b, c, d]), len.min(BODY_BYTES_MAX) as usize);
        Poll::Ready(Ok(Some(Frame { header, stream, body_len })))
    }
}
