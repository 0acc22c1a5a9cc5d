//! What a node does for its users and for other members, as its tree reaches it. The tree knows no operation.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_core::access::Credential;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::index::ShardId;
use ipfs_kit_core::proto::{Forwarded, Response};
use ipfs_kit_core::task::messages::Ending;

use crate::api;
use crate::content::leases::LeaseVerdict;
use crate::content::outside::remotes::RemoteReader;
use crate::node::parts::Parts;
use crate::supervision::ChildSpec;
use crate::tasks::runner::{BatchJob, Job, Updates};

/// Makes a node's service.
pub type MakeService = fn(Parts) -> Arc<dyn NodeService>;

/// The operations of a node, as its tree reaches them.
pub trait NodeService: RemoteReader {
    /// The node's shells.
    fn parts(&self) -> &Parts;

    /// The handle that interfaces hold.
    fn handle(self: Arc<Self>) -> Arc<dyn api::Node>;

    /// Runs an operation for a user of another member, who may have it run.
    fn serve_member(&self, from: NodeId, name: String, asked: Bytes) -> BoxFuture<'_, Response>;

    /// [`NodeService::serve_member`], for a member that asks whoever leads or was asked to pass it on.
    fn serve_forwarded(
        &self,
        from: NodeId,
        forwarded: Forwarded,
        credential: Option<Credential>,
    ) -> BoxFuture<'_, Response>;

    /// What the leases of some roots are good for, in their order.
    fn judge_leases(&self, roots: Vec<Cid>) -> BoxFuture<'_, Vec<LeaseVerdict>>;

    /// Does a job of a task; see [`crate::tasks::runner::Perform`].
    fn perform(self: Arc<Self>, job: Job) -> BoxFuture<'static, Ending>;

    /// Does a batch of jobs; see [`crate::tasks::runner::PerformBatch`].
    fn perform_batch(self: Arc<Self>, batch: BatchJob) -> BoxFuture<'static, Updates>;

    /// Flushes a shard of the index, as long as this node leads.
    fn flush_index(self: Arc<Self>, shard: ShardId)
    -> BoxFuture<'static, Result<(), api::Failure>>;

    /// The actor of alerts, which runs below `cluster`.
    fn alerts(&self) -> ChildSpec;

    /// The actors of the other features.
    fn features(&self) -> Vec<ChildSpec>;
}
