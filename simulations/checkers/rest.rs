//! Rest: every fault is healed and nothing is left to do.

use std::collections::BTreeMap;

use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::invariant;
use ipfs_kit_core::member::{Liveness, Member, RaftStanding, Role};
use ipfs_kit_core::ops::Moving;
use ipfs_kit_core::pin::{Pin, ReplicaState};
use ipfs_kit_core::replicas::drain;

use super::{layouts, moves, roles, tasks};
use crate::cluster::Cluster;

/// What keeps a cluster from being at rest; `Ok` with the common index if nothing does.
pub fn at_rest(cluster: &Cluster) -> Result<u64, String> {
    let running = cluster.running();
    let down = cluster.members().filter(|machine| machine.handle().is_none());
    let down: Vec<String> =
        down.map(|machine| cluster.world.host(machine.host).name.clone()).collect();
    if !down.is_empty() {
        return Err(format!("{} do not run", down.join(", ")));
    }
    let (leader, handle) = cluster.leader().ok_or("nobody leads")?;
    let leader_node = cluster.machine(leader).node();
    let index = handle.state(|state| state.index()).ok_or("the leader shows no state")?;
    let raft = handle.raft().ok_or("the leader runs no raft")?;
    if raft.commit != index {
        return Err(format!("the leader has applied {index} of {}", raft.commit));
    }
    let committed: BTreeMap<NodeId, Role> = handle
        .state(|state| state.members().iter().map(|(node, m)| (*node, m.spec.role)).collect())
        .unwrap_or_default();
    let masters: Vec<NodeId> = handle
        .state(|state| state.members().values().filter(|m| should_vote(m)).map(|m| m.id).collect())
        .unwrap_or_default();
    if raft.voters != masters {
        return Err(format!("the voters are {:?}, the masters {masters:?}", raft.voters));
    }
    for (host, handle) in &running {
        let name = &cluster.world.host(*host).name;
        let role = handle.node().and_then(|node| committed.get(&node));
        let role = role.ok_or_else(|| format!("{name} runs and is no member"))?;
        // A master that has to keep some copy waits outside of Raft for its leave.
        let is_waiting =
            *role == Role::Master && handle.node().is_some_and(|node| !masters.contains(&node));
        if let Some(raft) = handle.raft().filter(|_| !is_waiting)
            && raft.leader != leader_node
        {
            return Err(format!("{name} follows {:?}, not {leader_node:?}", raft.leader));
        }
        let state_index = handle.state(|state| state.index());
        if !is_waiting && state_index.is_some_and(|at| at != index) {
            return Err(format!("{name} has applied {state_index:?}, the leader {index}"));
        }
        let view_index = handle.view(|view| view.index());
        if view_index != Some(index) {
            return Err(format!("the view of {name} is at {view_index:?}, the log at {index}"));
        }
        roles::plays(name, handle, *role)?;
    }
    settled(&handle).map(|()| index)
}

fn should_vote(member: &Member) -> bool {
    member.spec.role == Role::Master && member.liveness != Liveness::Draining
}

/// What the leader's state says is still to be done.
fn settled(leader: &crate::cluster::node::Handle) -> Result<(), String> {
    let missing = leader.state(|state| {
        for (node, member) in state.members() {
            let leaves = member.liveness == Liveness::Draining;
            if member.liveness == Liveness::Lost || leaves && state.holding_count(*node) == 0 {
                return Some(format!("{node} is {:?}", member.liveness));
            }
            if leaves || !member.may_hold() {
                let mut moving = Moving::of(*node);
                drain::look(state, *node, None, usize::MAX, false, &mut moving);
                if moving.pins > moving.stuck_count {
                    let held = state.holdings(*node).map(|pin| describe(&pin.read()));
                    let held: Vec<String> = held.collect();
                    return Some(format!("{node} keeps what could be moved: {}", held.join("; ")));
                }
            }
            if should_vote(member) && member.raft != RaftStanding::Voter {
                return Some(format!("{node} is no voter yet"));
            }
        }
        if state.next_expiry_ms().is_some_and(|at_ms| at_ms <= state.clock_ms()) {
            return Some("a pin is past its end".to_owned());
        }
        if let Some(unfinished) = [tasks::unfinished, moves::unfinished, layouts::unfinished]
            .iter()
            .find_map(|it| it(state))
        {
            return Some(unfinished);
        }
        let violation = invariant::check_rest(state).into_iter().next()?;
        let pins =
            state.pins().iter().filter(|(cid, _)| violation.detail.contains(&cid.to_string()));
        let pins: Vec<String> = pins.map(|(_, pin)| describe(&pin.read())).collect();
        Some(format!("{violation} ({})", pins.join("; ")))
    });
    missing.flatten().map_or(Ok(()), Err)
}

/// A pin's copies in a few words.
pub(super) fn describe(pin: &Pin) -> String {
    let copies = pin.replicas.iter().map(|(node, replica)| match &replica.state {
        ReplicaState::Assigned => format!("{node} assigned at {}", replica.granted),
        ReplicaState::Pinned => format!("{node} pinned"),
        ReplicaState::Failed { reason } => format!("{node} failed: {reason}"),
    });
    let copies: Vec<String> = copies.collect();
    let origin = pin.spec.origin.map_or_else(|| "nowhere".to_owned(), |node| node.to_string());
    format!("{} from {origin}: {}", pin.spec.name, copies.join(", "))
}
