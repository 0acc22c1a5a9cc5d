//! How a pinning service gets a pin's content from its holders on the IPFS network.
//!
//! Their addresses are not enough: a holder may be behind a NAT, and Kubo asks a public peer for a block only if that
//! peer has announced it. So holders also dial the service's peers, and announce the root.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use futures_util::future::{join, join_all};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::ops::{self, Handles, Nothing, RemoteOfferRequest, SwarmInfo};
use ipfs_kit_core::pin::network::Announce;
use ipfs_kit_handlers::deny::check_not_denied;
use ipfs_kit_handlers::{Caller, Context};

use crate::Remotes;

const ANSWER_WITHIN: Duration = Duration::from_secs(3);
/// What waits to be announced and dialled. The leader repeats an offer while the service lacks the root.
const ROOTS_MAX: usize = 65_536;
const DELEGATES_MAX: usize = 64;

impl Handles<ops::RemoteOrigins, Caller> for Remotes {
    async fn handle(&self, request: Nothing, _: Caller) -> Result<SwarmInfo, Failure> {
        self.ctx.ask::<ops::Id>(request).await
    }
}

impl Handles<ops::RemoteOffer, Caller> for Remotes {
    async fn handle(&self, request: RemoteOfferRequest, _: Caller) -> Result<Nothing, Failure> {
        queue(self, request);
        Ok(Nothing {})
    }
}

fn queue(service: &Remotes, RemoteOfferRequest { cids, delegates }: RemoteOfferRequest) {
    service.offers.write(|(roots, peers)| {
        roots.extend(cids.into_iter().take(ROOTS_MAX - roots.len()));
        peers.extend(delegates.into_iter().take(DELEGATES_MAX - peers.len()));
    });
    service.offered.notify_one();
}

/// On a holder: carries out the offers.
pub(crate) async fn make_offers(service: &Remotes) {
    let ctx = &*service.ctx;
    let Some(swarm) = ctx.outside.swarm() else { return };
    loop {
        service.offered.notified().await;
        let (mut roots, delegates) = service.offers.write(std::mem::take);
        roots.retain(|it| {
            ctx.announce != Announce::None
                && ctx.blocks.has(it.to_cid())
                && check_not_denied(ctx, it).is_ok()
        });
        let dials = join_all(delegates.into_iter().map(|it| swarm.connect(it)));
        let (dialled, announced) =
            join(dials, swarm.provide_all(roots.iter().map(Cid::to_cid).collect())).await;
        for error in dialled.into_iter().filter_map(Result::err).chain(announced.err()) {
            tracing::debug!(reason = error.message, "a pinning service may not find a pin");
        }
    }
}

/// The holders of some roots, and their addresses.
#[derive(Default)]
pub(crate) struct Origins {
    addresses: BTreeMap<NodeId, Vec<String>>,
    holders: BTreeMap<Cid, Vec<NodeId>>,
}

impl Origins {
    /// The holders take turns, because services dial only the first few. An error says why there is no address.
    pub(crate) async fn of(
        &mut self,
        ctx: &Context,
        root: &Cid,
        mut holders: Vec<NodeId>,
    ) -> Result<Vec<String>, &'static str> {
        if holders.is_empty() {
            return Err("it has no replica from which the service could fetch it");
        }
        let mut ranked = Vec::new();
        for holder in &holders {
            if let Entry::Vacant(entry) = self.addresses.entry(*holder) {
                entry.insert(addresses_of(ctx, *holder).await);
            }
            let is_local = |it: &str| it.starts_with("/ip4/127.") || it.starts_with("/ip6/::1/");
            let addresses = self.addresses[holder].iter().enumerate();
            ranked
                .extend(addresses.map(|(nth, address)| (is_local(address), nth, address.clone())));
        }
        if ranked.is_empty() {
            return Err(
                "none of its holders is on the IPFS network; set ipfs.network to public or local",
            );
        }
        holders.retain(|it| !self.addresses[it].is_empty());
        self.holders.insert(root.clone(), holders);
        ranked.sort_unstable();
        Ok(ranked.into_iter().map(|(_, _, address)| address).collect())
    }

    /// Tells the holders of the roots that a service is waiting for, each with its delegates.
    pub(crate) async fn offer(
        &mut self,
        service: &Remotes,
        waiting: Vec<(Cid, Vec<String>)>,
        may_announce: impl Fn(&Cid) -> bool,
    ) {
        let (ctx, mut offers, holders) =
            (&service.ctx, BTreeMap::new(), std::mem::take(&mut self.holders));
        for (root, delegates) in waiting {
            for holder in holders.get(&root).into_iter().flatten() {
                let offer = offers
                    .entry(*holder)
                    .or_insert(RemoteOfferRequest { cids: Vec::new(), delegates: Vec::new() });
                offer.cids.extend(may_announce(&root).then(|| root.clone()));
                offer.delegates.extend_from_slice(&delegates);
                offer.delegates.sort_unstable();
                offer.delegates.dedup();
            }
        }
        if let Some(own) = offers.remove(&ctx.cluster.node) {
            queue(service, own);
        }
        // The service still has the addresses of a holder that fails, or runs an earlier release.
        let calls = Vec::from_iter(offers.iter().map(|(node, it)| {
            ctx.cluster.rpc.run::<ops::RemoteOffer>(ctx.view(), *node, it, ANSWER_WITHIN)
        }));
        join_all(calls).await;
    }
}

async fn addresses_of(ctx: &Context, node: NodeId) -> Vec<String> {
    let swarm = match node == ctx.cluster.node {
        true => ctx.ask::<ops::Id>(Nothing {}).await.ok(),
        false => ctx
            .cluster
            .rpc
            .run::<ops::RemoteOrigins>(ctx.view(), node, &Nothing {}, ANSWER_WITHIN)
            .await
            .ok(),
    };
    swarm.map(|swarm| swarm.addrs).unwrap_or_default()
}
