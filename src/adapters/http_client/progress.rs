//! Transfers that time out when they stop, however long they take: concurrent ones may share a slow link.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hyper::body::{Body, Frame, SizeHint};
use ipfs_kit_actors::shared::Shared;
use reqwest::{RequestBuilder, Response};
use tokio::time::{Instant, timeout, timeout_at};

use super::RequestError;

/// The longest time without progress.
const STALL: Duration = Duration::from_secs(30);
/// Bytes a second that count as progress of a download, so that a server cannot hold a request with single bytes.
const RATE_MIN: u32 = 1 << 10;
const PIECE_BYTES: usize = 64 << 10;
/// An upload's progress through socket buffers is invisible. This much may be in them, and gets time to leave at
/// [`BUFFERED_RATE_MIN`] bytes a second.
const BUFFERED_BYTES_MAX: u64 = 4 << 20;
const BUFFERED_RATE_MIN: u64 = 16 << 10;

/// A request's body, which extends the deadline as it is read.
pub(super) struct Upload {
    body: reqwest::Body,
    rest: Bytes,
    sent_bytes: u64,
    deadline: Shared<Instant>,
}

impl Body for Upload {
    type Data = Bytes;
    type Error = reqwest::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<reqwest::Result<Frame<Bytes>>>> {
        let Self { body, rest, sent_bytes, deadline } = &mut *self;
        while rest.is_empty() {
            let Some(frame) = ready!(Pin::new(&mut *body).poll_frame(cx)) else {
                return Poll::Ready(None);
            };
            *rest = frame?.into_data().unwrap_or_default();
        }
        let piece = rest.split_to(rest.len().min(PIECE_BYTES));
        *sent_bytes += piece.len() as u64;
        let buffered = Duration::from_secs(BUFFERED_BYTES_MAX.min(*sent_bytes) / BUFFERED_RATE_MIN);
        deadline.write(|it| *it = Instant::now() + STALL + buffered);
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let exact = self.body.size_hint().exact();
        exact.map_or_else(SizeHint::new, |bytes| {
            SizeHint::with_exact(bytes + self.rest.len() as u64)
        })
    }
}

/// Waits for the head of the response.
pub(super) async fn send(request: RequestBuilder) -> Result<Response, RequestError> {
    let (client, request) = request.build_split();
    upload(request?, |request| client.execute(request)).await?.map_err(RequestError::from)
}

/// Runs `execute` for as long as it keeps reading the request's body.
pub(super) async fn upload<F: Future>(
    mut request: reqwest::Request,
    execute: impl FnOnce(reqwest::Request) -> F,
) -> Result<F::Output, RequestError> {
    let deadline = Shared::new(Instant::now() + STALL);
    *request.body_mut() = request.body_mut().take().map(|body| {
        reqwest::Body::wrap(Upload {
            body,
            rest: Bytes::new(),
            sent_bytes: 0,
            deadline: deadline.clone(),
        })
    });
    let mut response = std::pin::pin!(execute(request));
    while let until = deadline.read(|it| *it)
        && Instant::now() < until
    {
        if let Ok(response) = timeout_at(until, &mut response).await {
            return Ok(response);
        }
    }
    Err(RequestError::Stalled)
}

/// The body of a response.
pub struct Download {
    response: Response,
    rate_min: u32,
    /// How long the next chunk may take. Only the time spent waiting for the server counts, not that for the reader.
    allowed: Duration,
}

impl Download {
    /// It fails when almost nothing arrives for 30 s.
    pub fn new(response: Response) -> Self {
        Self { response, rate_min: RATE_MIN, allowed: STALL }
    }

    /// Fails sooner: when it falls 30 s behind this many bytes a second.
    #[must_use]
    pub fn at_least(self, rate_min: Option<u32>) -> Self {
        Self { rate_min: rate_min.unwrap_or(self.rate_min), ..self }
    }

    /// The next bytes; `None` at the end.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, RequestError> {
        let begun = Instant::now();
        let chunk = timeout(self.allowed, self.response.chunk())
            .await
            .map_err(|_| RequestError::Stalled)??;
        let earned =
            Duration::from_secs(chunk.as_ref().map_or(0, Bytes::len) as u64) / self.rate_min;
        self.allowed = STALL.min(self.allowed.saturating_sub(begun.elapsed()) + earned);
        Ok(chunk)
    }

    /// All of it. A longer one is an error, and is not read to its end.
    pub async fn whole(mut self, bytes_max: usize) -> Result<Bytes, RequestError> {
        let declared = self.response.content_length().unwrap_or(0);
        if declared > bytes_max as u64 {
            return Err(RequestError::TooLarge(bytes_max));
        }
        let mut body = BytesMut::with_capacity(declared as usize);
        while let Some(chunk) = self.chunk().await? {
            if chunk.len() > bytes_max - body.len() {
                return Err(RequestError::TooLarge(bytes_max));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body.freeze())
    }
}
