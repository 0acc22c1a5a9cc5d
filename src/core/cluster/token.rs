//! Join tokens: one line of text that is all a new machine needs.

use data_encoding::BASE32_NOPAD;
use serde::{Deserialize, Serialize};

use crate::codec::{self, Kind};
use crate::id::{ClusterId, ParseError, PeerKey, TokenId};
use crate::level::{Feature, Level};
use crate::limits;
use crate::member::Role;

pub mod first;

/// What a token carries.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinToken {
    /// The cluster it admits to.
    pub cluster: ClusterId,
    /// The cluster's history epoch when it was made.
    pub epoch: u64,
    /// Its public half.
    pub token: TokenId,
    /// Its secret half. Never logged, never stored by the cluster.
    pub secret: [u8; 16],
    /// The highest role it admits.
    pub role_cap: Role,
    /// When it ends, in milliseconds of committed time.
    pub expires_ms: u64,
    /// Masters to ask, with their addresses.
    pub masters: Vec<(PeerKey, Vec<String>)>,
    /// The cluster's level when it was made: a program that does not know it can't join.
    pub level: Level,
}

const PREFIX: &str = "ipfskit1";
const CHECK_LEN_BYTES: usize = 4;

/// A token in its first form.
#[derive(Serialize, Deserialize)]
struct FirstForm(#[serde(with = "first")] JoinToken);

impl JoinToken {
    /// What the cluster stores of the secret.
    pub fn secret_hash(&self) -> [u8; 32] {
        *blake3::hash(&self.secret).as_bytes()
    }

    /// The line of text.
    pub fn to_text(&self) -> String {
        let mut bytes = match self.level.has(Feature::LevelInTokens) {
            true => codec::seal(Kind::Token, self),
            false => codec::seal_as(Kind::Token, first::VERSION, &FirstForm(self.clone())),
        };
        let check = blake3::hash(&bytes);
        bytes.extend_from_slice(&check.as_bytes()[..CHECK_LEN_BYTES]);
        format!("{PREFIX}{}", BASE32_NOPAD.encode(&bytes).to_ascii_lowercase())
    }

    /// Reads the line of text; a mistyped or cut one is told apart from none at all.
    pub fn from_text(text: &str) -> Result<Self, ParseError> {
        // Editors on Windows begin a file with a byte order mark.
        let text = text.trim_start_matches('\u{feff}').trim();
        let fail = |expected| ParseError::new("join token", &redact(text), expected);
        let body =
            text.strip_prefix(PREFIX).ok_or_else(|| fail("a line that starts with ipfskit1"))?;
        if body.len() > 2 * limits::TOKEN_BYTES_MAX {
            return Err(fail("a line of at most 8192 characters"));
        }
        let bytes = BASE32_NOPAD
            .decode(body.to_ascii_uppercase().as_bytes())
            .map_err(|_| fail("letters a-z and digits 2-7 only; was the whole line copied?"))?;
        let (bytes, check) = bytes
            .split_last_chunk::<CHECK_LEN_BYTES>()
            .ok_or_else(|| fail("the whole line; it is truncated"))?;
        if blake3::hash(bytes).as_bytes()[..CHECK_LEN_BYTES] != *check {
            return Err(fail("the whole line unchanged; its checksum does not match"));
        }
        Self::from_bytes(bytes).map_err(|_| {
            fail("a token for a cluster version that this binary supports; upgrade ipfs-kit")
        })
    }

    /// Reads what the line of text carries.
    ///
    /// # Errors
    /// If it is damaged, or of a cluster at a level that this program does not know.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, codec::Error> {
        let limit_bytes = limits::TOKEN_BYTES_MAX;
        if codec::version_of(bytes) == Some(first::VERSION) {
            return codec::open(Kind::Token, bytes, limit_bytes).map(|FirstForm(token)| token);
        }
        let token: Self = codec::open(Kind::Token, bytes, limit_bytes)?;
        if token.level.has(Feature::LevelInTokens) && token.level <= Level::KNOWN {
            return Ok(token);
        }
        let reason = format!("cluster version {} is not supported by this binary", token.level);
        Err(codec::Error::Malformed { kind: Kind::Token, reason })
    }
}

/// Enough of a token to recognise it, not enough to use it.
fn redact(text: &str) -> String {
    let head: String = text.chars().take(12).collect();
    if head.len() < text.len() { format!("{head}…") } else { head }
}

impl std::fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("JoinToken")
            .field("cluster", &self.cluster)
            .field("token", &self.token)
            .field("role_cap", &self.role_cap)
            .field("expires_ms", &self.expires_ms)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
