//! Why a request to a remote failed.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::error_code::Code;
use crate::proto::OperationFailure;

/// Bytes of a reason. Part of it may come from the remote.
const REASON_BYTES_MAX: usize = 512;

/// What is wrong.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RemoteFault {
    /// The server is unreachable, too slow, failing or of another kind, or the bucket does not exist.
    Endpoint,
    /// This member has no credentials, or the remote rejects them.
    Credentials,
    /// The bucket is in another region.
    Region,
    /// This member's clock differs too much from the remote's.
    Clock,
    /// The credentials are valid, but do not allow the request.
    Permission,
    /// The remote limits the rate of requests.
    Throttled,
    /// An object does not exist.
    Missing,
    /// The remote returned other bytes than were stored.
    Corrupt,
    /// The remote cannot do this, or could not pin the content.
    Refused,
}

impl RemoteFault {
    /// The next step.
    pub fn hint(self) -> &'static str {
        match self {
            Self::Endpoint => "check the remote's URL and endpoint, and that the service is up",
            Self::Credentials => {
                "put valid credentials into remotes.credentials_file or the environment of every master"
            }
            Self::Region => "set the bucket's region with `remote.set`",
            Self::Clock => "synchronise this machine's clock, for example with NTP",
            Self::Permission => "allow these credentials to write, read, list and delete",
            Self::Throttled => {
                "requests are retried; if this lasts, raise the limit at the service"
            }
            Self::Missing | Self::Corrupt => {
                "`remote.verify` finds the damaged packs, and has them rewritten"
            }
            Self::Refused => "check the account and the logs at the service",
        }
    }
}

/// A failed request to a remote. It never contains credentials.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema, thiserror::Error)]
#[error("{reason}")]
pub struct RemoteError {
    /// What is wrong.
    pub fault: RemoteFault,
    /// What happened, in one line.
    pub reason: String,
}

impl RemoteError {
    /// The reason is shortened, and its control characters become spaces.
    pub fn new(fault: RemoteFault, reason: impl AsRef<str>) -> Self {
        let reason = reason.as_ref();
        let shortened = &reason[..reason.floor_char_boundary(REASON_BYTES_MAX)];
        Self { fault, reason: shortened.replace(char::is_control, " ") }
    }

    /// Whether the remote has answered, and lacks the right bytes.
    pub fn is_damage(&self) -> bool {
        matches!(self.fault, RemoteFault::Missing | RemoteFault::Corrupt)
    }

    /// As the failure of an operation on a remote.
    pub fn failure(&self, remote: &str) -> OperationFailure {
        OperationFailure::new(Code::Remote, format!("remote {remote}: {}", self.reason))
            .hint(self.fault.hint())
    }
}
