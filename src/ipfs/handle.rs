//! The caller's interface to a running swarm.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_content::cid::Cid;
use libp2p::multiaddr::Protocol;
use libp2p::{PeerId, gossipsub};
use tokio_util::sync::DropGuard;

use crate::addr::{MAX_ADDRS, PeerAddr, merged};
use crate::client::{Client, Inbox};
use crate::error::Error;
use crate::provide::{self, Provided};
use crate::pubsub::{Message, Topics};
use crate::session::Session;
use crate::state::Source;
use crate::status::{PeerInfo, Status};
use crate::{bitswap, ping, routing};

/// Messages that may wait for one subscriber. Further ones are dropped.
const SUBSCRIPTION_QUEUE: usize = 128;

/// Controls a swarm from any task. The driver ends when the last clone is dropped.
///
/// Calls wait while the driver's queue is full, and fail with [`Error::Stopped`] once it has ended. Dropping a future
/// cancels its DHT queries.
#[derive(Clone)]
pub struct Handle {
    client: Client,
    _stop: Arc<DropGuard>,
}

/// The messages of one topic. The node leaves the topic when its last subscription is dropped.
pub struct Subscription(Inbox<Message>);

impl Subscription {
    /// The next message, or `None` once the driver has ended. A subscriber that falls behind misses messages.
    pub async fn next(&mut self) -> Option<Message> {
        self.0.next().await
    }
}

impl Handle {
    pub(crate) fn new(client: Client, stop: DropGuard) -> Self {
        Self { client, _stop: Arc::new(stop) }
    }

    /// The node's peer ID.
    pub fn id(&self) -> PeerId {
        self.client.id
    }

    /// Addresses, reachability and counts.
    pub async fn status(&self) -> Result<Status, Error> {
        self.client.ask(|state| state.status()).await
    }

    /// Connects to a peer, unless it is connected. In public mode, a peer without addresses is looked up in the DHT.
    pub async fn connect(&self, peer: PeerAddr) -> Result<(), Error> {
        routing::connect(&self.client, peer, Source::Named, false).await
    }

    /// The peers that `/dnsaddr/NAME` lists, or why it can't be looked up.
    pub async fn listed_peers(&self, name: &str) -> Result<Vec<PeerAddr>, String> {
        let listed = self.client.resolver.look_up(Protocol::Dnsaddr(name.into()).into()).await?;
        Ok(merged(listed.iter().take(MAX_ADDRS).filter_map(|addr| addr.to_string().parse().ok())))
    }

    /// Starts closing all connections to a peer, and returns whether there were any. A peering peer is dialled again.
    pub async fn disconnect(&self, peer: PeerId) -> Result<bool, Error> {
        self.client.ask(move |state| state.swarm.disconnect_peer_id(peer).is_ok()).await
    }

    /// Measures one round trip to a connected peer.
    pub async fn ping(&self, peer: PeerId) -> Result<Duration, Error> {
        ping::ping(&self.client, peer).await
    }

    /// The connected peers, ordered by ID.
    pub async fn peers(&self) -> Result<Vec<PeerInfo>, Error> {
        self.client.ask(|state| state.peers.list()).await
    }

    /// Peers to save for the next run's `Config::known_peers`, most promising first.
    pub async fn known_peers(&self) -> Result<Vec<PeerAddr>, Error> {
        self.client.ask(|state| state.known_peers()).await
    }

    /// Up to `limit` providers from the DHTs and the router. They may include this node, and may lack addresses.
    pub async fn find_providers(&self, cid: Cid, limit: usize) -> Result<Vec<PeerAddr>, Error> {
        routing::find_providers(&self.client, cid, limit).await
    }

    /// The addresses of a peer, from its connection or the DHTs.
    pub async fn find_peer(&self, peer: PeerId) -> Result<Option<PeerAddr>, Error> {
        routing::find_peer(&self.client, peer).await
    }

    /// The DHT peers closest to a peer ID that responded to a lookup of it.
    pub async fn closest_peers(&self, peer: PeerId) -> Result<Vec<PeerAddr>, Error> {
        routing::closest_peers(self.dht()?, peer).await
    }

    /// Announces this node as a provider on each DHT for which it has an address. Reaching no peer is not an error;
    /// the result tells.
    pub async fn provide(&self, cids: Vec<Cid>) -> Result<Provided, Error> {
        provide::provide(self.dht()?, cids).await
    }

