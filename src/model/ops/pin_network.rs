//! The progress of pins that are being fetched, and the choice of those to announce.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::{Cid, NodeId};
use crate::pin::network::Announce;

/// Where a holder is fetching from.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FetchSource {
    /// Other members, which it may be waiting for.
    Members,
    /// Gateways or the IPFS network.
    Outside,
}

/// How far one node is with a root.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HolderFetch {
    /// Whether the node has gateways or the IPFS network to fetch from.
    pub has_outside: bool,
    /// Whether it has every block.
    pub is_held: bool,
    /// `None` while it is not fetching the root.
    pub source: Option<FetchSource>,
    /// Bytes that it has fetched for the root since it started; 0 once it has every block.
    pub bytes: u64,
}

/// The progress of one replica.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReplicaProgress {
    /// The holder; `None` on a standalone node.
    pub node: Option<NodeId>,
    /// `None` if it did not respond.
    pub fetch: Option<HolderFetch>,
}

/// The replicas of a pin that are not complete.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProgressList {
    /// The replicas.
    pub items: Vec<ReplicaProgress>,
}

/// Roots that a holder might announce.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AnnouncedRequest {
    /// At most 1000.
    pub cids: Vec<Cid>,
    /// The holder's setting `ipfs.announce`.
    pub announce: Announce,
}

/// The roots that it should announce.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AnnouncedRoots {
    /// A subset of the request's.
    pub cids: Vec<Cid>,
}
