//! The IPFS network. Peers are named by text, which the adapter parses.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::ipns::Name;
use ipfs_kit_core::ops::{
    Announced, BitswapStats, PeerAddrs, RoundTrip, SwarmInfo, SwarmPeer, TopicMessage,
};

use crate::api::Failure;

/// The swarm's answer. Dropping it cancels the request.
pub type Answer<'a, T> = BoxFuture<'a, Result<T, Failure>>;

/// The result of looking up an IPNS name.
#[derive(Debug)]
pub struct NameLookup {
    /// The best valid record.
    pub record: Option<Bytes>,
    /// Neither the DHT nor a router responded, so they may have a newer record.
    pub may_be_stale: bool,
}

/// This node's connection to IPFS peers.
pub trait Swarm: Send + Sync {
    /// Its identity, addresses and reachability.
    fn info(&self) -> Answer<'_, SwarmInfo>;
    /// Connects to a peer, unless it is connected.
    fn connect(&self, peer: String) -> Answer<'_, PeerAddrs>;
    /// Closes the connections to a peer; an error if there are none.
    fn disconnect(&self, peer: String) -> Answer<'_, PeerAddrs>;
    /// Connects to a peer if necessary, and measures one round trip.
    fn ping(&self, peer: String) -> Answer<'_, RoundTrip>;
    /// The connected peers.
    fn peers(&self) -> Answer<'_, Vec<SwarmPeer>>;
    /// Up to `limit` peers that announce a block; an error if nobody responded.
    fn find_providers(&self, cid: Cid, limit: usize) -> Answer<'_, Vec<PeerAddrs>>;
    /// The addresses of a peer; an error if it is not found.
    fn find_peer(&self, peer: String) -> Answer<'_, PeerAddrs>;
    /// The DHT peers closest to a peer ID that responded to a lookup of it; an error if none did.
    fn closest_peers(&self, peer: String) -> Answer<'_, Vec<PeerAddrs>>;
    /// Announces a block; an error if no peer got that.
    fn provide(&self, cid: Cid) -> Answer<'_, Announced>;
    /// Announces many blocks with few lookups; an error if no peer got any. Returns whether the public DHT got some.
    /// Also returns the positions of the keys that were not delivered.
    fn provide_all(&self, cids: Vec<Cid>) -> Answer<'_, (bool, Vec<u64>)>;
    /// Where a block lies in the DHT's key space.
    fn position(&self, cid: &Cid) -> u64;
    /// The best valid IPNS record that the DHT and the routers yield in time; an error if there is none and nobody to ask.
    fn get_name(&self, name: Name, within: Duration) -> Answer<'_, NameLookup>;
    /// Stores an IPNS record in the DHT and the routers, and returns how many DHT peers took it; an error if nobody did.
    fn put_name(&self, name: Name, record: Bytes) -> Answer<'_, usize>;
    /// What bitswap has exchanged.
    fn bitswap_stats(&self) -> Answer<'_, BitswapStats>;
    /// The blocks that a peer wants from this node; without one, those that this node wants.
    fn wantlist(&self, peer: Option<String>) -> Answer<'_, Vec<Cid>>;
    /// Starts to fetch related blocks, and dials `origins` for them.
    fn session(&self, origins: Vec<String>) -> Answer<'_, Box<dyn Session>>;
    /// Sends a message to a topic's subscribers.
    fn publish(&self, topic: String, data: Bytes) -> Answer<'_, ()>;
    /// A topic's messages from now on. The stream ends when the swarm stops.
    fn subscribe(&self, topic: String) -> Answer<'_, BoxStream<'static, TopicMessage>>;
    /// The topics that have a subscriber here.
    fn topics(&self) -> Answer<'_, Vec<String>>;
    /// The connected peers that subscribe to a topic.
    fn topic_peers(&self, topic: String) -> Answer<'_, Vec<String>>;
}

/// Fetches blocks from the peers that turn out to have them. Dropping it cancels its wants.
pub trait Session: Send + Sync {
    /// Asks for blocks, the most urgent first. Until they are taken and dropped, they hold up other transfers.
    fn want(&mut self, cids: Vec<Cid>) -> Answer<'_, ()>;
    /// Blocks that are wanted and not yet taken.
    fn outstanding(&self) -> usize;
    /// The next block to arrive, verified. It has no timeout, and dropping the future loses no block.
    fn next(&mut self) -> Answer<'_, (Cid, Bytes)>;
}
