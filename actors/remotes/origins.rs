//! The addresses from which a pinning service can fetch a pin: those of its holders on the IPFS network.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::ops::{self, Handles, Nothing, SwarmInfo};
use ipfs_kit_handlers::{Caller, Context};

use crate::Remotes;

const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// The addresses of the nodes that were asked, with `None` for this node.
pub(crate) type Addresses = BTreeMap<Option<NodeId>, Vec<String>>;

impl Handles<ops::RemoteOrigins, Caller> for Remotes {
    async fn handle(&self, request: Nothing, _: Caller) -> Result<SwarmInfo, Failure> {
        self.ctx.ask::<ops::Id>(request).await
    }
}

/// The holders take turns, because services dial only the first few. An error says why there is no address.
pub(crate) async fn origins(
    ctx: &Context,
    root: &Cid,
    known: &mut Addresses,
) -> Result<Vec<String>, String> {
    let holders: Vec<Option<NodeId>> = ctx.consensus().state.read(|state| {
        let pin = state.pins().get(root).map(|pin| pin.read());
        let holders = pin.iter().flat_map(|pin| pin.pinned_on());
        holders.map(|node| Some(node).filter(|node| *node != ctx.cluster.node)).collect()
    });
    if holders.is_empty() {
        return Err("it has no replica from which the service could fetch it".to_owned());
    }
    let mut ranked = Vec::new();
    for holder in holders {
        if let Entry::Vacant(entry) = known.entry(holder) {
            entry.insert(addresses_of(ctx, holder).await);
        }
        let is_local = |it: &str| it.starts_with("/ip4/127.") || it.starts_with("/ip6/::1/");
        let addresses = known.get(&holder).into_iter().flatten().enumerate();
        ranked.extend(addresses.map(|(nth, address)| (is_local(address), nth, address.clone())));
    }
    if ranked.is_empty() {
        return Err(
            "none of its holders is on the IPFS network; set ipfs.network to public or local"
                .to_owned(),
        );
    }
    ranked.sort_unstable();
    Ok(ranked.into_iter().map(|(_, _, address)| address).collect())
}

async fn addresses_of(ctx: &Context, node: Option<NodeId>) -> Vec<String> {
    let swarm = match node {
        Some(node) => ctx
            .cluster
            .rpc
            .run::<ops::RemoteOrigins>(ctx.view(), node, &Nothing {}, ANSWER_WITHIN)
            .await
            .ok(),
        None => ctx.ask::<ops::Id>(Nothing {}).await.ok(),
    };
    swarm.map(|swarm| swarm.addrs).unwrap_or_default()
}
