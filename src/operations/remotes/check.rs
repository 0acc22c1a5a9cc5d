//! Checks a remote from every node that has to reach it.

use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{self, Handles, Nothing, RemoteChecked, RemoteProbeResult, RemoteRequest};
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault};

use super::no_remote;
use crate::{Caller, Operations};

const PROBE_WITHIN: Duration = Duration::from_secs(14);
const ANSWER_WITHIN: Duration = Duration::from_secs(17);

impl Operations {
    /// On any node, and also right after the remote was added.
    pub(super) async fn ask_for_remote(&self, name: &str) -> Result<Remote, Failure> {
        let remotes = self.ask::<ops::RemoteLs>(Nothing {}).await?.items;
        remotes.into_iter().find(|remote| remote.name == name).ok_or_else(|| no_remote(name))
    }

    async fn probe(&self, remote: &Remote) -> RemoteProbeResult {
        let checked = async { self.remote_client(remote).await?.check().await };
        let late = |_| {
            let reason = format!("no response within {} s", PROBE_WITHIN.as_secs());
            RemoteError::new(RemoteFault::Endpoint, reason)
        };
        let checked = tokio::time::timeout(PROBE_WITHIN, checked).await.map_err(late).flatten();
        RemoteProbeResult {
            node: self.parts.cluster.as_ref().map(|cluster| cluster.node),
            name: self.parts.spec.read(|spec| spec.name.clone()),
            error: checked.err(),
            unreachable: None,
        }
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

impl Handles<ops::RemoteProbe, Caller> for Operations {
    async fn handle(
        &self,
        request: RemoteRequest,
        _: Caller,
    ) -> Result<RemoteProbeResult, Failure> {
        Ok(self.probe(&self.ask_for_remote(&request.name).await?).await)
    }
}

impl Handles<ops::RemoteCheck, Caller> for Operations {
    async fn handle(&self, request: RemoteRequest, _: Caller) -> Result<RemoteChecked, Failure> {
        let remote = self.ask_for_remote(&request.name).await?;
        let (mut others, mut needs_credentials) = (Vec::new(), true);
        if let Some(cluster) = &self.parts.cluster {
            let masters: Vec<(NodeId, String)> = cluster.view.read(|view| {
                let masters = view.members().values().filter(|it| it.spec.role == Role::Master);
                masters.map(|master| (master.id, master.spec.name.clone())).collect()
            });
            needs_credentials = masters.iter().any(|(node, _)| *node == cluster.node);
            for master in masters.into_iter().filter(|(node, _)| *node != cluster.node) {
                others.push(probe_from(cluster, master, &request));
            }
        }
        let own = async {
            let has_none = matches!(self.parts.remote_clients.open(&remote).await, Ok(None));
            if has_none && !needs_credentials { None } else { Some(self.probe(&remote).await) }
        };
        let (own, mut items) = futures_util::future::join(own, join_all(others)).await;
        items.extend(own);
        items.sort_by_key(|item| item.node);
        let has_passed = |it: &RemoteProbeResult| it.error.is_none() && it.unreachable.is_none();
        Ok(RemoteChecked { ok: !items.is_empty() && items.iter().all(has_passed), items })
    }
}
