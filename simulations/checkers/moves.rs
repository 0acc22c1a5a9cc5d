//! MOVE-1: a move of rebalancing never leaves a pin with fewer than its minimum of replicas.
//!
//! States are seen only now and then, so a replica that a fault took in the same interval is not held against the move.

use std::collections::BTreeSet;

use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_core::member::Liveness;
use ipfs_kit_core::pin::{Pin, SharedPin};
use ipfs_kit_core::rebalance::rows::ReplicaMove;
use ipfs_kit_core::state::ClusterState;

/// The moves of the newest state so far.
#[derive(Debug, Default)]
pub(super) struct Moves {
    /// Each with its pin, and the holders whose replica counted.
    seen: Vec<(ReplicaMove, Pin, BTreeSet<NodeId>)>,
}

fn stays(state: &ClusterState, node: NodeId) -> bool {
    let member = state.members().get(&node);
    member.is_some_and(|member| member.liveness == Liveness::Alive && member.may_hold())
}

fn live(state: &ClusterState, pin: &Pin) -> BTreeSet<NodeId> {
    pin.pinned_on().filter(|node| stays(state, *node)).collect()
}

impl Moves {
    /// Takes the next state.
    pub(super) fn observe(&mut self, state: &ClusterState) -> Vec<Violation> {
        let pin_of = |moving: &ReplicaMove| state.pins().get(&moving.cid).map(SharedPin::read);
        let mut found = Vec::new();
        for (moving, before, was_live) in std::mem::take(&mut self.seen) {
            let pin = pin_of(&moving).filter(|pin| pin.created_ms == before.created_ms);
            let Some(pin) = pin else { continue };
            let is_released =
                |node: NodeId| stays(state, node) && !pin.replicas.contains_key(&node);
            if !was_live.contains(&moving.from) || !is_released(moving.from) {
                continue;
            }
            let mut kept = live(state, &pin);
            kept.extend(was_live.into_iter().filter(|node| !is_released(*node)));
            let min = pin.spec.replicas_min.min(before.spec.replicas_min);
            if kept.len() < usize::from(min) {
                let detail = format!("{moving:?} leaves {kept:?}, with a minimum of {min}");
                found.push(Violation { id: "MOVE-1", detail });
            }
        }
        for moving in state.moves() {
            if let Some(pin) = pin_of(&moving) {
                let holders = live(state, &pin);
                self.seen.push((moving, pin, holders));
            }
        }
        found
    }
}

/// What keeps rebalancing from being at rest.
pub(super) fn unfinished(state: &ClusterState) -> Option<String> {
    let (run, moves) = (state.rebalance_run()?, state.moves());
    (run.is_running() || !moves.is_empty()).then(|| format!("{run:?} has the moves {moves:?}"))
}
