//! A machine of the cluster and the node on it.

use ipfs_kit_actors::node::settings::Membership;
use ipfs_kit_core::id::{Incarnation, NodeId};
use ipfs_kit_core::member::Role;

use super::node::{Handle, Run};
use crate::world::HostId;

/// What is expected of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Its node belongs to the cluster, or is about to join.
    Member,
    /// It belongs to nobody yet, and may join later.
    Spare,
    /// It belonged to the cluster.
    Former,
}

/// A machine of the cluster and the node on it.
#[derive(Debug)]
pub struct Machine {
    /// Where.
    pub host: HostId,
    /// The role with which it joins, then the one that is committed for it.
    pub role: Role,
    /// What is expected of it.
    pub part: Part,
    /// Its share of the placement, as its node's file says.
    pub weight: u32,
    /// It is never switched on again.
    pub is_wrecked: bool,
    pub(super) membership: Option<Membership>,
    pub(super) runs: u64,
    pub(super) newest: Incarnation,
    pub(super) run: Option<Run>,
    /// Ended by itself; to be started again then.
    pub(super) restart_at_ms: Option<u64>,
    /// Its node was told that it is a member no more.
    pub(super) is_expelled: bool,
}

impl Machine {
    pub(super) fn new(host: HostId, role: Role) -> Self {
        Self {
            host,
            role,
            part: Part::Member,
            weight: 1,
            is_wrecked: false,
            membership: None,
            runs: 0,
            newest: Incarnation(0),
            run: None,
            restart_at_ms: None,
            is_expelled: false,
        }
    }

    /// The run of its node, if there is one: it may be starting, or have ended.
    #[must_use]
    pub fn run(&self) -> Option<&Run> {
        self.run.as_ref()
    }

    /// Its node's handle, while it runs.
    #[must_use]
    pub fn handle(&self) -> Option<Handle> {
        self.run.as_ref()?.handle()
    }

    /// Whether its node has started and not ended. It may be frozen.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.run.as_ref().is_some_and(Run::is_running)
    }

    /// The number of its node's last run.
    #[must_use]
    pub fn incarnation(&self) -> Incarnation {
        self.newest
    }

    /// Times its node was started.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.runs
    }

    /// Its number, once it is a member.
    #[must_use]
    pub fn node(&self) -> Option<NodeId> {
        self.membership.as_ref().map(|membership| membership.node)
    }

    /// Whether somebody would switch it on who finds it down: not if its node has said that it does not belong here.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        !self.is_wrecked && !self.is_expelled
    }
}
