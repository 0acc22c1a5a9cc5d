//! MOVE-1: a move of rebalancing never leaves a pin with fewer than its minimum of replicas.
//! MOVE-2: its source is not released while its target is still copying.
//!
//! States are seen only now and then, so a replica that a fault took in the same interval is not held against the move.

use std::collections::BTreeSet;

use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_core::member::Liveness;
use ipfs_kit_core::pin::{Pin, ReplicaState, SharedPin};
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

/// Whether the pin depends on the unfinished target, because a source that could have stayed is no longer listed.
///
/// Repair may release the source of an obsolete move, but only of a pin that has enough complete replicas without it, or
/// whose placement constraints exclude it.
fn is_released_early(state: &ClusterState, moving: &ReplicaMove, pin: &Pin) -> bool {
    let is_copying = pin.replicas.get(&moving.to).is_some_and(|target| {
        target.granted == moving.revision && target.state == ReplicaState::Assigned
    });
    is_copying
        && stays(state, moving.from)
        && !pin.replicas.contains_key(&moving.from)
        && pin.pinned_on().count() < usize::from(pin.spec.replicas_max)
        && state.placements(pin).is_empty()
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
                if is_released_early(state, &moving, &pin) {
                    let ReplicaMove { cid, from, to, .. } = &moving;
                    let detail = format!("{cid} is released on {from} while {to} is still copying");
                    found.push(Violation { id: "MOVE-2", detail });
                }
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
