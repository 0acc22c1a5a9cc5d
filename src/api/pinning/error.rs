//! Failures as the specification's `Failure` object. Its `reason` is the node's stable error code.

use axum::http::header::{RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::Response;
use ipfs_kit_http::answers::json_response;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::{Code, Reason};
use serde_json::json;

/// A request that is not valid, and how to correct it.
pub(crate) fn invalid(message: impl Into<String>, hint: impl Into<String>) -> Failure {
    Failure::new(Code::Usage, message).hint(hint)
}

/// Also the response to the ID of another user's request, whose existence is not revealed.
pub(crate) fn no_such_request() -> Failure {
    Failure::new(Code::NotFound, "there is no pin request with this ID")
        .hint("it may have been removed or replaced; `GET /pins` lists the current ones")
}

pub(crate) fn too_many_requests() -> Response {
    let failure = Failure::new(Code::Busy, "the server has too many requests in progress")
        .hint("retry with fewer concurrent requests");
    let mut response = response(&failure);
    *response.status_mut() = StatusCode::TOO_MANY_REQUESTS;
    response
}

/// A response has `Retry-After` exactly if the same request may succeed later.
pub(crate) fn response(failure: &Failure) -> Response {
    let Failure { code, message, hint, reason, .. } = failure;
    let status = match code.known() {
        // The specification's "insufficient funds".
        Some(Code::Quota) => StatusCode::CONFLICT,
        // 404 would say that the request to replace does not exist.
        Some(Code::NotFound) if *reason == Some(Reason::MissingBlock) => {
            StatusCode::UNPROCESSABLE_ENTITY
        }
        _ => StatusCode::from_u16(code.http_status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
    };
    let mut details = match hint {
        Some(hint) => format!("{message}; {hint}"),
        None => message.clone(),
    };
    if status.is_server_error() {
        // Clients show the details, and none shows that a header is absent.
        details += if code.is_retryable() { " (retryable)" } else { " (not retryable)" };
    }
    let error = json!({ "error": { "reason": code.name(), "details": details } });
    let mut response = json_response(status, &error);
    if code.is_retryable() {
        response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
    }
    if status == StatusCode::UNAUTHORIZED {
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    response
}
