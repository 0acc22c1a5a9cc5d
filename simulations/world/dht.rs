//! An IPFS network that has a DHT, and no peer with blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::BoxStream;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::outside::Outside;
use ipfs_kit_actors::naming::keystore::Keystore;
use ipfs_kit_actors::node::World;
use ipfs_kit_actors::ports::swarm::{Answer, NameLookup, Session, Swarm};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::ipns::{Name, Record};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    Announced, BitswapStats, NetworkMode, PeerAddrs, Reachability, RoundTrip, SwarmInfo, SwarmPeer,
    TopicMessage,
};
use ipfs_kit_core::pin::network::Announce;

#[derive(Debug, Default)]
pub struct DhtState {
    /// Every query fails while this is set.
    pub is_down: bool,
    /// What every node takes for its own addresses.
    pub addrs: Vec<String>,
    pub provided: BTreeSet<Cid>,
    /// The newest record of each name.
    pub names: BTreeMap<String, Bytes>,
}

/// Clones share one DHT.
#[derive(Clone, Debug, Default)]
pub struct SimDht(pub Shared<DhtState>);

fn no_peer() -> Failure {
    Failure::new(Code::Unavailable, "no peer has answered")
}

impl SimDht {
    /// Gives a node this network and a keystore, and has it announce all pins.
    pub(crate) fn connect(&self, world: &mut World) {
        let keystore = Keystore::open(Arc::clone(&world.disk), Arc::clone(&world.executor), None);
        world.naming.keystore = Some(keystore.expect("no scene damages the keystore"));
        world.outside =
            Outside::default().with_swarm(Arc::new(self.clone()), Duration::from_secs(1));
        world.announce = Announce::All;
    }

    fn query<T: Send + 'static>(&self, run: impl FnOnce(&mut DhtState) -> T) -> Answer<'_, T> {
        Box::pin(ready(self.0.write(|it| (!it.is_down).then(|| run(it)).ok_or_else(no_peer))))
    }
}

macro_rules! unanswered {
    ($($name:ident($($argument:ty),*) -> $result:ty;)*) => {$(
        fn $name(&self, $(_: $argument),*) -> Answer<'_, $result> {
            Box::pin(ready(Err(no_peer())))
        }
    )*};
}

impl Swarm for SimDht {
    fn info(&self) -> Answer<'_, SwarmInfo> {
        Box::pin(ready(Ok(SwarmInfo {
            id: String::new(),
            addrs: self.0.read(|it| it.addrs.clone()),
            network: NetworkMode::Public,
            serves: true,
            reachability: Reachability::Public,
            peers: 1,
            bootstrap_answered: Some(true),
            public_dht_peers: 1,
            lan_dht_peers: 0,
            announcing: None,
        })))
    }

    fn provide_all(&self, cids: Vec<Cid>) -> Answer<'_, (bool, Vec<u64>)> {
        self.query(|dht| {
            dht.provided.extend(cids);
            (true, Vec::new())
        })
    }

    fn position(&self, cid: &Cid) -> u64 {
        cid.hash().digest().first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
    }

    fn get_name(&self, name: Name, _: Duration) -> Answer<'_, NameLookup> {
        self.query(|dht| NameLookup {
            record: dht.names.get(&name.to_string()).cloned(),
            may_be_stale: false,
        })
    }

    fn put_name(&self, name: Name, record: Bytes) -> Answer<'_, usize> {
        let rank = |encoded: &Bytes| Record::decode(encoded).ok().map(|it| it.rank());
        self.query(|dht| {
            let known = dht.names.entry(name.to_string()).or_default();
            *known = std::cmp::max_by_key(known.clone(), record, rank);
            1
        })
    }

    unanswered! {
        connect(String) -> PeerAddrs;
        disconnect(String) -> PeerAddrs;
        ping(String) -> RoundTrip;
        peers() -> Vec<SwarmPeer>;
        find_providers(Cid, usize) -> Vec<PeerAddrs>;
        find_peer(String) -> PeerAddrs;
        closest_peers(String) -> Vec<PeerAddrs>;
        provide(Cid) -> Announced;
        bitswap_stats() -> BitswapStats;
        wantlist(Option<String>) -> Vec<Cid>;
        session(Vec<String>) -> Box<dyn Session>;
        publish(String, Bytes) -> ();
        subscribe(String) -> BoxStream<'static, TopicMessage>;
        topics() -> Vec<String>;
        topic_peers(String) -> Vec<String>;
    }
}
