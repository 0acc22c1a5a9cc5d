//! Lets one holder of a pin fetch it from outside the cluster, as [`ipfs_kit_core::content::fetch::holders`] decides.

use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_core::content::fetch::holders::{Decision, Holders};
use ipfs_kit_core::id::{Cid as RootCid, NodeId};
use ipfs_kit_core::ops::{CidRequest, PinFetching};
use ipfs_kit_core::pin::{ReplicaState, network};
use tokio::time::Instant;

use crate::content::members::Members;
use crate::content::progress::Progress;

const PAUSE_FIRST: Duration = Duration::from_millis(25);
const PAUSE_MAX: Duration = Duration::from_millis(400);
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// The other holders of one root.
pub(super) struct OtherHolders<'a> {
    members: &'a Members,
    root: RootCid,
    holders: Holders,
    begun: Instant,
}

impl<'a> OtherHolders<'a> {
    pub(super) fn new(members: &'a Members, root: &Cid) -> Self {
        let root = RootCid::from(root);
        Self { members, holders: Holders::new(members.node, &root), root, begun: Instant::now() }
    }

    /// Waits while one of them is fetching the root, and returns whether it can now be copied.
    pub(super) async fn has_fetched(&mut self, progress: &Progress) -> bool {
        // Asking costs as much as a single block does.
        if Codec::of(&self.root.to_cid()) == Some(Codec::Raw) {
            return false;
        }
        let (members, request) = (self.members, &CidRequest { cid: self.root.clone() });
        let mut pause = PAUSE_FIRST;
        loop {
            let ask = |node| async move {
                let asked =
                    members.rpc.run::<PinFetching>(&members.view, node, request, ANSWER_WITHIN);
                Some((node, asked.await.ok()?))
            };
            let answers = join_all(self.assigned().into_iter().map(ask)).await;
            let answers: Vec<_> = answers.into_iter().flatten().collect();
            progress.set_lacks_member(
                answers.iter().all(|(_, it)| it.source.is_none() || it.bytes == 0),
            );
            match self.holders.decide(self.begun.elapsed().as_millis() as u64, &answers) {
                Decision::Wait => tokio::time::sleep(pause).await,
                decision => return decision == Decision::Copy,
            }
            pause = PAUSE_MAX.min(2 * pause);
        }
    }

    /// The IPFS peers that the pin names as having its content.
    pub(super) fn origins(&self) -> Vec<String> {
        self.members.view.read(|view| {
            let pin = view.pins().get(&self.root);
            pin.map(|pin| network::origins(&pin.read().spec.metadata)).unwrap_or_default()
        })
    }

    fn assigned(&self) -> Vec<NodeId> {
        self.members.view.read(|view| {
            let Some(pin) = view.pins().get(&self.root).map(|pin| pin.read()) else {
                return Vec::new();
            };
            let others = pin.replicas.iter().filter(|(node, replica)| {
                **node != self.members.node && !matches!(replica.state, ReplicaState::Failed { .. })
            });
            others.map(|(node, _)| *node).collect()
        })
    }
}
