//! Checks a remote from every node that has to reach it.

use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::RemoteKeyIds;
use ipfs_kit_core::ops::{self, Handles, RemoteChecked, RemoteProbeResult, RemoteRequest};
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault};
use ipfs_kit_handlers::remote_claims::ask_for_remote;
use ipfs_kit_handlers::{Caller, Context};

use crate::Remotes;
use crate::catalogs::{masters, open_client, remote_client};
use crate::keys::check_own_keys;
use crate::keys::own_keys;

const PROBE_WITHIN: Duration = Duration::from_secs(14);

const ANSWER_WITHIN: Duration = Duration::from_secs(17);

async fn probe(ctx: &Context, remote: &Remote) -> RemoteProbeResult {
    let checked = async {
        remote_client(ctx, remote).await?.check().await?;
        check_own_keys(ctx, remote).await
    };
    let late = |_| {
        let reason = format!("no response within {} s", PROBE_WITHIN.as_secs());
        RemoteError::new(RemoteFault::Endpoint, reason)
    };
    let checked = tokio::time::timeout(PROBE_WITHIN, checked).await.map_err(late).flatten();
    RemoteProbeResult {
        node: Some(ctx.cluster.node),
        name: ctx.spec.read(|spec| spec.name.clone()),
        error: checked.err(),
        unreachable: None,
    }
}

async fn probe_from(
    cluster: &Cluster,
    (node, name): (NodeId, String),
    request: &RemoteRequest,
) -> RemoteProbeResult {
    let asked = cluster.rpc.run::<ops::RemoteProbe>(&cluster.view, node, request, ANSWER_WITHIN);
    asked.await.unwrap_or_else(|reason| RemoteProbeResult {
        node: Some(node),
        name,
        error: None,
        unreachable: Some(reason),
    })
}

impl Handles<ops::RemoteProbe, Caller> for Remotes {
    async fn handle(
        &self,
        request: RemoteRequest,
        _: Caller,
    ) -> Result<RemoteProbeResult, Failure> {
        Ok(probe(&self.ctx, &ask_for_remote(&self.ctx, &request.name).await?).await)
    }
}

impl Handles<ops::RemoteCheck, Caller> for Remotes {
    async fn handle(&self, request: RemoteRequest, _: Caller) -> Result<RemoteChecked, Failure> {
        let remote = ask_for_remote(&self.ctx, &request.name).await?;
        let (mut others, cluster) = (Vec::new(), &self.ctx.cluster);
        let masters = masters(&self.ctx);
        let needs_credentials = masters.iter().any(|(node, _)| *node == cluster.node);
        for master in masters.into_iter().filter(|(node, _)| *node != cluster.node) {
            others.push(probe_from(cluster, master, &request));
        }
        let own = async {
            let has_none = matches!(open_client(&self.ctx, &remote).await, Ok(None))
                || remote.is_encrypted()
                    && matches!(own_keys(&self.ctx, &remote.name).await, RemoteKeyIds { ids, error: None } if ids.is_empty());
            if has_none && !needs_credentials {
                None
            } else {
                Some(probe(&self.ctx, &remote).await)
            }
        };
        let (own, mut items) = futures_util::future::join(own, join_all(others)).await;
        items.extend(own);
        items.sort_by_key(|item| item.node);
        let has_passed = |it: &RemoteProbeResult| it.error.is_none() && it.unreachable.is_none();
        Ok(RemoteChecked { ok: !items.is_empty() && items.iter().all(has_passed), items })
    }
}
