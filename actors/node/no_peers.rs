//! The network of a standalone node: it reaches only its own blocks, which an audit asks for.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt, ready};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::id::{NodeId, PeerKey};
use ipfs_kit_core::proto::{Request, Response, Topic};
use ipfs_kit_store::blocks::BlockStore;

use crate::ports::network::{
    CallError, FrameSink, JoinError, Peers, PublishError, Registry, SendError,
};
use crate::ports::{Executor, WorkLane, work};

const REASON: &str = "this node is standalone";

type Call = BoxFuture<'static, Result<Bytes, CallError>>;

pub(super) struct NoPeers(pub BlockStore, pub Arc<dyn Executor>);

impl Peers for NoPeers {
    fn call(&self, node: NodeId, _: Bytes, _: Duration) -> Call {
        ready(Err(CallError::Unreachable { node, reason: REASON.into() })).boxed()
    }

    fn call_bulk(&self, node: NodeId, request: Bytes, deadline: Duration) -> Call {
        let Ok(Request::Blocks { cids }) = codec::open(Kind::Request, &request, request.len())
        else {
            return self.call(node, request, deadline);
        };
        let (blocks, executor) = (self.0.clone(), Arc::clone(&self.1));
        let read = move || cids.iter().map(|cid| blocks.get(cid.to_cid()).ok().flatten()).collect();
        Box::pin(async move {
            let blocks = work(&*executor, WorkLane::Bulk, read)
                .await
                .map_err(|_| CallError::Busy { node })?;
            Ok(codec::seal(Kind::Response, &Response::Blocks(blocks)).into())
        })
    }

    fn call_pulse(&self, node: NodeId, request: Bytes, deadline: Duration) -> Call {
        self.call(node, request, deadline)
    }

    fn hand_frames_to(&self, _: FrameSink) {}

    fn send(&self, _: NodeId, _: Bytes) -> Result<(), SendError> {
        Err(SendError::NotConnected)
    }

    fn publish(&self, _: Topic, _: Bytes) -> Result<(), PublishError> {
        Err(PublishError::Off)
    }

    fn set_registry(&self, _: Registry) {}

    fn probe(&self, _: PeerKey, _: String) -> BoxFuture<'static, Result<(), String>> {
        ready(Err(REASON.into())).boxed()
    }

    fn identify(&self, _: String) -> BoxFuture<'static, Vec<Result<(PeerKey, String), String>>> {
        ready(vec![Err(REASON.into())]).boxed()
    }

    fn join(
        &self,
        addr: String,
        _: PeerKey,
        _: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, JoinError>> {
        ready(Err(JoinError::Unreachable { addr, reason: REASON.into() })).boxed()
    }

    fn listening(&self) -> Vec<String> {
        Vec::new()
    }

    fn unheard(&self) -> Vec<(String, String)> {
        Vec::new()
    }

    fn connected(&self) -> Vec<NodeId> {
        Vec::new()
    }
}
