//! What a caller of an API may do: scopes, what each operation requires, and whose data is visible.
//!
//! The core's `accounts` has the users and tokens that grant these rights.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::claim::{Owner, UserId};
use crate::id::TokenId;

/// A group of operations that a token may run. Every scope includes `read`.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    /// Read content, listings and status.
    Read,
    /// Add content, and add and remove pins.
    Pin,
    /// Change mutable files.
    Files,
    /// Submit, cancel and retry tasks.
    Tasks,
    /// Cordon, drain and remove members, and manage their caches.
    Nodes,
    /// Everything, including the data of all users.
    Admin,
}

impl Scope {
    /// Every scope.
    pub const ALL: [Self; 6] =
        [Self::Read, Self::Pin, Self::Files, Self::Tasks, Self::Nodes, Self::Admin];

    /// Its name in commands and JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Pin => "pin",
            Self::Files => "files",
            Self::Tasks => "tasks",
            Self::Nodes => "nodes",
            Self::Admin => "admin",
        }
    }

    fn bit(self) -> u8 {
        1 << self as u8
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A text that names no scope.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("unknown scope {0:?}; expected read, pin, files, tasks, nodes or admin")]
pub struct UnknownScope(String);

impl FromStr for Scope {
    type Err = UnknownScope;

    fn from_str(text: &str) -> Result<Self, UnknownScope> {
        let found = Self::ALL.into_iter().find(|scope| scope.name() == text);
        found.ok_or_else(|| UnknownScope(text.to_owned()))
    }
}

/// What an operation requires of its caller. All but `Local` are the scopes of the same name.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Need {
    /// Any scope.
    Read,
    /// The `pin` scope.
    Pin,
    /// The `files` scope.
    Files,
    /// The `tasks` scope.
    Tasks,
    /// The `nodes` scope.
    Nodes,
    /// The `admin` scope.
    Admin,
    /// The `admin` scope, or the anonymous caller: the node's own swarm, keys, names and block list.
    Local,
}

impl Need {
    /// The scope that a token must have.
    pub fn scope(self) -> Scope {
        match self {
            Self::Read => Scope::Read,
            Self::Pin => Scope::Pin,
            Self::Files => Scope::Files,
            Self::Tasks => Scope::Tasks,
            Self::Nodes => Scope::Nodes,
            Self::Admin | Self::Local => Scope::Admin,
        }
    }
}

/// What the path of a share's link begins with. The secret follows, in hexadecimal.
pub const SHARE_PREFIX: &str = "/share/";

/// The secret of a named token or a share. `Debug` does not show it.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret(pub [u8; 32]);

impl Secret {
    /// What the text of every named token begins with.
    pub const PREFIX: &str = "ikt_";

    /// Parses a token as a client sends it; `None` if it does not have the form of one.
    pub fn parse(text: &[u8]) -> Option<Self> {
        Self::from_hex(text.strip_prefix(Self::PREFIX.as_bytes())?)
    }

    /// Parses the secret in a share's link.
    pub fn from_hex(text: &[u8]) -> Option<Self> {
        let mut secret = [0; 32];
        hex::decode_to_slice(text, &mut secret).ok()?;
        Some(Self(secret))
    }

    /// The token as a client sends it.
    pub fn reveal(&self) -> String {
        format!("{}{}", Self::PREFIX, hex::encode(self.0))
    }

    /// What is stored in its place. The secret is random, so a fast hash is enough.
    pub fn hash(&self) -> [u8; 32] {
        blake3::derive_key("ipfs-kit/api-token", &self.0)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

/// What a caller has presented, other than the node's own token or socket.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Credential {
    /// Nothing, on a loopback listener that allows this.
    Anonymous,
    /// A named token.
    Token(Secret),
    /// The word of a master or worker that it acts for a named user, or for a token without one.
    Delegated(Option<UserId>),
}

/// A caller whose credential was verified.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Principal {
    /// The node itself, a client of its socket, or one that has `api.token`.
    Operator,
    /// See [`Credential::Anonymous`].
    Anonymous,
    /// The bearer of a named token.
    Token {
        /// The token's public id.
        id: TokenId,
        /// The user that it acts as; without one it shares the operator's claims, tasks and files.
        user: Option<UserId>,
        /// One bit for each of its scopes.
        scopes: u8,
    },
}

impl Principal {
    /// The bearer of a token with these scopes.
    pub fn of_token(id: TokenId, user: Option<UserId>, scopes: &BTreeSet<Scope>) -> Self {
        Self::Token { id, user, scopes: scopes.iter().fold(0, |bits, scope| bits | scope.bit()) }
    }

    /// See [`Credential::Delegated`]. It may read and pin.
    pub fn delegated(user: Option<UserId>) -> Self {
        Self::of_token(TokenId([0; 8]), user, &[Scope::Pin].into())
    }

    /// Whether it has a scope, or one that includes it.
    pub fn has(self, scope: Scope) -> bool {
        match self {
            Self::Operator => true,
            Self::Anonymous => matches!(scope, Scope::Read | Scope::Pin | Scope::Files),
            Self::Token { scopes, .. } => {
                scope == Scope::Read || scopes & (scope.bit() | Scope::Admin.bit()) != 0
            }
        }
    }

    /// Whether it may run an operation with this requirement.
    pub fn meets(self, need: Need) -> bool {
        self.has(need.scope()) || (need == Need::Local && self == Self::Anonymous)
    }

    /// The named user that it acts as.
    pub fn user(self) -> Option<UserId> {
        match self {
            Self::Token { user, .. } => user,
            Self::Operator | Self::Anonymous => None,
        }
    }

    /// Whose claims and tasks it is shown.
    pub fn visibility(self) -> Visibility {
        match self.user() {
            _ if self.has(Scope::Admin) => Visibility::All,
            Some(user) => Visibility::Only(user),
            None => Visibility::Shared,
        }
    }
}

/// Whose claims and tasks a caller is shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Visibility {
    /// Everybody's.
    All,
    /// Those of callers without a named user. The claims of the index and of mutable files are left out, because
    /// their roots lead to the data of named users.
    Shared,
    /// Those of one named user.
    Only(UserId),
}

impl Visibility {
    /// Whether the claims and tasks of this owner are shown.
    pub fn shows(self, owner: Owner) -> bool {
        match self {
            Self::All => true,
            Self::Shared => matches!(owner, Owner::Cluster | Owner::Node(_)),
            Self::Only(user) => owner == Owner::User(user),
        }
    }
}

/// What the task namespace of a named user begins with.
const USER_NAMESPACE: &str = "user+";

/// The namespace of a user's tasks, which marks them as the user's and gives them their own share of the workers.
pub fn task_namespace(user: UserId) -> String {
    format!("{USER_NAMESPACE}{}", user.0)
}

/// Whose the tasks in a namespace are, as far as [`Visibility`] tells owners apart.
pub fn task_owner(namespace: &str) -> Owner {
    let user = namespace.strip_prefix(USER_NAMESPACE).and_then(|number| number.parse().ok());
    user.map_or(Owner::Cluster, |number| Owner::User(UserId(number)))
}
