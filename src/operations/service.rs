//! Operations as a node's tree and the other members reach them.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_actors::api::{self, Failure, Io};
use ipfs_kit_actors::content::leases::LeaseVerdict;
use ipfs_kit_actors::names::keystore::Keystore;
use ipfs_kit_actors::node::service::Service;
use ipfs_kit_actors::node::{Cluster, Parts};
use ipfs_kit_actors::ports::Webhook;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_actors::tasks::runner::{BatchJob, Job, Updates};
use ipfs_kit_core::access::Credential;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::index::ShardId;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, Component, Dispatcher, Erased, OpInfo, Route, StreamRoute, ToRoute,
};
use ipfs_kit_core::pin::network::Announce;
use ipfs_kit_core::proto::{Forwarded, Response};
use ipfs_kit_core::task::messages::Ending;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_supervision::ChildSpec;

use super::{
    Caller, Operations, alerts, announcing, bringing, files, follows, handle, names, overview,
    remotes,
};
use crate::here::is_pinning;

/// The operations of a node, over its shells and the role that they run in now.
pub fn over(parts: Parts, role: Shared<Role>) -> Arc<dyn Service> {
    Arc::new(Operations::new(parts, role))
}

impl Dispatcher for Operations {
    type By = Caller;

    fn find(name: &str) -> Option<&'static OpInfo> {
        ops::find(name)
    }

    fn route(name: &str) -> Option<Route<Self, Caller>> {
        ops::visit(name, ToRoute)
    }

    fn stream_route(name: &str) -> Option<StreamRoute<Self, Caller>> {
        ops::stream_route::<Io, Caller, Self>(name)
    }

    fn role(&self) -> Role {
        self.role.read(|role| *role)
    }

    fn is_running(&self, component: Component) -> bool {
        match component {
            Component::Node | Component::Ipfs => true,
            Component::Cluster => self.parts.cluster.is_some(),
            Component::Index => self.parts.index.path().is_some(),
        }
    }

    async fn run(
        &self,
        route: &Route<Self, Caller>,
        request: Erased,
        caller: Caller,
    ) -> Result<Erased, Failure> {
        let may_lease = is_pinning(&request) && self.check_not_leaving().is_ok();
        let request = self.protect_local_content(request).await?;
        let response = match self.untyped_claims(caller) {
            Some(claims) => claims.run(route, request).await,
            None => self.route_request(route, request, caller).await,
        }?;
        if may_lease {
            // The leader ignores a lease whose pin is not committed yet.
            self.check_not_leaving().map_err(|error| {
                error.hint("the pin is committed, but its content may leave with this member; check it with `pin.status` on another one")
            })?;
        }
        Ok(response)
    }

    async fn run_here(
        &self,
        route: &Route<Self, Caller>,
        request: Erased,
        caller: Caller,
    ) -> Result<Erased, Failure> {
        self.handle_and_audit(route, request, caller).await
    }
}

impl Service for Operations {
    fn parts(&self) -> &Parts {
        &self.parts
    }

    fn handle(self: Arc<Self>) -> Arc<dyn api::Node> {
        let caller = self.local_caller();
        handle::node(self, caller)
    }

    fn serve_member(&self, from: NodeId, name: String, asked: Bytes) -> BoxFuture<'_, Response> {
        Box::pin(async move { self.serve(from, &name, &asked, None, None).await })
    }

    fn serve_forwarded(
        &self,
        from: NodeId,
        forwarded: Forwarded,
        credential: Option<Credential>,
    ) -> BoxFuture<'_, Response> {
        Box::pin(self.run_forwarded(from, forwarded, credential))
    }

    fn judge_leases(&self, roots: Vec<Cid>) -> BoxFuture<'_, Vec<LeaseVerdict>> {
        Box::pin(self.judge(roots))
    }

    fn perform(self: Arc<Self>, job: Job) -> BoxFuture<'static, Ending> {
        Box::pin(async move { self.do_job(&job).await })
    }

    fn perform_batch(self: Arc<Self>, batch: BatchJob) -> BoxFuture<'static, Updates> {
        Box::pin(async move { self.do_batch(&batch).await })
    }

    fn flush_index(self: Arc<Self>, shard: ShardId) -> BoxFuture<'static, Result<(), Failure>> {
        Box::pin(async move { self.flush_as_leader(shard).await })
    }

    fn announcing(self: Arc<Self>, announce: Announce, disk: Arc<dyn Disk>) -> ChildSpec {
        announcing::task(self, announce, disk)
    }

    fn bringing(self: Arc<Self>, cluster: &Cluster) -> ChildSpec {
        bringing::bringing(self, cluster.clone())
    }

    fn republishing(self: Arc<Self>, keystore: Keystore) -> ChildSpec {
        names::publish::republishing(self, keystore)
    }

    fn recording_overview(self: Arc<Self>) -> ChildSpec {
        overview::task(self)
    }

    fn driving_remotes(self: Arc<Self>) -> ChildSpec {
        remotes::driver::task(self)
    }

    fn committing_files(self: Arc<Self>) -> ChildSpec {
        files::writer::task(self)
    }

    fn following(self: Arc<Self>) -> ChildSpec {
        follows::driver::following(self)
    }

    fn alerting(self: Arc<Self>, cluster: &Cluster, webhooks: Vec<Arc<dyn Webhook>>) -> ChildSpec {
        alerts::task::alerting(self, cluster.clone(), webhooks)
    }
}
