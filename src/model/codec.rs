//! The one place that knows the binary encoding of everything sent or stored.
//!
//! bincode 2 with its standard configuration, a limit on every decode, and an envelope of kind and
//! version in front; each kind has a version of its own. bincode is finished and unmaintained, so no other module may
//! name it: replacing it is an edit here plus a new version.

use std::fmt::Display;
use std::ops::RangeInclusive;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// What a sealed value is; a decoder states what it expects, so a frame can't be taken for another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Kind {
    /// A Raft log entry.
    Entry = 1,
    /// The whole replicated state.
    State = 2,
    /// A unary request between members.
    Request = 3,
    /// Its answer.
    Response = 4,
    /// A gossip message.
    Gossip = 5,
    /// A join request or answer.
    Join = 6,
    /// A join token.
    Token = 7,
    /// A record of the node's own journal or files.
    Record = 8,
    /// One item (member or pin) as it is hashed.
    Item = 9,
    /// What an operation asks or answers, on its way between members.
    Operation = 10,
    /// A message to or from a seed.
    Seed = 11,
    /// The join request of a member that has its state, from an earlier epoch.
    Rejoin = 12,
}

impl Kind {
    /// The versions that this program reads. It writes the last one, unless somebody has to read it who does not know
    /// that yet; see [`crate::level`].
    ///
    /// In version 1 a pin inside of something else was not encoded by itself; no release wrote it.
    pub const fn versions(self) -> RangeInclusive<u8> {
        match self {
            Self::Operation => POSITIONAL..=3,
            Self::Token => 2..=3,
            Self::Entry
            | Self::State
            | Self::Request
            | Self::Response
            | Self::Gossip
            | Self::Join
            | Self::Seed
            | Self::Rejoin
            | Self::Record
            | Self::Item => 2..=2,
        }
    }
}

/// Up to this version operations were written as everything else: their fields by position. A field that is added
/// there can't be read by others, nor left out.
pub const POSITIONAL: u8 = 2;

/// Why bytes could not be read. Nothing was changed; the same bytes fail again.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// More bytes than the caller allows; they were not looked at.
    #[error("{len_bytes} bytes are over the limit of {limit_bytes} for {kind:?}")]
    TooLarge {
        /// What was expected.
        kind: Kind,
        /// How many bytes came.
        len_bytes: usize,
        /// How many are allowed.
        limit_bytes: usize,
    },
    /// Another kind of value, or not one of ours at all.
    #[error("not a {kind:?}: the kind byte is {found}")]
    WrongKind {
        /// What was expected.
        kind: Kind,
        /// What stood there.
        found: u8,
    },
    /// Written by a newer program.
    #[error("{kind:?} has version {found}, this program reads up to {}; upgrade it", kind.versions().end())]
    NewerVersion {
        /// What was expected.
        kind: Kind,
        /// The version found.
        found: u8,
    },
    /// Written by a program of before the first release.
    #[error("{kind:?} has version {found}, this program reads {} and later", kind.versions().start())]
    OlderVersion {
        /// What was expected.
        kind: Kind,
        /// The version found.
        found: u8,
    },
    /// The bytes end early, go on too long, or hold impossible values.
    #[error("malformed {kind:?}: {reason}")]
    Malformed {
        /// What was expected.
        kind: Kind,
        /// The decoder's own words.
        reason: String,
    },
}

fn config() -> bincode::config::Configuration {
    bincode::config::standard()
}

/// The kind and the version.
pub const ENVELOPE_BYTES: usize = 2;

/// Room for a value of which nothing is known: most are pins and fit.
const SEALED_BYTES: usize = 160;

/// Encodes a value behind its envelope.
pub fn seal<T: Serialize>(kind: Kind, value: &T) -> Vec<u8> {
    seal_sized(kind, value, SEALED_BYTES)
}

/// [`seal`] for a value that takes about `len_bytes`, so that a large one is not moved while it grows.
pub fn seal_sized<T: Serialize>(kind: Kind, value: &T, len_bytes: usize) -> Vec<u8> {
    seal_into(Vec::with_capacity(len_bytes), kind, *kind.versions().end(), value)
}

/// [`seal`] in an earlier version, for those that know no later one. The value has that version's form.
pub fn seal_as<T: Serialize>(kind: Kind, version: u8, value: &T) -> Vec<u8> {
    seal_into(Vec::with_capacity(SEALED_BYTES), kind, version, value)
}

