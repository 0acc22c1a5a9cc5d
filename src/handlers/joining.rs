//! A node that was alone joins a cluster while it runs.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, Handles, Joined, NodeJoinRequest};

use crate::user_claims::own_accounts;
use crate::{Caller, Context, failure};

impl Handles<ops::NodeJoin, Caller> for Context {
    async fn handle(&self, request: NodeJoinRequest, _: Caller) -> Result<Joined, Failure> {
        if let Some(cluster) = &self.cluster {
            let message =
                format!("this node is already {} of cluster {}", cluster.node, cluster.id);
            return Err(failure(Code::Conflict, message).hint(
                "a node can't change clusters; create another node to join a second cluster",
            ));
        }
        let tokens = own_accounts(self, |own| own.tokens().len());
        if tokens > 0 {
            let message = format!(
                "this node's named tokens ({tokens}) would stop working, and the pins and files of its users \
                 would become the cluster's"
            );
            return Err(failure(Code::Conflict, message)
                .hint("nothing was changed; to accept that, remove them with `api.token.revoke`"));
        }
        let token = JoinToken::from_text(&request.token).map_err(|error| {
            failure(Code::Token, format!("the join token can't be read: {error}"))
                .hint("copy the whole line that `cluster.token.create` printed on a master")
        })?;
        let role = request.role.unwrap_or(token.role_cap);
        if role > token.role_cap {
            let cap = token.role_cap;
            let message =
                format!("the token does not allow the role {role}; its highest role is {cap}");
            return Err(failure(Code::Token, message).hint(format!(
                "create one that does with `cluster.token.create role={role}` on a master"
            )));
        }
        let entrance = self.entrance.as_ref().ok_or_else(|| {
            failure(Code::NotRunning, "this node can't join a cluster while it is running".into())
        })?;
        let cluster = token.cluster;
        let node = entrance.join(token, role).await?;
        Ok(Joined { node, cluster, role })
    }
}
