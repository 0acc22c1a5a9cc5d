//! Operations as a node's tree and the other members reach them.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_actors::api::{self, Failure, Io};
use ipfs_kit_actors::content::leases::LeaseVerdict;
use ipfs_kit_actors::content::outside::remotes::{FromRemotes, PrivateRoot, RemoteReader};
use ipfs_kit_actors::node::Parts;
use ipfs_kit_actors::node::service::NodeService;
use ipfs_kit_actors::tasks::runner::{BatchJob, Job, Updates};
use ipfs_kit_content::cid::Cid as BlockCid;
use ipfs_kit_core::access::Credential;
use ipfs_kit_core::id::{Audience, Cid, NodeId};
use ipfs_kit_core::index::ShardId;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, Component, Dispatcher, Erased, OpInfo, Route, StreamRoute, ToRoute,
};
use ipfs_kit_core::pin::network::Announce;
use ipfs_kit_core::proto::{Forwarded, Response};
use ipfs_kit_core::task::messages::Ending;
use ipfs_kit_handlers::adding::judge;
use ipfs_kit_handlers::index::upkeep::flush_as_leader;
use ipfs_kit_handlers::jobs::batch::do_batch;
use ipfs_kit_handlers::jobs::do_job;
use ipfs_kit_handlers::layouts::has_layouts;
use ipfs_kit_handlers::private::blocks_of_pin;
use ipfs_kit_handlers::private::roots::private_root;
use ipfs_kit_handlers::{Caller, Services};
use ipfs_kit_remotes::reads::note_read;
use ipfs_kit_remotes::release::check_before_archiving;
use ipfs_kit_standalone::requests;
use ipfs_kit_supervision::ChildSpec;

use crate::audit::handle_and_audit;
use crate::site::{admit_as, route_request, run_forwarded, serve};
use crate::{Operations, handle, private};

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
        self.ctx.role.read(|role| *role)
    }

    fn is_running(&self, component: Component) -> bool {
        match component {
            Component::Node | Component::Ipfs | Component::Cluster => true,
            Component::Index => self.ctx.index.path().is_some(),
        }
    }

    fn admit(&self, name: &str) -> Result<&'static OpInfo, Failure> {
        if self.standalone.is_some() {
            requests::admit(name)
        } else {
            admit_as(self, self.role(), name)
        }
    }

    async fn run(
        &self,
        route: &Route<Self, Caller>,
        request: Erased,
        caller: Caller,
    ) -> Result<Erased, Failure> {
        private::run(self, route, request, caller).await
    }

    async fn run_here(
        &self,
        route: &Route<Self, Caller>,
        request: Erased,
        caller: Caller,
    ) -> Result<Erased, Failure> {
        handle_and_audit(self, route, request, caller).await
    }
}

impl NodeService for Operations {
    fn parts(&self) -> &Parts {
        &self.ctx.parts
    }

    fn handle(self: Arc<Self>) -> Arc<dyn api::Node> {
        let caller = self.ctx.local_caller();
        handle::node(self, caller)
    }

