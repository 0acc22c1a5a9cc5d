//! The error of an operation, and its encodings.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::error_code::{AnyCode, Code, Reason};
use crate::id::Cid;

/// An operation's error. Its encodings say whether a retry may help, for clients without a table of codes; decoding
/// uses this version's own table.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct OperationFailure {
    /// The stable code.
    pub code: AnyCode,
    /// What failed and why.
    pub message: String,
    /// What to do next.
    pub hint: Option<String>,
    /// Which of the code's cases it is. Binary encodings omit it; see `Response::OperationFailed`.
    pub reason: Option<Reason>,
}

impl OperationFailure {
    /// For a look at a pin that the same request has committed. `E_NOT_FOUND` would say that the request had no effect.
    #[must_use]
    pub fn after_commit(self, cid: &Cid) -> Self {
        if self.code != Code::NotFound {
            return self;
        }
        let message =
            format!("{cid} was pinned, but was unpinned or expired before the request finished");
        Self::new(Code::Unpinned, message)
            .hint("the request's earlier changes remain; pin it again to keep it")
    }

    /// A failure without a hint.
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code: code.into(), message: message.into(), hint: None, reason: None }
    }

    /// With what to do next.
    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }

    /// With the reason that tells it from other failures of its code.
    #[must_use]
    pub fn reason(self, reason: Reason) -> Self {
        Self { reason: Some(reason), ..self }
    }
}

/// The form between members. Its fields are positional, so none can be added.
#[derive(Serialize, Deserialize)]
struct Binary {
    code: String,
    message: String,
    hint: Option<String>,
    retryable: bool,
}

/// An error.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "OperationFailure")]
struct Json {
    /// The stable code.
    code: String,
    /// What failed and why.
    message: String,
    /// What to do next.
    hint: Option<String>,
    /// Whether a retry may help.
    retryable: bool,
    /// Tells failures apart that share a code. Absent for most.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reason: Option<Reason>,
}

impl Serialize for OperationFailure {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { code, message, hint, reason } = self.clone();
        let (retryable, code) = (code.is_retryable(), code.into());
        if serializer.is_human_readable() {
            Json { code, message, hint, retryable, reason }.serialize(serializer)
        } else {
            Binary { code, message, hint, retryable }.serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for OperationFailure {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            let Json { code, message, hint, reason, .. } = Json::deserialize(deserializer)?;
            return Ok(Self { code: code.into(), message, hint, reason });
        }
        let Binary { code, message, hint, .. } = Binary::deserialize(deserializer)?;
        Ok(Self { code: code.into(), message, hint, reason: None })
    }
}

impl JsonSchema for OperationFailure {
    fn schema_name() -> Cow<'static, str> {
        Json::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        Json::json_schema(generator)
    }
}
