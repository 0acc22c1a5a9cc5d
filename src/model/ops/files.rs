//! Requests and responses of the mutable file system.
//!
//! Paths are absolute, as in `/docs/a.txt`. Each caller sees the namespace of its owner.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::Cid;
use crate::pin::ContentKind;

/// A request that names one path.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FilesPathRequest {
    /// An absolute path. `files.stat` also accepts `/ipfs/CID/name/…`.
    pub path: String,
}

/// A file, directory or symbolic link.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FileStat {
    /// The entry's CID.
    pub cid: Cid,
    /// The entry's type.
    pub kind: ContentKind,
    /// Size of a file's content; 0 for a directory.
    pub size_bytes: u64,
    /// Cumulative size of the DAG, as recorded by its writer.
    pub dag_size_bytes: u64,
    /// Number of links in the entry's root block.
    pub links: u64,
    /// Permission bits, if they are set.
    pub mode: Option<u32>,
    /// Modification time as Unix time in seconds, if it is set.
    pub mtime_s: Option<i64>,
    /// Nanoseconds after that second, if there are any.
    pub mtime_ns: Option<u32>,
    /// Whether only its owner and administrators may read it.
    #[serde(default, skip_serializing_if = "super::later::is_default")]
    pub private: bool,
}

/// Where and how `files.write` writes.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct FilesWriteOptions {
    /// The file's absolute path.
    pub path: String,
    /// The position of the first byte. A gap before it is filled with zeros.
    pub offset: u64,
    /// Write at most this many bytes. Default: all of the input.
    pub count: Option<u64>,
    /// Create the file if it does not exist.
    pub create: bool,
    /// Create missing parent directories.
    pub parents: bool,
    /// Empty the file before writing.
    pub truncate: bool,
    /// Store new leaves as raw blocks. Default: only in a CIDv1 file.
    pub raw_leaves: Option<bool>,
    /// The CID version of a new file, 0 or 1. Default: that of its directory.
    pub cid_version: Option<u8>,
    /// The hash function of a new file, by name; implies CIDv1. Default: that of its directory.
    pub hash: Option<String>,
}

/// A directory to create.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FilesMkdirRequest {
    /// The directory's absolute path.
    pub path: String,
    /// Create missing parent directories, and accept a directory that exists.
    #[serde(default)]
    pub parents: bool,
    /// The CID version, 0 or 1. Default: that of the parent.
    #[serde(default)]
    pub cid_version: Option<u8>,
    /// The hash function, by name; implies CIDv1. Default: that of the parent.
    #[serde(default)]
    pub hash: Option<String>,
}

/// Content to link into the namespace.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FilesCpRequest {
    /// An absolute path in the namespace, or `/ipfs/CID/name/…`.
    pub from: String,
    /// The new entry's absolute path. If it ends in `/`, the source's name is appended.
    pub to: String,
    /// Create missing parent directories.
    #[serde(default)]
    pub parents: bool,
    /// Replace a file at the destination.
    #[serde(default)]
    pub force: bool,
    /// Replace anything at the destination, including a directory, in one step.
    #[serde(default)]
    pub replace: bool,
    /// Fail with `E_CONFLICT` if the destination has another CID than this one. The source must be `/ipfs/…`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Cid>,
}

/// An entry to move.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FilesMvRequest {
    /// The entry's absolute path.
    pub from: String,
    /// Its new path, or a directory to move it into.
    pub to: String,
}

/// An entry to remove.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FilesRmRequest {
    /// The entry's absolute path.
    pub path: String,
    /// Remove a directory with its contents.
    #[serde(default)]
    pub recursive: bool,
    /// Remove the entry whatever it is, and accept a path that does not exist.
    #[serde(default)]
    pub force: bool,
    /// Fail with `E_CONFLICT` if the entry has another CID than this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Cid>,
}

/// A new CID format for a directory. Its entries keep their CIDs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FilesChcidRequest {
    /// The directory's absolute path.
    pub path: String,
    /// The CID version, 0 or 1. Required unless `hash` is set.
    #[serde(default)]
    pub cid_version: Option<u8>,
    /// The hash function, by name; implies CIDv1. Default: sha2-256.
    #[serde(default)]
    pub hash: Option<String>,
}

/// New permissions for an entry.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FilesChmodRequest {
    /// The entry's absolute path.
    pub path: String,
    /// Permission bits, at most `0o7777`.
    pub mode: u32,
}

/// A new modification time for an entry.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FilesTouchRequest {
    /// The entry's absolute path.
    pub path: String,
    /// Unix time in seconds. Default: now.
    #[serde(default)]
    pub mtime_s: Option<i64>,
    /// Nanoseconds after that second.
    #[serde(default)]
    pub mtime_ns: Option<u32>,
}

/// The namespace after a change, which is durable and visible through every member.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilesChanged {
    /// A root that includes the change, and possibly concurrent ones.
    pub root: Cid,
    /// The number of that root; it rises with every commit.
    pub revision: u64,
}

/// How to replace mutable files that are lost.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct FilesResetRequest {
    /// Also discard the files that can still be read.
    pub force: bool,
}

/// What a path refers to. Every acknowledged change is already durable.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilesFlushed {
    /// The CID at the path.
    pub cid: Cid,
}

/// The latest roots of a namespace.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilesRevisions {
    /// Newest first; the first is the current root. Empty if nothing was ever written.
    pub items: Vec<FilesRevision>,
}

/// One root of a namespace.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilesRevision {
    /// The number of the root; it rises with every commit.
    pub revision: u64,
    /// The root directory.
    pub root: Cid,
    /// When it was committed, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// Whether all of it is still protected from garbage collection.
    pub retained: bool,
}

/// Which links `refs` lists.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RefsOptions {
    /// `CID`, `CID/name/…`, `/ipfs/CID/name/…` or `/ipns/NAME/name/…`.
    pub path: String,
    /// Also list the links of linked blocks, depth first.
    pub recursive: bool,
    /// List each CID once.
    pub unique: bool,
    /// With `recursive`, the number of levels to list. Default: all.
    pub max_depth: Option<u32>,
}

/// A link from one block to another.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BlockRef {
    /// The block that has the link.
    pub from: Cid,
    /// The linked block.
    pub cid: Cid,
    /// The link's name in a dag-pb block; otherwise empty.
    pub name: String,
}
