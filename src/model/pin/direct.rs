//! Direct pins, which keep only their root block.
//!
//! A claim is direct if its metadata has [`DIRECT_KEY`], and a pin is direct if all of its claims are. Requests and
//! responses have a field instead, and never show the key.

use std::collections::BTreeMap;

use crate::id::{Cid, ParsedCid};
use crate::layout;

/// The reserved metadata key.
pub const DIRECT_KEY: &str = "ipfs-kit.direct";

const RAW_CODEC: u64 = 0x55;

type Metadata = BTreeMap<String, String>;

/// Whether a claim or pin with this metadata is direct.
pub fn is_direct(metadata: &Metadata) -> bool {
    metadata.contains_key(DIRECT_KEY)
}

/// Whether the replicas of a pin with this metadata have only the root block: it is direct, or split.
pub fn is_shallow(metadata: &Metadata) -> bool {
    is_direct(metadata) || layout::is_split(metadata)
}

/// Metadata as a claim stores it.
pub fn marked(mut metadata: Metadata, is_direct: bool) -> Metadata {
    layout::set_split(&mut metadata, false);
    if is_direct {
        metadata.insert(DIRECT_KEY.to_owned(), "true".to_owned());
    } else {
        metadata.remove(DIRECT_KEY);
    }
    metadata
}

/// The CID to walk for the blocks that a pin keeps. Stores address blocks by multihash, so a direct pin is walked as a
/// raw block, which has no links.
pub fn scope(root: &Cid, is_direct: bool) -> ParsedCid {
    let root = root.to_cid();
    if is_direct { ParsedCid::new_v1(RAW_CODEC, *root.hash()) } else { root }
}
