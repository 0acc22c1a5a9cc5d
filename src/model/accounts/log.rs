//! An entry of the audit log.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::NodeId;

/// One change.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AuditEntry {
    /// When it was made, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The member that received the request; `None` on a standalone node.
    pub node: Option<NodeId>,
    /// The named user who made it.
    pub user: Option<String>,
    /// The name of the token that was used; `None` for the node's socket and its own token.
    pub token: Option<String>,
    /// The operation's name.
    pub operation: String,
    /// Its request as JSON, or for pins, files and tasks what it changed; cut off after 400 bytes.
    pub request: String,
    /// The request was begun, but its success was not recorded: it may have taken effect wholly, partly or not at all.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unconfirmed: bool,
}
