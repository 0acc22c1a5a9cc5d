//! Content paths: `/ipfs/CID/names`, `/ipns/KEY/names` and `/ipns/DOMAIN/names`.

use std::fmt;

use crate::cid::Cid;
use crate::ipns::Name;
use crate::limits::MAX_RESOLVE_DEPTH;

/// The longest text of a CID: 128 inline bytes and their prefix, in base16.
const CID_TEXT_LEN_MAX: usize = 320;
const DOMAIN_LEN_MAX: usize = 253;

/// What a path begins with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Root {
    /// Immutable content.
    Cid(Cid),
    /// An IPNS name.
    Key(Name),
    /// A DNSLink name, in lower case and without a trailing dot.
    Domain(String),
}

/// A root and the names below it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContentPath {
    /// Where it begins.
    pub root: Root,
    /// None is empty. They are bytes, as names in directories are.
    pub names: Vec<Vec<u8>>,
}

/// Why a text is not a content path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PathError {
    /// It has another prefix, or nothing behind the prefix.
    #[error("it must begin with /ipfs/CID or /ipns/NAME")]
    Namespace,
    /// The root of an `/ipfs` path is wrong.
    #[error("its root is not a CID")]
    Cid,
    /// The root of an `/ipns` path is wrong.
    #[error("its root is neither an IPNS name nor a domain")]
    Name,
    /// It has too many names.
    #[error("it has more than {MAX_RESOLVE_DEPTH} names")]
    TooDeep,
}

/// Reads a CID in any multibase.
pub fn parse_cid(text: &str) -> Option<Cid> {
    // The parser of the CID library also takes whatever follows "/ipfs/".
    (text.len() <= CID_TEXT_LEN_MAX && !text.contains('/')).then(|| text.parse().ok())?
}

/// A host name in its canonical form, if it has at least two labels.
pub fn parse_domain(text: &str) -> Option<String> {
    let text = text.strip_suffix('.').unwrap_or(text);
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    let is_label = |label: &str| (1..=63).contains(&label.len()) && label.bytes().all(is_plain);
    let is_domain =
        text.len() <= DOMAIN_LEN_MAX && text.contains('.') && text.split('.').all(is_label);
    is_domain.then(|| text.to_ascii_lowercase())
}

impl Root {
    /// Reads the first two segments of a path.
    ///
    /// # Errors
    /// See [`PathError`].
    pub fn parse(namespace: &str, text: &str) -> Result<Self, PathError> {
        match namespace {
            _ if text.is_empty() => Err(PathError::Namespace),
            "ipfs" => parse_cid(text).map(Self::Cid).ok_or(PathError::Cid),
            "ipns" => (Name::parse(text).map(Self::Key))
                .or_else(|| parse_domain(text).map(Self::Domain))
                .ok_or(PathError::Name),
            _ => Err(PathError::Namespace),
        }
    }
}

impl fmt::Display for Root {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cid(cid) => write!(f, "/ipfs/{cid}"),
            Self::Key(name) => write!(f, "/ipns/{name}"),
            Self::Domain(domain) => write!(f, "/ipns/{domain}"),
        }
    }
}

impl ContentPath {
    /// Reads a path whose escapes are decoded. Empty segments are skipped.
    ///
    /// # Errors
    /// See [`PathError`].
    pub fn parse(path: &[u8]) -> Result<Self, PathError> {
        let path = path.strip_prefix(b"/").ok_or(PathError::Namespace)?;
        let mut segments = path.split(|byte| *byte == b'/').filter(|name| !name.is_empty());
        let mut next = || String::from_utf8_lossy(segments.next().unwrap_or_default());
        let root = Root::parse(&next(), &next())?;
        let names: Vec<Vec<u8>> =
            segments.take(MAX_RESOLVE_DEPTH + 1).map(<[u8]>::to_vec).collect();
        if names.len() > MAX_RESOLVE_DEPTH {
            return Err(PathError::TooDeep);
        }
        Ok(Self { root, names })
    }
}
