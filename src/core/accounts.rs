//! Named users, their quotas, and API tokens: rows of one key-value table.
//!
//! Values are JSON, so that later versions can add fields. A row that cannot be decoded grants nothing. [`log`] is the
//! record of administrative changes, and [`activity`] that of other changes.

use std::collections::BTreeSet;

pub use ipfs_kit_model::accounts::*;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::access::{Principal, Scope, Secret};
use crate::claim::UserId;
use crate::id::{Audience, TokenId};
use crate::records::{Records, TableId, Write};

pub mod activity;
pub mod log;

#[cfg(test)]
mod tests;

/// Users that can exist at once, and likewise tokens.
pub const ACCOUNTS_MAX: usize = 4096;
/// The longest name of a user or a token.
const NAME_BYTES_MAX: usize = 64;

const USERS: &str = "user/";
const TOKENS: &str = "token/";
/// The row that holds the last user number. Every addition expects its revision, which keeps names unique.
const SERIAL: &str = "serial";
/// The row that says that a cluster's first users are those of the standalone node that created it.
const INHERITED: &str = "inherited";

/// A named user.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct User {
    /// What its claims, tasks and files refer to.
    pub id: UserId,
    /// Unique among users.
    pub name: String,
    /// Its limits.
    pub quota: Quota,
    /// When it was added, in milliseconds since the Unix epoch.
    pub created_ms: u64,
}

impl User {
    /// That of its private content. The number alone is used again after a restore, and by other clusters.
    pub fn audience(&self) -> Audience {
        let identity = [self.id.0, self.created_ms].map(u64::to_le_bytes).concat();
        let hash = blake3::derive_key("ipfs-kit/audience", &identity);
        Audience::of_user(u64::from_le_bytes(std::array::from_fn(|at| hash[at])))
    }
}

/// A named token, without its secret.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ApiToken {
    /// Unique among tokens.
    pub name: String,
    /// See [`Secret::hash`].
    pub hash: [u8; 32],
    /// The user that it acts as.
    pub user: Option<UserId>,
    /// What it may do.
    pub scopes: BTreeSet<Scope>,
    /// When it was created, in milliseconds since the Unix epoch.
    pub created_ms: u64,
    /// When it stops working, by the clock of the node that checks it.
    pub expires_ms: Option<u64>,
}

/// The public id of the token with this hash.
pub fn token_id(hash: &[u8; 32]) -> TokenId {
    TokenId(std::array::from_fn(|at| hash[at]))
}

/// Why a token is not accepted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Invalid {
    /// It never existed, was revoked, or its user was removed.
    #[error("the token is unknown or was revoked")]
    Unknown,
    /// Its time is up.
    #[error("the token has expired")]
    Expired,
}

/// Why a user or token is not added.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum NotAdded {
    /// The name breaks the rule for names.
    #[error("a name has 1 to 64 letters, digits, '.', '_', '@' and '-'")]
    Name,
    /// Another one has the name.
    #[error("the name {0} is taken")]
    Taken(String),
    /// See [`ACCOUNTS_MAX`].
    #[error("there can be at most {ACCOUNTS_MAX} users and as many tokens")]
    Full,
}

/// The users and tokens in a set of tables.
#[derive(Clone, Copy)]
pub struct Accounts<'a>(pub Records<'a>);

impl<'a> Accounts<'a> {
    /// Whether a holder has to measure each new root of an owner's files before it is committed.
    pub fn measures_files(&self, owner: crate::claim::Owner) -> bool {
        matches!(owner, crate::claim::Owner::User(user) if self.user(user).is_some_and(|it| it.quota.bytes.is_some()))
    }

    fn get<T: DeserializeOwned>(self, key: &str) -> Option<T> {
        serde_json::from_slice(&self.0.get(TableId::ACCOUNTS, key)?.value).ok()
    }

    fn all<T: DeserializeOwned>(self, prefix: &str) -> Vec<T> {
        let rows = self.0.after(TableId::ACCOUNTS, prefix);
        let rows = rows.take_while(|row| row.key.starts_with(prefix));
        rows.filter_map(|row| serde_json::from_slice(&row.value).ok()).collect()
    }

    /// A user by number.
    pub fn user(self, id: UserId) -> Option<User> {
        self.get(&user_key(id))
    }

    /// The user whose private content has this audience.
    pub fn user_with(self, audience: Audience) -> Option<User> {
        self.users().into_iter().find(|user| user.audience() == audience)
    }

    /// Every user, in no particular order.
    pub fn users(self) -> Vec<User> {
        self.all(USERS)
    }

    /// A token by its public id.
    pub fn token(self, id: TokenId) -> Option<ApiToken> {
        self.get(&token_key(id))
    }

    /// Every token, expired ones too, in no particular order.
    pub fn tokens(self) -> Vec<ApiToken> {
        self.all(TOKENS)
    }

