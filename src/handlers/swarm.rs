//! Operations on the IPFS network: peers, routing, bitswap and pubsub.

use std::sync::Arc;
use std::time::Duration;

use data_encoding::BASE64;
use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::{Failure, Io, Items};
use ipfs_kit_actors::ports::swarm::Swarm;
use ipfs_kit_core::error_code::{Code, Reason};
use ipfs_kit_core::ops::{
    self, Announced, BitswapStats, CidRequest, ClosestPeers, Handles, Nothing, Opens, PeerAddrs,
    PeerRequest, ProviderList, ProvidersRequest, RoundTrip, SwarmInfo, SwarmPeerList, TopicList,
    TopicMessage, TopicPeers, TopicPublishRequest, TopicRequest, Wantlist, WantlistRequest,
};

use crate::deny::check_not_denied;
use crate::{Caller, Context, failure};

const PROVIDERS: usize = 20;

const PROVIDERS_MAX: usize = 100;

/// How long `status` waits for a swarm that is busy.
const STATUS_WITHIN: Duration = Duration::from_secs(1);

fn swarm(ctx: &Context) -> Result<&Arc<dyn Swarm>, Failure> {
    ctx.outside.swarm().ok_or_else(|| {
        failure(Code::NotRunning, "this node is not on the IPFS network".into())
            .hint("set ipfs.network to local or public, and restart the node; `status` shows its ID in the cluster")
    })
}

/// What `status` shows of the IPFS network.
pub async fn swarm_status(ctx: &Context, warnings: &mut Vec<String>) -> Option<SwarmInfo> {
    let asked = tokio::time::timeout(STATUS_WITHIN, ctx.outside.swarm()?.info()).await;
    let info = asked.ok().and_then(Result::ok).map(|info| with_announcing(ctx, info));
    let silent = Some("the IPFS swarm does not respond; `actors` shows its last error");
    warnings.extend(info.as_ref().map_or(silent, SwarmInfo::warning).map(str::to_owned));
    info
}

fn with_announcing(ctx: &Context, info: SwarmInfo) -> SwarmInfo {
    SwarmInfo { announcing: ctx.services().ok().and_then(|it| it.announcing()), ..info }
}

impl Handles<ops::Id, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<SwarmInfo, Failure> {
        Ok(with_announcing(self, swarm(self)?.info().await?))
    }
}

impl Handles<ops::SwarmConnect, Caller> for Context {
    async fn handle(&self, request: PeerRequest, _: Caller) -> Result<PeerAddrs, Failure> {
        swarm(self)?.connect(request.peer).await
    }
}

impl Handles<ops::SwarmDisconnect, Caller> for Context {
    async fn handle(&self, request: PeerRequest, _: Caller) -> Result<PeerAddrs, Failure> {
        swarm(self)?.disconnect(request.peer).await
    }
}

impl Handles<ops::SwarmPeers, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<SwarmPeerList, Failure> {
        Ok(SwarmPeerList { items: swarm(self)?.peers().await? })
    }
}

impl Handles<ops::SwarmPing, Caller> for Context {
    async fn handle(&self, request: PeerRequest, _: Caller) -> Result<RoundTrip, Failure> {
        swarm(self)?.ping(request.peer).await
    }
}

impl Handles<ops::RoutingClosest, Caller> for Context {
    async fn handle(&self, request: PeerRequest, _: Caller) -> Result<ClosestPeers, Failure> {
        Ok(ClosestPeers { items: swarm(self)?.closest_peers(request.peer).await? })
    }
}

impl Handles<ops::RoutingFindPeer, Caller> for Context {
    async fn handle(&self, request: PeerRequest, _: Caller) -> Result<PeerAddrs, Failure> {
        swarm(self)?.find_peer(request.peer).await
    }
}

impl Handles<ops::RoutingFindProviders, Caller> for Context {
    async fn handle(&self, request: ProvidersRequest, _: Caller) -> Result<ProviderList, Failure> {
        let limit = request.limit.unwrap_or(PROVIDERS);
        if !(1..=PROVIDERS_MAX).contains(&limit) {
            return Err(failure(Code::Usage, format!("the limit must be 1 to {PROVIDERS_MAX}")));
        }
        Ok(ProviderList { items: swarm(self)?.find_providers(request.cid.to_cid(), limit).await? })
    }
}

impl Handles<ops::RoutingProvide, Caller> for Context {
    async fn handle(&self, request: CidRequest, _: Caller) -> Result<Announced, Failure> {
        let (swarm, cid) = (swarm(self)?, request.cid.public());
        if !swarm.info().await?.serves {
            return Err(failure(
                Code::NotPermitted,
                "this node serves no blocks to IPFS peers".into(),
            )
            .hint("set ipfs.serve to true, and restart the node"));
        }
        check_not_denied(self, &cid)?;
        if !self.blocks.has(cid.to_cid()) {
            return Err(failure(Code::NotFound, format!("{cid} is not stored on this node"))
                .reason(Reason::MissingBlock)
                .hint("run it on a member that holds the pin; `pin.status` shows them"));
        }
        swarm.provide(cid.to_cid()).await
    }
}

impl Handles<ops::BitswapStat, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<BitswapStats, Failure> {
        swarm(self)?.bitswap_stats().await
    }
}

impl Handles<ops::BitswapWantlist, Caller> for Context {
    async fn handle(&self, request: WantlistRequest, _: Caller) -> Result<Wantlist, Failure> {
        let wanted = swarm(self)?.wantlist(request.peer).await?;
        Ok(Wantlist { items: wanted.into_iter().map(Into::into).collect() })
    }
}

impl Handles<ops::PubsubLs, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<TopicList, Failure> {
        Ok(TopicList { items: swarm(self)?.topics().await? })
    }
}

impl Handles<ops::PubsubPeers, Caller> for Context {
    async fn handle(&self, request: TopicRequest, _: Caller) -> Result<TopicPeers, Failure> {
        Ok(TopicPeers { items: swarm(self)?.topic_peers(request.topic).await? })
    }
}

/// The response names the subscribers among the connected peers, so that a message to nobody does not look delivered.
impl Handles<ops::PubsubPub, Caller> for Context {
    async fn handle(&self, request: TopicPublishRequest, _: Caller) -> Result<TopicPeers, Failure> {
        let data = BASE64.decode(request.data.as_bytes());
        let data = data.map_err(|_| failure(Code::Usage, "the data is not base64".into()))?;
        let items = swarm(self)?.topic_peers(request.topic.clone()).await?;
        swarm(self)?.publish(request.topic, data.into()).await?;
        Ok(TopicPeers { items })
    }
}

impl Opens<ops::PubsubSub, Io, Caller> for Context {
    async fn open(
        self: Arc<Self>,
        topic: String,
        _: Caller,
    ) -> Result<Items<TopicMessage>, Failure> {
        let messages = swarm(&self)?.subscribe(topic).await?;
        let stopped = failure(Code::NotReady, "the IPFS swarm has stopped".into())
            .hint("subscribe again; messages in between are lost");
        Ok(messages.map(Ok).chain(stream::iter([Err(stopped)])).boxed())
    }
}
