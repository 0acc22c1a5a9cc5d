//! A join token in the form of [`Level::FIRST`], which it does not name, for `#[serde(with)]`.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::JoinToken;
use crate::id::{ClusterId, PeerKey, TokenId};
use crate::level::Level;
use crate::member::Role;

/// The version of tokens in this form.
pub(super) const VERSION: u8 = 2;

#[derive(Serialize, Deserialize)]
struct Form {
    cluster: ClusterId,
    epoch: u64,
    token: TokenId,
    secret: [u8; 16],
    role_cap: Role,
    expires_ms: u64,
    masters: Vec<(PeerKey, Vec<String>)>,
}

/// Writes a token without its level.
///
/// # Errors
/// Those of the serializer.
pub fn serialize<S: Serializer>(token: &JoinToken, serializer: S) -> Result<S::Ok, S::Error> {
    let JoinToken { cluster, epoch, token, secret, role_cap, expires_ms, masters, level: _ } =
        token.clone();
    Form { cluster, epoch, token, secret, role_cap, expires_ms, masters }.serialize(serializer)
}

/// Reads one.
///
/// # Errors
/// Those of the deserializer.
pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<JoinToken, D::Error> {
    let Form { cluster, epoch, token, secret, role_cap, expires_ms, masters } =
        Form::deserialize(deserializer)?;
    let level = Level::FIRST;
    Ok(JoinToken { cluster, epoch, token, secret, role_cap, expires_ms, masters, level })
}
