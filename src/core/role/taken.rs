//! The role that a node has taken on, which it remembers over restarts.
//!
//! What a restarted node sees of the cluster may be older than its own last change of role, and whoever could tell it
//! may need it first: two masters decide nothing until both run Raft. So it goes on in the role that it had, and hears
//! of no decision that is older than the one it has followed.

use serde::{Deserialize, Serialize};

use crate::cluster::follow::View;
use crate::id::NodeId;
use crate::member::{Member, Role};

/// A role, and up to where the view reached that had it committed.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Taken {
    /// The role.
    pub role: Role,
    /// The view's history epoch.
    pub epoch: u64,
    /// The view's log index.
    pub index: u64,
}

impl Taken {
    /// A role that this view has committed.
    #[must_use]
    pub fn by(view: &View, role: Role) -> Self {
        Self { role, epoch: view.epoch(), index: view.index() }
    }

    fn is_newer_than(&self, view: &View) -> bool {
        (self.epoch, self.index) > (view.epoch(), view.index())
    }
}

/// A node's own entry in its view, unless the node has followed a newer one already.
#[must_use]
pub fn own_entry<'a>(node: NodeId, taken: Option<&Taken>, view: &'a View) -> Option<&'a Member> {
    let is_old = taken.is_some_and(|taken| taken.is_newer_than(view));
    view.members().get(&node).filter(|_| !is_old)
}

/// The role in which a node starts, as far as it knows one.
#[must_use]
pub fn first_role(node: NodeId, taken: Option<&Taken>, view: &View) -> Option<Role> {
    let committed = own_entry(node, taken, view).map(|member| member.spec.role);
    committed.or_else(|| taken.map(|taken| taken.role))
}

/// Whether the view has reached `index`, and shows the node neither as a master nor in Raft.
#[must_use]
pub fn is_out_of_raft(node: NodeId, view: &View, index: u64) -> bool {
    view.index() >= index && view.members().get(&node).is_some_and(Member::is_out_of_raft)
}