    /// Who the bearer of a secret is.
    ///
    /// # Errors
    /// The token is not accepted.
    pub fn verify(self, secret: &Secret, now_ms: u64) -> Result<Principal, Invalid> {
        // Timing can reveal only a part of a hash, which does not help to find its secret.
        let hash = secret.hash();
        let id = token_id(&hash);
        let token = self.token(id).filter(|token| token.hash == hash).ok_or(Invalid::Unknown)?;
        if token.user.is_some_and(|user| self.0.get(TableId::ACCOUNTS, &user_key(user)).is_none()) {
            return Err(Invalid::Unknown);
        }
        if token.expires_ms.is_some_and(|at_ms| at_ms <= now_ms) {
            return Err(Invalid::Expired);
        }
        Ok(Principal::of_token(id, token.user, &token.scopes))
    }

    /// A new user, and the writes that add it.
    ///
    /// # Errors
    /// The name is not valid or is taken, or there are too many users.
    pub fn add_user(
        self,
        name: String,
        quota: Quota,
        created_ms: u64,
    ) -> Result<(User, Vec<Write>), NotAdded> {
        check_name(&name, self.users().into_iter().map(|user| user.name).collect())?;
        let id = UserId(self.last_user() + 1);
        let user = User { id, name, quota, created_ms };
        let writes = vec![self.serial(id.0), put(user_key(id), &user)];
        Ok((user, writes))
    }

    /// The write that replaces a user, unless it was changed or removed meanwhile.
    pub fn change_user(self, user: &User) -> Write {
        let key = user_key(user.id);
        let expected = self.0.get(TableId::ACCOUNTS, &key).map(|row| row.revision);
        Write { expected, ..put(key, user) }
    }

    /// The writes that add a token.
    ///
    /// # Errors
    /// The name is not valid or is taken, or there are too many tokens.
    pub fn add_token(self, token: &ApiToken) -> Result<Vec<Write>, NotAdded> {
        check_name(&token.name, self.tokens().into_iter().map(|token| token.name).collect())?;
        Ok(vec![self.serial(self.last_user()), put(token_key(token_id(&token.hash)), token)])
    }

    /// The writes that revoke all tokens of a user.
    pub fn revoke_tokens_of(self, user: UserId) -> Vec<Write> {
        self.tokens().iter().filter(|token| token.user == Some(user)).map(revoke).collect()
    }

    /// Whether no user or token was ever added.
    pub fn is_unused(self) -> bool {
        self.0.head(TableId::ACCOUNTS).revision == 0
    }

    /// Whether a user was ever added.
    pub fn has_had_users(self) -> bool {
        self.last_user() > 0
    }

    /// The writes that reserve the numbers of these users in a cluster that has none yet.
    pub fn reserve_in_new_cluster(self) -> Vec<Write> {
        let serial = Write { expected: Some(0), ..put(SERIAL.to_owned(), &self.last_user()) };
        vec![serial, put(INHERITED.to_owned(), &true)]
    }

    /// Whether the writes of [`Accounts::reserve_in_new_cluster`] were made here.
    pub fn is_inherited(self) -> bool {
        self.0.get(TableId::ACCOUNTS, INHERITED).is_some()
    }

    fn last_user(self) -> u64 {
        self.get(SERIAL).unwrap_or(0)
    }

    fn serial(self, last_user: u64) -> Write {
        let revision = self.0.get(TableId::ACCOUNTS, SERIAL).map_or(0, |row| row.revision);
        Write { expected: Some(revision), ..put(SERIAL.to_owned(), &last_user) }
    }
}

/// The write that stores a user as it is.
pub fn put_user(user: &User) -> Write {
    put(user_key(user.id), user)
}

/// The write that stores a token as it is.
pub fn put_token(token: &ApiToken) -> Write {
    put(token_key(token_id(&token.hash)), token)
}

/// The write that revokes a token.
pub fn revoke(token: &ApiToken) -> Write {
    remove(token_key(token_id(&token.hash)))
}

/// The write that removes a user's row.
pub fn remove_user(user: UserId) -> Write {
    remove(user_key(user))
}

/// The write that removes any row.
pub fn remove(key: String) -> Write {
    Write { key, value: None, expected: None }
}

/// The write that stores a value as JSON.
pub fn put(key: String, value: &impl Serialize) -> Write {
    // The rows have only strings as the keys of their maps, so they always serialize.
    let value = serde_json::to_vec(value).unwrap_or_default();
    Write { key, value: Some(value.into()), expected: None }
}

fn check_name(name: &str, taken: Vec<String>) -> Result<(), NotAdded> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._@-".contains(&byte);
    if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_allowed) {
        return Err(NotAdded::Name);
    }
    if taken.iter().any(|other| other == name) {
        return Err(NotAdded::Taken(name.to_owned()));
    }
    if taken.len() >= ACCOUNTS_MAX { Err(NotAdded::Full) } else { Ok(()) }
}

fn user_key(id: UserId) -> String {
    format!("{USERS}{}", id.0)
}

fn token_key(id: TokenId) -> String {
    format!("{TOKENS}{id}")
}
