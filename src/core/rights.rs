//! Who may do what to other members: one answer for the network, the router and the simulation.
//!
//! Roles are those of the committed registry, never what a member says of itself, and they are asked for
//! where a message arrives: a member's own checks are for its users, and bind nobody who has changed its
//! program.

use crate::cluster::follow::Scope;
use crate::id::NodeId;
use crate::member::{RaftStanding, Role};
use crate::ops::{self, OpInfo, Shape, Site};
use crate::proto::{Forwarded, Request, Topic};

#[cfg(test)]
mod tests;
mod users;

pub use users::{Missing, Right, owner};

/// Why a member's request is not acted on. Nothing was changed; while its role is the same, asking again
/// leads to the same.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Who asks, or for whom it asks, is not in the registry.
    #[error("node {node} is not a member")]
    NoMember {
        /// The member.
        node: NodeId,
    },
    /// A command carries the request id of another member.
    #[error("foreign request id: {from} used one that belongs to {owner}")]
    ForeignRequestId {
        /// Who asks.
        from: NodeId,
        /// Whose id it is.
        owner: NodeId,
    },
    /// A command, or a question of how far the log is. What others have to say of themselves goes by heartbeats and
    /// gossip, what their users want by operations.
    #[error("the log is for masters only, {from} is a {role}")]
    LogForMasters {
        /// Who asks.
        from: NodeId,
        /// Its role.
        role: Role,
    },
    /// A heartbeat or goodbye of another member.
    #[error("{from} tried to act on behalf of {node}")]
    ForeignName {
        /// Who asks.
        from: NodeId,
        /// In whose name.
        node: NodeId,
    },
    /// The feed of what another member holds.
    #[error("foreign pins: {from} requested those of {holder}")]
    ForeignPins {
        /// Who asks.
        from: NodeId,
        /// Whose they are.
        holder: NodeId,
    },
    /// Parts of a checkpoint.
    #[error("the state is for masters only, {from} is a {role}")]
    StateForMasters {
        /// Who asks.
        from: NodeId,
        /// Its role.
        role: Role,
    },
    /// An order to a runner.
    #[error("task runners accept requests from masters only, {from} is a {role}")]
    RunnersForMasters {
        /// Who asks.
        from: NodeId,
        /// Its role.
        role: Role,
    },
    /// A replica to store.
    #[error("only masters assign replicas, {from} is a {role}")]
    PushesForMasters { from: NodeId, role: Role },
    /// An operation that there is not, or that the role may not run.
    #[error(transparent)]
    Operation(#[from] ops::Refusal),
    /// An operation that every node runs for its own users only.
    #[error("{name} can't be run on behalf of another node")]
    OwnUsersOnly {
        /// The operation.
        name: &'static str,
    },
}

/// Whether a member may send Raft messages: masters, and whoever still has a place in Raft.
pub fn may_send_raft(role: Role, raft: RaftStanding) -> bool {
    role == Role::Master || raft != RaftStanding::None
}

/// Whether a member may be the author of messages on a topic.
pub fn may_author(role: Role, topic: Topic) -> bool {
    match topic {
        Topic::Pins | Topic::Discovery => role == Role::Master,
        Topic::Status | Topic::Tasks => matches!(role, Role::Master | Role::Worker),
    }
}

/// Whether a member is believed when it says that the cluster has removed this node, which ends it: only
/// masters know who was removed.
pub fn may_expel(role: Role) -> bool {
    role == Role::Master
}

/// Whether a member may read all private content, and act for users without their tokens.
pub fn is_trusted(role: Role) -> bool {
    role != Role::Leecher
}

/// Whether a member may offer jobs, cancel them and read their logs.
pub fn may_order_runners(role: Role) -> bool {
    role == Role::Master
}

/// Whether a member may have its request acted on, as far as its identity and role go, which the registry
/// says. Bounds and whether it can be done now are judged by whoever does it.
pub fn authorise(
    from: NodeId,
    role_of: impl Fn(NodeId) -> Option<Role>,
    request: &Request,
) -> Result<(), Refusal> {
    let role_of = |node| role_of(node).ok_or(Refusal::NoMember { node });
    let role = role_of(from)?;
    match request {
        Request::Propose { .. } if role != Role::Master => {
            Err(Refusal::LogForMasters { from, role })
        }
        Request::Propose { commands } => {
            let mut owners = commands.iter().map(|command| command.request.node);
            match owners.find(|owner| *owner != from) {
                Some(owner) => Err(Refusal::ForeignRequestId { from, owner }),
                None => Ok(()),
            }
        }
        // Masters pass on what they hear.
        Request::Heartbeat(heartbeat)
        | Request::Measured(heartbeat, _)
        | Request::MeasuredVolatile(heartbeat, _)
            if role != Role::Master =>
        {
            own_name(from, heartbeat.node)
        }
        Request::Goodbye { node, .. } => own_name(from, *node),
        Request::Feed { scope: Scope::Holder(holder), .. } if *holder != from => {
            Err(Refusal::ForeignPins { from, holder: *holder })
        }
        Request::StateHashes { .. } | Request::StateChunk { .. } if role != Role::Master => {
            Err(Refusal::StateForMasters { from, role })
        }
        Request::Store(_) if role != Role::Master => Err(Refusal::PushesForMasters { from, role }),
        Request::CheckIn(check_in) => own_name(from, check_in.reports.runner.node),
        Request::Summon(_) | Request::JobLog { .. } if !may_order_runners(role) => {
            Err(Refusal::RunnersForMasters { from, role })
        }
        Request::Operation { name, .. } => may_run(role, name),
        // Masters pass these on too, and lend nobody their own rights.
        Request::Forwarded(Forwarded { request, name, .. })
        | Request::Delegated(Forwarded { request, name, .. }, _) => {
            if role != Role::Master {
                own_name(from, request.node)?;
            }
            may_run(role_of(request.node)?, name)
        }
        Request::ReadIndex
        | Request::Alive
        | Request::Program
        | Request::Summon(_)
        | Request::JobLog { .. }
        | Request::Heartbeat(_)
        | Request::Measured(..)
        | Request::MeasuredVolatile(..)
        | Request::Feed { .. }
        | Request::ViewPart { .. }
        | Request::ViewRecords { .. }
        | Request::Blocks { .. }
        | Request::PrivateBlocks { .. }
        | Request::PrivateHave { .. }
        | Request::PrivateProve { .. }
        | Request::Path { .. }
        | Request::Store(_)
        | Request::VoidReceipts { .. }
        | Request::Have { .. }
        | Request::Prove { .. }
        | Request::StateHashes { .. }
        | Request::StateChunk { .. } => Ok(()),
    }
}

fn own_name(from: NodeId, node: NodeId) -> Result<(), Refusal> {
    if node == from { Ok(()) } else { Err(Refusal::ForeignName { from, node }) }
}

/// Whether an operation is run here for a user of another member with this role.
fn may_run(role: Role, name: &str) -> Result<(), Refusal> {
    let info = ops::permit(ops::find, name, role)?;
    if is_for_others(info) { Ok(()) } else { Err(Refusal::OwnUsersOnly { name: info.name }) }
}

/// Whether an operation leaves its node: streams and what is about the node itself do not.
fn is_for_others(info: &OpInfo) -> bool {
    info.site != Site::Local && info.shape == Shape::Unary
}
