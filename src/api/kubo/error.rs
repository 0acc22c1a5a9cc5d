//! Why a command failed, in the forms that Kubo's clients parse.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use ipfs_kit_content::walk::ScratchError;
use ipfs_kit_http::answers::json_response;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use serde_json::{Value, json};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// Kubo has no such command either.
    #[error("404 page not found")]
    Unknown,
    /// The request does not fit the command's declaration.
    #[error("{0}")]
    Request(String),
    /// A command of Kubo that this API does not have.
    #[error("this node does not support {path}: {reason}")]
    Absent { path: String, reason: &'static str },
    /// The command failed. Clients match some of these texts, so they are Kubo's wherever it has one.
    #[error("{0}")]
    Command(String),
    /// An operation failed in a way for which Kubo has no text.
    #[error("{}", describe(.0))]
    Node(Failure),
}

fn describe(failure: &Failure) -> String {
    let Failure { code, message, hint, .. } = failure;
    match hint {
        Some(hint) => format!("{message}; {hint} ({code})"),
        None => format!("{message} ({code})"),
    }
}

/// A failure of the command with this text.
pub(crate) fn failed(message: impl Into<String>) -> Error {
    Error::Command(message.into())
}

impl Error {
    pub(crate) fn to_json(&self) -> Value {
        json!({ "Message": self.to_string(), "Code": 0, "Type": "error" })
    }

    /// Whether an operation failed with this code.
    pub(crate) fn is(&self, code: Code) -> bool {
        matches!(self, Self::Node(failure) if failure.code == code)
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        Self::Node(failure)
    }
}

impl From<ScratchError> for Error {
    fn from(error: ScratchError) -> Self {
        Self::Node(ipfs_kit_interface::scratch_failure(error))
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let status = match self {
            Self::Unknown => return plain(StatusCode::NOT_FOUND, &self.to_string()),
            Self::Request(_) => return plain(StatusCode::BAD_REQUEST, &self.to_string()),
            // Clients take a status that Kubo never sends for success.
            Self::Absent { .. } | Self::Command(_) | Self::Node(_) => {
                StatusCode::INTERNAL_SERVER_ERROR
            }
        };
        let retry = self.is(Code::Busy).then_some([("retry-after", "1")]);
        (retry, json_response(status, &self.to_json())).into_response()
    }
}

/// The response to a request that was refused before its command ran.
pub(crate) fn plain(status: StatusCode, text: &str) -> Response {
    (status, [("x-content-type-options", "nosniff")], format!("{text}\n")).into_response()
}
