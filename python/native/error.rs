//! Failures of a node or of its client, as Python's exceptions.

use ipfs_kit_client::Error;
use ipfs_kit_model::error_code::{AnyCode, Code, Reason};
use pyo3::create_exception;
use pyo3::exceptions::PyException;
use pyo3::prelude::*;

create_exception!(
    ipfs_kit._native,
    NodeError,
    PyException,
    "A request that failed: (message, code, kind, hint, whether a retry may help, reason)."
);

/// With its causes in one line, as the command line shows them.
pub fn raised(error: Error) -> PyErr {
    let mut message = error.to_string();
    let mut next = std::error::Error::source(&error);
    while let Some(cause) = next {
        let text = cause.to_string();
        if !message.contains(&text) {
            message = format!("{message}: {text}");
        }
        next = cause.source();
    }
    new(message, &error.code(), error.hint(), error.reason())
}

/// Refuses what is no request.
pub fn no_request(error: &serde_json::Error) -> PyErr {
    let message = format!("the request is not one that can be sent: {error}");
    new(message, &Code::Usage.into(), None, None)
}

fn new(message: String, code: &AnyCode, hint: Option<String>, reason: Option<Reason>) -> PyErr {
    let reason = serde_json::json!(reason).as_str().map(str::to_owned);
    let kind = format!("{:?}", code.class());
    NodeError::new_err((message, code.name().to_owned(), kind, hint, code.is_retryable(), reason))
}
