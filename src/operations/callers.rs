//! For whom an operation runs, and what that user may do.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::access::{Credential, Principal, Scope};
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::command::RequestId;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::follow::View;
use ipfs_kit_core::id::{NodeId, TokenId};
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
    /// What it has presented, which goes with an operation that is forwarded; `None` for the operator.
    pub(super) credential: Option<Credential>,
    /// What the credential allowed when it was last verified.
    pub(super) principal: Principal,
}

impl Caller {
    /// The same with a credential that has yet to be verified. Until then it has no scope but `read`.
    pub(super) fn presenting(self, credential: Credential) -> Self {
        let principal = Principal::Token { id: TokenId([0; 8]), user: None, scopes: 0 };
        Self { credential: Some(credential), principal, ..self }
    }

    /// Fails unless it has a scope. `what` completes "... is required to".
    pub(super) fn check_scope(self, scope: Scope, what: &str) -> Result<(), Failure> {
        let who = match self.principal {
            principal if principal.has(scope) => return Ok(()),
            Principal::Anonymous => "a request without a token",
            Principal::Operator | Principal::Token { .. } => "this token",
        };
        let message = format!("{who} lacks the {scope} scope, which is required to {what}");
        Err(failure(Code::NotPermitted, message).hint(
            "use a token that has this scope; an administrator creates one with `api.token.create`",
        ))
    }

    /// The same for a command that may be repeated.
    pub(super) fn anew(self) -> Self {
        Self { request: None, ..self }
    }
}

impl Operations {
    /// This node itself, or its operator.
    pub(super) fn local_caller(&self) -> Caller {
        let member = self.parts.cluster.as_ref().map(|cluster| cluster.node);
        Caller {
            request: None,
            member,
            is_elsewhere: false,
            credential: None,
            principal: Principal::Operator,
        }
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
        caller.check_scope(right.scope(), right.words())?;
        let (_, role) = self.standing(caller)?;
        right.check(role).map_err(|missing| {
            failure(Code::NotPermitted, missing.to_string())
                .hint(format!("run it on a {}; `node.ls` shows them", missing.least))
        })
    }

    /// Whose claims the caller makes and ends.
    pub(super) fn owner(&self, caller: Caller) -> Result<Owner, Failure> {
        match caller.principal.user() {
            Some(user) => Ok(Owner::User(user)),
            None if self.parts.cluster.is_none() => Ok(Owner::Cluster),
            None => self.standing(caller).map(|(node, role)| rights::owner(node, role)),
        }
    }
}