fn seal_into<T: Serialize>(mut out: Vec<u8>, kind: Kind, version: u8, value: &T) -> Vec<u8> {
    debug_assert!(kind != Kind::Operation || version <= POSITIONAL, "use seal_named");
    out.extend_from_slice(&[kind as u8, version]);
    bincode::serde::encode_into_std_write(value, &mut out, config())
        .expect("our types serialise without failing and a Vec takes every write");
    out
}

/// Encodes a request or a response with its fields by name, as DAG-CBOR.
///
/// It is separate from [`seal`] so that only the types of operations are compiled with a second encoding.
pub fn seal_named<T: Serialize>(value: &T) -> Vec<u8> {
    let mut out = Vec::with_capacity(SEALED_BYTES);
    out.extend_from_slice(&[Kind::Operation as u8, *Kind::Operation.versions().end()]);
    serde_ipld_dagcbor::to_writer(&mut out, value)
        .expect("requests and answers are maps of text, whole numbers and bytes");
    out
}

/// The version in which a value was sealed, if it has an envelope.
pub fn version_of(sealed: &[u8]) -> Option<u8> {
    sealed.get(1).copied()
}

/// How many bytes [`seal`] makes of a value, without making them.
pub fn sealed_len<T: Serialize>(value: &T) -> usize {
    ENVELOPE_BYTES + encoded_len(value)
}

/// How many bytes a value takes within another one.
pub fn encoded_len<T: Serialize>(value: &T) -> usize {
    let mut size = bincode::enc::write::SizeWriter::default();
    bincode::serde::encode_into_writer(value, &mut size, config())
        .expect("our types serialise without failing and counting takes every write");
    size.bytes_written
}

/// Decodes a value of the stated kind from at most `limit_bytes` bytes, all of which must be used.
pub fn open<T: DeserializeOwned>(kind: Kind, bytes: &[u8], limit_bytes: usize) -> Result<T, Error> {
    let body = body(kind, bytes, limit_bytes)?;
    let (value, used) =
        bincode::serde::decode_from_slice(body, config().with_limit::<MEMORY_MAX>())
            .map_err(|error| malformed(kind, &error))?;
    if used != body.len() {
        return Err(malformed(kind, &format_args!("{} bytes after the value", body.len() - used)));
    }
    Ok(value)
}

/// Decodes what [`seal_named`] wrote.
pub fn open_named<T: DeserializeOwned>(bytes: &[u8], limit_bytes: usize) -> Result<T, Error> {
    let kind = Kind::Operation;
    serde_ipld_dagcbor::from_slice(body(kind, bytes, limit_bytes)?)
        .map_err(|error| malformed(kind, &error))
}

fn malformed(kind: Kind, reason: &dyn Display) -> Error {
    Error::Malformed { kind, reason: reason.to_string() }
}

/// Checks the size and the envelope, and returns what follows the envelope.
fn body(kind: Kind, bytes: &[u8], limit_bytes: usize) -> Result<&[u8], Error> {
    if bytes.len() > limit_bytes {
        return Err(Error::TooLarge { kind, len_bytes: bytes.len(), limit_bytes });
    }
    let [found, version, body @ ..] = bytes else {
        return Err(malformed(kind, &"no envelope"));
    };
    if *found != kind as u8 {
        return Err(Error::WrongKind { kind, found: *found });
    }
    if version > kind.versions().end() {
        return Err(Error::NewerVersion { kind, found: *version });
    }
    if *version == 0 {
        return Err(malformed(kind, &"version 0 was never written"));
    }
    if version < kind.versions().start() {
        return Err(Error::OlderVersion { kind, found: *version });
    }
    Ok(body)
}

/// Decodes the last part of a value that was sealed here, from where it begins.
pub fn open_last<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let (value, used) =
        bincode::serde::decode_from_slice(bytes, config().with_limit::<MEMORY_MAX>()).ok()?;
    (used == bytes.len()).then_some(value)
}

/// The byte string with which a sealed value begins, so that it can be found by that without being decoded.
/// `None` if it is cut, or longer than 250 bytes.
pub fn first_bytes(sealed: &[u8]) -> Option<&[u8]> {
    let [_, _, len @ 0..=250, rest @ ..] = sealed else { return None };
    rest.get(..usize::from(*len))
}

/// What one decode may allocate: lying length prefixes stop here whatever the caller's limit.
const MEMORY_MAX: usize = 256 * 1024 * 1024;
