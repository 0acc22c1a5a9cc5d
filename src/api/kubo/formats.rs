//! How Kubo writes values: Go's numbers, durations, file modes and times, and the encodings of CIDs and peer IDs.

use std::time::Duration;

use chrono::{DateTime, Utc};
use cid::multibase::{self, Base};
use ipfs_kit_content::ipns::Name;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::pin::ContentKind;
use serde_json::{Value, json};

use crate::error::{Error, failed};

/// The setuid, setgid and sticky bits in a Unix mode, and in Go's `os.FileMode`.
const SPECIAL_BITS: [(u32, u32); 3] = [(0o4000, 1 << 23), (0o2000, 1 << 22), (0o1000, 1 << 20)];
const GO_DIRECTORY: u32 = 1 << 31;
pub(crate) const GO_SYMLINK: u32 = 1 << 27;

/// An integer in Go's syntax, in which a leading 0 means octal.
pub(crate) fn integer(text: &str) -> Option<i64> {
    match (text.strip_prefix("0x"), text.strip_prefix('0')) {
        (Some(digits), _) => i64::from_str_radix(digits, 16).ok(),
        (None, Some(digits)) if !digits.is_empty() => i64::from_str_radix(digits, 8).ok(),
        _ => text.parse().ok(),
    }
}

/// A duration in Go's syntax, such as `1.5h` or `2m30s`. Negative ones are refused.
pub(crate) fn duration(text: &str) -> Result<Duration, Error> {
    let invalid = || failed(format!("time: invalid duration {text:?}"));
    let is_numeric = |character: char| character.is_ascii_digit() || character == '.';
    if text == "0" {
        return Ok(Duration::ZERO);
    }
    let (mut rest, mut seconds) = (text, 0.0);
    loop {
        let (number, tail) = rest.split_at(rest.find(|it| !is_numeric(it)).ok_or_else(invalid)?);
        let (unit, tail) = tail.split_at(tail.find(is_numeric).unwrap_or(tail.len()));
        let unit_s: f64 = match unit {
            "ns" => 1e-9,
            "us" | "µs" => 1e-6,
            "ms" => 1e-3,
            "s" => 1.0,
            "m" => 60.0,
            "h" => 3600.0,
            _ => return Err(invalid()),
        };
        seconds += number.parse::<f64>().map_err(|_| invalid())? * unit_s;
        rest = tail;
        if rest.is_empty() {
            // Go's limit, about 292 years. It also keeps a deadline from overflowing.
            return if seconds < 9.2e9 {
                Ok(Duration::from_secs_f64(seconds))
            } else {
                Err(invalid())
            };
        }
    }
}

/// The permissions in a Go file mode.
pub(crate) fn unix_mode(go: u32) -> u32 {
    let special = SPECIAL_BITS.iter().filter(|(_, bit)| go & bit != 0);
    special.fold(go & 0o777, |mode, (bit, _)| mode | bit)
}

/// The Go file mode of an entry; 0 if it has no permissions.
pub(crate) fn go_mode(unix: Option<u32>, kind: ContentKind) -> u32 {
    let Some(unix) = unix.filter(|mode| *mode != 0) else { return 0 };
    let kind = match kind {
        ContentKind::Directory => GO_DIRECTORY,
        ContentKind::Symlink => GO_SYMLINK,
        ContentKind::File | ContentKind::Unknown => 0,
    };
    let special = SPECIAL_BITS.iter().filter(|(bit, _)| unix & bit != 0);
    special.fold(kind | (unix & 0o777), |mode, (_, bit)| mode | bit)
}

/// A time in RFC 3339. Without one, or outside the years that Go parses, it is Go's zero time.
pub(crate) fn time(seconds: Option<i64>, nanoseconds: Option<u32>) -> String {
    let seconds = seconds.filter(|seconds| (-62_135_596_800..253_402_300_800).contains(seconds));
    let time = seconds.and_then(|it| DateTime::<Utc>::from_timestamp(it, nanoseconds.unwrap_or(0)));
    time.map_or_else(|| "0001-01-01T00:00:00Z".to_owned(), |time| format!("{time:?}"))
}

/// A CID as a link in dag-json.
pub(crate) fn link(cid: &Cid) -> Value {
    json!({ "/": cid.to_string() })
}

/// The prefixes and names of the multibases.
#[rustfmt::skip]
pub(crate) const BASES: [(char, &str); 21] = [
    ('\0', "identity"),
    ('0', "base2"), ('f', "base16"), ('F', "base16upper"), ('b', "base32"), ('B', "base32upper"), ('c', "base32pad"),
    ('C', "base32padupper"), ('v', "base32hex"), ('V', "base32hexupper"), ('t', "base32hexpad"),
    ('T', "base32hexpadupper"), ('k', "base36"), ('K', "base36upper"), ('z', "base58btc"), ('Z', "base58flickr"),
    ('m', "base64"), ('M', "base64pad"), ('u', "base64url"), ('U', "base64urlpad"), ('\u{1f680}', "base256emoji"),
];

/// A multibase by its name or its prefix. The identity is refused, because its result is not text.
pub(crate) fn base(name: &str) -> Result<Base, Error> {
    let found = BASES.iter().find(|(prefix, known)| name == *known || name.chars().eq([*prefix]));
    found
        .and_then(|it| Base::from_code(it.0).ok().filter(|base| *base != Base::Identity))
        .ok_or_else(|| failed(format!("unsupported multibase encoding: {name}")))
}

/// How CIDs are written, as `cid-base` and `upgrade-cidv0-in-output` choose.
#[derive(Clone, Copy, Default)]
pub(crate) struct CidStyle {
    pub(crate) base: Option<Base>,
    pub(crate) upgrades: bool,
}

impl CidStyle {
    pub(crate) fn text(self, cid: &Cid) -> String {
        let parsed = cid.to_cid();
        if parsed.version() == cid::Version::V0 && !self.upgrades {
            return cid.to_string();
        }
        let upgraded = ipfs_kit_content::cid::Cid::new_v1(parsed.codec(), *parsed.hash());
        multibase::encode(self.base.unwrap_or(Base::Base32Lower), upgraded.to_bytes())
    }
}

/// How peer IDs and IPNS names are written: in a multibase, or without one as a base58 multihash.
#[derive(Clone, Copy)]
pub(crate) struct PeerStyle(Option<Base>);

impl PeerStyle {
    pub(crate) fn named(name: &str) -> Result<Self, Error> {
        Ok(Self(if matches!(name, "b58mh" | "v0") { None } else { Some(base(name)?) }))
    }

    pub(crate) fn text(self, id: &str) -> String {
        match (Name::parse(id), self.0) {
            (Some(name), Some(base)) => multibase::encode(base, name.cid().to_bytes()),
            (Some(name), None) => name.peer_id(),
            (None, _) => id.to_owned(),
        }
    }
}
