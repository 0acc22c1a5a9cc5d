//! Requests and responses about users, named tokens and the audit log.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::access::Scope;
use crate::accounts::log::AuditEntry;
use crate::accounts::{Quota, QuotaUsage};
use crate::claim::{Owner, UserId};

/// Who the caller is.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CallerInfo {
    /// The owner of the claims and tasks that it creates.
    pub owner: Owner,
    /// The named user that it acts as.
    pub user: Option<String>,
    /// The name of its token, if it used a named one.
    pub token: Option<String>,
    /// Its scopes, with those that they include.
    pub scopes: BTreeSet<Scope>,
}

/// A user to add, or the new quota of an existing one.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserRequest {
    /// 1 to 64 letters, digits, `.`, `_`, `@` and `-`.
    pub name: String,
    /// The user's limits.
    #[serde(default)]
    pub quota: Quota,
}

/// A user to remove.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserRmRequest {
    /// The user's name.
    pub name: String,
    /// Remove the user's claims and mutable files too. Without it, a user who has any is not removed.
    #[serde(default)]
    pub purge: bool,
}

/// A named user.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UserInfo {
    /// The number by which claims and tables name it.
    pub id: UserId,
    /// The user's name.
    pub name: String,
    /// When it was added, in milliseconds since the Unix epoch.
    pub created_ms: u64,
    /// Its limits.
    pub quota: Quota,
    /// What counts against them. A cluster measures sizes only for users with a limit on bytes or unfinished pins.
    pub usage: QuotaUsage,
}

/// All users, by name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UserList {
    /// The users.
    pub items: Vec<UserInfo>,
}

/// A named token to create.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ApiTokenCreateRequest {
    /// 1 to 64 letters, digits, `.`, `_`, `@` and `-`.
    pub name: String,
    /// The user that it acts as. Without one, it shares the claims, tasks and files of the node's operator.
    #[serde(default)]
    pub user: Option<String>,
    /// What it may do; at least one.
    pub scopes: BTreeSet<Scope>,
    /// Milliseconds until it expires; never, if omitted.
    #[serde(default)]
    pub expires_in_ms: Option<u64>,
}

/// A named token whose secret stays on the node that generated it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ApiTokenStoreRequest {
    /// What was requested.
    pub token: ApiTokenCreateRequest,
    /// The hash of its secret, in hexadecimal.
    pub hash: String,
}

/// A named token, without its secret.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ApiTokenInfo {
    /// The token's name.
    pub name: String,
    /// The user that it acts as.
    pub user: Option<String>,
    /// What it may do.
    pub scopes: BTreeSet<Scope>,
    /// When it was created, in milliseconds since the Unix epoch.
    pub created_ms: u64,
    /// When it expires; `None` if it does not.
    pub expires_ms: Option<u64>,
}

/// A new token. This is the only time that its secret is shown.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ApiTokenCreated {
    /// The secret, to be sent as a bearer token.
    pub token: String,
    /// What is stored of it.
    pub info: ApiTokenInfo,
}

impl std::fmt::Debug for ApiTokenCreated {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ApiTokenCreated").field("info", &self.info).finish_non_exhaustive()
    }
}

/// All named tokens, by name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ApiTokenList {
    /// The tokens, expired ones too.
    pub items: Vec<ApiTokenInfo>,
}

/// A request that names one token.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ApiTokenRequest {
    /// The token's name.
    pub name: String,
}

/// The latest changes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AuditList {
    /// Oldest first: at most 1000 administrative ones, and 5000 of pins, files and tasks by named tokens.
    pub items: Vec<AuditEntry>,
}
