//! What lies between a socket and HTTP on a listener: TLS, a tunnel request, and a limit on stalled writes.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use ipfs_kit_client::connection::Connection;
use socket2::SockRef;
use tokio::io::{
    AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader, ReadBuf,
};
use tokio::time::Sleep;

use crate::tls::Tls;

/// The head of a tunnel request.
const CONNECT_BYTES_MAX: u64 = 4096;

/// A connection of any kind.
pub(super) trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// How a listener treats its connections.
#[derive(Clone, Default)]
pub struct Transport {
    /// Encrypts them.
    pub tls: Option<Tls>,
    /// Closes one whose client has taken no byte of a response for this long.
    pub write_idle: Option<Duration>,
    /// Accepts `CONNECT` as the first request, and then serves the tunnel itself. Nothing is dialled.
    pub accepts_connect: bool,
    /// Limits the head of a request, and how much of a response is queued before its next piece is made.
    pub buffer_bytes: Option<usize>,
    /// Limits what the kernel queues for a TCP client beyond the bytes in flight. By default that grows to megabytes, and
    /// a few hundred slow clients use up the machine's TCP memory.
    pub unsent_bytes: Option<u32>,
    /// Sends the trailers of a response to `GET` or `POST` even if the client has not sent `TE: trailers`. Handlers then
    /// see that header on every request whose response can have trailers.
    pub sends_trailers: bool,
}

impl Transport {
    pub(super) fn tune(&self, connection: &Connection) {
        if let (Connection::Tcp(stream), Some(unsent_bytes)) = (connection, self.unsent_bytes)
            && let Err(error) = SockRef::from(stream).set_tcp_notsent_lowat(unsent_bytes)
        {
            tracing::debug!(%error, "a connection's send queue is not limited");
        }
    }

    pub(super) async fn open(&self, socket: impl Io + 'static) -> io::Result<Box<dyn Io>> {
        let mut io: Box<dyn Io> = match self.write_idle {
            Some(limit) => Box::new(Impatient { socket, limit, stalled: None }),
            None => Box::new(socket),
        };
        if let Some(Tls(acceptor)) = &self.tls {
            io = Box::new(acceptor.accept(io).await?);
        }
        if !self.accepts_connect {
            return Ok(io);
        }
        let mut io = BufReader::with_capacity(512, io);
        if io.fill_buf().await?.starts_with(b"CONNECT ") {
            let (mut head, mut line) = ((&mut io).take(CONNECT_BYTES_MAX), Vec::new());
            while line != b"\r\n" {
                line.clear();
                if head.read_until(b'\n', &mut line).await? == 0 {
                    return Err(io::ErrorKind::InvalidData.into());
                }
            }
            io.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
            io.flush().await?;
        }
        Ok(Box::new(io))
    }
}

struct Impatient<S> {
    socket: S,
    limit: Duration,
    /// Runs while a write waits.
    stalled: Option<Pin<Box<Sleep>>>,
}

impl<S> Impatient<S> {
    fn watch<T>(
        &mut self,
        context: &mut Context<'_>,
        written: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.stalled = None;
            return written;
        }
        let limit = self.limit;
        ready!(
            self.stalled
                .get_or_insert_with(|| Box::pin(tokio::time::sleep(limit)))
                .as_mut()
                .poll(context)
        );
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: Io> AsyncRead for Impatient<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(context, buffer)
    }
}

impl<S: Io> AsyncWrite for Impatient<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write(context, bytes);
        self.watch(context, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write_vectored(context, slices);
        self.watch(context, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}
