//! Blocks and CARs in and out, and what a check of everything stored says.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Ack, as_text, later};
use crate::claim::Source;
use crate::constraint::Constraint;
use crate::id::Cid;
use crate::layout::Code;
use crate::proto::OperationFailure as Failure;

/// How to store a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PutOptions {
    /// The codec of the input data, by name, if it must be converted to `codec`.
    #[serde(default)]
    pub input_codec: Option<String>,
    /// The block's codec by name.
    #[serde(default = "raw")]
    pub codec: String,
    /// The hash function by name.
    #[serde(default = "sha2_256")]
    pub hash: String,
    /// Whether to pin the block; otherwise it is kept for `storage.gc_grace`, or while it is referenced.
    #[serde(default)]
    pub pin: bool,
    /// Without `pin`: keep the block from garbage collection until the caller has had time to pin it. Only for
    /// interfaces within the node.
    #[serde(skip)]
    pub lease: bool,
}

impl Default for PutOptions {
    fn default() -> Self {
        Self { input_codec: None, codec: raw(), hash: sha2_256(), pin: false, lease: false }
    }
}

fn raw() -> String {
    "raw".into()
}

fn sha2_256() -> String {
    "sha2-256".into()
}

/// A block that was stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Put {
    /// The block's CID.
    pub cid: Cid,
    /// Block size in bytes.
    pub size_bytes: u64,
    /// Whether it is pinned now.
    pub pinned: bool,
}

/// One line of a store verification. The last line is `Done` or `Failed`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "event", rename_all = "lowercase")]
pub enum VerifyLine {
    /// Progress so far.
    Progress {
        /// Blocks so far.
        blocks: u64,
        /// Total size of those blocks, in bytes.
        bytes: u64,
    },
    /// A block that is corrupt, has been modified on disk, or is missing below a held root.
    Damaged {
        /// The block. A corrupt one is given as a raw CIDv1, because the store indexes blocks by hash only.
        cid: Cid,
        /// The segment file's number; 0 for a missing block.
        segment: u32,
        /// Byte offset of the block's record in the segment file.
        offset: u64,
        /// For a missing block, the root that needs it. Only the first missing block of each root is reported.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        missing_from: Option<Cid>,
    },
    /// Verification has finished.
    Done {
        /// Number of intact blocks.
        blocks: u64,
        /// Total size of those blocks, in bytes.
        bytes: u64,
        /// Number of findings: corrupt blocks, and roots with missing blocks.
        bad: u64,
        /// How many of the findings are roots with missing blocks.
        #[serde(default)]
        incomplete: u64,
    },
    /// Verification was aborted.
    Failed {
        /// The failure.
        error: Failure,
    },
}

/// Options for importing a CAR.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CarOptions {
    /// Whether to pin the roots; otherwise unreferenced blocks are kept for `storage.gc_grace`.
    #[serde(default = "yes")]
    pub pin_roots: bool,
    /// The pins' name.
    #[serde(default)]
    pub name: String,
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
    /// The interface that the claim belongs to. It is `native` unless the name has the form of that interface's.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub source: Source,
    /// Whether only its owner and administrators may read it. Default: as `private.default` says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private: Option<bool>,
}

const fn yes() -> bool {
    true
}

/// The result of a CAR import.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CarImported {
    /// The roots, in the order of the CAR header.
    pub roots: Vec<CarRoot>,
    /// Number of blocks in the CAR, including duplicates.
    pub blocks: u64,
    /// Total size of those blocks, in bytes.
    pub bytes: u64,
    /// Number of blocks that were not already stored on this node.
    pub stored_blocks: u64,
}

/// A root of a CAR.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CarRoot {
    /// The root CID of the imported DAG.
    pub cid: Cid,
    /// Whether it is pinned now.
    pub pinned: bool,
    /// Number of durable replicas; 0 if the root is not pinned.
    pub copies: u16,
    /// How many of `copies` are on holders that did not prove possession, usually because they did not respond.
    #[serde(default)]
    pub unverified: u16,
    /// The log index of the pin; `None` on a standalone node.
    pub index: Option<u64>,
    /// What the claim had before this request replaced its options, and no longer has.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub dropped: Vec<String>,
    /// `spread` or the erasure code, if it is kept in parts. `copies` then counts the replicas of its root block.
    #[serde(default, skip_serializing_if = "later::is_default")]
    pub layout: Option<Code>,
}
