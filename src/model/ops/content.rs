//! Files in and out: how they are added, what happens meanwhile, and which of their bytes are read.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{as_text, later};
use crate::claim::Source;
use crate::constraint::Constraint;
use crate::id::Cid;
use crate::layout::Code;

/// Which bytes of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ByteRange {
    /// First byte.
    pub offset: u64,
    /// At most this many bytes; to the end without it.
    pub length: Option<u64>,
}

/// Options for adding files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AddOptions {
    /// The pin's name.
    #[serde(default)]
    pub name: String,
    /// The import profile, by name. Default: the node's setting.
    #[serde(default)]
    pub profile: Option<String>,
    /// The chunker: `size-BYTES`, `rabin`, `rabin-AVG`, `rabin-MIN-AVG-MAX` or `buzhash`. Default: the profile's.
    #[serde(default)]
    pub chunker: Option<String>,
    /// Preserve the modes of files and directories.
    #[serde(default)]
    pub preserve_mode: bool,
    /// Preserve the modification times of files, directories and symbolic links.
    #[serde(default)]
    pub preserve_mtime: bool,
    /// Only compute the root CID; nothing is stored or pinned.
    #[serde(default)]
    pub only_hash: bool,
    /// Minimum number of replicas. Default: the cluster setting.
    #[serde(default)]
    pub replicas_min: Option<u16>,
    /// Target number of replicas. Default: the cluster setting.
    #[serde(default)]
    pub replicas_max: Option<u16>,
    /// TTL in milliseconds. Default: no expiry.
    #[serde(default)]
    pub expires_in_ms: Option<u64>,
    /// Key-value pin metadata, as a JSON object encoded in a string, because query parameters are strings.
    #[serde(default, with = "as_text", skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, String>")]
    pub metadata: BTreeMap<String, String>,
    /// Placement constraint, as a JSON object encoded in a string. Default: any member.
    #[serde(default, with = "as_text", skip_serializing_if = "later::is_default")]
    #[schemars(with = "Constraint")]
    pub constraint: Constraint,
    /// When the request is acknowledged.
    #[serde(default)]
    pub ack: Ack,
    /// The CID version, 0 or 1. Version 1 implies raw leaves. Default: the profile's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cid_version: Option<u8>,
    /// Store leaves as raw blocks. Default: as `cid_version` implies, or the profile's choice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub raw_leaves: Option<bool>,
    /// Use the trickle layout for files.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub trickle: bool,
    /// The hash function, by name. Any but `sha2-256` implies CIDv1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hash: Option<String>,
    /// Inline blocks of at most this many bytes into their CIDs. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inline_limit: Option<u32>,
    /// Put the tree into a new root directory, under this name.
    #[serde(default, rename = "wrap_as", skip_serializing_if = "Option::is_none")]
    pub wrap: Option<String>,
    /// With `false`, the blocks are stored on this node only, and garbage collection may remove them. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pin: Option<bool>,
    /// Send an `entry` event for every file, directory and link. The import waits for the receiver of the events.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub entries: bool,
    /// The interface that the claim belongs to. It is `native` unless the name has the form of that interface's.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub source: Source,
    /// Whether only its owner and administrators may read it. Default: as `private.default` says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private: Option<bool>,
    /// The size of the files, if it is known. Content that is larger than the receiving node is then spread.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<u64>,
}

/// When an add is acknowledged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Ack {
    /// Once the pin is committed and the minimum number of replicas is durable.
    #[default]
    Replicated,
    /// Once the pin is committed and the blocks are durable on this node; the response gives the replica count.
    Local,
}

/// A progress event of an add.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "event", rename_all = "lowercase")]
pub enum AddEvent {
    /// Progress so far.
    Progress {
        /// Files so far.
        files: u64,
        /// Bytes so far.
        bytes: u64,
    },
    /// Blocks of a CAR so far.
    Blocks {
        /// Blocks so far.
        blocks: u64,
        /// Total size of those blocks, in bytes.
        bytes: u64,
    },
    /// All blocks are durable on this node.
    Imported {
        /// The root CID of the imported DAG.
        root: Cid,
        /// Number of files imported.
        files: u64,
        /// Total size of the files, in bytes.
        bytes: u64,
    },
    /// The pin is committed.
    Committed {
        /// The Raft log index of the commit.
        index: u64,
    },
    /// Replication progress.
    Replicated {
        /// Number of durable replicas so far.
        copies: u16,
        /// Number of replicas required.
        needed: u16,
        /// Estimated bytes of the required replicas that other members have received; absent if not known.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        bytes: Option<u64>,
        /// Size of those replicas together; present if `bytes` is.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        total_bytes: Option<u64>,
    },
    /// An entry has its CID. A directory follows its contents, so the root is last.
    Entry {
        /// Names from the root down, separated by `/`; empty for the root. Invalid UTF-8 is replaced.
        path: String,
        /// The entry's CID.
        cid: Cid,
        /// Cumulative size of the entry's DAG.
        dag_size_bytes: u64,
    },
}

/// The result of an add.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Added {
    /// The root CID of the imported DAG.
    pub root: Cid,
    /// Number of files imported.
    pub files: u64,
    /// Number of directories imported.
    pub directories: u64,
    /// Number of symbolic links imported.
    pub symlinks: u64,
    /// Total size of the files, in bytes.
    pub bytes: u64,
    /// Number of blocks in the whole tree.
    pub blocks: u64,
    /// Number of durable replicas; 0 with `only_hash`.
    pub copies: u16,
    /// How many of `copies` are on holders that did not prove possession, usually because they did not respond.
    #[serde(default)]
    pub unverified: u16,
    /// Minimum number of replicas; 0 with `only_hash`.
    #[serde(default)]
    pub needed: u16,
    /// The log index of the pin; `None` on a standalone node, or with `only_hash`.
    pub index: Option<u64>,
    /// Number of other claims on the same root, made earlier or concurrently.
    #[serde(default)]
    pub claims_beside: u64,
    /// What the claim had before this request replaced its options, and no longer has.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub dropped: Vec<String>,
    /// Whether only its owner and administrators may read it.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub private: bool,
    /// `spread` or the erasure code, if it is kept in parts. `copies` then counts the replicas of its root block.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub layout: Option<Code>,
}
