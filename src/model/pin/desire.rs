//! What a holder is asked to keep of one pin.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::{Cid, NodeId};
use crate::pin::{Pin, ReplicaState, direct};

/// One assignment of this node, as its view or a master has it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Desire {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// The assignment.
    pub granted: u64,
    /// The committed state of this node's replica.
    pub committed: ReplicaState,
    /// Bytes of the content, where known.
    pub size_bytes: Option<u64>,
    /// Members to fetch from: the origin first, then those with a durable replica.
    pub sources: Vec<NodeId>,
    /// Whether another member has a durable replica.
    pub has_copy: bool,
    /// Whether only the root block is kept: it is raw, or the pin is direct.
    pub is_block: bool,
}

impl Desire {
    /// What a pin asks of `me`; `None` if nothing.
    pub fn of(pin: &Pin, me: NodeId) -> Option<Self> {
        let replica = pin.replicas.get(&me)?;
        let origin = pin.spec.origin;
        let holders = pin.pinned_on().filter(|node| Some(*node) != origin);
        Some(Self {
            cid: pin.spec.cid.clone(),
            granted: replica.granted,
            committed: replica.state.clone(),
            size_bytes: pin.spec.replica_bytes(None),
            sources: origin.into_iter().chain(holders).filter(|node| *node != me).collect(),
            has_copy: pin.pinned_on().any(|node| node != me),
            is_block: pin.spec.cid.is_raw() || direct::is_shallow(&pin.spec.metadata),
        })
    }

    /// Whether the root may have links that are not to be followed.
    pub fn is_direct(&self) -> bool {
        self.is_block && !self.cid.is_raw()
    }
}
