//! Request and answer of the look at one copy.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::{Cid, NodeId};

/// A replica to audit.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinCheckRequest {
    /// The pin's root CID.
    pub cid: Cid,
    /// The number of the member that holds the replica.
    pub node: NodeId,
    /// The path of blocks to check, starting at the root, each linked from the one before. Where it leaves the DAG or
    /// ends, the path is chosen at random.
    #[serde(default)]
    pub path: Vec<Cid>,
}

/// The result of a replica audit.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CopyChecked {
    /// The pin's root CID.
    pub cid: Cid,
    /// The number of the member that holds the replica.
    pub node: NodeId,
    /// Whether every requested block was returned. `None`: the holder did not respond, or reports no replica.
    pub whole: Option<bool>,
    /// A block that the holder is missing.
    pub lacks: Option<Cid>,
}
