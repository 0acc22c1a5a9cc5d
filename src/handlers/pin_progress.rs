//! The bytes that the holders of a pin have fetched so far.

use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::ops::{self, CidRequest, Handles, HolderFetch, ProgressList, ReplicaProgress};
use ipfs_kit_core::pin::ReplicaState;

use crate::reach::ask_member;
use crate::{Caller, Context, failure};

const ANSWER_WITHIN: Duration = Duration::from_secs(2);

async fn fetch_here(ctx: &Context, root: &Cid) -> Result<HolderFetch, Failure> {
    let outside = &ctx.outside;
    let (source, bytes) = outside.fetches.of(&root.to_cid());
    // A root that is being repaired is held, and not whole.
    let is_held = source.is_none() && {
        let held = ctx.holdings.held_of(vec![root.clone()]).await;
        !held.map_err(|reason| failure(Code::Busy, reason))?.is_empty()
    };
    Ok(HolderFetch { has_outside: !outside.is_empty(), is_held, source, bytes })
}

/// `None` if the holder does not respond.
pub(crate) async fn fetch_of(
    ctx: &Context,
    node: NodeId,
    request: &CidRequest,
) -> Option<HolderFetch> {
    let cluster = &ctx.cluster;
    match node == cluster.node {
        true => fetch_here(ctx, &request.cid).await.ok(),
        false => ask_member::<ops::PinFetching>(cluster, node, request, ANSWER_WITHIN).await.ok(),
    }
}

impl Handles<ops::PinFetching, Caller> for Context {
    async fn handle(&self, request: CidRequest, _: Caller) -> Result<HolderFetch, Failure> {
        fetch_here(self, &request.cid).await
    }
}

impl Handles<ops::PinProgress, Caller> for Context {
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<ProgressList, Failure> {
        let pin = self.ask_for::<ops::PinStatus>(request.clone(), caller).await?;
        let (request, mut asked) = (&request, Vec::new());
        for replica in pin.replicas.iter().filter(|it| it.state == ReplicaState::Assigned) {
            let node = replica.node;
            asked.push(async move {
                let fetch = fetch_of(self, node, request).await;
                ReplicaProgress { node: Some(node), fetch }
            });
        }
        Ok(ProgressList { items: join_all(asked).await })
    }
}
