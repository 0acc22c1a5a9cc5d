//! Bugs that the simulator plants in a node, to show that its checkers find them.
//!
//! Only the `chaos` feature can plant one. Without it, [`PlantedBugs::has`] is a constant `false`. None of them changes
//! how a log entry is applied.

#[cfg(feature = "chaos")]
use std::sync::Arc;
#[cfg(feature = "chaos")]
use std::sync::atomic::{AtomicU8, Ordering};

use ipfs_kit_core::command::Op;
use ipfs_kit_core::layout::LayoutId;
use ipfs_kit_core::pin::{ReplicaReport, ReplicaState};
use ipfs_kit_core::rebalance::rows::RebalanceStep;
use ipfs_kit_core::state::ClusterState;

/// A deliberate defect of an actor or an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A master answers linearizable reads from its own state, without a read index.
    ReadIndex,
    /// A follower applies the changes of a gossiped delta that its view covers already.
    StaleDelta,
    /// Garbage collection does not count leases among its roots.
    GcLeases,
    /// `pin.add` chooses holders regardless of their zones.
    Zones,
    /// Rebalancing releases the source of a move as soon as the move has begun.
    AddFirst,
    /// Cached blocks are never revalidated.
    StaleCache,
    /// A conversion releases replicas without waiting for parity.
    Parity,
}

/// The bugs of one run of one node. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct PlantedBugs {
    /// One bit for each [`Bug`].
    #[cfg(feature = "chaos")]
    bits: Arc<AtomicU8>,
}

#[cfg(not(feature = "chaos"))]
impl PlantedBugs {
    /// Always `false` in this build.
    #[inline]
    pub fn has(&self, _: Bug) -> bool {
        false
    }
}

#[cfg(feature = "chaos")]
impl PlantedBugs {
    /// Whether the node must behave as the bug describes.
    pub fn has(&self, bug: Bug) -> bool {
        self.bits.load(Ordering::Relaxed) & Self::bit(bug) != 0
    }

    /// Takes effect at once, and lasts until the node stops.
    pub fn plant(&self, bug: Bug) {
        self.bits.fetch_or(Self::bit(bug), Ordering::Relaxed);
    }

    fn bit(bug: Bug) -> u8 {
        1 << (bug as u8)
    }
}

/// [`Bug::AddFirst`]: if a committed command began a move, the commands that release its source at once. The state refuses
/// to release a complete replica that is needed, so the first one declares it failed.
pub(crate) fn release(state: &ClusterState, committed: &Op) -> Vec<Op> {
    let Op::Rebalance(RebalanceStep::Begin(moving)) = committed else { return Vec::new() };
    let (cid, node) = (moving.cid.clone(), moving.from);
    let Some(pin) = state.pins().get(&cid).map(|pin| pin.read()) else { return Vec::new() };
    let Some(granted) = pin.replicas.get(&node).map(|it| it.granted) else { return Vec::new() };
    let state = ReplicaState::Failed { reason: "moved".into() };
    vec![
        Op::Report { node, items: vec![ReplicaReport { cid: cid.clone(), granted, state }] },
        Op::Reassign { cid, revision: pin.revision, add: Vec::new(), remove: vec![node] },
    ]
}

/// [`Bug::Parity`]: the commands that declare a layout's unfinished shards complete, because the state requires that.
pub fn report_shards(state: &ClusterState, id: LayoutId) -> Vec<Op> {
    let parts = state.layouts().get(id).into_iter().flat_map(|it| it.parts());
    let mut reports = Vec::new();
    for pin in parts
        .filter(|it| state.is_shard(it))
        .filter_map(|it| state.pins().get(it))
        .map(|it| it.read())
    {
        for (node, replica) in pin.replicas.iter().filter(|(_, it)| it.is_assigned()) {
            let report = ReplicaReport {
                cid: pin.spec.cid.clone(),
                granted: replica.granted,
                state: ReplicaState::Pinned,
            };
            reports.push(Op::Report { node: *node, items: vec![report] });
        }
    }
    reports
}
