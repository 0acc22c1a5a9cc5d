//! Which parts of a node run in which role.

use crate::member::Role;

/// A part of a node that not every role has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Raft.
    Consensus,
    /// The planner.
    ClusterCtl,
    /// The index of what was added.
    Index,
    /// Hands out tasks.
    Scheduler,
}

impl Part {
    /// The roles that have it.
    #[must_use]
    pub const fn roles(self) -> &'static [Role] {
        match self {
            Self::Consensus | Self::ClusterCtl | Self::Scheduler => &[Role::Master],
            Self::Index => &[Role::Master, Role::Worker],
        }
    }

    /// Whether a role has it.
    #[must_use]
    pub fn is_in(self, role: Role) -> bool {
        self.roles().contains(&role)
    }
}
