//! The forms of a response: one JSON value, JSON lines, or bytes.
//!
//! A stream that fails before its first item gets an error status. After that, the error is in the `X-Stream-Error`
//! trailer. For a client that reads no trailers, JSON lines end with the error, and the response is left incomplete.

use axum::body::Body;
use axum::http::HeaderValue;
use axum::http::header::{CONTENT_TYPE, TRAILER};
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use ipfs_kit_http::chunked::{self, line};
pub(crate) use ipfs_kit_http::chunked::{Lines, driven};
use ipfs_kit_interface::Failure;
use serde_json::Value;
use tokio::time::Instant;

use crate::error::{Error, failed};

const JSON: &str = "application/json";
/// What Kubo calls bytes of no particular type, so that a browser does not interpret them.
pub(crate) const TEXT: &str = "text/plain";

pub(crate) type Chunks = BoxStream<'static, Result<Bytes, Error>>;

/// What a handler returns.
pub(crate) type Outcome = Result<Reply, Error>;

pub(crate) enum Reply {
    /// Success without a value.
    Empty,
    Value(Value),
    Lines(Chunks),
    /// A line for each argument that failed, and then this error.
    Failures(Vec<String>, &'static str),
    /// `length_bytes` lets the client show progress; the response is chunked nevertheless.
    Bytes {
        chunks: Chunks,
        media_type: &'static str,
        length_bytes: Option<u64>,
    },
}

impl Reply {
    /// The lines that `write` sends. Those that are ready together go out in one chunk.
    pub(crate) fn lines<F>(write: impl FnOnce(Lines) -> F) -> Self
    where
        F: Future<Output = Result<(), Error>> + Send + 'static,
    {
        Self::Lines(chunked::lines(write))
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

    /// Holds back the first lines, so that a failure among them still gets an error status.
    pub(crate) fn buffered(self) -> Self {
        match self {
            Self::Lines(chunks) => Self::Lines(chunked::buffered(chunks)),
            other => other,
        }
    }

    /// Waits for the first item of a stream, which decides the status.
    pub(crate) async fn into_response(
        self,
        has_trailers: bool,
        deadline: Option<Instant>,
    ) -> Result<Response, Error> {
        let has_error_line = !has_trailers && matches!(self, Self::Lines(_));
        let (mut chunks, marker, media_type, length_bytes) = match self {
            Self::Empty => return Ok(response(Body::empty(), JSON)),
            Self::Value(value) => return Ok(response(Body::from(line(&value)), JSON)),
            Self::Failures(failures, _) if !has_trailers => {
                return Err(failed(failures.join("; ")));
            }
            Self::Failures(failures, error) => {
                let lines = failures.into_iter().map(|text| Ok(line(&text.into()).into()));
                let chunks = stream::iter(lines.chain([Err(failed(error))])).boxed();
                (chunks, "x-chunked-output", JSON, None)
            }
            Self::Lines(chunks) => (chunks, "x-chunked-output", JSON, None),
            Self::Bytes { chunks, media_type, length_bytes } => {
                (chunks, "x-stream-output", media_type, length_bytes)
            }
        };
        let first = until(deadline, chunks.try_next()).await?;
        let rest = stream::try_unfold(chunks, move |chunks| next_chunk(chunks, deadline)).boxed();
        let rest =
            if has_error_line { chunked::with_error_line(rest, Error::to_json) } else { rest };
        let body = chunked::body(first, rest, has_trailers);
        let mut response = response(body, media_type);
        let headers = response.headers_mut();
        headers.insert(marker, HeaderValue::from_static("1"));
        headers.insert(TRAILER, HeaderValue::from_static(chunked::ERROR_TRAILER));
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

async fn next_chunk(
    mut chunks: Chunks,
    deadline: Option<Instant>,
) -> Result<Option<(Bytes, Chunks)>, Error> {
    let next = until(deadline, chunks.try_next()).await?;
    Ok(next.map(|bytes| (bytes, chunks)))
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
