//! What a node does for its users and for other members, as its tree reaches it. The tree knows no operation.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_core::access::Credential;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::index::ShardId;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::pin::network::Announce;
use ipfs_kit_core::proto::{Forwarded, Response};
use ipfs_kit_core::task::messages::Ending;
use ipfs_kit_store::disk::Disk;

use crate::api;
use crate::content::leases::LeaseVerdict;
use crate::content::outside::remotes::RemoteReader;
use crate::names::keystore::Keystore;
use crate::node::parts::{Cluster, Parts};
use crate::ports::Webhook;
use crate::shared::Shared;
use crate::supervision::ChildSpec;
use crate::tasks::runner::{BatchJob, Job, Updates};

/// Makes a node's service, over its shells and the role that they run in now.
pub type MakeService = fn(Parts, Shared<Role>) -> Arc<dyn Service>;

/// The operations of a node, as its tree reaches them.
pub trait Service: RemoteReader {
    /// The node's shells.
    fn parts(&self) -> &Parts;

    /// The handle that interfaces hold.
    fn handle(self: Arc<Self>) -> Arc<dyn api::Node>;

    /// Runs an operation for a user of another member, who may have it run.
    fn serve_member(&self, from: NodeId, name: String, asked: Bytes) -> BoxFuture<'_, Response>;

    /// [`Service::serve_member`], for a member that asks whoever leads or was asked to pass it on.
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

    /// The part of a member that brings its cluster what was pinned here before; it ends when that is done.
    fn bringing(self: Arc<Self>, cluster: &Cluster) -> ChildSpec;

    /// The task that renews and republishes the IPNS names of these keys.
    fn republishing(self: Arc<Self>, keystore: Keystore) -> ChildSpec;

    /// The task that announces pins to the IPFS network, and keeps its position on this disk.
    fn announcing(self: Arc<Self>, announce: Announce, disk: Arc<dyn Disk>) -> ChildSpec;

    /// The task that records the history of the overview, while this node is a master or standalone.
    fn recording_overview(self: Arc<Self>) -> ChildSpec;

    /// The task that uploads to the remotes while this node leads or is standalone, and reports reads.
    fn driving_remotes(self: Arc<Self>) -> ChildSpec;

    /// The task that commits changes to mutable files.
    fn committing_files(self: Arc<Self>) -> ChildSpec;

    /// The task that updates the pins that follow a name, while this node leads or is standalone.
    fn following(self: Arc<Self>) -> ChildSpec;

    /// The task that raises and clears alerts while this node leads, and notifies its webhooks.
    fn alerting(self: Arc<Self>, cluster: &Cluster, webhooks: Vec<Arc<dyn Webhook>>) -> ChildSpec;
}
