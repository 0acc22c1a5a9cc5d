//! Requests and responses about users, named tokens and the audit log.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::access::Scope;
use crate::claim::Owner;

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
