//! The shared secrets that admit members, and the proofs that are sent in their place.
//!
//! A proof is a keyed hash over a message and the keys of both ends. The connection authenticates those keys, so a proof
//! is of no use to whoever receives or records it.

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::codec::{self, Kind};
use crate::id::PeerKey;
use crate::limits;
use crate::member::Role;

#[cfg(test)]
mod tests;

/// The size limit of a file with secrets.
pub const FILE_BYTES_MAX: u64 = 4096;
const SECRETS_MAX: usize = 4;
/// Whoever has a proof can test guesses offline.
const SECRET_LEN_MIN: usize = 32;

/// The secrets of one file. Any of them is accepted, so that they can be rotated.
#[derive(Clone, Default)]
pub struct SecretSet(Vec<[u8; 32]>);

/// Why secrets cannot be used. It never quotes one.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum SecretError {
    #[error("it must have 1 to {SECRETS_MAX} secrets, one on each line")]
    Count,
    #[error(
        "line {0} is not a secret of at least {SECRET_LEN_MIN} ASCII characters without spaces"
    )]
    Line(usize),
    #[error("it has a secret that workers have too")]
    Shared,
}

impl SecretSet {
    /// Empty lines and lines that begin with `# ` are skipped.
    pub fn parse(text: &str) -> Result<Self, SecretError> {
        let lines = (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim));
        let mut keys = Vec::new();
        for (number, line) in lines.filter(|(_, it)| !it.is_empty() && !it.starts_with("# ")) {
            if line.len() < SECRET_LEN_MIN || !line.bytes().all(|byte| byte.is_ascii_graphic()) {
                return Err(SecretError::Line(number));
            }
            keys.push(blake3::derive_key("ipfs-kit/cluster-secret/1", line.as_bytes()));
        }
        (1..=SECRETS_MAX).contains(&keys.len()).then_some(Self(keys)).ok_or(SecretError::Count)
    }
}

/// A node's secrets; either set may be empty.
#[derive(Clone, Default)]
pub struct Secrets {
    workers: SecretSet,
    masters: SecretSet,
}

#[derive(Serialize, Deserialize)]
struct Envelope {
    /// Selects the secrets.
    role: Role,
    body: Bytes,
    proofs: Vec<[u8; 32]>,
}

impl Secrets {
    pub fn new(workers: SecretSet, masters: SecretSet) -> Result<Self, SecretError> {
        let is_shared = masters.0.iter().any(|key| workers.0.contains(key));
        if is_shared { Err(SecretError::Shared) } else { Ok(Self { workers, masters }) }
    }

    /// The highest role that they admit.
    pub fn role_cap(&self) -> Option<Role> {
        [Role::Master, Role::Worker].into_iter().find(|role| !self.of(*role).is_empty())
    }

    fn of(&self, role: Role) -> &[[u8; 32]] {
        if role == Role::Master { &self.masters.0 } else { &self.workers.0 }
    }

    fn proofs(&self, role: Role, (from, to): (PeerKey, PeerKey), body: &[u8]) -> Vec<blake3::Hash> {
        let signed = [&from.0[..], &to.0[..], body].concat();
        self.of(role).iter().map(|key| blake3::keyed_hash(key, &signed)).collect()
    }

    /// Encodes a message from the first of `ends` to the second, with proofs of the secrets for `role`.
    pub fn sign(&self, role: Role, ends: (PeerKey, PeerKey), message: &impl Serialize) -> Bytes {
        let body = Bytes::from(codec::seal(Kind::Seed, message));
        let proofs = self.proofs(role, ends, &body).into_iter().map(Into::into).collect();
        codec::seal(Kind::Seed, &Envelope { role, body, proofs }).into()
    }

    /// The message, and the role whose secret its sender has proven; `None` without a valid proof.
    pub fn verify<T: DeserializeOwned>(
        &self,
        ends: (PeerKey, PeerKey),
        bytes: &[u8],
    ) -> Option<(Role, T)> {
        let Envelope { role, body, proofs } =
            codec::open(Kind::Seed, bytes, limits::JOIN_BYTES_MAX).ok()?;
        // A `Hash` compares in constant time.
        self.proofs(role, ends, &body).iter().find(|own| proofs.iter().any(|it| **own == *it))?;
        Some((role, codec::open(Kind::Seed, &body, limits::JOIN_BYTES_MAX).ok()?))
    }
}
