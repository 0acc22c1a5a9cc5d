//! Why a request gets no content: a status, and a line of plain text.

use axum::http::header::{ALLOW, CONTENT_RANGE, CONTENT_TYPE, RETRY_AFTER, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use ipfs_kit_content::read::ReadError;
use ipfs_kit_interface::Failure;
use ipfs_kit_interface::causes::with_causes;
use ipfs_kit_model::error_code::Code;

/// See the module. In the middle of a response it breaks the connection.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    status: StatusCode,
    message: String,
    header: Option<(HeaderName, String)>,
    /// The path does not exist, as opposed to a block that is missing.
    pub is_no_such_path: bool,
}

impl Refusal {
    pub fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into(), header: None, is_no_such_path: false }
    }

    pub fn bad_request(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    /// The content, or a name's record, can't be used.
    pub fn unusable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, message)
    }

    pub fn denied(what: &dyn std::fmt::Display) -> Self {
        Self::new(StatusCode::GONE, format!("{what} is on this gateway's denylist"))
    }

    pub fn wrong_method(allowed: &str) -> Self {
        let refusal = Self::new(StatusCode::METHOD_NOT_ALLOWED, "the gateway is read-only");
        Self { header: Some((ALLOW, allowed.into())), ..refusal }
    }

    pub fn outside(size_bytes: u64) -> Self {
        let refusal =
            Self::new(StatusCode::RANGE_NOT_SATISFIABLE, "the range begins after the end");
        Self { header: Some((CONTENT_RANGE, format!("bytes */{size_bytes}"))), ..refusal }
    }

    pub fn status(&self) -> StatusCode {
        self.status
    }
}

impl From<ReadError> for Refusal {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::NotFound { .. } | ReadError::NotADirectory { .. } => Self {
                is_no_such_path: true,
                ..Self::new(StatusCode::NOT_FOUND, error.to_string())
            },
            error => Self::unusable(with_causes(&error)),
        }
    }
}

/// The node's own message names its members and files, which are nothing for the public.
impl From<Failure> for Refusal {
    fn from(failure: Failure) -> Self {
        let (status, message) = match failure.code.known() {
            Some(Code::NotFound) => {
                (StatusCode::NOT_FOUND, "this gateway does not have the content")
            }
            Some(Code::Hash) => {
                (StatusCode::BAD_REQUEST, "the CID's hash function is not supported")
            }
            Some(Code::Unavailable | Code::Timeout) => {
                (StatusCode::GATEWAY_TIMEOUT, "a node that may have the content did not respond")
            }
            Some(Code::Busy | Code::NotReady) => {
                (StatusCode::SERVICE_UNAVAILABLE, "the gateway is not ready")
            }
            _ => {
                tracing::warn!(code = %failure.code, reason = %failure.message, "a gateway request failed");
                (StatusCode::INTERNAL_SERVER_ERROR, "the content can't be read")
            }
        };
        let header = failure.code.is_retryable().then(|| (RETRY_AFTER, "1".to_owned()));
        Self { header, ..Self::new(status, format!("{message} ({})", failure.code)) }
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let plain =
            [(CONTENT_TYPE, "text/plain; charset=utf-8"), (X_CONTENT_TYPE_OPTIONS, "nosniff")];
        (self.status, plain, self.header.map(|header| [header]), self.message + "\n")
            .into_response()
    }
}
