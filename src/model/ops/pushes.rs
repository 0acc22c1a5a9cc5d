//! Small writes, whose blocks travel with the request to the leader.

use bytes::Bytes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::files_commit::FilesCommitRequest;
use super::pin_add::PinAddRequest;
use super::pins::PinInfo;
use crate::id::Cid;
use crate::limits::{PUSH_BLOCKS_MAX, PUSH_BYTES_MAX};

/// Blocks that the receiver has yet to verify.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PushedBlocks(#[schemars(with = "Vec<(Cid, Vec<u8>)>")] pub Vec<(Cid, Bytes)>);

impl PushedBlocks {
    /// With their CIDs.
    pub fn len_bytes(&self) -> usize {
        self.0.iter().map(|(cid, block)| cid.as_bytes().len() + block.len()).sum()
    }

    /// Whether they may be pushed.
    pub fn is_small(&self) -> bool {
        self.0.len() <= PUSH_BLOCKS_MAX && self.len_bytes() <= PUSH_BYTES_MAX
    }
}

/// A new pin with its content.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PinPushRequest {
    /// The claim.
    pub pin: PinAddRequest,
    /// The whole DAG.
    pub blocks: PushedBlocks,
}

/// The result of pushing a pin.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PinPushed {
    /// `None` if the request has had no effect, and never will.
    pub pin: Option<PinInfo>,
}

/// A new root of mutable files with its new blocks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilesPushRequest {
    /// The root, and the revision that it was built on.
    pub commit: FilesCommitRequest,
    /// Its cumulative size, which is checked against the limits for leechers.
    pub dag_size_bytes: u64,
    /// Those that the previous root lacks.
    pub blocks: PushedBlocks,
}

/// The result of pushing a root.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilesPushed {
    /// `false` if the request has not moved the root, and never will. The member then keeps its turn.
    pub is_committed: bool,
}
