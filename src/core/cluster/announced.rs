//! What follows from what members say of themselves with every heartbeat: a new registration, and a dial back at
//! their addresses. Both cost others something, so each member has them now and then only.

use std::collections::BTreeMap;

use crate::id::NodeId;
use crate::member::MemberSpec;

#[cfg(test)]
mod tests;

/// Between two registrations of one member, and between two dials back. The first comes at once.
pub const PAUSE_MS: u64 = 10_000;

/// What the leader has done about each member.
#[derive(Debug, Default)]
pub struct Announced {
    by: BTreeMap<NodeId, Done>,
}

#[derive(Debug, Default)]
struct Done {
    registered_ms: Option<u64>,
    dialled_ms: Option<u64>,
    dialled: Vec<String>,
}

/// What is to be done now.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Wishes {
    /// Commit what it says of itself.
    pub register: bool,
    /// Dial it back at its addresses.
    pub dial: bool,
}

impl Announced {
    /// A member says this of itself; `known` is what the cluster has committed. Both are within their bounds.
    pub fn hear(
        &mut self,
        now_ms: u64,
        node: NodeId,
        known: &MemberSpec,
        said: &MemberSpec,
    ) -> Wishes {
        let done = self.by.entry(node).or_default();
        let is_due = |last: Option<u64>| last.is_none_or(|at_ms| now_ms >= at_ms + PAUSE_MS);
        let register = differs(known, said) && is_due(done.registered_ms);
        let dial =
            (done.dialled_ms.is_none() || done.dialled != said.addrs) && is_due(done.dialled_ms);
        if register {
            done.registered_ms = Some(now_ms);
        }
        if dial {
            done.dialled_ms = Some(now_ms);
            done.dialled.clone_from(&said.addrs);
        }
        Wishes { register, dial }
    }

    /// Who is no member any more needs no memory.
    pub fn forget(&mut self, node: NodeId) {
        self.by.remove(&node);
    }
}

/// Whether a member says something of itself that the registry does not know. The role is not its to say, nor whether it is cordoned.
#[must_use]
pub fn differs(known: &MemberSpec, said: &MemberSpec) -> bool {
    let MemberSpec { key, name, role: _, addrs, zone, weight, hold } = known;
    (key, name, addrs) != (&said.key, &said.name, &said.addrs)
        || (zone, weight, hold.own()) != (&said.zone, &said.weight, said.hold.own())
}