    fn serve_member(&self, from: NodeId, name: String, asked: Bytes) -> BoxFuture<'_, Response> {
        Box::pin(async move { serve(self, from, &name, &asked, None, None).await })
    }

    fn serve_forwarded(
        &self,
        from: NodeId,
        forwarded: Forwarded,
        credential: Option<Credential>,
    ) -> BoxFuture<'_, Response> {
        Box::pin(run_forwarded(self, from, forwarded, credential))
    }

    fn judge_leases(&self, roots: Vec<Cid>) -> BoxFuture<'_, Vec<LeaseVerdict>> {
        Box::pin(judge(&self.ctx, roots))
    }

    fn perform(self: Arc<Self>, job: Job) -> BoxFuture<'static, Ending> {
        Box::pin(async move { do_job(&self.ctx, &job).await })
    }

    fn perform_batch(self: Arc<Self>, batch: BatchJob) -> BoxFuture<'static, Updates> {
        Box::pin(async move { do_batch(&self.ctx, &batch).await })
    }

    fn flush_index(self: Arc<Self>, shard: ShardId) -> BoxFuture<'static, Result<(), Failure>> {
        Box::pin(async move { flush_as_leader(&self.ctx, shard).await })
    }

    fn alerts(&self) -> ChildSpec {
        self.alerts.spec(self.ctx.consensus())
    }

    fn features(&self) -> Vec<ChildSpec> {
        let (ctx, consensus) = (&self.ctx, self.ctx.consensus());
        let mut all = vec![
            self.users.spec(consensus),
            self.files.spec(consensus),
            self.monitor.spec(consensus),
            self.remotes.spec(consensus),
            self.names.spec(consensus),
            self.follows.spec(consensus),
        ];
        if let Some(standalone) = &self.standalone {
            all.extend([standalone.spec(consensus), self.alerts()]);
        } else {
            all.push(self.layouts.spec(consensus));
            if ctx.holdings.has_to_offer() || ctx.former.is_some() {
                all.push(self.joining.spec(consensus));
            }
        }
        if ctx.announce != Announce::None {
            all.push(self.announcer.spec(consensus));
        }
        all
    }
}

impl Services for Operations {
    fn route(
        &self,
        name: &'static str,
        request: Erased,
        caller: Caller,
    ) -> BoxFuture<'_, Result<Erased, Failure>> {
        Box::pin(async move {
            let route = <Self as Dispatcher>::route(name).ok_or_else(|| ops::undeclared(name))?;
            route_request(self, &route, request, caller).await
        })
    }

    fn note_read(&self, root: &BlockCid) {
        note_read(&self.remotes.current(), root);
    }

    fn check_before_archiving<'a>(&'a self, root: &'a Cid) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(
            async move { check_before_archiving(&self.remotes.current(), root).await.map(drop) },
        )
    }

    fn announcing(&self) -> Option<ops::Announcing> {
        self.announcer.current().progress()
    }
}

impl RemoteReader for Operations {
    fn has_remotes(&self) -> bool {
        has_layouts(&self.ctx) || self.remotes.current().has_remotes()
    }

    fn part_blocks<'a>(&'a self, cids: &'a [BlockCid]) -> BoxFuture<'a, FromRemotes> {
        Box::pin(async move { self.layouts.current().blocks(cids, false).await })
    }

    fn part_sizes<'a>(&'a self, cids: &'a [BlockCid]) -> BoxFuture<'a, Vec<(BlockCid, u64)>> {
        Box::pin(async move { self.layouts.current().sizes(cids).await })
    }

    fn stored_blocks<'a>(&'a self, cids: &'a [BlockCid]) -> BoxFuture<'a, Vec<BlockCid>> {
        Box::pin(async move { self.remotes.current().stored_blocks(cids).await })
    }

    fn remote_blocks<'a>(&'a self, cids: &'a [BlockCid]) -> BoxFuture<'a, FromRemotes> {
        Box::pin(async move {
            let (from_parts, remotes) =
                (self.layouts.current().blocks(cids, true).await, self.remotes.current());
            if from_parts.has(cids.first()) || !remotes.has_remotes() {
                return from_parts;
            }
            FromRemotes { parts: from_parts.parts, ..remotes.remote_blocks(cids).await }
        })
    }

    fn private_blocks<'a>(&'a self, cids: &'a [BlockCid]) -> BoxFuture<'a, FromRemotes> {
        Box::pin(async move {
            // Only this way tells what members have sent.
            let from_parts = self.part_blocks(cids).await;
            if from_parts.has(cids.first()) {
                from_parts
            } else {
                blocks_of_pin(&self.ctx, cids).await
            }
        })
    }

    fn private_root<'a>(
        &'a self,
        root: &'a BlockCid,
        audiences: &'a [Audience],
    ) -> BoxFuture<'a, Option<PrivateRoot>> {
        Box::pin(private_root(&self.ctx, root, audiences))
    }
}