    #[cfg(test)]
    pub(crate) async fn forget(&self, peer: PeerId) {
        self.client
            .ask(move |state| state.swarm.behaviour_mut().dhts().for_each(|it| it.forget(peer)))
            .await
            .unwrap();
    }

    /// Whether the public DHT has peers, but the node has no address to give them.
    pub async fn lacks_public_address(&self) -> Result<bool, Error> {
        let lacks = self.client.ask(|state| {
            let (addrs, dht) =
                (state.own_addrs(), state.swarm.behaviour_mut().dht(crate::addr::Scope::Public));
            dht.is_some_and(|it| it.has_peers() && it.filter.apply(&addrs).is_empty())
        });
        lacks.await
    }

    /// The distinct valid records of `key`, best first. The search stops after `quorum` valid responses, of which the
    /// node's own stores may give two. Kubo uses 16. After `within`, it returns what has arrived.
    /// The flag says whether the DHT responded; if not, it may have better records.
    pub async fn get_records(
        &self,
        key: Vec<u8>,
        quorum: usize,
        within: Duration,
    ) -> Result<(Vec<Vec<u8>>, bool), Error> {
        routing::get_records(self.dht()?, key, quorum, within).await
    }

    /// Validates a record and stores it locally and on the closest peers. Returns how many peers accepted it.
    pub async fn put_record(&self, key: Vec<u8>, value: Vec<u8>) -> Result<usize, Error> {
        routing::put_record(self.dht()?, key, value).await
    }

    /// Sends a signed message to the topic's peers and local subscribers, if there are any.
    pub async fn publish(&self, topic: String, data: Bytes) -> Result<(), Error> {
        let from = self.id();
        self.pubsub(move |topics, gossip| topics.publish(gossip, from, topic, data)).await?
    }

    /// Joins a topic.
    pub async fn subscribe(&self, topic: String) -> Result<Subscription, Error> {
        let (sender, inbox) = self.client.inbox(SUBSCRIPTION_QUEUE);
        self.pubsub(move |topics, gossip| topics.subscribe(gossip, topic, sender)).await??;
        Ok(Subscription(inbox))
    }

    /// The topics that have a local subscriber.
    pub async fn topics(&self) -> Result<Vec<String>, Error> {
        self.pubsub(|topics, _| topics.names()).await
    }

    /// The connected peers that subscribe to `topic`, or all pubsub peers if it is `None`.
    pub async fn topic_peers(&self, topic: Option<String>) -> Result<Vec<PeerId>, Error> {
        self.pubsub(move |_, gossip| subscribers(gossip, topic)).await
    }

    /// Bitswap's counters.
    pub async fn bitswap_stat(&self) -> Result<bitswap::Stat, Error> {
        self.client.ask(|state| state.swarm.behaviour().bitswap.stat()).await
    }

    /// The blocks that a peer wants from this node. For `None` or the node's own ID, those that it wants itself.
    pub async fn wantlist(&self, peer: Option<PeerId>) -> Result<Vec<Cid>, Error> {
        let peer = peer.filter(|peer| *peer != self.id());
        self.client.ask(move |state| state.swarm.behaviour().bitswap.wantlist(peer)).await
    }

    /// Opens a bitswap session. `origins` are dialled in the background, and again while blocks are missing.
    pub async fn session(&self, origins: Vec<PeerAddr>) -> Result<Session, Error> {
        Session::open(self.client.clone(), origins).await
    }

    fn dht(&self) -> Result<&Client, Error> {
        if self.client.has_dht { Ok(&self.client) } else { Err(Error::Disabled("the DHT")) }
    }

    async fn pubsub<T: Send + 'static>(
        &self,
        command: impl FnOnce(&mut Topics, &mut gossipsub::Behaviour) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let result = self.client.ask(move |state| {
            let gossip = state.swarm.behaviour_mut().pubsub.as_mut()?;
            Some(command(&mut state.topics, gossip))
        });
        result.await?.ok_or(Error::Disabled("pubsub"))
    }
}

fn subscribers(gossip: &gossipsub::Behaviour, topic: Option<String>) -> Vec<PeerId> {
    let topic = topic.map(gossipsub::TopicHash::from_raw);
    let mut peers: Vec<PeerId> = gossip
        .all_peers()
        .filter(|(_, topics)| topic.as_ref().is_none_or(|topic| topics.contains(&topic)))
        .map(|(peer, _)| *peer)
        .collect();
    peers.sort_unstable();
    peers
}
