//! What comes with a request. A client may be slow; one that says nothing any more is not waited for, since
//! its request keeps a place, and an import keeps collections from beginning.

use std::time::Duration;

use axum::body::{Body, BodyDataStream, Bytes, HttpBody};
use axum::http::HeaderMap;
use axum::http::header::EXPECT;
use bytes::BytesMut;
use futures_util::{StreamExt, stream};
use ipfs_kit_client::pipe::stalled;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;

/// Why a body was not taken in. Nothing of it was used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unread {
    /// It is larger than the bound, or says that it will be.
    TooLarge,
    /// It broke off, or is no HTTP.
    CutOff,
    /// Nothing came of it for so long.
    Idle(Duration),
}

impl Unread {
    /// What the client is told; `what` is the thing that it sent.
    pub fn failure(self, what: &str, max_bytes: usize) -> Failure {
        let (code, message) = match self {
            Self::TooLarge => (Code::TooLarge, format!("{what} is larger than {max_bytes} bytes")),
            Self::CutOff => (Code::Usage, format!("{what} is truncated or malformed")),
            Self::Idle(patience) => (Code::Read, format!("{what} stalled: {}", stalled(patience))),
        };
        Failure::new(code, message)
    }
}

/// The body of a request that is answered while it comes. A client that asked whether to send it is told to before the
/// answer begins: it would wait for that word in vain.
pub async fn invited(headers: &HeaderMap, body: Body, patience: Duration) -> Result<Body, Failure> {
    let waits = headers
        .get(EXPECT)
        .is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"100-continue"));
    if !waits {
        return Ok(body);
    }
    let mut data = body.into_data_stream();
    match tokio::time::timeout(patience, data.next()).await {
        Ok(first) => Ok(Body::from_stream(stream::iter(first).chain(data))),
        Err(_) => {
            Err(Failure::new(Code::Read, format!("the upload stalled: {}", stalled(patience))))
        }
    }
}

/// Takes in what still comes, for that long: a client that sends reads why nobody wants it any more, instead of
/// stumbling over a closed connection.
pub async fn drain(mut data: BodyDataStream, within: Duration) {
    let drain = async { while let Some(Ok(_)) = data.next().await {} };
    // The deadline bounds a client that never stops, or says nothing.
    let _ = tokio::time::timeout(within, drain).await;
}

/// All of a body, up to a bound.
pub async fn whole(body: Body, max_bytes: usize, patience: Duration) -> Result<Bytes, Unread> {
    if body.size_hint().lower() > max_bytes as u64 {
        return Err(Unread::TooLarge);
    }
    let mut data = body.into_data_stream();
    let mut bytes = BytesMut::new();
    loop {
        match tokio::time::timeout(patience, data.next()).await {
            Err(_) => return Err(Unread::Idle(patience)),
            Ok(None) => return Ok(bytes.freeze()),
            Ok(Some(Err(_))) => return Err(Unread::CutOff),
            Ok(Some(Ok(more))) if bytes.len() + more.len() > max_bytes => {
                return Err(Unread::TooLarge);
            }
            Ok(Some(Ok(more))) => bytes.extend_from_slice(&more),
        }
    }
}

#[cfg(test)]
mod tests;
