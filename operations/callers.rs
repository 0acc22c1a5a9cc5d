//! For whom an operation runs, and what that user may do.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::command::RequestId;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::follow::View;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::rights::{self, Right};

use super::{Operations, failure, no_cluster};

/// For whom an operation runs.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    /// The id of the one command that decides; asked for again, it takes effect once. `None`: a new one.
    pub(super) request: Option<RequestId>,
    /// The member whose user it is; none: there is no cluster.
    pub(super) member: Option<NodeId>,
    /// Another member's user: that member asks again whoever leads then.
    pub(super) is_elsewhere: bool,
}

impl Caller {
    /// The same for a command that may be repeated.
    pub(super) fn anew(self) -> Self {
        Self { request: None, ..self }
    }
}

impl Operations {
    /// This node itself, or a user of one of its interfaces.
    pub(super) fn local_caller(&self) -> Caller {
        let member = self.parts.cluster.as_ref().map(|cluster| cluster.node);
        Caller { request: None, member, is_elsewhere: false }
    }

    /// The caller's node, and the role that the cluster has given it, whatever it says of itself.
    pub(super) fn standing(&self, caller: Caller) -> Result<(NodeId, Role), Failure> {
        let cluster = self.parts.cluster.as_ref().ok_or_else(no_cluster)?;
        let node = caller.member.unwrap_or(cluster.node);
        let role_of = |view: &View| view.members().get(&node).map(|member| member.spec.role);
        let role = cluster
            .view
            .read(role_of)
            .ok_or_else(|| failure(Code::NotPermitted, format!("{node} is not a member")))?;
        Ok((node, role))
    }

    /// Whether the caller has a right.
    pub(super) fn check_right(&self, right: Right, caller: Caller) -> Result<(), Failure> {
        let (_, role) = self.standing(caller)?;
        right.check(role).map_err(|missing| {
            failure(Code::NotPermitted, missing.to_string())
                .hint(format!("run it on a {}; `node.ls` shows them", missing.least))
        })
    }

    /// Whose claims the caller makes and ends.
    pub(super) fn owner(&self, caller: Caller) -> Result<Owner, Failure> {
        self.standing(caller).map(|(node, role)| rights::owner(node, role))
    }
}
