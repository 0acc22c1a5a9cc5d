//! Requests and responses about private content: defaults, private files and shares.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::claim::Owner;
use crate::id::{Cid, TokenId};

/// A change of the default for new pins, uploads, task outputs and namespaces.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PrivateDefaultRequest {
    /// The user's name; without it, the cluster's default changes.
    #[serde(default)]
    pub user: Option<String>,
    /// Null removes the default: a user then has the cluster's, and that is false.
    pub private: Option<bool>,
}

/// Whether new content is private unless its request says otherwise.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PrivateDefaults {
    /// For everybody without a default of their own.
    pub cluster: bool,
    /// By user name.
    pub users: BTreeMap<String, bool>,
}

/// Whether the caller's mutable files are to be private.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FilesPrivateRequest {
    /// With false, anybody who knows a CID can read the files.
    pub private: bool,
}

/// A subtree to share.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShareCreateRequest {
    /// `CID/name/…`, `/ipfs/CID/name/…`, or an absolute path in the mutable files.
    pub path: String,
    /// Milliseconds until the link stops working. Default: 7 days.
    #[serde(default)]
    pub expires_in_ms: Option<u64>,
}

/// A share whose secret stays on the node that generated it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShareStoreRequest {
    /// What was requested.
    pub share: ShareCreateRequest,
    /// The internal CID that the path has led to.
    pub root: Cid,
    /// The hash of its secret, in hexadecimal.
    pub hash: String,
}

/// A share, without its secret.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShareInfo {
    /// Names it in `share.rm`.
    #[schemars(with = "String")]
    pub id: TokenId,
    /// Who has created it.
    pub owner: Owner,
    /// The path as it was given.
    pub path: String,
    /// What it had led to then.
    pub cid: Cid,
    /// When it was created, in milliseconds since the Unix epoch.
    pub created_ms: u64,
    /// When it stops working, by the clock of the gateway's node.
    pub expires_ms: u64,
}

/// A new share. This is the only time that its secret is shown.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ShareCreated {
    /// The path of the link, on the gateway of any master or worker.
    pub link: String,
    /// What is stored of it.
    pub info: ShareInfo,
}

impl std::fmt::Debug for ShareCreated {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ShareCreated").field("info", &self.info).finish_non_exhaustive()
    }
}

/// The caller's shares that have not expired; for an administrator, everybody's.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ShareList {
    /// Oldest first.
    pub items: Vec<ShareInfo>,
}

/// A share to revoke.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShareRequest {
    /// As `share.ls` shows it.
    #[schemars(with = "String")]
    pub id: TokenId,
}
