//! The forms of a response: one JSON value, JSON lines, or bytes.
//!
//! A stream that fails before its first item gets an error status. After that, the error is in the `X-Stream-Error`
//! trailer.

use std::fmt::Write;
use std::io;
use std::task::Poll;

use axum::body::Body;
use axum::http::header::{CONTENT_TYPE, TE, TRAILER};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt, TryStreamExt};
use http_body_util::StreamBody;
use hyper::body::Frame;
use ipfs_kit_actors::api::Failure;
use serde_json::Value;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::error::{Error, failed};

const JSON: &str = "application/json";
/// What Kubo calls bytes of no particular type, so that a browser does not interpret them.
pub(crate) const TEXT: &str = "text/plain";
/// Lines that wait for a slow client.
const LINES_MAX: usize = 256;
/// Go's client refuses trailers beyond 4 KiB.
const TRAILER_BYTES_MAX: usize = 2048;

pub(crate) type Chunks = BoxStream<'static, Result<Bytes, Error>>;

/// What a handler returns.
pub(crate) type Outcome = Result<Reply, Error>;

pub(crate) enum Reply {
    /// Success without a value.
    Empty,
    Value(Value),
    Lines(Chunks),
    /// `length_bytes` lets the client show progress; the response is chunked nevertheless.
    Bytes {
        chunks: Chunks,
        media_type: &'static str,
        length_bytes: Option<u64>,
    },
}

/// Where a handler writes JSON lines.
pub(crate) struct Lines(mpsc::Sender<Vec<u8>>);

fn line(value: &Value) -> Vec<u8> {
    let mut text = serde_json::to_vec(value).unwrap_or_default();
    text.push(b'\n');
    text
}

impl Lines {
    /// Waits while the client is behind.
    pub(crate) async fn send(&self, value: Value) {
        // The receiver is dropped together with the future that sends.
        let _ = self.0.send(line(&value)).await;
    }

    /// Sends the response's head without waiting for the first line.
    pub(crate) async fn begin(&self) {
        // As in `send`.
        let _ = self.0.send(Vec::new()).await;
    }
}

/// The items of `output`, and then the error of `work`, if any. `work` runs while the stream is polled, so it is
/// cancelled when the client leaves. `output` must end when `work` is dropped.
pub(crate) fn driven(
    work: impl Future<Output = Result<(), Error>> + Send + 'static,
    output: impl Stream<Item = Bytes> + Send + 'static,
) -> Chunks {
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

impl Reply {
    /// The lines that `write` sends. Those that are ready together go out in one chunk.
    pub(crate) fn lines<F>(write: impl FnOnce(Lines) -> F) -> Self
    where
        F: Future<Output = Result<(), Error>> + Send + 'static,
    {
        let (sender, mut receiver) = mpsc::channel(LINES_MAX);
        let lines = stream::poll_fn(move |context| receiver.poll_recv(context));
        let batches =
            lines.ready_chunks(LINES_MAX).map(|batch: Vec<Vec<u8>>| Bytes::from(batch.concat()));
        Self::Lines(driven(write(Lines(sender)), batches))
    }

    /// Values that are all known.
    pub(crate) fn values(values: impl IntoIterator<Item = Value>) -> Self {
        let text: Vec<u8> = values.into_iter().flat_map(|value| line(&value)).collect();
        Self::Lines(stream::iter([Ok(Bytes::from(text))]).boxed())
    }

    /// The bytes of an operation.
    pub(crate) fn stream(
        bytes: BoxStream<'static, Result<Bytes, Failure>>,
        media_type: &'static str,
    ) -> Self {
        Self::Bytes { chunks: bytes.map_err(Error::Node).boxed(), media_type, length_bytes: None }
    }

    /// Bytes that are all known.
    pub(crate) fn bytes(bytes: Bytes, media_type: &'static str) -> Self {
        Self::stream(stream::iter([Ok(bytes)]).boxed(), media_type)
    }

    /// Waits for the first item of a stream, which decides the status.
    pub(crate) async fn into_response(
        self,
        request: &HeaderMap,
        deadline: Option<Instant>,
    ) -> Result<Response, Error> {
        let (mut chunks, marker, media_type, length_bytes) = match self {
            Self::Empty => return Ok(response(Body::empty(), JSON)),
            Self::Value(value) => return Ok(response(Body::from(line(&value)), JSON)),
            Self::Lines(chunks) => (chunks, "x-chunked-output", JSON, None),
            Self::Bytes { chunks, media_type, length_bytes } => {
                (chunks, "x-stream-output", media_type, length_bytes)
            }
        };
        let first = until(deadline, chunks.try_next()).await?;
        let rest = first.is_some().then_some(chunks);
        let has_trailers = request.get_all(TE).iter().any(|value| value == "trailers");
        let frames = stream::unfold(rest, move |chunks| next_frame(chunks, deadline, has_trailers));
        let first = first.map(|bytes| Ok::<_, io::Error>(Frame::data(bytes)));
        let body = Body::new(StreamBody::new(stream::iter(first).chain(frames)));
        let mut response = response(body, media_type);
        let headers = response.headers_mut();
        headers.insert(marker, HeaderValue::from_static("1"));
        headers.insert(TRAILER, HeaderValue::from_static("X-Stream-Error"));
        if let Some(length_bytes) = length_bytes {
            headers.insert("x-content-length", HeaderValue::from(length_bytes));
        }
        Ok(response)
    }
}

fn response(body: Body, media_type: &'static str) -> Response {
    let mut response = Response::new(body);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    response
}

async fn next_frame(
    chunks: Option<Chunks>,
    deadline: Option<Instant>,
    has_trailers: bool,
) -> Option<(io::Result<Frame<Bytes>>, Option<Chunks>)> {
    let mut chunks = chunks?;
    let next = until(deadline, chunks.try_next()).await;
    match next {
        Ok(Some(bytes)) => Some((Ok(Frame::data(bytes)), Some(chunks))),
        Ok(None) => None,
        Err(error) if has_trailers => Some((Ok(Frame::trailers(trailers(&error))), None)),
        // Only a broken connection tells such a client that it has not got everything.
        Err(error) => Some((Err(io::Error::other(error.to_string())), None)),
    }
}

fn trailers(error: &Error) -> HeaderMap {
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

/// Runs `work` until the deadline of the `timeout` option.
pub(crate) async fn until<T>(
    deadline: Option<Instant>,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let Some(deadline) = deadline else { return work.await };
    let ended = tokio::time::timeout_at(deadline, work).await;
    ended.unwrap_or_else(|_| Err(failed("context deadline exceeded")))
}
