//! Answers in one form: JSON, or an error with the status of its class.

use axum::body::Bytes;
use axum::extract::Request;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use serde::Serialize;

/// What a handler answers that may fail.
pub type Answer = Result<Response, Refused>;

/// A failure as an answer: see [`failure_response`].
pub struct Refused(Failure);

impl From<Failure> for Refused {
    fn from(failure: Failure) -> Self {
        Self(failure)
    }
}

impl IntoResponse for Refused {
    fn into_response(self) -> Response {
        failure_response(&self.0)
    }
}

/// Answers for a path that takes other methods. The header `Allow` says which.
pub async fn wrong_method(request: Request) -> Refused {
    let message = format!("{} does not allow {}", request.uri().path(), request.method());
    let hint = "the Allow header lists the supported methods";
    Failure::new(Code::WrongMethod, message).hint(hint).into()
}

/// The same items, once the first of them is there: it decides between an error with a status code and a stream.
pub async fn begun<T: Send + 'static>(
    items: BoxStream<'static, Result<T, Failure>>,
) -> Result<BoxStream<'static, Result<T, Failure>>, Failure> {
    // Fused: an empty stream has ended with its first word.
    let mut items = items.fuse();
    let first = items.next().await.transpose()?;
    Ok(stream::iter(first.map(Ok)).chain(items).boxed())
}

/// The error object with the status code of its class.
pub fn failure_response(failure: &Failure) -> Response {
    let status = StatusCode::from_u16(failure.code.http_status())
        .expect("the table holds valid status codes");
    json_response(status, failure)
}

/// A response with a value as JSON; status 500 if the value has no JSON form.
pub fn json_response(status: StatusCode, value: &impl Serialize) -> Response {
    match serde_json::to_vec(value) {
        Ok(json) => in_json(status, json.into()),
        Err(error) => {
            tracing::error!(%error, "cannot encode a response as JSON");
            StatusCode::INTERNAL_SERVER_ERROR.into_response()
        }
    }
}

/// A response with a body that already is JSON.
pub fn in_json(status: StatusCode, json: Bytes) -> Response {
    (status, [(CONTENT_TYPE, HeaderValue::from_static("application/json"))], json).into_response()
}
