//! The text of denylist rules and of denylist files.

use std::fmt;

use ::cid::multibase::Base;
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, percent_encode};

use crate::cid::{Cid, Hash, Multihash};
use crate::path::{ContentPath, PathError, Root, parse_cid};

/// The largest denylist file.
pub const MAX_LIST_LEN_BYTES: usize = 256 << 20;
const MAX_RULE_LEN_BYTES: usize = 2000;
/// What has a meaning in a rule.
const ESCAPED: &AsciiSet = &CONTROLS.add(b' ').add(b'%').add(b'*');

/// What a rule matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pattern {
    /// A path below a CID or name.
    Path {
        /// The CID or name.
        root: Root,
        /// Without slashes at its ends; empty for the root itself.
        path: Vec<u8>,
        /// Whether all paths that begin with it match too.
        is_prefix: bool,
    },
    /// The multihash of such a path, so that the list does not tell what it denies.
    Hashed(Multihash),
    /// The same in the older form of the Bad Bits list.
    Legacy([u8; 32]),
}

/// One line of a denylist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// What it matches.
    pub pattern: Pattern,
    /// Whether it is an exception to earlier rules.
    pub allows: bool,
}

/// Why a text is not a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RuleError {
    /// It exceeds the limit.
    #[error("it is longer than {MAX_RULE_LEN_BYTES} bytes")]
    TooLong,
    /// What follows `//` is wrong.
    #[error("its hash is neither 64 hex digits nor a supported multihash in base58")]
    Hash,
    /// More than hints follow the rule.
    #[error("it contains a space; write that as %20")]
    Space,
    /// It is no content path.
    #[error(transparent)]
    Path(#[from] PathError),
}

/// Why a file is not a denylist.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ListError {
    /// Its header names a format that is not known.
    #[error("it has version {0}, and only version 1 is supported")]
    Version(String),
    /// One of its lines is wrong.
    #[error("line {line} is not a rule: {reason}")]
    Rule {
        /// Counted from 1.
        line: usize,
        /// What is wrong with it.
        reason: RuleError,
    },
}

impl Rule {
    /// Reads a rule, and ignores the hints behind it. A bare CID means `/ipfs/CID`.
    ///
    /// # Errors
    /// See [`RuleError`].
    pub fn parse(line: &str) -> Result<Self, RuleError> {
        let mut words = line.split_whitespace();
        let text = words.next().unwrap_or_default();
        if text.len() > MAX_RULE_LEN_BYTES {
            return Err(RuleError::TooLong);
        }
        if !words.take_while(|word| !word.starts_with('#')).all(|hint| hint.contains(':')) {
            return Err(RuleError::Space);
        }
        let (allows, text) = text.strip_prefix('!').map_or((false, text), |rest| (true, rest));
        let pattern = match (text.strip_prefix("//"), parse_cid(text)) {
            (Some(hash), _) => hashed(hash).ok_or(RuleError::Hash)?,
            (None, Some(cid)) => {
                Pattern::Path { root: Root::Cid(cid), path: Vec::new(), is_prefix: false }
            }
            (None, None) => {
                let stem = text.strip_suffix('*');
                let decoded: Vec<u8> = percent_decode_str(stem.unwrap_or(text)).collect();
                let ContentPath { root, names } = ContentPath::parse(&decoded)?;
                Pattern::Path { root, path: names.join(&b'/'), is_prefix: stem.is_some() }
            }
        };
        // It is stored and sent in its canonical form, which may be longer.
        let rule = Self { pattern, allows };
        if matches!(rule.pattern, Pattern::Path { .. })
            && rule.to_string().len() > MAX_RULE_LEN_BYTES
        {
            Err(RuleError::TooLong)
        } else {
            Ok(rule)
        }
    }
}

fn hashed(text: &str) -> Option<Pattern> {
    let digest = HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok();
    if let Some(digest) = digest.and_then(|digest| digest.try_into().ok()) {
        return Some(Pattern::Legacy(digest));
    }
    let hash = Multihash::from_bytes(&Base::Base58Btc.decode(text).ok()?).ok()?;
    (Hash::from_code(hash.code())?.len_bytes() == hash.digest().len())
        .then_some(Pattern::Hashed(hash))
}

/// The canonical form, with CIDs in version 1.
impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hashed(hash) => write!(f, "//{}", Base::Base58Btc.encode(hash.to_bytes())),
            Self::Legacy(digest) => write!(f, "//{}", HEXLOWER.encode(digest)),
            Self::Path { root, path, is_prefix } => {
                match root {
                    Root::Cid(cid) => Root::Cid(Cid::new_v1(cid.codec(), *cid.hash())).fmt(f)?,
                    other => other.fmt(f)?,
                }
                let slash = if *is_prefix || !path.is_empty() { "/" } else { "" };
                let star = if *is_prefix { "*" } else { "" };
                write!(f, "{slash}{}{star}", percent_encode(path, ESCAPED))
            }
        }
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.allows { "!" } else { "" }, self.pattern)
    }
}

/// The rules of a file, in order.
///
/// # Errors
/// See [`ListError`].
pub fn parse_list(text: &str) -> Result<Vec<Rule>, ListError> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let lines = || text.trim_start_matches('\u{feff}').lines().map(str::trim);
    let is_rule = |line: &str| line.starts_with(['/', '!']) || Rule::parse(line).is_ok();
    // A header ends before the first rule: a stray separator must not hide the rules above it.
    let separators = lines().take_while(|line| !is_rule(line)).enumerate();
    let header = separators.filter(|(_, line)| *line == "---").last().map_or(0, |(at, _)| at + 1);
    let version = lines().take(header).find_map(|line| line.strip_prefix("version:"));
    let version =
        version.map(|text| text.split('#').next().unwrap_or(text).trim_matches([' ', '"', '\'']));
    if let Some(version) = version.filter(|version| *version != "1") {
        return Err(ListError::Version(version.chars().take(20).collect()));
    }
    let rules = (1..)
        .zip(lines())
        .skip(header)
        .filter(|(_, text)| !text.is_empty() && !text.starts_with('#'));
    rules
        .map(|(line, text)| Rule::parse(text).map_err(|reason| ListError::Rule { line, reason }))
        .collect()
}
