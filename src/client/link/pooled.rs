//! A connection in the client's pool.
//!
//! The pool resends a request on a new connection if it learns that the old one is closed before it writes. It reads
//! first, but the runtime answers that read from its last poll of the socket, which on a busy machine can be older than
//! the node's exit. The request would then fail as if it might have had an effect.

use std::io::{self, IoSlice};
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::task::{Context, Poll};

use hyper_util::client::legacy::connect::{self, Connected};
use rustix::net::{RecvFlags, recv};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::connection::Connection;

#[cfg(test)]
mod tests;

/// A connection with or without TLS.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {
    fn socket(&self) -> BorrowedFd<'_>;
}

impl Stream for Connection {
    fn socket(&self) -> BorrowedFd<'_> {
        match self {
            Self::Tcp(stream) => stream.as_fd(),
            Self::Unix(stream) => stream.as_fd(),
        }
    }
}

impl Stream for tokio_rustls::client::TlsStream<tokio::net::TcpStream> {
    fn socket(&self) -> BorrowedFd<'_> {
        self.get_ref().0.as_fd()
    }
}

/// See the module.
pub(super) struct Pooled {
    connection: Box<dyn Stream>,
    /// Whether bytes were read since the last write, so that the next write may begin a request.
    is_answered: bool,
}

impl Pooled {
    pub(super) fn new(connection: impl Stream) -> Self {
        Self { connection: Box::new(connection), is_answered: false }
    }

    /// Asks the kernel.
    fn is_closed(&self) -> bool {
        matches!(
            recv(self.connection.socket(), &mut [0; 1], RecvFlags::PEEK | RecvFlags::DONTWAIT),
            Ok((_, 0))
        )
    }

    fn writer(self: Pin<&mut Self>) -> Pin<&mut Box<dyn Stream>> {
        let this = self.get_mut();
        this.is_answered = false;
        Pin::new(&mut this.connection)
    }
}

impl connect::Connection for Pooled {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl AsyncRead for Pooled {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match Pin::new(&mut self.connection).poll_read(context, buffer) {
            Poll::Pending if self.is_answered && self.is_closed() => Poll::Ready(Ok(())),
            Poll::Pending => Poll::Pending,
            read => {
                self.is_answered = true;
                read
            }
        }
    }
}

impl AsyncWrite for Pooled {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.writer().poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.writer().poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(context)
    }
}
