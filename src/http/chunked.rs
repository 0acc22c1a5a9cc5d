//! Streamed responses in the manner of Kubo and ipfs-cluster: a failure after the first item is reported in a trailer.
//! A client that does not read trailers gets an incomplete response instead.

use std::fmt::{Display, Write};
use std::io;
use std::task::Poll;
use std::time::Duration;

use axum::body::Body;
use axum::http::header::{TE, USER_AGENT};
use axum::http::{HeaderMap, HeaderValue};
use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt, TryStreamExt};
use http_body_util::StreamBody;
use hyper::body::Frame;
use serde_json::Value;
use tokio::sync::mpsc;

/// The value for the response's `Trailer` header.
pub const ERROR_TRAILER: &str = "X-Stream-Error";
/// Lines that wait for a slow client.
const LINES_MAX: usize = 256;
/// The most that [`buffered`] holds back: the lines of about 70,000 added files.
const BUFFERED_BYTES_MAX: usize = 8 << 20;
/// After this, [`buffered`] ends with the next chunk, because clients and proxies time out on a silent server.
const BUFFERED_FOR: Duration = Duration::from_secs(45);
/// Go's client refuses trailers beyond 4 KiB.
const TRAILER_BYTES_MAX: usize = 2048;

/// The pieces of a response, which end at the first error.
pub type Chunks<E> = BoxStream<'static, Result<Bytes, E>>;

/// Where a handler writes JSON lines.
pub struct Lines(mpsc::Sender<Vec<u8>>);

/// One value with its line end.
pub fn line(value: &Value) -> Vec<u8> {
    let mut text = serde_json::to_vec(value).unwrap_or_default();
    text.push(b'\n');
    text
}

impl Lines {
    /// Waits while the client is behind.
    pub async fn send(&self, value: Value) {
        self.write(line(&value)).await;
    }

    /// Sends a part of a line.
    pub async fn write(&self, text: impl Into<Vec<u8>>) {
        // The receiver is dropped together with the future that sends.
        let _ = self.0.send(text.into()).await;
    }

    /// Sends the response's head without waiting for the first line.
    pub async fn begin(&self) {
        self.write("").await;
    }
}

/// The items of `output`, and then the error of `work`, if any. `work` runs while the stream is polled, so it is
/// cancelled when the client leaves. `output` must end when `work` is dropped.
pub fn driven<E: Send + 'static>(
    work: impl Future<Output = Result<(), E>> + Send + 'static,
    output: impl Stream<Item = Bytes> + Send + 'static,
) -> Chunks<E> {
    let (mut work, mut output) = (Some(Box::pin(work)), output.fuse().boxed());
    let mut error = None;
    stream::poll_fn(move |context| {
        if let Some(Poll::Ready(result)) = work.as_mut().map(|work| work.as_mut().poll(context)) {
            (work, error) = (None, result.err());
        }
        match output.poll_next_unpin(context) {
            Poll::Ready(Some(bytes)) => Poll::Ready(Some(Ok(bytes))),
            Poll::Ready(None) if work.is_none() => Poll::Ready(error.take().map(Err)),
            Poll::Ready(None) | Poll::Pending => Poll::Pending,
        }
    })
    .boxed()
}

/// The lines that `write` sends. Those that are ready together go out in one chunk.
pub fn lines<E: Send + 'static, F>(write: impl FnOnce(Lines) -> F) -> Chunks<E>
where
    F: Future<Output = Result<(), E>> + Send + 'static,
{
    let (sender, mut receiver) = mpsc::channel(LINES_MAX);
    let lines = stream::poll_fn(move |context| receiver.poll_recv(context));
    let batches =
        lines.ready_chunks(LINES_MAX).map(|batch: Vec<Vec<u8>>| Bytes::from(batch.concat()));
    driven(write(Lines(sender)), batches)
}

/// Joins the first chunks, so that a failure among them is the stream's first item.
pub fn buffered<E: Send + 'static>(chunks: Chunks<E>) -> Chunks<E> {
    let joining = async move {
        let (mut chunks, mut first) = (chunks.fuse(), Vec::new());
        let begun = tokio::time::Instant::now();
        while first.len() < BUFFERED_BYTES_MAX
            && begun.elapsed() < BUFFERED_FOR
            && let Some(chunk) = chunks.try_next().await?
        {
            first.extend_from_slice(&chunk);
        }
        Ok::<_, E>(stream::iter([Ok(Bytes::from(first))]).chain(chunks))
    };
    stream::once(joining).try_flatten().boxed()
}

/// Ends JSON lines that fail with a line for the error, and then an unfinished one. Node.js takes a broken response that
/// has `Connection: close` for a complete one, so only invalid JSON makes its clients fail.
pub fn with_error_line<E: Send + 'static>(
    lines: Chunks<E>,
    describe: fn(&E) -> Value,
) -> Chunks<E> {
    let lines = lines.flat_map(move |item| {
        let last = item.as_ref().err().map(|error| [line(&describe(error)), b"{".to_vec()]);
        stream::iter(last.into_iter().flatten().map(Bytes::from).map(Ok).chain([item]))
    });
    lines.boxed()
}

/// Whether the client is one of Go's, or has asked for trailers itself. Others, such as `fetch`, `requests` and curl,
/// would take a response that ends in an error trailer for a complete one.
pub fn reads_trailers(request: &HeaderMap) -> bool {
    // The listener adds one such header.
    let asked = request.get_all(TE).iter().filter(|value| *value == "trailers").count();
    let agent = request.get(USER_AGENT).map_or(&[][..], HeaderValue::as_bytes);
    let is_go = agent.starts_with(b"Go-http-client/") || agent.starts_with(b"go-ipfs-cmds/");
    asked > usize::from(!is_go)
}

/// The body of a stream whose first item has been taken to decide the status. `rest` is not polled if there was none.
pub fn body<E: Display + Send + 'static>(
    first: Option<Bytes>,
    rest: Chunks<E>,
    has_trailers: bool,
) -> Body {
    let rest = first.is_some().then_some(rest);
    let frames = stream::unfold(rest, move |chunks| next_frame(chunks, has_trailers));
    let first = first.map(|bytes| Ok::<_, io::Error>(Frame::data(bytes)));
    Body::new(StreamBody::new(stream::iter(first).chain(frames)))
}

async fn next_frame<E: Display + Send + 'static>(
    chunks: Option<Chunks<E>>,
    has_trailers: bool,
) -> Option<(io::Result<Frame<Bytes>>, Option<Chunks<E>>)> {
    let mut chunks = chunks?;
    let next = chunks.next().await?;
    Some(match next {
        Ok(bytes) => (Ok(Frame::data(bytes)), Some(chunks)),
        Err(error) if has_trailers => (Ok(Frame::trailers(trailers(&error))), None),
        // Only a broken connection tells such a client that it has not got everything.
        Err(error) => {
            // hyper flushes when the body is pending, and discards its buffer on an error.
            tokio::task::yield_now().await;
            (Err(io::Error::other(error.to_string())), None)
        }
    })
}

fn trailers(error: &impl Display) -> HeaderMap {
    let mut text = String::new();
    for character in error.to_string().chars() {
        if text.len() >= TRAILER_BYTES_MAX {
            break;
        } else if character.is_control() {
            // Writing to a `String` can't fail.
            let _ = write!(text, "{}", character.escape_default());
        } else {
            text.push(character);
        }
    }
    let value = HeaderValue::from_bytes(text.as_bytes());
    let mut trailers = HeaderMap::new();
    trailers.insert("x-stream-error", value.unwrap_or(HeaderValue::from_static("failed")));
    trailers
}
