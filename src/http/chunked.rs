//! Streamed responses in the manner of Kubo and ipfs-cluster: a failure after the first item is reported in a trailer.

use std::fmt::{Display, Write};
use std::io;
use std::task::Poll;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue};
use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use http_body_util::StreamBody;
use hyper::body::Frame;
use serde_json::Value;
use tokio::sync::mpsc;

/// The value for the response's `Trailer` header.
pub const ERROR_TRAILER: &str = "X-Stream-Error";
/// Lines that wait for a slow client.
const LINES_MAX: usize = 256;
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
        // The receiver is dropped together with the future that sends.
        let _ = self.0.send(line(&value)).await;
    }

    /// Sends the response's head without waiting for the first line.
    pub async fn begin(&self) {
        // As in `send`.
        let _ = self.0.send(Vec::new()).await;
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
        Err(error) => (Err(io::Error::other(error.to_string())), None),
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
