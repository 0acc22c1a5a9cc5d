//! ZONE-1: a new pin gets two replicas in one zone only if no equivalent member of an unused zone could take one.
//!
//! The leader also passes over members for reasons that are not in the log, and a placement can be committed long after
//! it was made. So a pin is checked only if, from before it was requested until it was committed, one leader had the
//! same members and passed over none of them.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_core::member::{Liveness, Member, Role};
use ipfs_kit_core::pin::Pin;
use ipfs_kit_core::state::ClusterState;

use crate::cluster::Cluster;
use crate::cluster::node::Handle;
use crate::ledger::Ledger;
use crate::world::HostId;

/// What has held since the oldest pending request.
#[derive(Debug, Default)]
pub(super) struct Zones {
    /// The machines that led at the previous step. One that is demoted while it is frozen is no master, but still leads.
    leading: BTreeSet<HostId>,
    /// The term of the only leader at the previous step; `None` if it passed over a member.
    term: Option<u64>,
    /// That leader's applied index and members.
    index: u64,
    members: BTreeMap<NodeId, Member>,
    /// The roots of the ledger at the previous step.
    requested: BTreeSet<Cid>,
    /// Those whose pins are checked when they appear.
    pending: BTreeSet<Cid>,
}

impl Zones {
    /// Must be called after every step, so that it misses no member that is away for a moment.
    pub(super) fn observe(&mut self, cluster: &Cluster, ledger: &Ledger) -> Vec<Violation> {
        if ledger.items().len() != self.requested.len() {
            for cid in ledger.items().keys() {
                if self.requested.insert(cid.clone()) {
                    self.pending.insert(cid.clone());
                }
            }
        }
        let leader = self.only_leader(cluster).filter(Handle::passes_over_nobody);
        let term = leader.as_ref().and_then(Handle::raft).map(|raft| raft.term);
        if term.is_none() || term != self.term {
            self.pending.clear();
        }
        self.term = term;
        leader.and_then(|leader| leader.state(|state| self.check(state))).unwrap_or_default()
    }

    fn only_leader(&mut self, cluster: &Cluster) -> Option<Handle> {
        let masters = cluster.members().filter(|machine| machine.role == Role::Master);
        self.leading.extend(masters.map(|machine| machine.host));
        self.leading
            .retain(|host| cluster.machine(*host).handle().is_some_and(|node| node.is_leading()));
        let host = self.leading.first().filter(|_| self.leading.len() == 1)?;
        cluster.machine(*host).handle()
    }

    fn check(&mut self, state: &ClusterState) -> Vec<Violation> {
        let mut found = Vec::new();
        let before = std::mem::replace(&mut self.index, state.index());
        if before == state.index() {
            return found;
        }
        if self.members != *state.members() {
            self.members.clone_from(state.members());
            self.pending.clear();
        }
        self.pending.retain(|cid| {
            let Some(pin) = state.pins().get(cid) else { return true };
            let pin = pin.read();
            let is_one_placement = pin.revision > before
                && pin.replicas.values().all(|replica| replica.granted == pin.revision)
                && state.claim_count(cid) == 1
                && state.placements(&pin).is_empty();
            if is_one_placement {
                found.extend(shared_zone(state.members(), &pin));
            }
            false
        });
        found
    }
}

/// Members are equivalent if role and hold policy are equal: placement prefers a worker in any zone to a master.
fn shared_zone(members: &BTreeMap<NodeId, Member>, pin: &Pin) -> Option<Violation> {
    let holders: Vec<&Member> = pin.replicas.keys().filter_map(|node| members.get(node)).collect();
    let is_like = |a: &Member, b: &Member| (a.spec.role, a.spec.hold) == (b.spec.role, b.spec.hold);
    let is_in_unused_zone = |member: &&Member| {
        member.liveness == Liveness::Alive
            && holders.iter().all(|holder| holder.spec.zone != member.spec.zone)
    };
    holders.iter().enumerate().find_map(|(at, first)| {
        let zone = Some(&first.spec.zone).filter(|zone| !zone.is_empty())?;
        let mut later = holders.iter().skip(at + 1);
        let second = later.find(|other| other.spec.zone == *zone && is_like(first, other))?;
        let free = members.values().filter(is_in_unused_zone).find(|it| is_like(first, it))?;
        let detail = format!(
            "{} is placed on {} and {} in zone {zone}, and on nobody in the zone of {}",
            pin.spec.cid,
            first.label(),
            second.label(),
            free.label()
        );
        Some(Violation { id: "ZONE-1", detail })
    })
}
