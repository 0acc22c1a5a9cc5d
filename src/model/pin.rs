//! Pins: what the cluster has promised to keep, and who keeps it.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::{Cid, NodeId};
use crate::{layout, limits};

pub mod desire;
pub mod direct;
pub mod network;
mod replicas;

pub use replicas::Replicas;

/// The type of a root, as known when it was added.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ContentKind {
    /// Pinned by CID without being inspected.
    #[default]
    Unknown,
    /// A file.
    File,
    /// A directory.
    Directory,
    /// A symbolic link.
    Symlink,
}

/// What a user asks to be kept.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct PinSpec {
    /// The root; everything below it is kept with it.
    pub cid: Cid,
    /// A name for people; need not be unique.
    pub name: String,
    /// Free key-value pairs.
    pub metadata: BTreeMap<String, String>,
    /// Fewest copies; below it the pin is under-replicated and repaired first.
    pub replicas_min: u16,
    /// Copies aimed at; more are trimmed.
    pub replicas_max: u16,
    /// Committed time at which the pin ends, in milliseconds.
    pub expires_ms: Option<u64>,
    /// Bytes of the content, where the adder knew.
    pub size_bytes: Option<u64>,
    /// What the root is, where the adder knew.
    pub kind: ContentKind,
    /// A member that has the blocks although it was not asked to hold them: where holders fetch first.
    pub origin: Option<NodeId>,
}

impl PinSpec {
    /// What one replica takes, given the measured size of the content. The root block of a split pin counts as nothing.
    pub fn replica_bytes(&self, measured: Option<u64>) -> Option<u64> {
        if layout::is_split(&self.metadata) { Some(0) } else { measured.or(self.size_bytes) }
    }

    /// Whoever asks anew for what is pinned need not know what the content is and where it came from.
    pub fn keep_what_is_known(&mut self, before: &Self) {
        self.origin = self.origin.or(before.origin);
        self.size_bytes = self.size_bytes.or(before.size_bytes);
        if self.kind == ContentKind::Unknown {
            self.kind = before.kind;
        }
    }
}

/// One holder's copy.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Replica {
    /// The log index of the assignment: a report for another assignment is stale and ignored.
    pub granted: u64,
    /// What the holder has said.
    pub state: ReplicaState,
}

impl Replica {
    pub fn is_assigned(&self) -> bool {
        self.state == ReplicaState::Assigned
    }
}

/// The state of a replica on its holder.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReplicaState {
    /// Assigned to the holder, which has not reported yet.
    Assigned,
    /// Every block is durable there.
    Pinned,
    /// Replication failed and is not retried without a new assignment.
    Failed {
        /// A short description of the failure.
        reason: String,
    },
}

impl ReplicaState {
    /// How a reason begins if the holder asks to delete its partial replica. Older members cannot decode another state.
    pub const NO_SPACE: &str = "out of space: ";
    /// What that becomes if the pin has never been complete.
    pub const DISCARDED_NEW: &str = "out of space, so the first download is discarded: ";
    /// What it becomes if another replica is complete.
    pub const DISCARDED: &str = "out of space, so the partial replica is discarded: ";
    /// What a reason contains if the holder's store has refused the blocks.
    pub const NOT_STORED: &str = "can't store the blocks: ";

    /// Whether the holder's store has refused the blocks, as a full one does.
    pub fn is_store_failure(&self) -> bool {
        matches!(self, Self::Failed { reason } if reason.contains(Self::NOT_STORED))
    }

    /// The rest of a failure's reason, if it begins so.
    pub fn reason_after(&self, prefix: &str) -> Option<&str> {
        let Self::Failed { reason } = self else { return None };
        reason.strip_prefix(prefix)
    }

    /// Whether it was released for lack of space.
    pub fn is_discarded(&self) -> bool {
        self.reason_after(Self::DISCARDED).or(self.reason_after(Self::DISCARDED_NEW)).is_some()
    }

    /// A failure whose reason is cut to what is replicated.
    pub fn failed(reason: &str) -> Self {
        let end = reason.floor_char_boundary(limits::REASON_LEN_BYTES_MAX);
        Self::Failed { reason: reason[..end].to_owned() }
    }

    /// With no more of a reason than is replicated.
    #[must_use]
    pub fn bounded(self) -> Self {
        match self {
            Self::Failed { reason } if reason.len() > limits::REASON_LEN_BYTES_MAX => {
                Self::failed(&reason)
            }
            other => other,
        }
    }

    /// Whether two states say the same about the copy, whatever the words.
    pub fn is_same_kind(&self, other: &Self) -> bool {
        std::mem::discriminant(self) == std::mem::discriminant(other)
    }
}

/// A pin as the cluster has committed it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Pin {
    /// What was asked.
    pub spec: PinSpec,
    /// Committed time of the first request, in milliseconds.
    pub created_ms: u64,
    /// Log index of the last change of `spec` or of who holds it.
    pub revision: u64,
    /// Who holds it or should, by member; a member that is gone for good may stand here until the
    /// planner has replaced it.
    pub replicas: Replicas,
}

impl Pin {
    /// Whether the add or file write that made it is still waiting for replicas.
    pub fn is_awaited(&self) -> bool {
        self.spec.origin.is_some() && self.pinned_on().count() < self.spec.replicas_min.into()
    }

    /// Whether a holder's partial replica was released, and the source that allowed that still exists.
    pub fn may_delete_partial(&self, node: NodeId, is_present: impl Fn(NodeId) -> bool) -> bool {
        self.replicas.get(&node).is_some_and(|Replica { state, .. }| {
            let is_new = state.reason_after(ReplicaState::DISCARDED_NEW).is_some();
            state.is_discarded() && self.pinned_on().any(&is_present)
                || is_new && self.spec.origin.is_none_or(&is_present)
        })
    }

    /// Holders that have said that every block is durable.
    pub fn pinned_on(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.replicas
            .iter()
            .filter(|(_, replica)| replica.state == ReplicaState::Pinned)
            .map(|(node, _)| *node)
    }
}

/// What a holder reports of one assignment.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct ReplicaReport {
    /// The pin.
    pub cid: Cid,
    /// The assignment it is about.
    pub granted: u64,
    /// How far the holder is.
    pub state: ReplicaState,
}
