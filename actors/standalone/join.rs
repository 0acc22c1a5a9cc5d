//! Joining a cluster while the node runs.

use std::sync::Arc;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::consensus::LocalLog;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{Joined, NodeJoinRequest};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::{Context, failure};

use ipfs_kit_handlers::refusals::commit_failure;

pub(crate) async fn join(
    ctx: &Context,
    local: &Arc<LocalLog>,
    request: NodeJoinRequest,
) -> Result<Joined, Failure> {
    let tokens = ctx.known_accounts(|own| own.tokens().len());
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
    let entrance = ctx.entrance.as_ref().ok_or_else(|| {
        failure(Code::NotRunning, "this node can't join a cluster while it is running".into())
    })?;
    let cluster = token.cluster;
    let pause = Arc::clone(&local.remotes_pause);
    // Behind a release of replicas that began before the pause.
    local.commit(Vec::new()).await.map_err(commit_failure)?;
    if let Some(root) = local.handle.state.read(ClusterState::first_archived) {
        return Err(failure(
            Code::Conflict,
            format!("{root} is only on a remote, which would not move into the cluster"),
        )
        .hint("nothing was changed; run `pin.restore` for each archived pin first; after a restore, wait until all content is back"));
    }
    if let Some(site) = local.handle.state.read(ClusterState::first_site) {
        return Err(failure(Code::Conflict, format!("the site {site} would not move into the cluster")).hint("nothing was changed; run `site.key.export` and `site.rm`, and after joining `site.key.import`"));
    }
    if let Some(root) = local.handle.state.read(|state| state.first_stranded(role, token.level)) {
        return Err(failure(Code::Conflict, format!("the private content {root} would not move into the cluster"))
            .hint("nothing was changed; it takes the role worker or master, and a token that was created at cluster version 16; otherwise remove the private pins and files"));
    }
    let node = entrance.join(token, role, pause).await?;
    Ok(Joined { node, cluster, role })
}
