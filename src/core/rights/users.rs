//! What the users of a node may do to what is not theirs alone. Which operations they may ask for at all stands in the
//! registry; here is what depends on what they ask.

use crate::access::Scope;
use crate::claim::Owner;
use crate::id::NodeId;
use crate::member::Role;

/// Something that not everybody's users may do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Right {
    /// End claims of others.
    EndAllClaims,
    /// Let another member leave.
    LetOthersLeave,
    /// Cordon or drain another member, or take it back.
    CordonOthers,
    /// Cancel or retry the tasks of another member's users, or read their logs and arguments.
    ManageAllTasks,
    /// Make join tokens that admit up to this role.
    Admit(Role),
    /// List or change named users and their tokens, or read the audit log.
    ManageUsers,
    /// Add, change, verify or remove remotes.
    ManageRemotes,
}

/// A user lacks a right. Nothing was changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("users of a {role} may not {}; those of a {least} may", .right.words())]
pub struct Missing {
    /// Which.
    pub right: Right,
    /// The role of the user's node.
    pub role: Role,
    /// The lowest role whose users have it.
    pub least: Role,
}

impl Right {
    /// The lowest role whose users have it; those of higher ones do, too.
    pub fn least(self) -> Role {
        match self {
            Self::EndAllClaims
            | Self::LetOthersLeave
            | Self::CordonOthers
            | Self::ManageAllTasks
            | Self::ManageUsers
            | Self::ManageRemotes => Role::Master,
            Self::Admit(Role::Leecher) => Role::Worker,
            Self::Admit(Role::Worker | Role::Master) => Role::Master,
        }
    }

    /// Whether the users of a node with this role have it.
    ///
    /// # Errors
    /// They don't, and who does.
    pub fn check(self, role: Role) -> Result<(), Missing> {
        let least = self.least();
        if role >= least { Ok(()) } else { Err(Missing { right: self, role, least }) }
    }

    /// The scope that a token needs for it, besides that of the operation.
    pub fn scope(self) -> Scope {
        match self {
            Self::LetOthersLeave | Self::CordonOthers => Scope::Nodes,
            Self::EndAllClaims
            | Self::ManageAllTasks
            | Self::Admit(_)
            | Self::ManageUsers
            | Self::ManageRemotes => Scope::Admin,
        }
    }

    /// What it allows, to follow "may".
    pub fn words(self) -> &'static str {
        match self {
            Self::EndAllClaims => "remove the claims of others",
            Self::ManageRemotes => "manage remotes",
            Self::LetOthersLeave => "make another member leave",
            Self::CordonOthers => "cordon or drain another member",
            Self::ManageAllTasks => "manage the tasks of other members' users",
            Self::ManageUsers => "manage users and API tokens, or read the audit log",
            Self::Admit(Role::Leecher) => "create join tokens",
            Self::Admit(Role::Worker) => "create join tokens for workers",
            Self::Admit(Role::Master) => "create join tokens for masters",
        }
    }
}

/// Whose claims the users of a member make: what a leecher's want is theirs, the others speak for the cluster.
pub fn owner(node: NodeId, role: Role) -> Owner {
    match role {
        Role::Leecher => Owner::Node(node),
        Role::Worker | Role::Master => Owner::Cluster,
    }
}
