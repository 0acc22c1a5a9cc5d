//! Which members stay connected, and which are dialled when there is something to say.
//!
//! Everybody stays connected to the masters, whose word all need. Workers stand in a ring, and each is connected to the
//! nearest ones on both sides: in a small cluster those are all, and in a large one a worker costs no more.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use crate::id::NodeId;
use crate::member::{Member, Role};
use crate::proto::Topic;
use crate::table::Rows;

/// Workers that one is connected to on each side.
const NEIGHBOURS: usize = 2;

/// How eager a connection is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keep {
    /// Always there, redialled with back-off.
    Connected,
    /// Made when something is sent.
    OnDemand,
}

/// Members that `own` keeps a connection to. Both ends come to the same result as long as they know the same members.
#[must_use]
pub fn kept(own: NodeId, members: &Rows<Member>) -> BTreeSet<NodeId> {
    let masters = members.values().filter(|member| member.spec.role == Role::Master);
    let others = masters.map(|member| member.id).filter(|node| *node != own);
    others.chain(neighbours(own, members)).collect()
}

/// The nearest workers on both sides of a worker, lost ones left out.
fn neighbours(own: NodeId, members: &Rows<Member>) -> Vec<NodeId> {
    let in_ring = |member: &&Member| {
        member.spec.role == Role::Worker && (member.is_present() || member.id == own)
    };
    let ring: Vec<NodeId> = members.values().filter(in_ring).map(|member| member.id).collect();
    let Ok(at) = ring.binary_search(&own) else { return Vec::new() };
    let behind = ring[at + 1..].iter().chain(&ring[..at]);
    let before = ring[..at].iter().rev().chain(ring[at + 1..].iter().rev());
    behind.take(NEIGHBOURS).chain(before.take(NEIGHBOURS)).copied().collect()
}

/// Whether a member passes on what it has heard on a topic. Whoever publishes tells all those that it is connected to,
/// and everybody is connected to the masters: nobody is left but those whose way to the leader is broken. Those have to
/// hear where the log is, and ask for the rest.
#[must_use]
pub fn passes_on(own: Role, topic: Topic) -> bool {
    own == Role::Master && topic == Topic::Discovery
}

/// Members that one of the two ends keeps a connection to, and that are not connected now. Lost ones don't count.
#[must_use]
pub fn missing(own: NodeId, members: &Rows<Member>, connected: &[NodeId]) -> BTreeSet<NodeId> {
    let (kept, connected) = (kept(own, members), BTreeSet::from_iter(connected));
    let is_master = members.get(&own).is_some_and(|member| member.spec.role == Role::Master);
    let missing = members.values().filter(|member| {
        member.id != own
            && member.is_present()
            && (is_master || kept.contains(&member.id))
            && !connected.contains(&member.id)
    });
    missing.map(|member| member.id).collect()
}
