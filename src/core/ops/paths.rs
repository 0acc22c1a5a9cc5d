//! What is found by path.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::Cid;
use crate::pin::ContentKind;

/// A path: a CID, optionally with names below it, optionally after `/ipfs/`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PathRequest {
    /// The path.
    pub path: String,
}

/// A page of a directory.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LsRequest {
    /// The path.
    pub path: String,
    /// How many entries to pass over.
    #[serde(default)]
    pub skip: Option<usize>,
    /// At most this many, at most 1000.
    #[serde(default)]
    pub limit: Option<usize>,
    /// Only what the directory itself says of its entries: none of them is looked at.
    #[serde(default)]
    pub names_only: bool,
}

/// A page of a directory.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LsPage {
    /// The entries.
    pub items: Vec<ContentInfo>,
    /// How many entries to pass over for the next page; `None` at the end.
    pub next: Option<usize>,
}

/// One file, directory or link.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ContentInfo {
    /// Its name in its directory; empty for a root. A name that is no plain text, or that a path could not
    /// hold, is written with escapes, as in paths.
    pub name: String,
    /// The bytes of the name in hexadecimal digits, where `name` has escapes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name_hex: Option<String>,
    /// Its CID, unless that can't be read.
    pub cid: Option<Cid>,
    /// Why it can't be read, as far as its CID tells.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// What it is; `unknown` where only its own block would tell and could not be had soon.
    pub kind: ContentKind,
    /// A file's bytes, or those of where a link points; `None` for a directory and where it is not known.
    pub size_bytes: Option<u64>,
    /// Bytes of all blocks from its root down, repetitions included, as their writer says.
    #[serde(default)]
    pub dag_size_bytes: Option<u64>,
    /// Its permissions in octal digits, such as `0644`, if its writer kept them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<String>,
    /// When it was modified, in seconds since 1970, if its writer kept it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mtime_s: Option<i64>,
    /// Nanoseconds after that second, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mtime_ns: Option<u32>,
    /// Where a symbolic link points.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
}
