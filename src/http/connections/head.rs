//! Requests that two readers could take for different ones are refused, as RFC 9112 has it (3.2, 6.1): whoever stands
//! between a client and the node, such as a proxy, might see another host, or the end of the body elsewhere.
//!
//! hyper refuses lengths that contradict each other. Of a length beside a transfer coding it says nothing and drops the
//! length, so the heads of requests are overheard on their way in.
//!
//! This is also where a listener adds `TE: trailers` to a request, without which hyper drops the response's trailers.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use axum::body::Bytes;
use axum::http::header::{CONTENT_LENGTH, HOST, TRANSFER_ENCODING};
use axum::http::{Request, Version};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Bytes that are kept of a head; whoever sends a transfer coding needs no more.
const HEAD_LEN_BYTES_MAX: usize = 64 * 1024;
const ACCEPT_TRAILERS: &[u8] = b"TE: trailers\r\n";

/// What has come since the last answer, until it is known to be a request.
#[derive(Clone)]
pub(super) struct Heads(Arc<Mutex<Option<Vec<u8>>>>);

impl Heads {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(Some(Vec::new()))))
    }

    /// A request was answered: the next one comes.
    pub(super) fn listen(&self) {
        *self.kept() = Some(Vec::new());
    }

    /// Why a request that has come is refused, if it is. From now on its body comes.
    pub(super) fn refusal<B>(&self, request: &Request<B>) -> Option<&'static str> {
        let head = self.kept().take();
        let headers = request.headers();
        let hosts = headers.get_all(HOST).iter().count();
        if hosts > 1 || (hosts == 0 && request.version() == Version::HTTP_11) {
            return Some("a request must have exactly one Host header");
        }
        if headers.contains_key(TRANSFER_ENCODING)
            && !head.is_some_and(|head| has_no_length(&head, request.method().as_str()))
        {
            return Some(
                "a request with Transfer-Encoding must not have Content-Length or be pipelined",
            );
        }
        None
    }

    /// Returns the offset in `bytes` at which the request line of an HTTP/1.1 `GET` or `POST` ends, if it ends in them.
    fn hear(&self, bytes: &[u8]) -> Option<usize> {
        let mut kept = self.kept();
        let head = kept.as_mut()?;
        let before = head.len();
        head.extend_from_slice(&bytes[..bytes.len().min(HEAD_LEN_BYTES_MAX - before)]);
        let end = before + head[before..].iter().position(|byte| *byte == b'\n')?;
        let line = &head[..end];
        let may_stream = line.starts_with(b"POST ") || line.starts_with(b"GET ");
        (may_stream && line.ends_with(b" HTTP/1.1\r") && !line.contains(&b'\n'))
            .then_some(end + 1 - before)
    }

    fn kept(&self) -> MutexGuard<'_, Option<Vec<u8>>> {
        // It is never left half changed.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether these bytes begin with a whole head of such a request, and it says no length. hyper has judged its syntax.
fn has_no_length(bytes: &[u8], method: &str) -> bool {
    let lines = bytes.split(|byte| *byte == b'\n');
    let mut lines = lines.map(|line| line.strip_suffix(b"\r").unwrap_or(line));
    // Empty lines before a request mean nothing.
    let first = lines.by_ref().find(|line| !line.is_empty());
    if !first.is_some_and(|line| line.starts_with(method.as_bytes())) {
        return false;
    }
    for line in lines {
        let name = line.split(|byte| *byte == b':').next().unwrap_or_default();
        if line.is_empty() {
            return true;
        }
        if name.eq_ignore_ascii_case(CONTENT_LENGTH.as_str().as_bytes()) {
            return false;
        }
    }
    false
}

/// A connection whose heads are overheard.
pub(super) struct Overheard<C> {
    connection: C,
    heads: Heads,
    sends_trailers: bool,
    /// The added header and the bytes that arrived behind the request line, until they are read.
    pending: Bytes,
}

impl<C> Overheard<C> {
    pub(super) fn new(connection: C, heads: Heads, sends_trailers: bool) -> Self {
        Self { connection, heads, sends_trailers, pending: Bytes::new() }
    }
}

impl<C: AsyncRead + Unpin> AsyncRead for Overheard<C> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.pending.is_empty() {
            let len_bytes = self.pending.len().min(buffer.remaining());
            buffer.put_slice(&self.pending.split_to(len_bytes));
            return Poll::Ready(Ok(()));
        }
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.connection).poll_read(context, buffer);
        if let Some(end) = self.heads.hear(&buffer.filled()[before..])
            && self.sends_trailers
        {
            self.pending = [ACCEPT_TRAILERS, &buffer.filled()[before + end..]].concat().into();
            buffer.set_filled(before + end);
        }
        read
    }
}

impl<C: AsyncWrite + Unpin> AsyncWrite for Overheard<C> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write_vectored(context, slices)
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
