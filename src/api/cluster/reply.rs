//! The forms of a response: one JSON value, JSON lines, or an error that says whether to retry.
//!
//! A stream that fails before its first line gets an error status. After that, the error is in the `X-Stream-Error`
//! trailer.

use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER, TRAILER, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, future, stream};
use ipfs_kit_http::answers::{in_json, json_response};
use ipfs_kit_http::chunked::{self, Chunks, reads_trailers};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use serde::Serialize;
use serde_json::json;

const CHALLENGES: [&str; 2] = [
    r#"Basic realm="Restricted IPFS Cluster API""#,
    r#"Bearer realm="Restricted IPFS Cluster API""#,
];

/// What a handler returns.
pub(crate) type Outcome = Result<Reply, Failure>;

pub(crate) enum Reply {
    /// Status 204.
    Empty,
    /// Status 202: it has begun, and this node will not see its end.
    Accepted,
    Json(Vec<u8>),
    /// Each chunk has whole lines. Without any, the status is 204.
    Lines(Chunks<Failure>),
}

/// Appends a value as one line.
pub(crate) fn write_line(text: &mut Vec<u8>, value: &impl Serialize) -> Result<(), Failure> {
    serde_json::to_writer(&mut *text, value).map_err(|error| {
        Failure::new(Code::Internal, format!("cannot encode the response: {error}"))
    })?;
    text.push(b'\n');
    Ok(())
}

impl Reply {
    pub(crate) fn json(value: &impl Serialize) -> Outcome {
        let mut text = Vec::new();
        write_line(&mut text, value)?;
        Ok(Self::Json(text))
    }

    /// Lines that are all known.
    pub(crate) fn lines(text: Vec<u8>) -> Self {
        Self::Lines(stream::iter([Ok(Bytes::from(text))]).boxed())
    }

    /// Waits for the first line of a stream, which decides the status.
    pub(crate) async fn into_response(self, request: &HeaderMap) -> Response {
        let mut chunks = match self {
            Self::Empty => return StatusCode::NO_CONTENT.into_response(),
            Self::Accepted => return StatusCode::ACCEPTED.into_response(),
            Self::Json(text) => return in_json(StatusCode::OK, text.into()),
            Self::Lines(chunks) => without_empty(chunks),
        };
        let first = match chunks.try_next().await {
            Ok(Some(first)) => first,
            Ok(None) => return StatusCode::NO_CONTENT.into_response(),
            Err(failure) => return error(&failure),
        };
        let has_trailers = reads_trailers(request);
        if !has_trailers {
            chunks = chunked::with_error_line(chunks, |it| json!({ "message": describe(it) }));
        }
        let rest = chunks.map_err(|failure| describe(&failure)).boxed();
        let mut response = Response::new(chunked::body(Some(first), rest, has_trailers));
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
        headers.insert(TRAILER, HeaderValue::from_static(chunked::ERROR_TRAILER));
        headers.insert("x-chunked-output", HeaderValue::from_static("1"));
        response
    }
}

fn without_empty(chunks: Chunks<Failure>) -> Chunks<Failure> {
    chunks.try_filter(|chunk| future::ready(!chunk.is_empty())).boxed()
}

/// Clients show only the message, so it has everything.
fn describe(failure: &Failure) -> String {
    let Failure { code, message, hint, .. } = failure;
    let hint = hint.as_ref().map(|hint| format!("; {hint}")).unwrap_or_default();
    let retry = if code.is_retryable() { "retryable" } else { "not retryable" };
    let prefix = if *code == Code::Unauthorised { "unauthorized: " } else { "" };
    format!("{prefix}{message}{hint} ({code}, {retry})")
}

pub(crate) fn error(failure: &Failure) -> Response {
    let status = StatusCode::from_u16(failure.code.http_status());
    error_with(status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), failure)
}

pub(crate) fn too_many_requests() -> Response {
    let failure = Failure::new(Code::Busy, "the server has too many requests in progress")
        .hint("retry with fewer concurrent requests, or raise cluster_api.requests");
    error_with(StatusCode::TOO_MANY_REQUESTS, &failure)
}

/// ipfs-cluster's `Error` object, with two more fields.
fn error_with(status: StatusCode, failure: &Failure) -> Response {
    let body = json!({
        "code": status.as_u16(),
        "message": describe(failure),
        "error_code": failure.code.name(),
        "retryable": failure.code.is_retryable(),
    });
    let mut response = json_response(status, &body);
    let headers = response.headers_mut();
    if failure.code.is_retryable() {
        headers.insert(RETRY_AFTER, HeaderValue::from_static("1"));
    }
    if status == StatusCode::UNAUTHORIZED {
        for challenge in CHALLENGES {
            headers.append(WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
        }
    }
    response
}
