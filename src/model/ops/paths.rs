//! What is found by path.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::Cid;
use crate::pin::ContentKind;

/// A path: a CID, optionally with names below it, optionally after `/ipfs/`; or an IPNS path.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PathRequest {
    /// `CID`, `CID/name/…`, `/ipfs/CID/name/…` or `/ipns/NAME/name/…`.
    pub path: String,
}

/// A page of a directory.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LsRequest {
    /// `CID`, `CID/name/…`, `/ipfs/CID/name/…` or `/ipns/NAME/name/…`.
    pub path: String,
    /// Number of entries to skip.
    #[serde(default)]
    pub skip: Option<usize>,
    /// Page size; at most 1000.
    #[serde(default)]
    pub limit: Option<usize>,
    /// Return only what the directory itself records, without reading the entries' blocks.
    #[serde(default)]
    pub names_only: bool,
}

/// A page of a directory.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LsPage {
    /// The entries.
    pub items: Vec<ContentInfo>,
    /// The `skip` value for the next page; `None` at the end.
    pub next: Option<usize>,
}

/// One file, directory or link.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ContentInfo {
    /// Its name in its directory; empty for a root. A name that is not plain text, or is not valid in a path, is
    /// escaped as in paths.
    pub name: String,
    /// The bytes of the name in hexadecimal digits, where `name` has escapes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name_hex: Option<String>,
    /// The entry's CID; `None` if it can't be parsed.
    pub cid: Option<Cid>,
    /// Why it can't be read, as far as its CID tells.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// The entry's type; `unknown` if that needs its block and the block could not be fetched in time.
    pub kind: ContentKind,
    /// Size in bytes of a file, or of a link's target path; `None` for a directory or if unknown.
    pub size_bytes: Option<u64>,
    /// Cumulative size of the DAG in bytes, including duplicate blocks, as recorded by its writer.
    #[serde(default)]
    pub dag_size_bytes: Option<u64>,
    /// Permissions in octal, such as `0644`, if they were preserved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<String>,
    /// Modification time as Unix time in seconds, if it was preserved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mtime_s: Option<i64>,
    /// Nanoseconds after that second, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mtime_ns: Option<u32>,
    /// Where a symbolic link points.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
}
